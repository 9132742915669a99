// Reads a Deployment manifest as the API server would, and refuses what the lab's model can't honour.

import { gpuRequestOf } from '../../../actors/leader/scheduler/policies.ts';
import { decodeAs } from '../../../cluster/api/write/write.ts';
import { deployment } from '../../../cluster/api/resources/deployment.ts';
import { isProblem } from '../../../cluster/protocol/status.ts';
import { at } from '../../../cluster/objects/fields.ts';
import type { Json } from '../../../cluster/objects/values/json.ts';
import { shoalKey } from '../../../cluster/objects/keys.ts';
import { localDataAnnotation, localDataOf } from '../../../cluster/objects/kinds/pod-data.ts';
import { requestOf } from '../../../cluster/objects/kinds/requests.ts';
import { claimNamesOf } from '../../../cluster/objects/kinds/storage.ts';
import type { Deployment } from '../../../cluster/objects/types.ts';
import type { Manifest } from '../../scenario/file/manifests.ts';
import { isGpuAmount } from '../model/types.ts';
import type { Service, Template } from '../model/types.ts';
import { rankerOf } from './priorities.ts';
import type { Ranker } from './priorities.ts';
import { mistake } from './section.ts';
import type { Section } from './section.ts';

export interface ReplicaGroup {
  readonly template: Template;
  readonly replicas: number;
}

const otherWorkloads = ['Pod', 'ReplicaSet', 'ReplicationController', 'StatefulSet', 'DaemonSet', 'Job', 'CronJob'];
const podSpecPath = ['spec', 'template', 'spec'];

/** The group of replicas that a manifest describes. Null for an object that makes no pods. */
export function readDeployment(manifest: Manifest, section: Section, rank: Ranker = rankerOf([])): ReplicaGroup | null {
  const { kind } = manifest.object;
  const unsupported = (what: string, ...path: string[]): Error =>
    mistake(manifest, path, `the lab does not model ${what}; remove it, or write a scenario for \`shoal sim run\``);
  if (otherWorkloads.includes(kind)) throw unsupported(`a ${kind}`, 'kind');
  if (kind !== 'Deployment') {
    if (kind !== 'PriorityClass') section.note(`${kind} manifests were skipped.`);
    return null;
  }
  const object = validated(manifest),
    { namespace = 'default', name } = object.metadata;
  const {
      replicas = 1,
      template: { metadata, spec: given },
    } = object.spec,
    spec = rank(given);
  if (spec === null)
    throw mistake(manifest, [...podSpecPath, 'priorityClassName'], 'add this PriorityClass to the manifests');
  if (given.priority) throw mistake(manifest, [...podSpecPath, 'priority'], 'set priorityClassName instead');
  for (const field of ['nodeName', 'schedulingGates']) {
    if (at(spec, field)) throw unsupported(field, ...podSpecPath, field);
  }
  if (claimNamesOf({ ...object, spec, status: {} }).length > 0) throw unsupported('a claim', ...podSpecPath, 'volumes');
  if (!isGpuAmount(gpuRequestOf({ request: requestOf({ spec }) }) / 1000)) {
    throw mistake(manifest, podSpecPath, 'request whole GPUs, or a fraction of one');
  }
  const service = { name: namespace === 'default' ? name : `${namespace}/${name}`, minReady: 1, ...mobilityOf(object) };
  return { replicas, template: { service, namespace, labels: metadata?.labels ?? {}, spec } };
}

/** Whether the planner may move the Deployment's pods, by the same rules as in a real cluster. */
function mobilityOf({ metadata, spec }: Deployment): Pick<Service, 'staysPut' | 'neverSurges'> {
  const annotations = spec.template.metadata?.annotations ?? {};
  const declared = metadata.annotations?.[localDataAnnotation] ?? annotations[localDataAnnotation];
  const hasData = localDataOf(spec.template.spec, declared, () => undefined).length > 0;
  const maxSurge = Number.parseInt(`${at(spec, 'strategy.rollingUpdate.maxSurge')}`);
  return {
    staysPut: hasData || annotations[shoalKey('rebalance')] === 'false',
    neverSurges: at(spec, 'strategy.type') === 'Recreate' || maxSurge === 0,
  };
}

function validated(manifest: Manifest): Deployment {
  const decoded = decodeAs({ value: manifest.object as unknown as Json, duplicates: [] }, deployment);
  if (isProblem(decoded)) throw mistake(manifest, [], decoded.problem.message ?? 'invalid');
  const [complaint] = decoded.complaints;
  if (complaint !== undefined) throw mistake(manifest, pathOf(complaint.split('"')[1] ?? ''), complaint);
  const object = deployment.defaults(decoded.value as unknown as Deployment);
  const [cause] = deployment.validate(object, null);
  if (cause !== undefined) throw mistake(manifest, pathOf(cause.field ?? ''), cause.message ?? 'invalid');
  return object as Deployment;
}

const pathOf = (field: string): (string | number)[] =>
  (field.match(/[^.[\]]+/g) ?? []).map((step) => (/^\d+$/.test(step) ? Number(step) : step));
