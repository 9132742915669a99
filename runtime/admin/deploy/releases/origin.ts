// Who deploys a release, and from which commit.

import { grantsNamespace } from '../../../../cluster/objects/records/grants.ts';
import { succeed } from '../succeed.ts';

export interface Origin {
  readonly user?: string | undefined;
  readonly commit?: string | undefined;
}

/** A very large checkout isn't worth a slower deployment. */
const gitMsMax = 5_000;
/** Longer than any real name, and short enough for every release in the record to have one. */
const userCharsMax = 200;

/** A grant goes by the name that it was given. */
export const shortUserName = (user: string | undefined): string | undefined =>
  user?.replace(`system:serviceaccount:${grantsNamespace}:`, '').slice(0, userCharsMax).toWellFormed();

/**
 * The commit of the checkout. It ends in `-dirty` if tracked files have changed since. Undefined without Git or a
 * checkout.
 */
export async function commitIn(directory: string): Promise<string | undefined> {
  const output = await askGit(directory, 'describe', '--always', '--dirty', '--abbrev=40', '--exclude=*');
  return /^[0-9a-f]{40,64}(-dirty)?$/m.exec(output ?? '')?.[0];
}

/** Whether the checkout has one of these results of `commitIn`. */
export async function hasAnyCommit(directory: string, commits: readonly string[]): Promise<boolean> {
  const ids = commits.flatMap((commit) => /^[0-9a-f]{40,64}/.exec(commit)?.[0] ?? []);
  return ids.length > 0 && Boolean(await askGit(directory, 'rev-list', '--no-walk', '--ignore-missing', ...ids));
}

/** Undefined without Git or a checkout. */
export const askGit = (directory: string, ...args: readonly string[]): Promise<string | undefined> =>
  succeed(['git', '-C', directory, ...args], { timeoutMs: gitMsMax }).then(
    ({ output }) => output,
    () => undefined,
  );
