// Records the digests that a registry would give a pushed image, so that a pod which pins one of them finds it.

import { sha256 } from '@noble/hashes/sha2.js';
import { bytesToHex, utf8ToBytes } from '@noble/hashes/utils.js';
import { imageStoreLimits } from '../../limits/image-store.ts';
import { limits } from '../../limits.ts';
import { listAt, textAt } from '../../objects/fields.ts';
import { createOp, deleteOp, newborn, updateOp } from '../../objects/objects.ts';
import { aliasKey, imageAliases, imageKey, tagObjectName } from '../../objects/records/images/stored-images.ts';
import type { ImageAlias, StoredImage } from '../../objects/records/images/stored-images.ts';
import type { ApiContext } from '../../protocol/request.ts';
import { aliasesIn } from '../../state/images/images.ts';
import { get } from '../../state/query.ts';
import type { State } from '../../state/state.ts';
import type { Op } from '../../state/types.ts';

/**
 * The writes that record an image's aliases, and remove those of images that are gone. `manifests` are the texts of the
 * image's indexes and manifests.
 */
export function aliasOps(
  state: State,
  context: ApiContext,
  { repository, image, manifests }: { repository: string; image: StoredImage; manifests: readonly string[] },
): readonly Op[] {
  const references = coveringDigests(manifests, image).map((digest) => `${repository}@${digest}`),
    { digest } = image;
  const dangling = aliasesIn(state)
    .filter((alias) => get(state, imageKey(alias.digest)) === null && !references.includes(alias.reference))
    .slice(0, limits.collectedPerCommand);
  const hasRoom = aliasesIn(state).length - dangling.length + references.length <= imageStoreLimits.aliasesMax;
  const writes = references.flatMap((reference) => {
    const stored = get<ImageAlias>(state, aliasKey(reference));
    if (stored !== null)
      return stored.digest === digest ? [] : updateOp(imageAliases, stored, { ...stored, digest } as ImageAlias);
    const alias = {
      apiVersion: 'shoal.dev/v1',
      kind: 'ImageAlias',
      metadata: { name: tagObjectName(reference) },
      reference,
      digest,
    };
    return hasRoom ? createOp(imageAliases, newborn(alias, { uid: context.uid(), nowWallMs: context.nowWallMs })) : [];
  });
  return [...dangling.map((alias) => deleteOp(imageAliases, alias)), ...writes];
}

/** A digest is a promise about content, so it counts only if its document leads to every build of the image. */
function coveringDigests(manifests: readonly string[], { builds }: StoredImage): readonly string[] {
  const children = new Map(
    manifests.map((text) => [`sha256:${bytesToHex(sha256(utf8ToBytes(text)))}`, digestsIn(text)]),
  );
  return [...children.keys()].filter((top) => {
    const reached = new Set([top]);
    for (const digest of reached) for (const child of children.get(digest) ?? []) reached.add(child);
    return builds.every(({ config }) => reached.has(config.digest));
  });
}

function digestsIn(text: string): readonly string[] {
  try {
    const document: unknown = JSON.parse(text);
    return [textAt(document, 'config.digest'), ...listAt(document, 'manifests').map((each) => textAt(each, 'digest'))];
  } catch {
    return [];
  }
}
