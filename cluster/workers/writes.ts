// What a worker may write: what the node authorizer and NodeRestriction allow a kubelet, and its own part of Shoal's
// records. A resource without an entry in `rules` can't be written.
//
// An update is rebuilt from the stored object and the fields that the rule opens, and expects the version that was checked.

import { forbiddenLabels } from '../api/admission/noderestriction.ts';
import { sameContent } from '../canonical.ts';
import { objectKey, revision, splitKey, uid } from '../ids.ts';
import type { ResourceName } from '../ids.ts';
import { limits } from '../limits.ts';
import { fencingLimits } from '../limits/fencing.ts';
import { workerLimits } from '../limits/workers.ts';
import type { Op, Refusal } from '../objects/commands.ts';
import { csiResources, csiVolumeOf } from '../objects/kinds/csi.ts';
import { fencedPodAnnotation, fenceLeaseKey, leasedVolumesOf } from '../objects/records/nodes/fencing.ts';
import { at, withAt, withoutAt } from '../objects/fields.ts';
import { floatingIps } from '../objects/network/floating-ip.ts';
import type { FloatingIp } from '../objects/network/floating-ip.ts';
import { owningPeer } from '../objects/network/node-network.ts';
import { wireguardOf } from '../objects/network/node-wireguard.ts';
import { expectSame, keyOf, resources } from '../objects/objects.ts';
import { storageNodes, volumeRecords } from '../objects/records/volumes/replicated-volume.ts';
import type { VolumeRecord } from '../objects/records/volumes/replicated-volume.ts';
import { deletedVolumes } from '../objects/records/volumes/deleted-volume.ts';
import type { DeletedVolume } from '../objects/records/volumes/deleted-volume.ts';
import { spareImages } from '../objects/records/images/spare-images.ts';
import type { SpareImages } from '../objects/records/images/spare-images.ts';
import { awaitsDataDeletion, localDataFinalizer, localVolumeOf, storage } from '../objects/kinds/storage.ts';
import type { PersistentVolume, PersistentVolumeClaim } from '../objects/kinds/storage.ts';
import type { KubeEvent, KubeObject, Lease, Node, Pod } from '../objects/types.ts';
import { announcesEachPrecopy, isFinished, volumeTasks } from '../objects/records/backups/volume-task.ts';
import type { VolumeTask } from '../objects/records/backups/volume-task.ts';
import { useAnnotation } from '../objects/records/volumes/volume-use.ts';
import { isWorkerNode } from '../objects/records/nodes/workers.ts';
import type { WorkerRecord } from '../objects/records/nodes/workers.ts';
import { boundVolumesOf } from '../state/volumes/csi.ts';
import { leaseTermsOf } from '../state/nodes/fencing.ts';
import { get, list, podsOnNode } from '../state/query.ts';
import { alreadyExists, notFound, unexpected } from '../state/refusals.ts';
import { recordOf } from '../state/volumes/replicated-volumes.ts';
import { withRestoredSettings } from '../state/backups/restore.ts';
import { contentsOf } from '../state/state.ts';
import type { State } from '../state/state.ts';
import { unfinishedTask } from '../state/backups/volume-tasks.ts';
import { withEarlierEvent } from './events.ts';
import { nodesNamedBy, runsTask, viewFor } from './own-set.ts';
import {
  isAddressCheck,
  isAttachmentReport,
  isCopyReport,
  isHolderReport,
  isSpareReport,
  isStorageReport,
  isTaskProgress,
} from './shapes.ts';
import { invalidity } from './validation.ts';
import { declaredKeys, isSetByNode } from '../objects/keys.ts';

interface Writer {
  readonly state: State;
  readonly node: string;
  readonly peer: string;
}

interface Rule<T extends KubeObject> {
  /** Whether the object, as stored or as it is to be created, is this worker's to write. */
  owns(object: T, writer: Writer): boolean;
  /**
   * Whether the right may have ended with a pod, while the object stayed the same. A worker may write before it hears
   * of that, so it gets a conflict. This must not depend on what the worker may not see.
   */
  mayHaveOwned?(object: T, writer: Writer): boolean;
  readonly creates?: true;
  readonly deletes?: true;
  /** A new object may have owners, which `allows` must check. */
  readonly hasOwners?: true;
  /** The fields that an update may change. Without any, there are no updates. */
  readonly fields?: readonly string[];
  /** Whether the result is allowed. `old` is null for a new object. The types of the API's kinds have been checked. */
  allows?(object: T, old: T | null, writer: Writer): boolean;
}

