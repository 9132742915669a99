// Questions about spare images: which a node should keep, and whether it could take a pod over without a registry.

import { objectKey } from '../../ids.ts';
import { imagesOfSpec } from '../../objects/kinds/pod-images.ts';
import { resources } from '../../objects/objects.ts';
import { spareImages, sparesKeyOf } from '../../objects/records/images/spare-images.ts';
import type { MissingImage, SpareImages } from '../../objects/records/images/spare-images.ts';
import type { Node, Pod } from '../../objects/types.ts';
import { pushedImage } from './images.ts';
import { get, podsOnNode } from '../query.ts';
import type { State } from '../state.ts';
import { createGrouping } from '../grouping.ts';

/**
 * An image of the pod that the node lacks. Null if a replacement of the pod would need nothing from a registry on this
 * node.
 */
export function missingImageOn(state: State, pod: Pod, node: string): MissingImage | null {
  const key = sparesKeyOf(pod),
    nodeInfo = get<Node>(state, objectKey(resources.nodes, '', node))?.status?.nodeInfo;
  if (key === null || !pullsImages(nodeInfo)) return null;
  const external = imagesToStart(pod).filter((image) => !isBuiltIn(image) && pushedImage(state, image) === null);
  const record = get<SpareImages>(state, key),
    holder = record?.holders.find((each) => each.node === node);
  const isHeld = (image: string): boolean =>
    (holder?.isReady === true && record?.images.some((each) => each.image === image)) ||
    podsOnNode(state, node).some(
      (other) =>
        other.status?.phase === 'Running' && sparesKeyOf(other) === key && imagesToStart(other).includes(image),
    );
  const image = external.find((each) => !isHeld(each));
  if (image === undefined) return null;
  return holder?.failure ?? { image, reason: holder === undefined ? 'it has no spare yet' : 'it is being fetched' };
}

export function hasSparesOnItsNode(state: State, pod: Pod): boolean {
  const key = sparesKeyOf(pod);
  const record = key === null ? null : get<SpareImages>(state, key);
  return record !== null && record.holders.some(({ node, isReady }) => isReady && node === pod.spec.nodeName);
}

const byHolder = createGrouping<SpareImages>(spareImages, ({ holders }) => holders.map(({ node }) => node));

export const sparesOnNode = (state: State, node: string): readonly SpareImages[] => byHolder(state, node).values();

export const imagesToStart = ({ spec }: Pod): string[] => imagesOfSpec({ ...spec, ephemeralContainers: [] });

/** A hollow worker pretends to, so that it costs the cluster as much as a real one. It can't take a user's pod over. */
export const pullsImages = (nodeInfo: Readonly<Record<string, string>> | undefined): boolean =>
  /^(docker|containerd|hollow):/.test(nodeInfo?.['containerRuntimeVersion'] ?? '');

/** The only image that hollow workers run. It gets spares like any user's image. */
export const hollowImage = 'shoal.dev/hollow:1';

/** Every peer makes these from its own program. */
export const isBuiltIn = (image: string): boolean => image.startsWith('shoal.dev/') && image !== hollowImage;
