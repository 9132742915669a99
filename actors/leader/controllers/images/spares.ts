// Keeps one record of spare images for each workload that runs, and names the nodes that are to hold them.

import { sameContent } from '../../../../cluster/canonical.ts';
import { objectKey, resourceName, splitKey } from '../../../../cluster/ids.ts';
import type { ObjectKey } from '../../../../cluster/ids.ts';
import { spareLimits } from '../../../../cluster/limits/spare-images.ts';
import { isReadyNode } from '../../../../cluster/objects/conditions.ts';
import { listAt, numberAt, textAt } from '../../../../cluster/objects/fields.ts';
import { containersOf } from '../../../../cluster/objects/kinds/pod-containers.ts';
import { compareRanks, isActive } from '../../../../cluster/objects/kinds/pod-state.ts';
import {
  controllerOf,
  createOp,
  deleteOp,
  keyOf,
  newborn,
  resources,
  updateOp,
} from '../../../../cluster/objects/objects.ts';
import { parseImageName } from '../../../../cluster/objects/records/images/image-name.ts';
import { spareImages, sparesKeyOf } from '../../../../cluster/objects/records/images/spare-images.ts';
import type { SpareImage, SpareImages } from '../../../../cluster/objects/records/images/spare-images.ts';
import type { Node, Pod, Secret } from '../../../../cluster/objects/types.ts';
import { mobilityOf } from '../../../../cluster/state/mobility.ts';
import { begunWith, dependents, get, list, podsOnNode } from '../../../../cluster/state/query.ts';
import { imagesToStart, isBuiltIn, sparesOnNode } from '../../../../cluster/state/images/spare-images.ts';
import type { State } from '../../../../cluster/state/state.ts';
import type { Change } from '../../../../cluster/state/types.ts';
import { accessOf, pullSecretNames, readSecretsNamed } from '../../../agents/pod/pull-secrets.ts';
import { pullPolicy } from '../../../agents/pod/image.ts';
import { nothing } from '../controller.ts';
import type { ControllerDefinition, ReconcileContext, Reconciliation } from '../controller.ts';
import { writeOne } from '../steps.ts';
import { canTake, chooseHolders } from './spare-holders.ts';
import { writesDns } from '../../../../cluster/objects/network/zone.ts';
import { zoneSettingsOf } from '../../../../cluster/state/ingress/zone.ts';
import { takesPods } from '../../../../cluster/state/nodes/servers.ts';
import { hasEngines, isHollowNode, isLargeCluster } from './spare-candidates.ts';
import { createSubset } from '../../../../cluster/state/grouping.ts';

export const spareImageController: ControllerDefinition = {
  name: 'spare-images',
  component: 'spare-image-controller',
  isPaced: true,
  canWait: true,
  keysOf(state, change) {
    const { resource, namespace } = splitKey(change.key),
      { type, object, previous } = change;
    if (resource === spareImages) return [change.key];
    if (resource === resources.pods && hasEngines(state) && alters(change, podTraits))
      return [object, previous].flatMap((pod) => (pod && sparesKeyOf(pod as Pod)) ?? []);
    if (resource === resources.nodes && (type !== 'MODIFIED' || alters(change, nodeTraits)))
      return isLargeCluster(state) || isHollowNode(object as Node) ? keysAffectedBy(state, change) : recordKeys(state);
    const isLogin = resource === resources.secrets && (object as Secret).type?.startsWith('kubernetes.io/docker');
    return isLogin ? recordKeys(state, `${namespace}.`) : [];
  },
  startsIdle: (state) => !hasEngines(state) && state.objects.count(spareImages) === 0,
  *allKeys(state) {
    yield* recordKeys(state);
    for (const pod of list<Pod>(state, resources.pods)) yield sparesKeyOf(pod) ?? '';
  },
  reconcile: (state, key, context) => reconcile(state, key as ObjectKey, context),
};

const later: Reconciliation = { steps: [], requeueAfterMs: spareLimits.reviewMs };

const recordKeys = (state: State, prefix: string = ''): ObjectKey[] =>
  begunWith(state, spareImages, '', prefix).map((record) => keyOf(spareImages, record));

const shortOfHolders = createSubset<SpareImages>(
  spareImages,
  ({ holders }) => holders.filter(({ failure }) => failure === undefined).length < spareLimits.holders,
);

/** The workloads on the node, and those that lack a holder if it could be one. Others wait for their next review. */
function keysAffectedBy(state: State, { type, object }: Change): ObjectKey[] {
  const { name } = object.metadata;
  const mayHelp = type !== 'DELETED' && takesPods(object as Node);
  const suits = ({ metadata }: SpareImages): boolean => {
    const pod = dependents(state, metadata.name.split('.')[1] ?? '').find((each) => each.object.kind === 'Pod');
    return pod !== undefined && canTake(state, pod.object as Pod, object as Node);
  };
  const records = [...sparesOnNode(state, name), ...(mayHelp ? shortOfHolders(state).values().filter(suits) : [])];
  const running = podsOnNode(state, name).flatMap((pod) => sparesKeyOf(pod) ?? []);
  return [...records.map((record) => keyOf(spareImages, record)), ...running];
}

const alters = <T>({ type, object, previous }: Change, traits: (object: T) => unknown): boolean =>
  type !== 'MODIFIED' || !sameContent(traits(object as T), traits(previous as T));
