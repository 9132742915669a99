// What one worker gets beyond the shared objects: its own pods and volumes, and what they refer to.
// A resource without an entry in `rules` never reaches a worker.

import { authorityKey } from '../api/access/authority.ts';
import { tokenKeysKey } from '../api/access/keys.ts';
import { claimsOf, isMirror, namesIn } from '../api/access/podreferences.ts';
import { objectKey, splitKey } from '../ids.ts';
import type { ObjectKey, ResourceName } from '../ids.ts';
import { memoize } from '../memoize.ts';
import { csiNodeKey, csiResources } from '../objects/kinds/csi.ts';
import type { VolumeAttachment } from '../objects/kinds/csi.ts';
import { isFenceLeaseKey } from '../objects/records/nodes/fencing.ts';
import { listAt, textAt } from '../objects/fields.ts';
import { fullName, parseImageName } from '../objects/records/images/image-name.ts';
import { networkConfigKey } from '../objects/network/network-config.ts';
import { keyOf, resources } from '../objects/objects.ts';
import { containersOf } from '../objects/kinds/pod-containers.ts';
import { recordKey, storageNodeKey } from '../objects/records/volumes/replicated-volume.ts';
import type { VolumeRecord } from '../objects/records/volumes/replicated-volume.ts';
import type { DeletedVolume } from '../objects/records/volumes/deleted-volume.ts';
import { runtimeClassKey } from '../objects/kinds/runtime-class.ts';
import { accountKey } from '../objects/kinds/service-account.ts';
import type { ServiceAccount } from '../objects/kinds/service-account.ts';
import {
  claimKey,
  classKey,
  classNameOf,
  isClaimBound,
  localVolumeOf,
  storage,
  volumeKey,
} from '../objects/kinds/storage.ts';
import type { PersistentVolume, PersistentVolumeClaim } from '../objects/kinds/storage.ts';
import { aliasKey, imageKey, tagKey } from '../objects/records/images/stored-images.ts';
import type { SpareImages } from '../objects/records/images/spare-images.ts';
import type { ImageAlias, ImageTag } from '../objects/records/images/stored-images.ts';
import type { KubeObject, Lease, Pod } from '../objects/types.ts';
import { isOfClaim, taskKey, taskNameFor } from '../objects/records/backups/volume-task.ts';
import type { Task } from '../objects/records/backups/volume-task.ts';
import { workerKey } from '../objects/records/nodes/workers.ts';
import { boundVolumesOf, nodeSecretsOf } from '../state/volumes/csi.ts';
import { get, podsOnNode } from '../state/query.ts';
import { recordOf } from '../state/volumes/replicated-volumes.ts';
import type { State } from '../state/state.ts';
import { timingsKey } from '../state/nodes/timings.ts';
import { boundVolumeOf, claimOfTask, moveTargetOf } from '../state/backups/volume-tasks.ts';
import { rethrow } from './failed.ts';
import type { Failed } from './failed.ts';
import { publicAuthority, publicTokenKeys } from './keys.ts';
import { recordResource, recordsWhere } from '../objects/record-kinds.ts';
import type { RecordOfSomeWorkers } from '../objects/record-kinds.ts';

/** `refers` and `view` may read only objects that are in the set themselves, because only changes to those are followed. */
interface Rule<T extends KubeObject> {
  /** The nodes that get the object because it names them. */
  nodes?(object: T): readonly string[];
  /** What a node that gets the object gets with it. */
  refers?(object: T, state: State): readonly ObjectKey[];
  /** The object without what this node may not know. */
  view?(object: T, node: string, state: State): KubeObject;
}

const rule = <T extends KubeObject>(resource: ResourceName, given: Rule<T> = {}): [ResourceName, Rule<KubeObject>] => [
  resource,
  given,
];

