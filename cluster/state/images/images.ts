// Questions about pushed images: what a name stands for, who has its data, and who uses it.

import { objectKey, resourceName } from '../../ids.ts';
import { imageStoreLimits } from '../../limits/image-store.ts';
import { memoize } from '../../memoize.ts';
import { conditionOf } from '../../objects/conditions.ts';
import { at } from '../../objects/fields.ts';
import { confinedLabel } from '../../objects/records/grants.ts';
import { fullName, parseImageName } from '../../objects/records/images/image-name.ts';
import type { ImageName } from '../../objects/records/images/image-name.ts';
import { owningPeer } from '../../objects/network/node-network.ts';
import { resources } from '../../objects/objects.ts';
import { imagesOfSpec } from '../../objects/kinds/pod-images.ts';
import { isEnded } from '../../objects/kinds/pod-state.ts';
import {
  aliasKey,
  blobId,
  blobsOf,
  imageAliases,
  imageKey,
  imageTags,
  storedImages,
  tagKey,
} from '../../objects/records/images/stored-images.ts';
import type { ImageAlias, ImageBlob, ImageTag, StoredImage } from '../../objects/records/images/stored-images.ts';
import type { KubeObject, Node, Pod } from '../../objects/types.ts';
import { hash32, hashText } from '../../random.ts';
import { get, list, podsOnNode } from '../query.ts';
import type { State } from '../state.ts';
import { isWorkerNode } from '../../objects/records/nodes/workers.ts';
import { createSubset } from '../grouping.ts';
import { isWitnessNode } from '../../objects/records/nodes/witness.ts';

export const imagesIn = (state: State): readonly StoredImage[] => list<StoredImage>(state, storedImages);
export const tagsIn = (state: State): readonly ImageTag[] => list<ImageTag>(state, imageTags);
export const aliasesIn = (state: State): readonly ImageAlias[] => list<ImageAlias>(state, imageAliases);

/** The pushed image that a pod's `image` stands for. Null if the name is a registry's. */
export function pushedImage(state: State, image: string): StoredImage | null {
  const name = imagesIn(state).length === 0 ? null : parseImageName(image);
  return name && imageNamed(state, name);
}

export function imageNamed(state: State, name: ImageName, namespace?: string): StoredImage | null {
  const digest = withoutAlias(state, name).digest ?? tagFor(state, name, namespace)?.digest;
  const image = digest === undefined ? null : get<StoredImage>(state, imageKey(digest));
  return image?.digest === digest ? image : null;
}

/** A namespace's own tag hides a shared one. */
export function tagFor(state: State, name: ImageName, namespace?: string): ImageTag | null {
  const within = (scope?: string): ImageTag | null => get<ImageTag>(state, tagKey(fullName(name), scope));
  return namespace === undefined
    ? within()
    : (within(namespace) ?? within(confinementOf(state, namespace)) ?? within());
}

/** The name under which a namespace was confined, if it was. */
export const confinementOf = (state: State, namespace: string): string | undefined =>
  namespace === ''
    ? undefined
    : get(state, objectKey(resources.namespaces, '', namespace))?.metadata.labels?.[confinedLabel];

/** Puts the store's own digest in place of a registry's, while it has that image. */
function withoutAlias(state: State, name: ImageName): ImageName {
  const alias = name.digest === null ? null : get<ImageAlias>(state, aliasKey(fullName(name)));
  return alias === null || get(state, imageKey(alias.digest)) === null ? name : { ...name, digest: alias.digest };
}

const memberServers = createSubset<Node>(
  resources.nodes,
  (node) => owningPeer(node) !== null && !isWorkerNode(node) && !isWitnessNode(node),
);

/** The nodes that can hold copies. */
export const storeNodes = (state: State): readonly Node[] => memberServers(state).values();

/** A node that isn't Ready for another reason, such as a stopped engine, still serves its copies. */
export const isReachable = (node: Node): boolean => conditionOf(node.status?.conditions, 'Ready')?.status !== 'Unknown';

export const reachableNodes = (state: State): ReadonlySet<string> =>
  new Set(
    storeNodes(state)
      .filter(isReachable)
      .map(({ metadata }) => metadata.name),
  );

export const copiesWanted = (nodeCount: number): number => Math.max(1, Math.min(imageStoreLimits.copies, nodeCount));

