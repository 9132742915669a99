// Opens the backup that a command names, in a file or in a repository, and checks its contents.

import { withoutCredentials } from '../../../cluster/objects/volume-task.ts';
import type { Repository } from '../../../cluster/objects/volume-task.ts';
import { availableContents } from './contents.ts';
import { readBackup } from './file.ts';
import type { Backup } from './file.ts';
import { readKeyFile } from './key.ts';
import { repositoryAt } from './repository.ts';
import type { RepositoryFlags } from './repository.ts';
import type { ClaimSources } from './restored-claims.ts';
import { fetchBackup, listBackups } from './stored-backups.ts';
import type { StoredBackup } from './stored-backups.ts';

export interface SourceFlags extends RepositoryFlags {
  readonly keyFile: string;
  /** The name of a backup in the repository. */
  readonly backup?: string | undefined;
  /** False with `--no-volumes`. */
  readonly volumes?: boolean | undefined;
}

export interface OpenedBackup {
  /** For messages. */
  readonly title: string;
  /** Its contents are only those that can be restored. */
  readonly backup: Backup;
  readonly contents: ClaimSources['contents'];
  /** The claims and images whose snapshots the repository no longer has. */
  readonly lost: readonly string[];
}

/** Without a file, `flags` name a repository. With `claim`, the default is the newest backup that has that claim. */
export async function openBackup(file: string | undefined, flags: SourceFlags, claim?: string): Promise<OpenedBackup> {
  const key = await readKeyFile(flags.keyFile);
  const { title, read } =
    file === undefined
      ? await readStored(repositoryAt(flags.repository ?? '', null, flags, key), key, flags.backup, claim)
      : { title: file, read: await readBackup(file, key) };
  const { contents, ...backup } = read;
  if (contents === undefined || flags.volumes === false) return { title, backup, contents: null, lost: [] };
  const repository = repositoryAt(flags.repository ?? contents.location, contents.repositoryId, flags, key);
  const { available, lost } = await availableContents(contents, repository).catch((error: Error) => {
    const alternative = claim === undefined ? '; --no-volumes leaves the contents of claims out' : '';
    throw new Error(`${error.message}. If the repository has moved, pass --repository${alternative}`);
  });
  return {
    title,
    backup: { ...backup, contents: { ...available, location: repository.location } },
    contents: { ...available, repository },
    lost,
  };
}

async function readStored(
  repository: Repository,
  key: Buffer,
  name?: string,
  claim?: string,
): Promise<{ title: string; read: Backup }> {
  const where = withoutCredentials(repository.location);
  const backups = (await listBackups(repository)).filter(({ state }) => state !== null);
  const chosen = choose(backups, where, name, claim);
  return { title: `Backup ${chosen.name}`, read: await fetchBackup(repository, chosen.state ?? '', key) };
}

function choose(backups: readonly StoredBackup[], where: string, name?: string, claim?: string): StoredBackup {
  const [newest] = backups;
  if (newest === undefined)
    throw new Error(`${where} holds no backup of \`shoal backup schedule\`; name a backup file`);
  if (name !== undefined) {
    const named = backups.find((backup) => backup.name === name);
    if (named === undefined)
      throw new Error(`${where} has no backup ${name}; \`shoal backup list\` shows those it has`);
    return named;
  }
  if (claim !== undefined) return backups.find(({ claims }) => claims.has(claim)) ?? newest;
  if (newest.isComplete) return newest;
  // Whether newer or complete is better depends on what is missing.
  const complete = backups.find(({ isComplete }) => isComplete);
  throw new Error(
    `the newest backup in ${where} is incomplete. Pass --backup ${newest.name} to use it` +
      (complete === undefined ? '' : `, or --backup ${complete.name} for the newest complete one`),
  );
}