/** A record whose rule names no nodes is among `startingKeys`, or another object refers to it. */
const recordRules: Readonly<Record<RecordOfSomeWorkers, Rule<KubeObject>>> = {
  deletedvolumes: { nodes: ({ holders }: DeletedVolume) => holders.map(({ node }) => node) },
  imagealiases: { refers: ({ digest }: ImageAlias) => [imageKey(digest)] },
  images: {},
  imagetags: { refers: ({ digest }: ImageTag) => [imageKey(digest)] },
  replicatedvolumes: { nodes: nodesOfRecord, refers: ({ metadata }) => [volumeKey(metadata.name)], view: recordView },
  secrets: { view: publicAuthority },
  spareimages: {
    nodes: ({ holders }: SpareImages) => holders.map(({ node }) => node),
    refers: memoize(({ images }: SpareImages) => images.flatMap(({ image }) => imageReferences(image))),
  },
  storagenodes: {},
  tokenkeys: { view: publicTokenKeys },
  volumetasks: { nodes: ({ node }: Task) => [node ?? ''], refers: taskReferences, view: taskView },
  workers: {},
};

const rules = new Map([
  rule(resources.nodes),
  rule(resources.pods, { refers: podReferences }),
  rule(resources.configMaps),
  rule(resources.secrets),
  rule(resources.serviceAccounts),
  rule(splitKey(runtimeClassKey('')).resource),
  rule<Lease>(resources.leases, {
    nodes: (lease) => (isFenceLeaseKey(keyOf(resources.leases, lease)) ? [lease.spec?.holderIdentity ?? ''] : []),
  }),
  rule(storage.classes),
  rule(storage.claims, { refers: claimReferences }),
  rule<PersistentVolume>(storage.volumes, {
    nodes: (volume) => [localVolumeOf(volume)?.node ?? ''],
    refers: volumeReferences,
  }),
  rule(csiResources.drivers, { nodes: () => [everyNode] }),
  rule(csiResources.nodes),
  rule<VolumeAttachment>(csiResources.attachments, { nodes: ({ spec }) => [spec.nodeName] }),
  ...Object.entries(recordRules).map(([name, given]) => rule(recordResource(name as RecordOfSomeWorkers), given)),
  ...recordsWhere(({ workers }) => workers === 'all').map((resource) => rule(resource, { nodes: () => [everyNode] })),
]);

const startingKeys = (node: string): readonly ObjectKey[] => [
  workerKey(node),
  objectKey(resources.nodes, '', node),
  storageNodeKey(node),
  networkConfigKey,
  timingsKey,
  authorityKey,
  tokenKeysKey,
  csiNodeKey(node),
];

/** Stands for all workers among the nodes that an object names. */
export const everyNode = '*';

/** The resources whose objects may name nodes. Pods are found by the state's own index. */
export const namingResources: readonly ResourceName[] = [...rules].flatMap(([resource, { nodes }]) =>
  nodes ? resource : [],
);

export function nodesNamedBy(resource: ResourceName, object: KubeObject | null): readonly string[] {
  return object === null
    ? []
    : (rules
        .get(resource)
        ?.nodes?.(object)
        .filter((node) => node !== '') ?? []);
}

/**
 * The node's objects in the form in which it may have them. Null stands for one that it would get if it existed.
 * `named` are the keys of the objects that name the node. If a view throws, so does this: a worker would take a
 * missing object for a deleted one.
 */
export function ownSet(
  state: State,
  node: string,
  named: Iterable<ObjectKey>,
  failed: Failed = rethrow,
): Map<ObjectKey, KubeObject | null> {
  const keys = new Set([...startingKeys(node), ...named, ...podsOnNode(state, node).map(keyOfPod)]);
  const found = new Map<ObjectKey, KubeObject | null>();
  for (const key of keys) {
    const applies = rules.get(splitKey(key).resource),
      object = get(state, key);
    if (applies === undefined) continue;
    found.set(key, object && withoutManagers(applies.view?.(object, node, state) ?? object));
    try {
      if (object !== null) for (const next of applies.refers?.(object, state) ?? []) keys.add(next);
    } catch (error) {
      failed(key, error);
    }
  }
  return found;
}

/** Whether the form in which a worker gets the object can change while its resourceVersion stays the same. */
export const hasView = (key: ObjectKey): boolean => rules.get(splitKey(key).resource)?.view !== undefined;

const keyOfPod = memoize((pod: Pod) => keyOf(resources.pods, pod));

/** The member records the owners of fields when it takes a worker's write. */
export const withoutManagers = memoize((object: KubeObject): KubeObject => {
  const { managedFields, ...metadata } = object.metadata;
  return managedFields === undefined ? object : { ...object, metadata };
});