const rule = <T extends KubeObject>(resource: ResourceName, given: Rule<T>): [ResourceName, Rule<KubeObject>] => [
  resource,
  given,
];
const hasOwnName = ({ metadata }: KubeObject, { node }: Writer): boolean =>
  metadata.name === node && metadata.namespace === undefined;

const rules = new Map([
  rule<Node>(resources.nodes, {
    owns: hasOwnName,
    creates: true,
    fields: ['metadata.labels', 'metadata.annotations', 'status'],
    allows: allowsNode,
  }),
  rule<Pod>(resources.pods, {
    owns: (pod, { node }) => pod.spec.nodeName === node,
    deletes: true,
    fields: ['status', 'metadata.deletionGracePeriodSeconds'],
    allows: allowsPod,
  }),
  rule<KubeEvent>(resources.events, { owns: (event, { node }) => event.reportingInstance === node, creates: true }),
  rule<Lease>(resources.leases, {
    owns: (lease, writer) => leasedPod(lease, writer) !== undefined,
    mayHaveOwned: (lease, { node }) => nodesNamedBy(resources.leases, lease).includes(node),
    creates: true,
    fields: ['metadata.annotations', 'spec'],
    allows: allowsLease,
  }),
  rule<PersistentVolume>(storage.volumes, {
    owns: (volume, { node, state }) =>
      (localVolumeOf(volume) ?? recordOf(state, volume.metadata.name)?.attachment)?.node === node,
    mayHaveOwned: (_, writer) => hasLostWork(writer),
    fields: ['metadata.annotations', 'metadata.finalizers'],
    allows: allowsVolume,
  }),
  rule<PersistentVolumeClaim>(storage.claims, {
    owns: (claim, writer) => isRestoredBy(claim, writer) || isMountedByDriver(claim, writer),
    mayHaveOwned: (_, writer) => hasLostWork(writer),
    allows: allowsClaim,
    fields: ['metadata.annotations', 'status.capacity', 'status.conditions', 'status.allocatedResourceStatuses'],
  }),
  rule(csiResources.nodes, {
    owns: hasOwnName,
    creates: true,
    hasOwners: true,
    fields: ['metadata.ownerReferences', 'spec'],
    allows: isOwnedByNode,
  }),
  rule(storageNodes, {
    owns: hasOwnName,
    creates: true,
    fields: ['problem', 'freeBytes', 'flushUs', 'runsOldQemu', 'leftovers'],
    allows: isStorageReport,
  }),
  rule<VolumeRecord>(volumeRecords, {
    owns: ({ copies, retired, attachment }, { node }) =>
      [...copies, ...retired, attachment].some((each) => each?.node === node),
    fields: ['copies', 'attachment', 'retired'],
    allows: allowsRecord,
  }),
  rule<DeletedVolume>(deletedVolumes, {
    owns: ({ holders }, { node }) => holders.some((holder) => holder.node === node),
    fields: ['holders'],
    allows: allowsHolders,
  }),
  rule<VolumeTask>(volumeTasks, {
    owns: (task, { node, state }) => runsTask(task, node, state),
    mayHaveOwned: ({ action }, writer) => action === 'restore' && hasLostWork(writer),
    fields: [
      'phase',
      'node',
      'attempts',
      'message',
      'isLive',
      'isCopying',
      'lacksRoom',
      'lacksRestic',
      'finishedAt',
      'saved',
      'repository',
      'warnings',
      'precopy',
      'progress',
      'reached',
      'pausedMs',
    ],
    allows: allowsTask,
  }),
  rule<SpareImages>(spareImages, {
    owns: ({ holders }, { node }) => holders.some((holder) => holder.node === node),
    fields: ['holders'],
    allows: allowsSpares,
  }),
  rule<FloatingIp>(floatingIps, {
    owns: ({ phase, holders }, { node }) => phase === 'checking' && holders.includes(node),
    fields: ['phase', 'usedBy'],
    allows: isAddressCheck,
  }),
]);

