// The contents of claims and the pushed images in a backup: has the nodes save them, and records the snapshots.

import { claimText, isFinished, isPathRepository } from '../../../cluster/objects/volume-task.ts';
import type { ClaimReference, Repository, Saved, Snapshot } from '../../../cluster/objects/volume-task.ts';
import { backupPath } from '../../../cluster/protocol/backups.ts';
import type { BackupPlan, PlannedImage } from '../../../cluster/protocol/backups.ts';
import type { Client } from '../../client/requests.ts';
import { listVolumes, runTask } from '../../client/volume-tasks.ts';
import type { TaskWatch } from '../../client/volume-tasks.ts';
import { findRepository, listSnapshots } from '../../storage/tasks/restic.ts';
import { requireShared } from './repository-checks.ts';

export interface Contents {
  readonly location: string;
  /** Null if no claim has been used yet, so that nothing was sent. */
  readonly repositoryId: string | null;
  readonly claims: readonly SavedClaim[];
  readonly images?: readonly SavedImages[];
  /** Why the backup is incomplete. */
  readonly missing?: readonly string[];
}

export interface SavedClaim extends ClaimReference, Omit<Saved, 'repositoryId'> {}

export interface SavedImages {
  readonly images: readonly Pick<PlannedImage, 'digest' | 'name'>[];
  readonly snapshot: Snapshot;
}

export interface SaveOptions extends TaskWatch {
  readonly repository: Repository;
  /** As `namespace/name`. Default: all. */
  readonly claims?: readonly string[] | undefined;
  readonly pauseMsMax: number;
  readonly tags?: readonly string[];
  saved?(claim: SavedClaim): void;
  /** May throw, to save no more. Otherwise one failure doesn't keep the rest from being saved. */
  failed?(message: string): void;
}

/** One claim at a time, so that the cluster never pauses or slows two applications at once. */
export async function saveContents(client: Client, options: SaveOptions): Promise<Contents> {
  const { pauseMsMax, tags, signal } = options;
  const claims: SavedClaim[] = [];
  const images: SavedImages[] = [];
  const missing: string[] = [];
  let { repository } = options;

  function fail(message: string): void {
    signal?.throwIfAborted();
    options.failed?.(message);
    missing.push(message);
  }

  async function saveClaim(claim: string): Promise<void> {
    const task = await runTask(
      client,
      { action: 'backup', claim, repository, pauseMsMax, ...(tags && { tags }) },
      options,
    );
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

  /** Each node in turn sends those that it has and that are still left. */
  async function saveImages(planned: readonly PlannedImage[]): Promise<void> {
    const left = new Map(planned.map((image) => [image, 'no ready node has a copy']));
    for (const node of new Set(planned.flatMap(({ nodes }) => nodes))) {
      const held = [...left.keys()].filter(({ nodes }) => nodes.includes(node));
      if (held.length === 0) continue;
      const blobs = [...new Set(held.flatMap((image) => image.blobs))];
      try {
        const { saved } = await runTask(
          client,
          { action: 'images', node, repository, blobs, tags: tags ?? [] },
          options,
        );
        if (!saved?.snapshot) throw new Error(`${node} reported no snapshot`);
        repository = { ...repository, id: saved.repositoryId };
        images.push({ images: held.map(({ digest, name }) => ({ digest, name })), snapshot: saved.snapshot });
        for (const image of held) left.delete(image);
      } catch (error) {
        for (const image of held) left.set(image, (error as Error).message);
      }
    }
    for (const [{ name }, why] of left) fail(`can't back up image ${name}: ${why}`);
  }

  const wanted = await claimsToSave(client, options.claims);
  const plan = await fetchPlan(client);
  if (isPathRepository(repository) && wanted.length + plan.images.length > 0) {
    const ready = plan.nodes.filter(({ isReady }) => isReady).map(({ name }) => name);
    await requireShared(client, repository, ready, options).then(
      (found) => void (repository = found),
      (error: Error) => fail(`can't use the repository: ${error.message}`),
    );
  }
  for (const claim of wanted) {
    await saveClaim(claim).catch(async (error: Error) => {
      const isDeleted = options.claims === undefined && !(await claimsToSave(client)).includes(claim);
      if (!isDeleted) fail(`can't back up claim ${claim}: ${error.message}`);
    });
  }
  // Last, and from a new plan, because the state that follows must not name a newer image.
  const latest = await fetchPlan(client);
  await saveImages(latest.images);
  // Not a failure: a backup must be possible before an upgrade is finished.
  missing.push(...(latest.leftOut ?? []));
  return {
    location: repository.location,
    repositoryId: repository.id,
    claims,
    ...(images.length > 0 && { images }),
    ...(missing.length > 0 && { missing }),
  };
}

async function claimsToSave(client: Client, named?: readonly string[]): Promise<string[]> {
  const { volumes, tasks } = await listVolumes(client);
  const known = volumes.flatMap(({ claim, temporary }) => (claim === null || temporary ? [] : [claim])).sort();
  const unknown = named?.find((claim) => !known.includes(claim));
  if (unknown !== undefined)
    throw new Error(`there is no bound local or replicated claim ${unknown}; \`shoal volume\` lists them`);
  // The state holds what a claim that awaits its restore needs, and a restore carries that on.
  const restoring = tasks
    .filter((task) => task.action === 'restore' && !isFinished(task))
    .map(({ claim }) => claimText(claim));
  return known.filter((claim) => !restoring.includes(claim) && (named?.includes(claim) ?? true));
}

/** Empty if the peer is too old to plan. */
async function fetchPlan(client: Client): Promise<BackupPlan> {
  const { status, body } = await client.send('GET', `${backupPath}/plan`);
  if (status === 404 || status === 409) return { nodes: [], images: [] };
  return status === 200 ? (JSON.parse(body) as BackupPlan) : client.json('GET', `${backupPath}/plan`);
}

/** What the repository still has of the contents, and the names of the rest. It doesn't read their data. */
export async function availableContents(
  contents: Contents,
  repository: Repository,
): Promise<{ available: Contents; lost: string[] }> {
  if (contents.repositoryId === null) return { available: contents, lost: [] };
  await findRepository(repository);
  const listed = await listSnapshots(repository);
  const isThere = ({ snapshot }: SavedClaim | SavedImages): boolean =>
    snapshot === null || listed.some(({ id }) => id.startsWith(snapshot.id));
  const { claims, images = [] } = contents;
  return {
    available: { ...contents, claims: claims.filter(isThere), images: images.filter(isThere) },
    lost: [
      ...claims.filter((claim) => !isThere(claim)).map((claim) => `claim ${claimText(claim)}`),
      ...images.filter((group) => !isThere(group)).flatMap((group) => group.images.map(({ name }) => `image ${name}`)),
    ],
  };
}