function podReferences(pod: Pod, state: State): readonly ObjectKey[] {
  if (isMirror(pod)) return [];
  const inherited =
    pod.spec.imagePullSecrets === undefined
      ? (get<ServiceAccount>(state, accountKey(pod))?.imagePullSecrets ?? [])
      : [];
  const ofDrivers = boundVolumesOf(state, pod)
    .flatMap(nodeSecretsOf)
    .map(({ namespace, name }) => objectKey(resources.secrets, namespace, name));
  return [
    ...namedByPod(pod),
    ...ofDrivers,
    ...inherited.map(({ name = '' }) => objectKey(resources.secrets, pod.metadata.namespace ?? '', name)),
  ];
}

const namedByPod = memoize((pod: Pod): readonly ObjectKey[] => {
  const { namespace = '' } = pod.metadata,
    runtimeClass = textAt(pod, 'spec.runtimeClassName');
  const images = [
    ...containersOf(pod).map(({ image }) => image),
    ...listAt(pod, 'spec.volumes').map((volume) => textAt(volume, 'image.reference')),
  ];
  return [
    accountKey(pod),
    ...namesIn(pod, 'secret').map((name) => objectKey(resources.secrets, namespace, name)),
    ...namesIn(pod, 'configMap').map((name) => objectKey(resources.configMaps, namespace, name)),
    ...claimsOf(pod).map((name) => claimKey(namespace, name)),
    ...(runtimeClass === '' ? [] : [runtimeClassKey(runtimeClass)]),
    ...images.flatMap((image) => imageReferences(image ?? '')),
  ];
});

function imageReferences(image: string): readonly ObjectKey[] {
  const name = parseImageName(image);
  if (name === null) return [];
  return name.digest ? [imageKey(name.digest), aliasKey(fullName(name))] : [tagKey(fullName(name))];
}

/** Anyone can create a claim that names a volume, so only a binding counts. */
function claimReferences(claim: PersistentVolumeClaim): readonly ObjectKey[] {
  const tasks = (['restore', 'move'] as const).map((action) => taskKey(taskNameFor(action, claim.metadata.uid)));
  return [
    classKey(classNameOf(claim)),
    ...tasks,
    ...(isClaimBound(claim) ? [volumeKey(claim.spec.volumeName ?? '')] : []),
  ];
}

function volumeReferences({ metadata, spec: { claimRef } }: PersistentVolume): readonly ObjectKey[] {
  return [
    recordKey(metadata.name),
    ...(claimRef === undefined ? [] : [claimKey(claimRef.namespace, claimRef.name ?? '')]),
  ];
}

function nodesOfRecord({ copies, retired, attachment }: VolumeRecord): readonly string[] {
  return [...copies, ...retired, attachment].map((each) => each?.node ?? '');
}

/** A node that only waits for the volume, or has yet to delete a retired copy, has no use for the epoch's key. */
function recordView(record: VolumeRecord, node: string): VolumeRecord {
  return record.attachment?.node === node || record.copies.some((copy) => copy.node === node)
    ? record
    : { ...record, key: '' };
}

function taskReferences(task: Task): readonly ObjectKey[] {
  if (!isOfClaim(task)) return [];
  const claims = [task.claim, ...(task.action === 'move' ? [moveTargetOf(task)] : [])];
  return claims.map(({ namespace, name }) => claimKey(namespace, name));
}

/** A restore runs wherever its claim is mounted. */
export function runsTask(task: Task, node: string, state: State): boolean {
  if (task.action !== 'restore') return task.node === node;
  const volume = boundVolumeOf(state, claimOfTask(state, task));
  return volume !== null && (localVolumeOf(volume) ?? recordOf(state, volume.metadata.name)?.attachment)?.node === node;
}

function taskView(task: Task, node: string, state: State): Task {
  return !('repository' in task) || runsTask(task, node, state) ? task : { ...task, repository: null };
}

/** The stored object as this node sees it. */
export const viewFor = (key: ObjectKey, object: KubeObject, node: string, state: State): KubeObject =>
  withoutManagers(rules.get(splitKey(key).resource)?.view?.(object, node, state) ?? object);