const holdersCache = new WeakMap<readonly StoredImage[], ReadonlyMap<string, ReadonlySet<string>>>();

/** The nodes that have this blob as part of any image. */
export function holdersOf(state: State, blob: ImageBlob): readonly string[] {
  const images = imagesIn(state);
  let holders = holdersCache.get(images);
  if (holders === undefined) {
    const found = new Map<string, ReadonlySet<string>>();
    for (const { builds, copies } of images) {
      for (const id of blobsOf(builds).map(blobId)) found.set(id, new Set([...(found.get(id) ?? []), ...copies]));
    }
    holdersCache.set(images, (holders = found));
  }
  return [...(holders.get(blobId(blob)) ?? [])];
}

/** Where `self` can fetch one of an image's blobs. Reachable nodes come first, in an order that spreads the load. */
export function sourcesOf(state: State, image: StoredImage, blob: ImageBlob, self: string): readonly string[] {
  const reachable = reachableNodes(state),
    turnOf = (node: string): number => hash32(hashText(self), hashText(node));
  return [...new Set([...holdersOf(state, blob), ...image.uploadedTo])]
    .filter((node) => node !== self)
    .sort((a, b) => Number(reachable.has(b)) - Number(reachable.has(a)) || turnOf(a) - turnOf(b));
}

/** The reachable nodes that may have pulled this image for the same architecture. Those that run it come first. */
export function likelyLenders(state: State, name: string, architecture: string): readonly string[] {
  const repository = parseImageName(name)?.repository;
  const runsIt = (node: string): boolean =>
    usesOnNode(state, node).some(
      (use) => use.name.repository === repository && (use.user as Pod).status?.phase === 'Running',
    );
  const names = storeNodes(state)
    .filter((node) => isReachable(node) && node.status?.nodeInfo?.['architecture'] === architecture)
    .map(({ metadata }) => metadata.name);
  const running = new Set(names.filter(runsIt));
  return names.sort((a, b) => Number(running.has(b)) - Number(running.has(a)));
}

export interface ImageUse {
  readonly user: KubeObject;
  readonly name: ImageName;
}

/** Revisions count, so that `kubectl rollout undo` finds its image. */
const podSpecPaths = [
  [resources.deployments, 'spec.template.spec'],
  [resources.replicaSets, 'spec.template.spec'],
  [resourceName('apps/statefulsets'), 'spec.template.spec'],
  [resourceName('apps/daemonsets'), 'spec.template.spec'],
  [resourceName('apps/controllerrevisions'), 'data.spec.template.spec'],
  [resourceName('core/replicationcontrollers'), 'spec.template.spec'],
  [resources.jobs, 'spec.template.spec'],
  [resources.cronJobs, 'spec.jobTemplate.spec.template.spec'],
] as const;

/** The images of the pods that haven't ended. */
export function usesByPods(state: State): ImageUse[] {
  return usesBy(
    state,
    list<Pod>(state, resources.pods).filter((pod) => !isEnded(pod)),
    'spec',
  );
}

export function usesOnNode(state: State, node: string): ImageUse[] {
  return usesBy(
    state,
    podsOnNode(state, node).filter((pod) => !isEnded(pod)),
    'spec',
  );
}

export function usesByWorkloads(state: State): ImageUse[] {
  return podSpecPaths.flatMap(([resource, path]) => usesBy(state, list(state, resource), path));
}

/** One use of each image name in each namespace, by a pod or else a workload. */
export function distinctUses(state: State): ImageUse[] {
  const uses = new Map<string, ImageUse>();
  for (const use of [...usesByPods(state), ...usesByWorkloads(state)]) {
    const key = `${use.user.metadata.namespace} ${fullName(use.name)}`;
    if (!uses.has(key)) uses.set(key, use);
  }
  return [...uses.values()];
}

/** Replicas name the same images, so each name is parsed once. */
function usesBy(state: State, users: readonly KubeObject[], path: string): ImageUse[] {
  const nameOf = memoize((image: string) => {
    const name = parseImageName(image);
    return name && withoutAlias(state, name);
  });
  return users.flatMap((user) =>
    imagesOfSpec(at(user, path)).flatMap((image) => {
      const name = nameOf(image);
      return name === null ? [] : { user, name };
    }),
  );
}
