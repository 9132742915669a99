// Has a node fetch the images of a pod that can't be placed there yet. They are requested as the spare images of its
// ReplicaSet, which also draws the pod to that node later.

import { sameContent } from '../../../../cluster/canonical.ts';
import { objectKey, splitKey } from '../../../../cluster/ids.ts';
import { spareLimits } from '../../../../cluster/limits/spare-images.ts';
import { createOp, newborn, resources, updateOp } from '../../../../cluster/objects/objects.ts';
import { imageWaitCondition, imageWaitReasons } from '../../../../cluster/objects/records/applications/image-wait.ts';
import { spareImages, sparesKeyOf } from '../../../../cluster/objects/records/images/spare-images.ts';
import type { SpareHolder, SpareImages } from '../../../../cluster/objects/records/images/spare-images.ts';
import { isWorkerNode } from '../../../../cluster/objects/records/nodes/workers.ts';
import type { Condition, Node, Pod, ReplicaSet } from '../../../../cluster/objects/types.ts';
import { pullsImages } from '../../../../cluster/state/images/spare-images.ts';
import { get } from '../../../../cluster/state/query.ts';
import type { State } from '../../../../cluster/state/state.ts';
import type { Op } from '../../../../cluster/state/types.ts';
import { pullSecretNames } from '../../../agents/pod/pull-secrets.ts';
import type { ReconcileContext } from '../controller.ts';
import { spareImagesOf } from '../images/spares.ts';

export interface Prefetch {
  /** Empty if the node has been asked already. */
  readonly ops: readonly Op[];
  readonly condition: Condition;
}

/** Null once the node has the images, or if it can't fetch them ahead of the pod. */
export function pendingPrefetch(
  state: State,
  { set, pod, nodeName }: { readonly set: ReplicaSet; readonly pod: Pod; readonly nodeName: string },
  { newUid, nowWallMs }: ReconcileContext,
): Prefetch | null {
  const node = get<Node>(state, objectKey(resources.nodes, '', nodeName));
  const key = sparesKeyOf(pod);
  if (node === null || key === null || !pullsImages(node.status?.nodeInfo)) return null;
  const pullSecrets = pullSecretNames(state, pod).slice(0, spareLimits.imagesMax);
  const images = spareImagesOf(state, [pod], pullSecrets).filter(({ policy }) => policy !== 'Never');
  // A worker gets a pull secret only with a pod that is bound to it.
  const lacksSecret = isWorkerNode(node) && images.some(({ secretsId }) => secretsId !== undefined);
  if (images.length === 0 || lacksSecret) return null;

  const stored = get<SpareImages>(state, key);
  const asked = stored?.isAwaited === true && sameContent(stored.images, images) ? stored.holders : [];
  const holder = asked.find((each) => each.node === nodeName);
  if (holder !== undefined) return holder.isReady ? null : { ops: [], condition: conditionFor(holder) };
  // Earlier holders go on, so that a choice that wavers between nodes doesn't cancel every fetch.
  const added = { node: nodeName, isReady: false };
  const fields = { images, pullSecrets, holders: [...asked.slice(-spareLimits.holders), added], isAwaited: true };
  const condition = conditionFor(added);
  if (stored !== null) return { ops: [updateOp(spareImages, stored, { ...stored, ...fields })], condition };
  const record = {
    apiVersion: 'shoal.dev/v1',
    kind: 'SpareImages',
    metadata: { name: splitKey(key).name },
    namespace: set.metadata.namespace ?? '',
    owner: { kind: set.kind, name: set.metadata.name },
    ...fields,
  };
  return { ops: [createOp(spareImages, newborn(record, { uid: newUid(), nowWallMs }))], condition };
}

function conditionFor({ node, failure }: SpareHolder): Condition {
  const head = { type: imageWaitCondition, status: 'True' } as const;
  if (failure === undefined)
    return { ...head, reason: imageWaitReasons.fetching, message: `${node} is pulling the new images` };
  const message = `${node} can't pull ${failure.image}: ${failure.reason}`;
  return { ...head, reason: imageWaitReasons.failed, message };
}
