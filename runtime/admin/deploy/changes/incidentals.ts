// Decides which differences between the running and the wanted pod template are incidental, and so not worth a restart:
// those caused by other services or by a Shoal upgrade, rather than by the service's own definition.

import { sameContent } from '../../../../cluster/canonical.ts';
import { at, fieldsOf, numberAt } from '../../../../cluster/objects/fields.ts';
import { readyPortsAnnotation } from '../../../../cluster/objects/records/projects/compose-annotations.ts';
import { processLimitsAnnotation } from '../../../../cluster/objects/records/projects/process-limits.ts';
import type { KubeObject, PodSpec, PodTemplateSpec } from '../../../../cluster/objects/types.ts';
import { claimsIn } from '../situation.ts';
import type { ClusterFacts } from '../surroundings.ts';
import { unlessEmpty } from '../translate/context.ts';
import type { Manifest } from '../translate/context.ts';
import { claimsNamedBy, notesOf } from '../translate/deployed.ts';
import { limitsAwaitRestart } from '../translate/process-limits.ts';
import type { Plan } from '../translate/translate.ts';

type Facts = Pick<ClusterFacts, 'installed' | 'hasOneNode'>;

/** Which parts of the running pod template are kept instead of updated. Pod affinity is always kept. */
export interface Incidentals {
  /** Whether to keep the claims that the pod lists without mounting them, only to share a node with other services. */
  readonly claims: boolean;
  /** Whether to keep the list of ports that must be open for the pod to be ready. */
  readonly readyPorts: boolean;
  readonly nodeSelector: boolean;
}

export function incidentalsOf(live: KubeObject, wanted: Manifest, plan: Plan, facts: Facts): Incidentals {
  // Keep the readiness ports and the node selector only if the pod is ready. In an unready pod they may be the cause of
  // the trouble, and restarting an unready pod causes no downtime.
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

  // The pod needn't list a new claim if every service that mounts it also mounts a claim that the pod already lists:
  // the new claim then stays on the pod's node anyway.
  const wantedClaims = claimsNamedBy(wanted);
  return units
    .map(({ workload }) => claimsIn(workload).map(({ claim }) => claim))
    .filter((mounted) => mounted.some((claim) => wantedClaims.includes(claim)))
    .every((mounted) => mounted.some((claim) => named.includes(claim)));
}

/** Returns the `wanted` workload, but with the running workload's values wherever a change isn't worth a restart. */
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
  // Keep the running `minReadySeconds`, which affects only new pods. Changing it alone would count as a deployment, and
  // replace the rollback target.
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
