// Decides which differences between a running pod template and a wanted one are not worth a restart. They follow from
// other services or from Shoal's release, and not from the service's own part of the file.

import { sameContent } from '../../../cluster/canonical.ts';
import { at, fieldsOf, numberAt } from '../../../cluster/objects/fields.ts';
import { readyPortsAnnotation } from '../../../cluster/objects/records/compose-annotations.ts';
import { processLimitsAnnotation } from '../../../cluster/objects/records/process-limits.ts';
import type { KubeObject, PodSpec, PodTemplateSpec } from '../../../cluster/objects/types.ts';
import { claimsIn } from './situation.ts';
import type { ClusterFacts } from './surroundings.ts';
import { unlessEmpty } from './translate/context.ts';
import type { Manifest } from './translate/context.ts';
import { claimsNamedBy, notesOf } from './translate/deployed.ts';
import { limitsAwaitRestart } from './translate/process-limits.ts';
import type { Plan } from './translate/translate.ts';

type Facts = Pick<ClusterFacts, 'installed' | 'hasOneNode'>;

/** Which parts stay as they are in the running template. Its affinity to other pods always does. */
export interface Incidentals {
  /** The claims that it names only to stay on the node of other services. */
  readonly claims: boolean;
  /** The ports that must be open for it to be ready. */
  readonly readyPorts: boolean;
  readonly nodeSelector: boolean;
}

export function incidentalsOf(live: KubeObject, wanted: Manifest, plan: Plan, facts: Facts): Incidentals {
  // A pod that isn't ready may be waiting for the wrong ports, or on the wrong node, and loses nothing by a restart.
  const isReady = (numberAt(live, 'status.readyReplicas') ?? 0) > 0;
  const imageNeedsSelector = plan.units.some(({ workload }) => notesOf(workload)?.config?.architecture !== undefined);
  const fileNeedsSelector = Boolean(templateOf(wanted).spec.nodeSelector) && !imageNeedsSelector;
  return {
    claims: keepsClaims(live, wanted, plan, facts),
    readyPorts: isReady,
    nodeSelector: isReady && !fileNeedsSelector,
  };
}

function keepsClaims(live: KubeObject, wanted: Manifest, { units }: Plan, { installed, hasOneNode }: Facts): boolean {
  const mountsAreSame = sameContent(claimsIn(live), claimsIn(wanted));
  if (!mountsAreSame) return false;

  const named = claimsNamedBy(live);
  const existing = installed
    .filter(({ kind, metadata }) => kind === 'PersistentVolumeClaim' && metadata.deletionTimestamp === undefined)
    .map(({ metadata }) => metadata.name);
  if (!named.every((claim) => existing.includes(claim))) return false;
  if (hasOneNode) return true;

  // A further claim stays on this pod's node if every service that mounts it also mounts one that this pod names.
  const wantedClaims = claimsNamedBy(wanted);
  return units
    .map(({ workload }) => claimsIn(workload).map(({ claim }) => claim))
    .filter((mounted) => mounted.some((claim) => wantedClaims.includes(claim)))
    .every((mounted) => mounted.some((claim) => named.includes(claim)));
}

/** The wanted workload, with the incidental parts of the running one. */
export function withIncidentalsOf(live: KubeObject, wanted: Manifest, plan: Plan, facts: Facts): Manifest {
  const kept = incidentalsOf(live, wanted, plan, facts);
  const before = templateOf(live);
  const after = templateOf(wanted);

  const annotations: Record<string, string | undefined> = { ...after.metadata?.annotations };
  if (kept.readyPorts) annotations[readyPortsAnnotation] = before.metadata?.annotations?.[readyPortsAnnotation];
  if (limitsAwaitRestart(live, wanted)) annotations[processLimitsAnnotation] = undefined;
  const volumes = [...claimVolumesOf(kept.claims ? before.spec : after.spec), ...otherVolumesOf(after.spec)];
  const affinity = { ...after.spec.affinity, podAffinity: before.spec.affinity?.podAffinity };
  const { nodeSelector } = kept.nodeSelector ? before.spec : after.spec;

  const template = {
    metadata: { ...after.metadata, annotations: unlessEmpty(annotations) },
    spec: { ...after.spec, volumes: unlessEmpty(volumes), affinity: unlessEmpty(affinity), nodeSelector },
  };
  // This matters only to new pods. Changing it alone would count as a deployment, and use up the rollback.
  const minReadySeconds = at(live, 'spec.minReadySeconds');
  const spec = { ...fieldsOf(wanted['spec']), minReadySeconds, template };
  // The round trip drops undefined fields, so that the result can be compared with other manifests.
  return JSON.parse(JSON.stringify({ ...wanted, spec })) as Manifest;
}

type Volumes = NonNullable<PodSpec['volumes']>;

const claimVolumesOf = ({ volumes = [] }: PodSpec): Volumes =>
  volumes.filter((each) => each.persistentVolumeClaim !== undefined);
const otherVolumesOf = ({ volumes = [] }: PodSpec): Volumes =>
  volumes.filter((each) => each.persistentVolumeClaim === undefined);

const templateOf = (workload: KubeObject | Manifest): PodTemplateSpec =>
  at(workload, 'spec.template') as PodTemplateSpec;
