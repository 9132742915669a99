// The contents of claims and the pushed images in a backup: has the nodes save them, and records the snapshots.

import { backupLimits } from '../../../cluster/limits/backup.ts';
import { noRepository } from '../../../cluster/objects/records/backups/backup-record.ts';
import type { BackupOutcome, UnsavedClaim } from '../../../cluster/objects/records/backups/backup-record.ts';
import { claimText } from '../../../cluster/objects/records/backups/volume-task.ts';
import type {
  ClaimReference,
  Repository,
  Saved,
  Snapshot,
} from '../../../cluster/objects/records/backups/volume-task.ts';
import { backupPath } from '../../../cluster/protocol/backups.ts';
import type { BackupPlan, PlannedClaim, PlannedImage } from '../../../cluster/protocol/backups.ts';
import type { RawClient } from '../../client/requests.ts';
import { listVolumes, runBackup, runJointBackup, runTask } from '../../client/volume-tasks.ts';
import type { BackupEnd, TaskWatch } from '../../client/volume-tasks.ts';
import { findRepository, listSnapshots } from '../../storage/tasks/restic.ts';
import type { ListedSnapshot } from '../../storage/tasks/restic.ts';
import type { BackupRequest } from '../../../cluster/state/volumes/volume-listing.ts';
import { gapsOf } from './gaps.ts';
import type { Gap, TakenClaim } from './gaps.ts';
import { prepareRepository } from './repository-checks.ts';
import { clusterTag, volumeTag } from './tags.ts';
import { messageOf } from '../../../cluster/error-message.ts';
import { isPauseTight, isRoomTight } from '../../../cluster/objects/records/backups/backup-margins.ts';
import type { ClaimMargins } from '../../../cluster/objects/records/backups/backup-margins.ts';

export interface Contents {
  readonly location: string;
  /** Null if no claim has been used yet, so that nothing was sent. */
  readonly repositoryId: string | null;
  readonly claims: readonly SavedClaim[];
  readonly images?: readonly SavedImages[];
  /** Why the backup is incomplete. */
  readonly missing?: readonly string[];
  /** From release 0.5.0, every claim is in `claims` or in one of these three lists. */
  readonly excluded?: readonly UnsavedClaim[];
  /** Those that no backup could have saved. They don't make it incomplete. */
  readonly skipped?: readonly UnsavedClaim[];
  readonly failed?: readonly UnsavedClaim[];
  /** Tells of optional hooks that failed, and of hooks that were not run. */
  readonly hookWarnings?: readonly string[];
  /** The claims whose pause or room came near its limit. */
  readonly tight?: readonly ClaimMargins[];
  /** For each namespace with several saved claims. From release 0.10.0 on. */
  readonly gaps?: readonly Gap[];
}

export type StoredContents = Contents & { readonly repository: Repository };

export interface SavedClaim extends ClaimReference, Omit<Saved, 'repositoryId'> {
  /** The name of the PersistentVolume that it was read from. Absent before release 0.5.0. */
  readonly volume?: string;
}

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
  /** The claim was saved, but a post hook or the sync failed. */
  flawed?(message: string): void;
  /** May throw, to save no more. Otherwise one failure doesn't keep the rest from being saved. */
  failed?(message: string): void;
}

