// The pushed images that are short of copies, as `shoal status` lists them and as `shoal leave` guards them.

import { shortName } from '../../../cluster/objects/records/image-name.ts';
import type { StoredImage } from '../../../cluster/objects/records/stored-images.ts';
import {
  copiesWanted,
  imagesIn,
  reachableNodes,
  storeNodes,
  tagsIn,
  usesByPods,
} from '../../../cluster/state/images.ts';
import type { State } from '../../../cluster/state/state.ts';
import type { Problem } from '../../peer/status.ts';

export function imageProblems(state: State): Problem[] {
  if (imagesIn(state).length === 0) return [];
  const reachable = reachableNodes(state),
    wanted = copiesWanted(storeNodes(state).length);
  const countOf = ({ copies }: StoredImage): number => copies.filter((node) => reachable.has(node)).length;
  const short = named(
    state,
    imagesIn(state).filter((image) => countOf(image) < wanted),
  ).sort((a, b) => countOf(a.image) - countOf(b.image));
  return short.map(({ name, image }) => ({
    reason: 'ImageShortOfCopies',
    subject: `image/${name}`,
    message: `Image ${name} has ${countOf(image)} of ${wanted} copies. ${advice(image, reachable)}`,
  }));
}

/** Why a node that is up can't leave yet, or null. One that is down has nothing to hand over. */
export function lastImageCopyOn(state: State, node: string): string | null {
  const reachable = reachableNodes(state);
  const isLast = ({ copies }: StoredImage): boolean =>
    copies.includes(node) && !copies.some((other) => other !== node && reachable.has(other));
  const [first] = reachable.has(node) ? named(state, imagesIn(state).filter(isLast)) : [];
  return first === undefined
    ? null
    : `it has the only reachable copy of image ${first.name}; wait until \`shoal image list\` shows another, or remove the image`;
}

/** Leaves out images that no tag and no pod names: unfinished pushes and replaced versions. */
function named(state: State, images: readonly StoredImage[]): { name: string; image: StoredImage }[] {
  if (images.length === 0) return [];
  const tags = new Map(tagsIn(state).map(({ digest, reference }) => [digest, reference]));
  const pinned = new Set(
    images.every(({ digest }) => tags.has(digest)) ? [] : usesByPods(state).map(({ name }) => name.digest),
  );
  return images
    .filter(({ digest }) => tags.has(digest) || pinned.has(digest))
    .map((image) => ({ image, name: shortName(tags.get(image.digest) ?? `${image.repository}@${image.digest}`) }));
}

function advice({ assigned, copies, failures }: StoredImage, reachable: ReadonlySet<string>): string {
  const absent = copies.filter((node) => !reachable.has(node)).join(', ');
  if (!copies.some((node) => reachable.has(node)))
    return `${absent === '' ? 'Push' : `Bring back ${absent}, or push`} it again.`;
  const pending = assigned.filter((node) => reachable.has(node) && !copies.includes(node));
  const failure = failures.find(({ node }) => pending.includes(node));
  if (failure !== undefined) return `${failure.node} can't make one: ${failure.message}.`;
  if (pending.length > 0) return `It is being copied to ${pending.join(', ')}.`;
  return absent === ''
    ? 'Another is made as soon as a node is free.'
    : `Bring back ${absent}; otherwise another node takes over, if there is one.`;
}