/** The operation to submit for the worker, or why it is refused. */
export function checkWrite(state: State, worker: WorkerRecord, op: Op): Op | Refusal {
  const writer = { state, node: worker.metadata.name, peer: worker.peer },
    { key } = op;
  const { resource } = splitKey(key),
    applies = rules.get(resource),
    stored = get(state, key);
  const forbidden = (why: string): Refusal => ({
    reason: 'Forbidden',
    key,
    message: `worker ${writer.node} may not ${op.op} ${key}: ${why}`,
  });
  const isOpen =
    op.op === 'create'
      ? applies?.creates
      : op.op === 'delete'
        ? applies?.deletes
        : op.op === 'update' && applies?.fields;
  if (applies === undefined || !isOpen) return forbidden('no node may');
  const notOwned = (object: KubeObject, hasChanged: boolean): Refusal =>
    hasChanged || applies.mayHaveOwned?.(object, writer) === true
      ? { ...forbidden('it is no longer its own'), reason: 'Conflict' }
      : forbidden('it is not its own');

  if (op.op === 'create') {
    const { object } = op,
      problem = invalidity(key, object, null);
    if (problem !== null) return problem;
    if (!applies.owns(object, writer)) return notOwned(object, false);
    if (
      !hasPlainMetadata(applies.hasOwners ? withoutAt(object, 'metadata.ownerReferences') : object) ||
      applies.allows?.(object, null, writer) === false
    )
      return forbidden('it has a value that is not for a node to set');
    if (stored !== null) return alreadyExists(key);
    if (resource === resources.events) return withEarlierEvent(state, object as KubeEvent);
    return resource === resources.nodes
      ? { ...op, object: withRestoredSettings(state, object as Node & { metadata: { labels: object } }) }
      : op;
  }

  if (stored === null) return notFound(key);
  const conflict = unexpected(key, stored, op.expect ?? {});
  if (!applies.owns(stored, writer)) return notOwned(stored, conflict !== null);
  if (conflict !== null) return conflict;
  // A pod never changes its node, nor a lease its pod, and a terminating pod gets no new finalizers.
  // Renewals that overtake each other must not conflict.
  const isTerminating = stored.metadata.deletionTimestamp !== undefined;
  const expect =
    op.expect?.revision === undefined && ((op.op === 'delete' && isTerminating) || resource === resources.leases)
      ? { uid: uid(stored.metadata.uid) }
      : expectSame(stored);
  if (op.op === 'delete') {
    const { finalizers = [] } = stored.metadata;
    return finalizers.length > 0 ? forbidden(`it waits for ${finalizers.join(', ')}`) : { op: 'delete', key, expect };
  }

  const fields = applies.fields ?? [],
    object = withFields(stored, op.object, fields);
  const given = withAt(op.object, 'metadata.resourceVersion', stored.metadata.resourceVersion);
  if (!sameContent(withFields(viewFor(key, stored, writer.node, state), given, fields), given))
    return forbidden(`it may change only ${fields.join(', ')}`);
  const problem = invalidity(key, object, stored);
  if (problem !== null) return problem;
  return applies.allows?.(object, stored, writer) === false
    ? forbidden('it has a value that is not for a node to set')
    : { op: 'update', key, object, expect };
}

function withFields(base: KubeObject, from: KubeObject, fields: readonly string[]): KubeObject {
  return fields.reduce((object, path) => {
    const value = at(from, path);
    if (sameContent(value, at(object, path))) return object;
    return value === undefined ? withoutAt(object, path) : withAt(object, path, value);
  }, base);
}

const plainMetadata: readonly string[] = [
  'name',
  'namespace',
  'uid',
  'resourceVersion',
  'creationTimestamp',
  'labels',
  'annotations',
];
const hasPlainMetadata = ({ metadata }: KubeObject): boolean =>
  metadata.uid.length <= limits.uidLengthMax && Object.keys(metadata).every((name) => plainMetadata.includes(name));

function changesOnly(
  object: KubeObject,
  old: KubeObject | null,
  isOpen: (key: string) => boolean,
  field: 'annotations' | 'labels' = 'annotations',
): boolean {
  const now = object.metadata[field] ?? {},
    before = old?.metadata[field] ?? {};
  return [...Object.keys(now), ...Object.keys(before)].every((name) => now[name] === before[name] || isOpen(name));
}

/** A key that means nothing on a Node is harmless, and may be a newer release's. */
const isOpenOnNode = (key: string): boolean => !declaredKeys.get(key)?.on.includes('Node') || isSetByNode(key, 'Node');

