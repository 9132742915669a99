// Decides whether a replicated claim is mounted with ext4's data journal. It needs none if only databases that check
// their own logs write to it.

import { objectKey, resourceName } from '../../ids.ts';
import { at, listAt, textAt } from '../../objects/fields.ts';
import { podTemplateOf } from '../../objects/kinds/pod-images.ts';
import { isEnded, isTerminating } from '../../objects/kinds/pod-state.ts';
import { dataJournalAnnotation } from '../../objects/kinds/replicated-class.ts';
import { ephemeralClaimName } from '../../objects/kinds/storage.ts';
import { controllerOf, resources } from '../../objects/objects.ts';
import type { Container, EnvVar, KubeObject, Pod, PodSpec } from '../../objects/types.ts';
import { get, list } from '../query.ts';
import type { State } from '../state.ts';
import { databaseAt } from './known-databases.ts';

export interface JournalChoice {
  readonly skipsDataJournal: boolean;
  /** No annotation has decided: the claim goes without a journal because of its writers. */
  readonly isForDatabase?: true;
  readonly reason: string;
}

export interface ClaimWriter {
  /** Such as `container web of Deployment shop`. */
  readonly subject: string;
  /** Null unless it is a recognised database, with the claim at its data directory. */
  readonly database: string | null;
  /** Such as `Secret login`: one of its sources of variables that doesn't exist, and so may yet set anything. */
  readonly missingSource: string | undefined;
  /** False for what ends by itself, such as a Job or the pod of `shoal compose run`. */
  readonly isLasting: boolean;
}

/** An entry of a container's `envFrom`. */
interface VariableSource {
  readonly subject: string;
  readonly found: KubeObject | null;
  readonly isOptional: boolean;
  readonly prefix: string;
}

const workloads = [
  resources.deployments,
  resourceName('apps/statefulsets'),
  resourceName('apps/daemonsets'),
  resources.cronJobs,
  resources.replicaSets,
  resourceName('core/replicationcontrollers'),
  resources.jobs,
];

export function chooseJournal(state: State, claim: KubeObject): JournalChoice {
  const setting = claim.metadata.annotations?.[dataJournalAnnotation];
  if (setting === 'true' || setting === 'false') {
    const reason = `it was set to "${setting}" when the volume was mounted`;
    return { skipsDataJournal: setting === 'false', reason };
  }
  const writers = writersOf(state, claim);
  const other = writers.find(({ database }) => database === null);
  if (other !== undefined)
    return { skipsDataJournal: false, reason: `${other.subject} is not a recognised database at its data directory` };
  const unknown = writers.find(({ missingSource }) => missingSource !== undefined);
  if (unknown !== undefined) {
    const reason = `${unknown.subject} takes variables from ${unknown.missingSource}, which was missing when the volume was mounted`;
    return { skipsDataJournal: false, reason };
  }
  const [first] = writers;
  if (first === undefined)
    return { skipsDataJournal: false, reason: 'nothing wrote to the volume when it was mounted' };
  const reason = `only ${first.database} wrote to the volume when it was mounted`;
  return { skipsDataJournal: true, isForDatabase: true, reason };
}

/** Includes workloads that are scaled to zero and schedules between their runs, since their pods would join the mount. */
export function writersOf(state: State, claim: KubeObject): readonly ClaimWriter[] {
  const { namespace, name } = claim.metadata;
  const templates = workloads.flatMap((resource) => list(state, resource, namespace)).filter(mayMakePods);
  const pods = list<Pod>(state, resources.pods, namespace).filter((pod) => !isEnded(pod));
  return [...templates, ...pods].flatMap((object) => writersIn(state, object, name));
}

/** A Deployment's old ReplicaSets start no pods, and the current one has the Deployment's template. */
function mayMakePods(workload: KubeObject): boolean {
  if (workload.kind === 'ReplicaSet') return controllerOf(workload)?.kind !== 'Deployment';
  if (workload.kind !== 'Job') return true;
  const isOver = (condition: unknown): boolean =>
    ['Complete', 'Failed'].includes(textAt(condition, 'type')) && textAt(condition, 'status') === 'True';
  return !listAt(workload, 'status.conditions').some(isOver);
}

function writersIn(state: State, object: KubeObject, claim: string): readonly ClaimWriter[] {
  const spec = podTemplateOf(object)?.spec;
  const names = spec === undefined ? [] : volumeNamesOf(object, spec, claim);
  if (spec === undefined || names.length === 0) return [];
  const isLasting = lasts(object, spec);
  return [...(spec.initContainers ?? []), ...spec.containers].flatMap((container) =>
    (container.volumeMounts ?? [])
      .filter(({ name, readOnly }) => names.includes(name) && readOnly !== true)
      .map(({ mountPath }) => {
        const sources = sourcesOf(state, object, container);
        return {
          subject: `container ${container.name} of ${object.kind} ${object.metadata.name}`,
          database: databaseAt(container, mountPath, () => sources.flatMap(variablesOf)),
          missingSource: sources.find(({ found, isOptional }) => found === null && !isOptional)?.subject,
          isLasting,
        };
      }),
  );
}

/** A compose service gets all of its variables from such a source. */
function sourcesOf(state: State, { metadata }: KubeObject, { envFrom = [] }: Container): readonly VariableSource[] {
  return envFrom.map(({ prefix = '', configMapRef, secretRef }) => {
    const { name = '', optional = false } = secretRef ?? configMapRef ?? {};
    const resource = secretRef ? resources.secrets : resources.configMaps;
    return {
      subject: `${secretRef ? 'Secret' : 'ConfigMap'} ${name}`,
      found: get(state, objectKey(resource, metadata.namespace ?? '', name)),
      isOptional: optional,
      prefix,
    };
  });
}

/** A Secret's value beyond ASCII is garbled, and so matches no path. */
const variablesOf = ({ found, prefix }: VariableSource): readonly EnvVar[] =>
  Object.entries((at(found, 'data') ?? {}) as Record<string, string>).map(([key, value]) => ({
    name: prefix + key,
    value: found?.kind === 'Secret' ? atob(value) : value,
  }));

function lasts(object: KubeObject, { restartPolicy = 'Always' }: PodSpec): boolean {
  if (object.kind === 'Pod') return restartPolicy === 'Always' && !isTerminating(object as Pod);
  return object.kind !== 'Job';
}

/** The names under which the object's pods can write to the claim. */
function volumeNamesOf(object: KubeObject, spec: PodSpec, claim: string): readonly string[] {
  const isClaim = (volume: unknown): boolean =>
    at(volume, 'ephemeral') === undefined
      ? textAt(volume, 'persistentVolumeClaim.claimName') === claim
      : object.kind === 'Pod' && ephemeralClaimName(object as Pod, textAt(volume, 'name')) === claim;
  const named = listAt(spec, 'volumes')
    .filter((volume) => isClaim(volume) && at(volume, 'persistentVolumeClaim.readOnly') !== true)
    .map((volume) => textAt(volume, 'name'));
  const templated = listAt(object, 'spec.volumeClaimTemplates')
    .map((template) => textAt(template, 'metadata.name'))
    .filter((name) => claim.replace(/-\d+$/, '-') === `${name}-${object.metadata.name}-`);
  return [...named, ...templated];
}
