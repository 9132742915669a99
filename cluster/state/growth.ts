// What a command adds to the state, and which reserve it may use in a full cluster. That depends first on who writes:
// Shoal's controllers and nodes, or a client.

import { objectKey, splitKey } from '../ids.ts';
import type { ResourceName } from '../ids.ts';
import { budgetLimits, reserves } from '../limits/budget.ts';
import type { Reserve } from '../limits/budget.ts';
import type { Command, Op } from '../objects/commands.ts';
import { csiResources } from '../objects/kinds/csi.ts';
import { controllerOf, resources } from '../objects/objects.ts';
import { growthOf } from '../objects/values/size.ts';
import type { KubeObject } from '../objects/types.ts';
import { workloads } from '../objects/kinds/workloads.ts';
import { stateLimit } from './capacity.ts';
import { chargeOf } from './memory/charge.ts';
import { partiesOf } from './memory/overdraft.ts';
import { contentsOf } from './state.ts';
import type { State } from './state.ts';
import { numberAt } from '../objects/fields.ts';

export interface Growth {
  /** Negative if the command makes room. */
  readonly bytes: number;
  readonly reserve: Reserve;
  /** Whose shares it uses, as `partiesOf` names them. */
  readonly parties: readonly string[];
}

/** One operation that adds something. */
interface Write {
  readonly resource: ResourceName;
  readonly object: KubeObject;
  readonly current: KubeObject | null;
  readonly added: number;
}

export function growthBy(state: State, command: Command): Growth {
  const { ops, account } = command;
  const deletes = ops.some((op) => advancesDeletion(op, state.objects.get(op.key)));
  let bytes = 0;
  let reserve: Reserve = reserves.deletion;
  let parties: readonly string[] = [];
  for (const op of ops) {
    const stored = state.objects.get(op.key) ?? null;
    // These fail whatever the limit, and their own errors say more.
    if (ops.length === 1 && (op.op === 'create') === (stored !== null)) break;
    const { resource } = splitKey(op.key);
    const object = op.op === 'delete' ? null : op.object;
    const current = op.op === 'create' ? null : stored;
    const added = chargeOf(resource, object, current) - chargeOf(resource, current);
    bytes += added;
    if (object === null || added <= 0) continue;
    const isPartOfDeletion = current !== null && (deletes || (command.fence !== undefined && isDeleting(current)));
    if (isPartOfDeletion && added <= budgetLimits.deletionBytesMax) continue;
    const needed = reserveFor(state, command, { resource, object, current, added });
    if (needed.ceiling < reserve.ceiling) [reserve, parties] = [needed, partiesOf(op.key, account)];
  }
  return { bytes, reserve: bytes > 0 ? reserve : reserves.deletion, parties };
}

function advancesDeletion(op: Op, current: KubeObject | undefined): boolean {
  if (op.op === 'delete') return true;
  if (current === undefined || !isDeleting(op.object)) return false;
  const finalizers = ({ metadata }: KubeObject): number => metadata.finalizers?.length ?? 0;
  return !isDeleting(current) || finalizers(op.object) < finalizers(current);
}

function reserveFor(state: State, { account }: Command, write: Write): Reserve {
  if (write.added > budgetLimits.healingWriteBytesMax || write.resource === resources.events) return reserves.none;
  if (account !== undefined) return clientReserve(state, write);
  return ownReserve(state, write);
}

function ownReserve(state: State, { resource, object, current }: Write): Reserve {
  if (isVital(resource)) return reserves.ownVital;
  if (current !== null) return reserves.ownHealing;
  // Controllers make endpoints, claims, volumes, certificates and CronJobs' Jobs for what exists.
  if (resource !== resources.pods) return reserves.ownCreations;
  const missing = podsMissing(state, object);
  if (missing > budgetLimits.replacementsMax) return reserves.none;
  // A lost pod may be gone already, but its workload's status still counts it.
  const { wanted, counted } = sizeOfWorkload(state, object);
  const isReplacement = missing <= 0 || counted >= wanted || controllerOf(object)?.kind === 'StatefulSet';
  return isReplacement ? reserves.ownHealing : reserves.ownCreations;
}

function clientReserve(state: State, write: Write): Reserve {
  const { resource, object, current, added } = write;
  if (isVital(resource) || (current === null && isCreatedToHeal(state, write))) return reserves.healing;
  if (current !== null && growsOnlyInStatus(current, object)) return reserves.statuses;
  if (current !== null && added <= budgetLimits.smallEditBytesMax) return reserves.healing;
  const held = contentsOf(state).usage.parts.get(`${resource}/${object.metadata.namespace ?? ''}`)?.bytes ?? 0;
  return held <= (stateLimit(state) ?? Infinity) * budgetLimits.modestShare ? reserves.modest : reserves.none;
}

function isCreatedToHeal(state: State, { resource, object }: Write): boolean {
  if (resource !== resources.pods) return resource === resources.secrets && isJoinToken(object);
  return controllerOf(object) !== null && podsMissing(state, object) <= budgetLimits.replacementsMax;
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

/** How many pods the pod's workload lacks, counting lost ones as present. 0 for a kind that has no such number. */
function podsMissing(state: State, pod: KubeObject): number {
  const present = contentsOf(state).byOwner.get(controllerOf(pod)?.uid ?? '')?.size ?? 0;
  return Math.max(0, sizeOfWorkload(state, pod).wanted - present);
}

function sizeOfWorkload(state: State, pod: KubeObject): { readonly wanted: number; readonly counted: number } {
  const owner = controllerOf(pod);
  const resource = scalable.get(owner?.kind ?? '');
  if (owner === null || resource === undefined) return { wanted: 0, counted: 0 };
  const workload = state.objects.get(objectKey(resource, pod.metadata.namespace ?? '', owner.name));
  return {
    wanted: numberAt(workload, 'spec.replicas') ?? numberAt(workload, 'spec.parallelism') ?? 1,
    counted: numberAt(workload, 'status.replicas') ?? numberAt(workload, 'status.active') ?? 0,
  };
}

const isJoinToken = ({ metadata }: KubeObject): boolean =>
  metadata.namespace === 'kube-system' && metadata.name.startsWith('bootstrap-token-');

const isDeleting = ({ metadata }: KubeObject): boolean => metadata.deletionTimestamp !== undefined;

function growsOnlyInStatus(before: KubeObject, after: KubeObject): boolean {
  // Field ownership grows with the status.
  const rest = (object: KubeObject): object => ({
    ...object,
    status: undefined,
    metadata: { ...object.metadata, managedFields: undefined, resourceVersion: undefined },
  });
  const status = (object: object): object => ({ status: (object as { status?: unknown }).status });
  return growthOf(status(before), status(after)) > 0 && growthOf(rest(before), rest(after)) <= 0;
}