/** With an API port, its address would become an endpoint of the Service `kubernetes`, and get other pods' tokens. */
function allowsNode(node: Node, old: Node | null, { peer, state }: Writer): boolean {
  const key = wireguardOf(node)?.publicKey,
    isNewKey = Boolean(key) && key !== (old && wireguardOf(old)?.publicKey);
  if (isNewKey && list<Node>(state, resources.nodes).some((other) => wireguardOf(other)?.publicKey === key))
    return false;
  return (
    owningPeer(node) === peer &&
    isWorkerNode(node) &&
    node.metadata.annotations?.['shoal.dev/api-port'] === undefined &&
    changesOnly(node, old, isOpenOnNode) &&
    changesOnly(node, old, isOpenOnNode, 'labels') &&
    forbiddenLabels(node, old).length === 0 &&
    !addsCloudAddress(node, old) &&
    (old !== null || sameContent(node.spec, { taints: node.spec?.taints }))
  );
}

/**
 * Whether the write adds an address such as an ExternalIP. Load balancers and DNS controllers trust those, so a worker
 * may keep existing ones but add none.
 */
function addsCloudAddress(node: Node, old: Node | null): boolean {
  return (node.status?.addresses ?? [])
    .filter(({ type }) => type !== 'InternalIP' && type !== 'Hostname')
    .some((address) => !old?.status?.addresses?.some((known) => sameContent(known, address)));
}

function allowsPod(pod: Pod, old: Pod | null): boolean {
  const { deletionGracePeriodSeconds: grace, deletionTimestamp } = pod.metadata;
  return (
    (grace === old?.metadata.deletionGracePeriodSeconds || (grace === 0 && deletionTimestamp !== undefined)) &&
    sameContent(at(pod, 'status.resourceClaimStatuses'), at(old, 'status.resourceClaimStatuses'))
  );
}

function leasedPod(lease: Lease, { state, node }: Writer): Pod | undefined {
  const key = keyOf(resources.leases, lease);
  return podsOnNode(state, node).find(({ metadata }) => fenceLeaseKey(metadata.uid) === key);
}

/** Whether a pod or a replicated volume has lately left the worker. */
function hasLostWork({ state, node }: Writer): boolean {
  const isOnNode = (object: Partial<Pod & VolumeRecord> | null): boolean =>
    (object?.spec?.nodeName ?? object?.attachment?.node) === node;
  return contentsOf(state)
    .changes.after(revision(Math.max(0, state.revision - workerLimits.staleRevisionsMax)))
    .some(({ type, object, previous }) => isOnNode(previous) && (type === 'DELETED' || !isOnNode(object)));
}

/** A lease holds up the failover of its pod and volumes, so it names only the worker's own, and for a bounded time. */
function allowsLease(lease: Lease, old: Lease | null, writer: Writer): boolean {
  const pod = leasedPod(lease, writer),
    terms = pod && leaseTermsOf(writer.state, pod);
  return (
    pod !== undefined &&
    lease.spec?.holderIdentity === writer.node &&
    lease.metadata.annotations?.[fencedPodAnnotation] === `${pod.metadata.namespace}/${pod.metadata.name}` &&
    leasedVolumesOf(lease).every(
      (volume) => terms?.volumes.includes(volume) === true || (old !== null && leasedVolumesOf(old).includes(volume)),
    ) &&
    (lease.spec.leaseDurationSeconds ?? 0) <= fencingLimits.leaseSecondsMax
  );
}

function allowsVolume(volume: PersistentVolume, old: PersistentVolume | null): boolean {
  const before = old?.metadata.finalizers ?? [],
    now = volume.metadata.finalizers ?? [];
  if (localVolumeOf(volume) === null)
    return sameContent(now, before) && changesOnly(volume, old, (name) => name === useAnnotation);
  const fewest =
    old !== null && awaitsDataDeletion(old) ? before.filter((name) => name !== localDataFinalizer) : before;
  return (
    changesOnly(volume, old, (name) => isSetByNode(name, volume.kind)) &&
    (sameContent(now, before) || sameContent(now, fewest))
  );
}

function isRestoredBy(claim: PersistentVolumeClaim, { state, node }: Writer): boolean {
  const task = unfinishedTask(state, 'restore', claim.metadata.uid);
  return task !== null && runsTask(task, node, state);
}

function isMountedByDriver({ metadata: { uid: claim } }: PersistentVolumeClaim, { state, node }: Writer): boolean {
  return podsOnNode(state, node)
    .flatMap((pod) => boundVolumesOf(state, pod))
    .some((volume) => volume.spec.claimRef?.uid === claim && csiVolumeOf(volume) !== null);
}