const nodeTraits = (node: Node): unknown => [isReadyNode(node), node.spec, node.metadata.labels];
const podTraits = (pod: Pod): unknown => [
  isActive(pod),
  sparesKeyOf(pod),
  pod.status?.phase,
  pod.status?.containerStatuses?.map(({ imageID }) => imageID),
];

function reconcile(state: State, key: ObjectKey, { newUid, nowWallMs }: ReconcileContext): Reconciliation {
  const { name } = splitKey(key),
    [namespace = '', ownerUid = ''] = name.split('.'),
    stored = get<SpareImages>(state, key);
  const all = dependents(state, ownerUid)
    .flatMap((each) => (splitKey(each.key).resource === resources.pods ? (each.object as Pod) : []))
    .filter((pod) => sparesKeyOf(pod) === key && isActive(pod));
  if (stored !== null && hasServedUpdate(stored, all)) return writeOne(deleteOp(spareImages, stored));
  const active = all.filter((pod) => mobilityOf(state, pod) !== 'local');
  // Once a pod runs, its node can pass the image on.
  const pods = active.filter(({ status }) => status?.phase === 'Running').sort(newestFirst),
    [pod] = pods;
  // During a failover no pod runs, and that is when the scheduler needs the record.
  if (pod === undefined && stored !== null && (active.length > 0 || wantsPods(state, stored, ownerUid))) return later;
  const pullSecrets = pod === undefined ? [] : pullSecretNames(state, pod).slice(0, spareLimits.imagesMax),
    images = spareImagesOf(state, pods, pullSecrets),
    owner = pod && controllerOf(pod);
  if (!pod || !owner || images.length === 0) return stored === null ? nothing : writeOne(deleteOp(spareImages, stored));

  const isSame = sameContent(images, stored?.images),
    before = (stored?.holders ?? []).map((holder) => (isSame ? holder : { node: holder.node, isReady: false }));
  const needsPullSecret = images.some(({ secretsId }) => secretsId !== undefined);
  const holders = chooseHolders(state, { pods: [pod, ...pods.slice(1)], needsPullSecret }, before, nowWallMs);
  const fields = { images, pullSecrets, holders };
  if (stored !== null) {
    const next = { ...stored, ...fields };
    return sameContent(next, stored) ? later : writeOne(updateOp(spareImages, stored, next));
  }
  const head = { apiVersion: 'shoal.dev/v1', kind: 'SpareImages', metadata: { name }, namespace };
  const record = { ...head, owner: { kind: owner.kind, name: owner.name }, ...fields };
  return writeOne(createOp(spareImages, newborn(record, { uid: newUid(), nowWallMs })));
}

/** The update that has asked for the record is over. Its pods may need no spares, or other holders. */
const hasServedUpdate = ({ isAwaited }: SpareImages, pods: readonly Pod[]): boolean =>
  isAwaited === true && pods.some(({ status }) => status?.phase === 'Running');

const newestFirst = ({ metadata: a }: Pod, { metadata: b }: Pod): number =>
  compareRanks([b.creationTimestamp ?? '', b.name], [a.creationTimestamp ?? '', a.name]);

function wantsPods(state: State, { namespace, owner }: SpareImages, uid: string): boolean {
  const resource = owner.kind === 'StatefulSet' ? resourceName('apps/statefulsets') : resources.replicaSets,
    workload = get(state, objectKey(resource, namespace, owner.name));
  return workload?.metadata.uid === uid && (numberAt(workload, 'spec.replicas') ?? 0) > 0;
}

export function spareImagesOf(state: State, pods: readonly Pod[], pullSecrets: readonly string[]): SpareImage[] {
  const images = new Map<string, SpareImage>();
  for (const pod of pods) {
    for (const image of imagesToStart(pod)) {
      if (images.has(image) || isBuiltIn(image) || images.size === spareLimits.imagesMax) continue;
      const { secretsId } = accessOf(readSecretsNamed(state, pod.metadata.namespace ?? '', pullSecrets, image));
      images.set(image, { image, ...useOf(pod, image), ...(secretsId !== undefined && { secretsId }) });
    }
  }
  // lego runs only during an order, so its image is kept with that of external-dns. Its node can borrow it from there.
  const lego = pods.some(writesDns) ? zoneSettingsOf(state)?.legoImage : undefined;
  if (lego !== undefined) images.set(lego, { image: lego, policy: 'IfNotPresent', ref: '' });
  return [...images.values()];
}

function useOf(pod: Pod, image: string): Pick<SpareImage, 'policy' | 'ref'> {
  const container = containersOf(pod).find((each) => each.image === image);
  if (container === undefined) {
    const volume = listAt(pod, 'spec.volumes').find((each) => textAt(each, 'image.reference') === image);
    return { policy: (textAt(volume, 'image.pullPolicy') || 'IfNotPresent') as SpareImage['policy'], ref: '' };
  }
  const { initContainerStatuses = [], containerStatuses = [] } = pod.status ?? {};
  const ref =
    [...initContainerStatuses, ...containerStatuses].find(({ name }) => name === container.name)?.imageID ?? '';
  return { policy: pullPolicy(container), ref: !image.includes('@') && parseImageName(ref)?.digest ? ref : '' };
}
