// The contents of claims in a backup: has each node save its own, and records the snapshots.

import { withoutCredentials } from '../../../cluster/objects/volume-task.ts';
import type { ClaimReference, Repository, Saved } from '../../../cluster/objects/volume-task.ts';
import { volumesPath } from '../../../cluster/state/volume-listing.ts';
import type { TaskRequest, TaskSummary } from '../../../cluster/state/volume-listing.ts';
import type { Client } from '../../client/requests.ts';
import { followTask, listVolumes, taskPath } from '../../client/volume-tasks.ts';
import { findRepository, listSnapshots } from '../../storage/tasks/restic.ts';

export interface Contents {
  readonly location: string;
  /** Null if no claim has been used yet, so that nothing was sent. */
  readonly repositoryId: string | null;
  readonly claims: readonly SavedClaim[];
}

export interface SavedClaim extends ClaimReference, Omit<Saved, 'repositoryId'> {}

export interface SaveOptions {
  readonly repository: Repository;
  /** As `namespace/name`. Empty for all. */
  readonly claims: readonly string[];
  readonly pauseMsMax: number;
  /** The task that is under way, for a caller that may have to cancel it. */
  running?(task: TaskSummary | null): void;
  saved?(claim: SavedClaim): void;
  /** May throw, to save no more. */
  failed(message: string): void;
}

/** One claim at a time, so that the cluster never pauses or slows two applications at once. */
export async function saveContents(client: Client, options: SaveOptions): Promise<Contents> {
  const { volumes, tasks } = await listVolumes(client),
    claims: SavedClaim[] = [];
  // The state holds what a claim that awaits its restore needs, and a restore carries that on.
  const restoring = tasks
    .filter(({ action, phase }) => action === 'restore' && phase !== 'done')
    .map(({ claim }) => `${claim.namespace}/${claim.name}`);
  const known = volumes.flatMap(({ claim, temporary }) => (claim === null || temporary ? [] : [claim])).sort();
  const unknown = options.claims.find((claim) => !known.includes(claim));
  if (unknown !== undefined)
    throw new Error(`there is no bound local or replicated claim ${unknown}; \`shoal volume\` lists them`);
  let { repository } = options;
  for (const claim of known) {
    if (restoring.includes(claim) || (options.claims.length > 0 && !options.claims.includes(claim))) continue;
    const task = await saveClaim(
      client,
      { action: 'backup', claim, repository, pauseMsMax: options.pauseMsMax },
      options,
    ).catch((error: Error) => options.failed(`can't back up claim ${claim}: ${error.message}`));
    if (task === undefined) continue;
    const {
      repositoryId = repository.id,
      snapshot = null,
      consistency = 'point-in-time',
      pausedMs = 0,
    } = task.saved ?? {};
    const saved = { ...task.claim, snapshot, consistency, pausedMs };
    repository = { ...repository, id: repositoryId };
    claims.push(saved);
    options.saved?.(saved);
  }
  return { location: repository.location, repositoryId: repository.id, claims };
}

type BackupSummary = TaskSummary & { action: 'backup' };

async function saveClaim(client: Client, request: TaskRequest, { running }: SaveOptions): Promise<BackupSummary> {
  const task = await client.json<BackupSummary>('POST', `${volumesPath}/tasks`, request);
  running?.(task);
  try {
    return await followTask(client, task);
  } finally {
    running?.(null);
    // The leader removes it later if this fails.
    await client.send('DELETE', taskPath(task)).catch(() => null);
  }
}

/** Checks from this machine that the repository opens and has every snapshot. It doesn't read their data. */
export async function checkContents({ claims, repositoryId }: Contents, repository: Repository): Promise<void> {
  if (repositoryId === null) return;
  await findRepository(repository);
  const listed = await listSnapshots(repository);
  for (const { namespace, name, snapshot } of claims) {
    if (snapshot === null || listed.some(({ id }) => id.startsWith(snapshot.id))) continue;
    throw new Error(
      `${withoutCredentials(repository.location)} no longer has snapshot ${snapshot.id.slice(0, 8)} of claim ${namespace}/${name}`,
    );
  }
}
