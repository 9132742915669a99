// What clients are told about pushed images.

import { blobsOf, bytesOf } from '../../objects/stored-images.ts';
import type { StoredImage } from '../../objects/stored-images.ts';
import type { ImageList, ImageSummary, PushedImage } from '../../protocol/image-store.ts';
import { copiesWanted, imagesIn, reachableNodes, storeNodes, tagsIn } from '../../state/images.ts';
import type { State } from '../../state/state.ts';

export const imageList = (state: State): ImageList => ({ items: imagesIn(state).map(summarizer(state)) });

/** Leaves out the tags, because the right to push doesn't include the right to list. */
export const pushStatus = (state: State, image: StoredImage): PushedImage => ({
  ...summarizer(state)(image),
  tags: [],
  copiesPossible: copiesWanted(reachableNodes(state).size),
});

function summarizer(state: State): (image: StoredImage) => ImageSummary {
  const tags = Map.groupBy(tagsIn(state), ({ digest }) => digest);
  const reachable = reachableNodes(state),
    wanted = copiesWanted(storeNodes(state).length);
  return ({ metadata, digest, repository, builds, assigned, copies, failures }) => ({
    digest,
    repository,
    failures,
    tags: (tags.get(digest) ?? []).map(({ reference, pushedAt, pushedBy }) => ({
      name: reference,
      pushedAt,
      pushedBy,
    })),
    createdAt: metadata.creationTimestamp,
    platforms: builds.map(({ platform }) => platform),
    sizeBytes: bytesOf(blobsOf(builds)),
    copies: copies.filter((node) => reachable.has(node)),
    copiesWanted: wanted,
    pending: assigned.filter((node) => reachable.has(node) && !copies.includes(node)),
  });
}
