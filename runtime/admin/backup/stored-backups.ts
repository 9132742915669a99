// The scheduled backups in a repository. Each is a set of snapshots with the same two tags: one for each claim, some
// for images, and last of all one with the backup file. The tags are the only record.

import { mkdtemp, rm } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import type { Repository } from '../../../cluster/objects/volume-task.ts';
import { fetchFile, findRepository, listSnapshots, saveFile } from '../../storage/tasks/restic.ts';
import type { ListedSnapshot } from '../../storage/tasks/restic.ts';
import type { Contents } from './contents.ts';
import { readBackup } from './file.ts';
import type { Backup } from './file.ts';

export interface StoredBackup {
  /** When it began, as `20270101T030000Z`. */
  readonly name: string;
  readonly schedule: string;
  /** The id of the snapshot with the backup file; null if the backup broke off before that. */
  readonly state: string | null;
  /** The ids of snapshots, by `namespace/name`. */
  readonly claims: ReadonlyMap<string, string>;
  readonly images: readonly string[];
  /** It was complete when it was taken, and still has every snapshot. */
  readonly isComplete: boolean;
  readonly isPruned: boolean;
}

const fileName = 'cluster.backup';

export const tagsOf = (schedule: string, name: string): string[] => [
  `shoal-schedule=${schedule}`,
  `shoal-backup=${name}`,
];

export const partsOf = ({ state, claims, images }: StoredBackup): string[] => [
  ...(state === null ? [] : [state]),
  ...claims.values(),
  ...images,
];

export function storeBackup(
  repository: Repository,
  path: string,
  { claims, images = [], missing = [] }: Contents,
  tags: readonly string[],
  signal: AbortSignal,
): Promise<void> {
  const parts = claims.filter(({ snapshot }) => snapshot !== null).length + images.length;
  const state = `shoal-state=${missing.length === 0 ? 'complete' : 'incomplete'}`;
  return saveFile(repository, path, fileName, [...tags, state, `shoal-parts=${parts}`].join(), signal);
}

/** Newest first. */
export async function listBackups(repository: Repository, signal?: AbortSignal): Promise<StoredBackup[]> {
  await findRepository(repository, signal);
  return backupsIn(await listSnapshots(repository, signal));
}

export function backupsIn(snapshots: readonly ListedSnapshot[]): StoredBackup[] {
  const scheduled = snapshots.filter((each) => tagOf(each, 'shoal-schedule') && tagOf(each, 'shoal-backup'));
  const groups = Map.groupBy(scheduled, (each) => `${tagOf(each, 'shoal-backup')} ${tagOf(each, 'shoal-schedule')}`);
  return [...groups]
    .sort(([a], [b]) => (a < b ? 1 : -1))
    .map(([key, parts]) => {
      const [name = '', schedule = ''] = key.split(' ');
      const state = parts.find((each) => tagOf(each, 'shoal-state'));
      const claims = new Map(
        parts.flatMap(({ id, tags = [] }) =>
          tags
            .filter((tag) => tag.includes('/'))
            .slice(0, 1)
            .map((claim) => [claim, id] as const),
        ),
      );
      const images = parts.filter(({ tags }) => tags?.includes('shoal-images')).map(({ id }) => id);
      const isPruned = claims.size + images.length < Number(tagOf(state, 'shoal-parts'));
      const isComplete = tagOf(state, 'shoal-state') === 'complete' && !isPruned;
      return { name, schedule, state: state?.id ?? null, claims, images, isComplete, isPruned };
    });
}

export function fetchBackup(repository: Repository, snapshot: string, key: Buffer): Promise<Backup> {
  return withTemporaryFile(async (path) => {
    await fetchFile(repository, snapshot, fileName, path);
    return readBackup(path, key).catch((error: Error) => {
      throw new Error(error.message.replace(path, `the backup in snapshot ${snapshot.slice(0, 8)}`));
    });
  });
}

export async function withTemporaryFile<T>(work: (path: string) => Promise<T>): Promise<T> {
  const dir = await mkdtemp(join(tmpdir(), 'shoal-backup-'));
  return work(join(dir, fileName)).finally(() => rm(dir, { recursive: true, force: true }));
}

const tagOf = (snapshot: ListedSnapshot | undefined, name: string): string | undefined =>
  snapshot?.tags?.find((tag) => tag.startsWith(`${name}=`))?.slice(name.length + 1);
