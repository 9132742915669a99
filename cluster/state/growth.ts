// What a command adds to the state, and how far beyond the limit it may go. A full cluster keeps a reserve for the
// writes that heal it, and a further one for statuses, so that neither growth nor healing can crowd those out.

import { objectKey, splitKey } from '../ids.ts';
import type { ResourceName } from '../ids.ts';
import { budgetLimits } from '../limits/budget.ts';
import type { Command, Op } from '../objects/commands.ts';
import { csiResources } from '../objects/csi.ts';
import { controllerOf, resources } from '../objects/objects.ts';
import { growthOf } from '../objects/size.ts';
import type { KubeObject } from '../objects/types.ts';
import { workloads } from '../objects/workloads.ts';
import { chargeOf } from './charge.ts';
import { contentsOf } from './state.ts';
import type { State } from './state.ts';

export interface Growth {
  /** Negative if the command makes room. */
  readonly bytes: number;
  /** The multiple of the limit that the state may reach with it. */
  readonly ceiling: number;
}

export function growthBy(state: State, { ops, fence }: Command): Growth {
  let bytes = 0;
  let ceiling = Infinity;
  for (const op of ops) {
    const current = state.objects.get(op.key) ?? null;
    // These fail whatever the limit, and their own errors say more.
    if (ops.length === 1 && (op.op === 'create') === (current !== null)) break;
    const { resource } = splitKey(op.key);
    const added =
      chargeOf(resource, op.op === 'delete' ? null : op.object, current) -
      chargeOf(resource, op.op === 'create' ? null : current);
    bytes += added;
    if (added > 0) ceiling = Math.min(ceiling, ceilingOf(state, op, added, fence !== undefined));
  }
  return { bytes, ceiling: bytes > 0 ? ceiling : Infinity };
}

const { healingCeiling, statusCeiling } = budgetLimits;

function ceilingOf(state: State, op: Op, added: number, isByController: boolean): number {
  const { resource } = splitKey(op.key);
  if (op.op === 'delete') return Infinity;
  if (added > budgetLimits.healingWriteBytesMax || resource === resources.events) return 1;
  const current = state.objects.get(op.key);
  if (op.op === 'create' || current === undefined) {
    return isCreatedToHeal(state, resource, op.object, isByController) ? healingCeiling : 1;
  }
  const isSmall = added <= budgetLimits.smallEditBytesMax;
  if (isSmall && isDeleting(op.object) && !isDeleting(current)) return Infinity;
  if (isByController || isVital(resource) || changesOnlyStatus(current, op.object)) return statusCeiling;
  return isSmall ? healingCeiling : 1;
}

function isCreatedToHeal(state: State, resource: ResourceName, object: KubeObject, isByController: boolean): boolean {
  if (resource === resources.pods) return isReplacement(state, object);
  if (resource === resources.secrets && isJoinToken(object)) return true;
  // Controllers make endpoints, claims, volumes and certificates for what exists. Jobs are new work.
  return isVital(resource) || (isByController && resource !== resources.jobs);
}

const vital: ReadonlySet<ResourceName> = new Set([
  resources.nodes,
  resources.leases,
  resources.signingRequests,
  csiResources.nodes,
  csiResources.attachments,
]);

/** Shoal's own records include those of volumes, workers and the CA. */
const isVital = (resource: ResourceName): boolean => vital.has(resource) || resource.startsWith('_shoal/');

const scalable: ReadonlyMap<string, ResourceName> = new Map([
  ['ReplicaSet', resources.replicaSets],
  ['StatefulSet', workloads.statefulSets],
  ['ReplicationController', workloads.replicationControllers],
  ['Job', resources.jobs],
]);

function isReplacement(state: State, pod: KubeObject): boolean {
  const owner = controllerOf(pod);
  if (owner === null) return false;
  const resource = scalable.get(owner.kind);
  if (resource === undefined) return true;
  const workload = state.objects.get(objectKey(resource, pod.metadata.namespace ?? '', owner.name));
  const { spec } = (workload ?? {}) as { spec?: { replicas?: number; parallelism?: number } };
  const present = contentsOf(state).byOwner.get(owner.uid)?.size ?? 0;
  return (spec?.replicas ?? spec?.parallelism ?? 1) - present <= budgetLimits.replacementsMax;
}

const isJoinToken = ({ metadata }: KubeObject): boolean =>
  metadata.namespace === 'kube-system' && metadata.name.startsWith('bootstrap-token-');

const isDeleting = ({ metadata }: KubeObject): boolean => metadata.deletionTimestamp !== undefined;

function changesOnlyStatus(before: KubeObject, after: KubeObject): boolean {
  // Field ownership grows with the status.
  const rest = (object: KubeObject): object => ({
    ...object,
    status: undefined,
    metadata: { ...object.metadata, managedFields: undefined, resourceVersion: undefined },
  });
  return growthOf(rest(before), rest(after)) <= 0;
}