/** One namespace at a time, so that the cluster never pauses or slows two applications at once. */
export async function saveContents(client: RawClient, options: SaveOptions): Promise<Contents> {
  const { pauseMsMax, signal } = options;
  const plan = await fetchPlan(client);
  const tags = [...(options.tags ?? []), clusterTag(plan.cluster.id)];
  const claims: SavedClaim[] = [];
  const images: SavedImages[] = [];
  const missing: string[] = [];
  const failed: UnsavedClaim[] = [];
  const hookWarnings: string[] = [];
  const tight: ClaimMargins[] = [];
  /** By claim. */
  const taken = new Map<string, TakenClaim>();
  /** By namespace, why its claims were saved in turn. */
  const causes = new Map<string, string>();
  let { repository } = options;

  function fail(message: string): void {
    signal?.throwIfAborted();
    options.failed?.(message);
    missing.push(message);
  }

  function requestFor({ claim, volume }: PlannedClaim): BackupRequest {
    return { action: 'backup', claim, repository, pauseMsMax, tags: [...tags, volumeTag(volume)] };
  }

  function record({ claim, volume }: PlannedClaim, { task, flaws, warnings, instant }: BackupEnd): void {
    hookWarnings.push(...warnings.filter((warning) => !hookWarnings.includes(warning)));
    for (const flaw of flaws) {
      missing.push(`claim ${claim} is saved, but ${flaw}`);
      options.flawed?.(flaw);
    }
    const {
      repositoryId = repository.id,
      snapshot = null,
      empty,
      consistency = 'point-in-time',
      room,
    } = task.saved ?? {};
    const pausedMs = task.joint?.pausedMs ?? task.saved?.pausedMs ?? 0;
    // A claim that has never been used has no instant.
    if (task.saved !== undefined) taken.set(claim, { ...instant, namespace: task.claim.namespace });
    const saved = { ...task.claim, volume, snapshot, ...(empty && { empty }), consistency, pausedMs };
    repository = { ...repository, id: repositoryId };
    claims.push(saved);
    const margins = { claim, volume, node: task.node ?? '', pausedMs, pauseMsMax, ...(room && { room }) };
    if (isPauseTight(margins) || isRoomTight(margins)) tight.push(margins);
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
        const { saved } = await runTask(client, { action: 'images', node, repository, blobs, tags }, options);
        if (!saved?.snapshot) throw new Error(`${node} reported no snapshot`);
        repository = { ...repository, id: saved.repositoryId };
        images.push({ images: held.map(({ digest, name }) => ({ digest, name })), snapshot: saved.snapshot });
        for (const image of held) left.delete(image);
      } catch (error) {
        for (const image of held) left.set(image, messageOf(error));
      }
    }
    for (const [{ name }, why] of left) fail(`can't back up image ${name}: ${why}`);
  }

  const wanted = await claimsToSave(client, plan, options.claims);
  if (wanted.length + plan.images.length > 0) {
    const ready = plan.nodes.filter(({ isReady }) => isReady).map(({ name }) => name);
    await prepareRepository(client, repository, ready, options).then(
      (found) => void (repository = found),
      (error: Error) => fail(`can't use the repository: ${error.message}`),
    );
  }
  async function failClaim({ claim }: PlannedClaim, { message }: Error): Promise<void> {
    const left = options.claims === undefined ? await claimsToSave(client, await fetchPlan(client)) : wanted;
    if (!left.some((each) => each.claim === claim)) return;
    failed.push({ claim, reason: message });
    fail(`can't back up claim ${claim}: ${message}`);
  }

  /** Returns the results of the claims that have tried a joint snapshot. */
  async function saveJointly(
    namespace: string,
    group: readonly PlannedClaim[],
  ): Promise<Map<string, BackupEnd | Error>> {
    if (group.length < 2 || pauseMsMax === 0) return new Map();
    const results = await runJointBackup(client, group.map(requestFor), options).catch(({ message }: Error) => {
      if (!causes.has(namespace)) causes.set(namespace, message);
      return new Map<string, BackupEnd | Error>();
    });
    const [inTurn] = [...results.values()].flatMap((result) =>
      result instanceof Error ? [] : (result.task.inTurn ?? []),
    );
    if (inTurn === undefined) return results;
    // Replicas take turns, and a later one may have several claims too.
    if (!causes.has(namespace)) causes.set(namespace, inTurn.cause);
    const rest = group.filter(({ claim }) => !results.has(claim));
    return new Map([...results, ...(await saveJointly(namespace, rest))]);
  }

  /** Saves each namespace's claims at one instant, and then in turn those for which that has failed. */
  async function saveNamespaces(all: readonly PlannedClaim[]): Promise<void> {
    for (const [namespace, group] of Map.groupBy(all, ({ claim }) => claim.split('/')[0] ?? '')) {
      const results = await saveJointly(namespace, group);
      for (const planned of group) {
        let result = results.get(planned.claim);
        if (result instanceof Error && !causes.has(namespace)) causes.set(namespace, result.message);
        // Even a hook may have failed only because the others ran beside it.
        if (result === undefined || result instanceof Error)
          result = await runBackup(client, requestFor(planned), options).catch((error: Error) => error);
        if (result instanceof Error) await failClaim(planned, result);
        else record(planned, result);
      }
    }
  }

  await saveNamespaces(wanted);
  // After a restore in place meanwhile, some snapshots would be of the old volumes and some of the new.
  const replaced: PlannedClaim[] = [];
  for (const planned of (await fetchPlan(client)).claims) {
    const index = claims.findIndex((each) => claimText(each) === planned.claim && each.volume !== planned.volume);
    if (index === -1 || planned.fate === 'excluded') continue;
    claims.splice(index, 1);
    taken.delete(planned.claim);
    if (planned.fate === 'saved') replaced.push(planned);
  }
  await saveNamespaces(replaced);
  // Last, and from a new plan, because the state that follows must not name a newer image.
  const latest = await fetchPlan(client);
  await saveImages(latest.images);
  const tried = new Set([...claims.map(claimText), ...failed.map(({ claim }) => claim)]);
  const others = latest.claims
    .filter(({ claim }) => !tried.has(claim))
    .map((each) => leftOut(each, plan, options.claims !== undefined));
  const listed = (fate: PlannedClaim['fate']): UnsavedClaim[] =>
    others.filter((each) => each.fate === fate).map(({ claim, reason }) => ({ claim, reason }));
  const lists = {
    images,
    missing,
    failed,
    hookWarnings,
    tight,
    gaps: gapsOf([...taken.values()], causes),
    excluded: listed('excluded'),
    skipped: listed('skipped'),
  };
  return {
    location: repository.location,
    repositoryId: repository.id,
    claims,
    ...Object.fromEntries(Object.entries(lists).filter(([, list]) => list.length > 0)),
  };
}

