// Says where a project's folder is, in a form that is the same in every clone of its repository.

import { computer } from '../../../client/computer.ts';
import type { CheckoutId, RepositoryId } from '../live/choices.ts';
import { askGit } from '../releases/origin.ts';
import { hashOf } from '../translate/context.ts';

/** Of each kind. A CI job without Git may have a new folder for each run. */
const idsMax = 16;

export async function checkoutIds(directory: string): Promise<CheckoutId[]> {
  const [remotes = '', prefix = ''] = await Promise.all([
    askGit(directory, 'remote', '--verbose'),
    askGit(directory, 'rev-parse', '--show-prefix'),
  ]);
  const names = new Set(
    [...remotes.matchAll(/\t(.+) \(fetch\)/g)].flatMap(([, url = '']) => repositoryName(url) ?? []),
  );
  if (names.size === 0) return [{ folder: hashOf([computer().hostname(), directory]) }];
  return [...names].map((name) => ({ repository: hashOf(name), path: prefix.trim() }));
}

/**
 * Such as `acme/shop`. The protocol, the credentials and the host differ between a laptop, a CI job and a mirror.
 * Null for a folder, which says nothing about the repository.
 */
export function repositoryName(url: string): string | null {
  const path = /^(?:[a-z+]+:\/\/[^/]+\/|[^/:]+:(?!\/\/))(.+)$/i.exec(url)?.[1];
  if (path === undefined) return null;
  // Azure DevOps has `_git` only in its HTTPS addresses.
  const segments = path
    .toLowerCase()
    .split('/')
    .filter((each) => each !== '' && each !== '_git');
  return segments
    .slice(-2)
    .join('/')
    .replace(/\.git$/, '');
}

export const isRepositoryId = (id: CheckoutId): id is RepositoryId => 'repository' in id;

export const isAmong = (ids: readonly CheckoutId[], id: CheckoutId): boolean =>
  ids.some((each) => hashOf(each) === hashOf(id));

export function withCheckoutIds(known: readonly CheckoutId[], added: readonly CheckoutId[]): CheckoutId[] {
  const all = [...known, ...added.filter((id) => !isAmong(known, id))];
  return [...all.filter(isRepositoryId).slice(-idsMax), ...all.filter((id) => !isRepositoryId(id)).slice(-idsMax)];
}
