// Which image a workload's revision ran, when its template names a tag that has been pushed again since.

import { resourceName } from '../../ids.ts';
import { imageStoreLimits } from '../../limits/image-store.ts';
import { resources } from '../../objects/objects.ts';
import type { FormerImage, ImageTag } from '../../objects/records/images/stored-images.ts';
import type { KubeObject } from '../../objects/types.ts';
import { tagFor, usesByWorkloads } from './images.ts';
import type { ImageUse } from './images.ts';
import { list } from '../query.ts';
import type { State } from '../state.ts';

export const revisionsIn = (state: State, namespace: string): readonly KubeObject[] =>
  [resources.replicaSets, resourceName('apps/controllerrevisions')].flatMap((resource) =>
    list(state, resource, namespace),
  );

/**
 * The image that a tag stood for when a revision was made. Undefined if the revision was made since the tag's last
 * push.
 */
export const formerImageOf = (
  former: readonly FormerImage[] | undefined,
  { metadata }: KubeObject,
): FormerImage | undefined => former?.find(({ replacedAt }) => (metadata.creationTimestamp ?? '') < replacedAt);

const isRevisionByTag = ({ user: { kind }, name }: ImageUse): boolean =>
  name.digest === null && (kind === 'ReplicaSet' || kind === 'ControllerRevision');

const tagOf = (state: State, { user, name }: ImageUse): ImageTag | null => tagFor(state, name, user.metadata.namespace);

/** What a tag remembers once it has moved: only the images that a revision ran. */
export function formerAfterPush(state: State, tag: ImageTag, now: string): readonly FormerImage[] {
  const all = [...(tag.former ?? []), { digest: tag.digest, replacedAt: now }];
  const uses = usesByWorkloads(state).filter(
    (use) => isRevisionByTag(use) && tagOf(state, use)?.metadata.name === tag.metadata.name,
  );
  const needed = new Set(uses.map(({ user }) => formerImageOf(all, user)));
  return all.filter((each) => needed.has(each)).slice(-imageStoreLimits.formerImagesMax);
}

/** The digest that a use needs, whatever happens to tags. */
export function digestNeededBy(state: State, use: ImageUse): string | null {
  if (!isRevisionByTag(use)) return use.name.digest;
  return formerImageOf(tagOf(state, use)?.former, use.user)?.digest ?? null;
}