/** Why a claim that exists at the end of a backup was not tried. */
function leftOut(claim: PlannedClaim, atStart: BackupPlan, areNamed: boolean): PlannedClaim {
  if (areNamed) return { ...claim, fate: 'excluded', reason: 'it was not named with --claim' };
  if (claim.fate !== 'saved') return claim;
  const earlier = atStart.claims.find((each) => each.claim === claim.claim && each.fate !== 'saved');
  return earlier ?? { ...claim, fate: 'excluded', reason: 'it was created during the backup' };
}

/** A claim that is named is saved even if its annotation excludes it. */
async function claimsToSave(client: RawClient, plan: BackupPlan, named?: readonly string[]): Promise<PlannedClaim[]> {
  if (named === undefined) return plan.claims.filter(({ fate }) => fate === 'saved');
  const { volumes } = await listVolumes(client);
  const known = volumes.flatMap(({ claim, name, temporary }): PlannedClaim[] =>
    claim === null || temporary ? [] : [{ claim, volume: name, fate: 'saved', reason: '' }],
  );
  known.push(
    ...plan.claims.filter(({ claim, fate }) => fate === 'saved' && !known.some((each) => each.claim === claim)),
  );
  const unknown = named.find((claim) => !known.some((each) => each.claim === claim));
  if (unknown !== undefined)
    throw new Error(`there is no bound local or replicated claim ${unknown}; \`shoal volume\` lists them`);
  return known.filter(({ claim }) => named.includes(claim));
}

/** What a schedule's result says of a backup besides its outcome. */
export const notesOf = (contents: Contents | undefined): Pick<BackupOutcome, 'skipped' | 'hookWarning' | 'tight'> => ({
  ...(contents?.skipped && { skipped: contents.skipped.slice(0, backupLimits.skippedMax) }),
  ...(contents?.hookWarnings && { hookWarning: contents.hookWarnings.join('; ') }),
  ...(contents?.tight && { tight: contents.tight.slice(0, backupLimits.skippedMax) }),
});

/** The same for a schedule that saves only the state. */
export async function notesWithoutRepository(client: RawClient): Promise<Pick<BackupOutcome, 'skipped'>> {
  const { claims } = await fetchPlan(client);
  const skipped = claims
    .filter(({ fate }) => fate !== 'excluded')
    .map(({ claim }) => ({ claim, reason: noRepository }));
  return skipped.length === 0 ? {} : { skipped: skipped.slice(0, backupLimits.skippedMax) };
}

/** Asks the peer what a backup would hold. */
export async function fetchPlan(client: RawClient): Promise<BackupPlan> {
  return client.json('GET', `${backupPath}/plan`);
}

/** For a backup from before release 0.10.0, which saved one claim after the other. */
function estimatedGaps(claims: readonly SavedClaim[], listed: readonly ListedSnapshot[]): Gap[] {
  const taken = claims.flatMap(({ namespace, snapshot }) => {
    const atMs = Date.parse(listed.find(({ id }) => snapshot !== null && id.startsWith(snapshot.id))?.time ?? '');
    return Number.isNaN(atMs) ? [] : { namespace, fromMs: atMs, toMs: atMs };
  });
  return gapsOf(taken).map((gap) => ({ ...gap, isEstimate: true }));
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
  const { claims, images = [], gaps = estimatedGaps(claims, listed) } = contents;
  return {
    available: { ...contents, claims: claims.filter(isThere), images: images.filter(isThere), gaps },
    lost: [
      ...claims.filter((claim) => !isThere(claim)).map((claim) => `claim ${claimText(claim)}`),
      ...images.filter((group) => !isThere(group)).flatMap((group) => group.images.map(({ name }) => `image ${name}`)),
    ],
  };
}