/** The mark of a restore, or the outcome of an expansion. */
function allowsClaim(claim: PersistentVolumeClaim, old: PersistentVolumeClaim | null, writer: Writer): boolean {
  return (
    changesOnly(claim, old, (name) => isSetByNode(name, claim.kind) && isRestoredBy(claim, writer)) &&
    (sameContent(claim.status, old?.status) || isMountedByDriver(claim, writer))
  );
}

function isOwnedByNode({ metadata }: KubeObject, _: KubeObject | null, { state, node }: Writer): boolean {
  const owner = {
    apiVersion: 'v1',
    kind: 'Node',
    name: node,
    uid: get(state, objectKey(resources.nodes, '', node))?.metadata.uid,
  };
  return sameContent(metadata.ownerReferences, [owner]);
}

/** Its own reports, and the removal of its own retired copies. */
function allowsRecord(record: VolumeRecord, old: VolumeRecord | null, { node }: Writer): boolean {
  if (old === null || !Array.isArray(record.copies) || !Array.isArray(record.retired)) return false;
  const copies = old.copies.map((copy, index) =>
    copy.node === node ? { ...copy, report: at(record.copies[index], 'report') ?? null } : copy,
  );
  const attachment =
    old.attachment?.node === node
      ? { ...old.attachment, report: at(record.attachment, 'report') ?? null }
      : old.attachment;
  const retired = old.retired.filter(
    (copy) => copy.node !== node || record.retired.some((kept) => sameContent(kept, copy)),
  );
  return (
    sameContent([record.copies, record.attachment, record.retired], [copies, attachment, retired]) &&
    copies.every((copy) => copy.node !== node || isCopyReport(copy.report)) &&
    (attachment?.node !== node || isAttachmentReport(attachment.report))
  );
}

/** Its own report, or the removal of its own holder. */
function allowsHolders({ holders }: DeletedVolume, old: DeletedVolume | null, { node }: Writer): boolean {
  if (old === null || !Array.isArray(holders)) return false;
  const own: unknown = holders.find((holder) => at(holder, 'node') === node);
  if (own !== undefined && !isHolderReport(own)) return false;
  const expected = old.holders.flatMap((holder): unknown => {
    if (holder.node !== node) return holder;
    const report = at(own, 'report');
    const amounts = typeof report === 'object' &&
      report && { bytes: at(report, 'bytes'), inodes: at(report, 'inodes') };
    return own === undefined ? [] : { ...holder, report: amounts || report, hasConfirmed: at(own, 'hasConfirmed') };
  });
  return sameContent(holders, expected);
}

/** Only its own report. */
function allowsSpares({ holders }: SpareImages, old: SpareImages | null, { node }: Writer): boolean {
  const own: unknown = Array.isArray(holders) && holders.find((holder) => at(holder, 'node') === node);
  return (
    isSpareReport(own) &&
    sameContent(
      holders,
      old?.holders.map((holder) => (holder.node === node ? own : holder)),
    )
  );
}

/** During a precopy the phase is the leader's, so the worker may only fail the task. */
function allowsPhase({ phase }: VolumeTask, old: VolumeTask): boolean {
  const leaderPhases = ['preparing', 'stopping'];
  if (leaderPhases.includes(old.phase)) return old.precopy !== undefined && [old.phase, 'failed'].includes(phase);
  return ['running', 'holding', 'releasing', 'uploading'].includes(old.phase) && !leaderPhases.includes(phase);
}

/** A new attempt begins its precopy again. */
function allowsPrecopy({ precopy, attempts }: VolumeTask, old: VolumeTask): boolean {
  if (precopy === old.precopy) return true;
  if (old.precopy === 'wanted') return precopy === 'done';
  return announcesEachPrecopy(old) && old.precopy === 'done' && precopy === 'wanted' && attempts > old.attempts;
}

function allowsTask(task: VolumeTask, old: VolumeTask | null, { node }: Writer): boolean {
  const repository = at(task, 'repository');
  return (
    old !== null &&
    allowsPhase(task, old) &&
    allowsPrecopy(task, old) &&
    isTaskProgress(task) &&
    task.node === node &&
    (sameContent(repository, at(old, 'repository')) || (repository === null && isFinished(task)))
  );
}
