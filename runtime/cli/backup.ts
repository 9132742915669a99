// `shoal backup`, by hand and on a peer's schedule.

import { backupLimits } from '../../cluster/limits/backup.ts';
import { volumeTaskLimits } from '../../cluster/limits/volume-tasks.ts';
import { localVolumeOf, storage } from '../../cluster/objects/storage.ts';
import type { PersistentVolume } from '../../cluster/objects/storage.ts';
import { resources } from '../../cluster/objects/objects.ts';
import { rfc3339 } from '../../cluster/objects/time.ts';
import { isWorkerNode } from '../../cluster/objects/workers.ts';
import { mebibytes } from '../../cluster/objects/volume-files.ts';
import { claimText, withoutCredentials } from '../../cluster/objects/volume-task.ts';
import type { TaskSummary } from '../../cluster/state/volume-listing.ts';
import { list } from '../../cluster/state/query.ts';
import type { State } from '../../cluster/state/state.ts';
import { volumeSummaries } from '../../cluster/state/volume-summaries.ts';
import { checkContents, saveContents } from '../admin/backup/contents.ts';
import type { Contents } from '../admin/backup/contents.ts';
import { checkDestination, readBackup, writeBackup } from '../admin/backup/file.ts';
import type { Backup, Summary } from '../admin/backup/file.ts';
import { createKeyFile, readKeyFile } from '../admin/backup/key.ts';
import { obstacles } from '../admin/backup/obstacles.ts';
import { repositoryAt } from '../admin/backup/repository.ts';
import type { RepositoryFlags } from '../admin/backup/repository.ts';
import type { ClaimSources } from '../admin/backup/restored-claims.ts';
import { isHeldByPod } from '../admin/backup/restored-state.ts';
import { savedNodes } from '../admin/backup/saved-nodes.ts';
import { createSchedule } from '../admin/backup/schedule.ts';
import type { Schedule } from '../admin/backup/schedule.ts';
import type { BackupSettings } from '../peer/settings.ts';
import { openClient } from '../client/requests.ts';
import type { ClientFlags } from '../client/requests.ts';
import { taskPath } from '../client/volume-tasks.ts';
import { WrongCall } from './arguments.ts';
import { table } from './status.ts';

export interface KeyFlags {
  readonly keyFile: string;
}

export interface SaveFlags extends ClientFlags, KeyFlags, RepositoryFlags {
  readonly volumes?: boolean;
  readonly claim?: readonly string[];
  readonly maxPause?: number;
}

/** `volumes` is false with `--no-volumes`. */
export interface VerifyFlags extends KeyFlags, RepositoryFlags {
  readonly volumes?: boolean;
}

const volumesNote = 'The contents of volumes are not included. See "Volumes" in docs/backup.md.';

export async function save(file: string, flags: SaveFlags): Promise<void> {
  const { volumes, repository, claim, maxPause, repositoryPasswordFile } = flags;
  const hasContents = [volumes, repository, claim, maxPause, repositoryPasswordFile].some((flag) => flag !== undefined);
  const contents = hasContents ? await saveClaims(file, flags) : undefined;
  const { objects, revision } = await download(file, flags, contents);
  const note =
    contents === undefined
      ? volumesNote
      : `The contents of ${contents.claims.length} claim${contents.claims.length === 1 ? '' : 's'} are in ` +
        `${withoutCredentials(contents.location)}. A restore needs both.`;
  console.log(`Saved ${objects} objects at revision ${revision} to ${file}.\n${note}`);
}

async function saveClaims(file: string, flags: SaveFlags): Promise<Contents> {
  const location = flags.repository ?? process.env['RESTIC_REPOSITORY'];
  if (!location)
    throw new WrongCall('to include volumes, name a restic repository with --repository or $RESTIC_REPOSITORY');
  await checkDestination(file);
  const client = openClient(flags),
    repository = repositoryAt(location, null, flags, await readKeyFile(flags.keyFile));
  let running: TaskSummary | null = null;
  for (const signal of ['SIGINT', 'SIGTERM']) {
    process.once(
      signal,
      () => void Promise.allSettled([running && client.send('DELETE', taskPath(running))]).then(() => process.exit(1)),
    );
  }
  return saveContents(client, {
    repository,
    claims: flags.claim?.map((claim) => (claim.includes('/') ? claim : `default/${claim}`)) ?? [],
    pauseMsMax: flags.maxPause ?? volumeTaskLimits.pauseMsDefault,
    running: (task) => {
      running = task;
    },
    saved(claim) {
      const pause = claim.pausedMs > 0 ? `; its pods were paused for ${(claim.pausedMs / 1000).toFixed(1)} s` : '';
      console.log(
        `Saved claim ${claimText(claim)}: ${claim.snapshot ? `${mebibytes(claim.snapshot.bytes)}, ${claim.consistency}` : 'empty'}${pause}.`,
      );
    },
    failed(message) {
      throw new Error(`${message}. No backup was written`);
    },
  });
}

export async function verify(file: string, flags: VerifyFlags): Promise<void> {
  const { backup, contents } = await openBackup(file, flags);
  console.log(describeBackup(file, backup));
  if (contents !== null)
    console.log('The repository has every snapshot. To read their data too, run `restic check --read-data`.');
}

/** Checks the file, and the repository unless the contents of claims are not wanted. */
export async function openBackup(
  file: string,
  flags: VerifyFlags,
): Promise<{ backup: Backup; contents: ClaimSources['contents'] }> {
  const key = await readKeyFile(flags.keyFile),
    { contents, ...backup } = await readBackup(file, key);
  if (contents === undefined || flags.volumes === false) return { backup, contents: null };
  const repository = repositoryAt(flags.repository ?? contents.location, contents.repositoryId, flags, key);
  await checkContents(contents, repository).catch((error: Error) => {
    throw new Error(
      `${error.message}. If the repository has moved, pass --repository; --no-volumes leaves the contents of claims out`,
    );
  });
  return {
    backup: { ...backup, contents: { ...contents, location: repository.location } },
    contents: { ...contents, repository },
  };
}

export async function keygen(file: string): Promise<void> {
  await createKeyFile(file);
  console.log(`Created ${file}. Keep a copy away from the cluster: without it, no backup can be restored.`);
}

async function download(file: string, flags: ClientFlags & KeyFlags, contents?: Contents): Promise<Summary> {
  return writeBackup(
    file,
    await readKeyFile(flags.keyFile),
    () => openClient(flags).stream('/shoal/v1/backup'),
    contents,
  );
}

export function describeBackup(file: string, { createdAt, state, contents }: Backup): string {
  const included = new Set(contents?.claims.map(claimText));
  const rows = localVolumes(state)
    .filter(({ claim }) => !included.has(claim))
    .map(({ claim, node, directory }) => [claim, node, directory]);
  return [
    `${file} is intact: ${state.objects.size} objects at revision ${state.revision}, saved ${rfc3339(createdAt.getTime())}.`,
    contents === undefined ? volumesNote : `The contents of claims are in ${withoutCredentials(contents.location)}.`,
    ...section(
      'These claims get new volumes on the nodes that run their pods:',
      ['CLAIM', 'SNAPSHOT', 'SIZE', 'CONSISTENCY'],
      contents?.claims.map((claim) => [
        claimText(claim),
        claim.snapshot?.id.slice(0, 8) ?? '-',
        mebibytes(claim.snapshot?.bytes ?? 0),
        claim.consistency,
      ]) ?? [],
    ),
    ...section(
      'These replicated claims come back without data. Their pods wait, unless you restore with --allow-empty-volumes:',
      ['CLAIM'],
      volumeSummaries(state).flatMap(({ type, claim, temporary }) =>
        type === 'replicated' && claim !== null && !temporary && !included.has(claim) ? [[claim]] : [],
      ),
    ),
    ...(rows.length === 0
      ? []
      : [
          'Each local volume needs a node of the same name, with its data copied into --dir before that node starts:',
          table(['CLAIM', 'NODE', 'DIRECTORY'], rows),
        ]),
    ...section('A node that joins under its old name gets these back:', ['NODE', 'LABELS', 'TAINTS'], nodeRows(state)),
    ...section(
      'These nodes were workers. Reset them, and join them with a token from `shoal token create --worker`:',
      ['NODE'],
      list(state, resources.nodes)
        .filter(isWorkerNode)
        .map(({ metadata }) => [metadata.name]),
    ),
    ...section(
      'These pods ran, but will wait until you create what they need:',
      ['POD', 'MISSING'],
      obstacles(state).map(({ pod, missing }) => [pod, missing]),
    ),
    ...section(
      'These claims were being deleted while a pod used them. A restore keeps them:',
      ['CLAIM'],
      list(state, storage.claims)
        .filter((claim) => isHeldByPod(state, claim))
        .map(({ metadata }) => [`${metadata.namespace}/${metadata.name}`]),
    ),
  ].join('\n');
}

const section = (title: string, head: string[], rows: string[][]): string[] =>
  rows.length === 0 ? [] : [title, table(head, rows)];

function nodeRows(state: State): string[][] {
  return savedNodes(state).flatMap(({ metadata, labels, taints }) => {
    const labelTexts = Object.entries(labels).map(([key, value]) => `${key}=${value}`);
    const taintTexts = taints.map(({ key, value, effect }) => `${key}${value ? `=${value}` : ''}:${effect}`);
    if (labelTexts.length + taintTexts.length === 0) return [];
    return [[metadata.name, labelTexts.join(',') || '-', taintTexts.join(',') || '-']];
  });
}

/** `directory` is relative to the peer's. */
export function localVolumes(state: State): { claim: string; node: string; directory: string }[] {
  return list<PersistentVolume>(state, storage.volumes).flatMap((volume) => {
    const local = localVolumeOf(volume),
      { claimRef } = volume.spec;
    const claim = claimRef === undefined ? '-' : `${claimRef.namespace}/${claimRef.name}`;
    return local === null ? [] : [{ claim, node: local.node, directory: `volumes/${local.handle}` }];
  });
}

/** A claim that fails must not keep the state and the other claims from being saved. The backup still counts as failed. */
async function saveOnSchedule(
  path: string,
  dir: string,
  { keyFile, repository: location }: BackupSettings,
): Promise<void> {
  const failures: string[] = [];
  const contents =
    location === undefined
      ? undefined
      : await saveContents(openClient({ dir }), {
          repository: repositoryAt(location, null, {}, await readKeyFile(keyFile)),
          claims: [],
          pauseMsMax: volumeTaskLimits.pauseMsDefault,
          failed: (message) => void failures.push(message),
        });
  await download(path, { dir, keyFile }, contents);
  if (failures.length > 0) throw new Error(`${path} is incomplete: ${failures.join('; ')}`);
}

/** Runs until the process ends. The peer is a client of its own API, so its backups are audited like any other. */
export function startBackups(
  settings: BackupSettings,
  peer: { dir: string; name: string; id: string },
  log: (line: string) => void,
): Schedule {
  const schedule = createSchedule({
    ...settings,
    log,
    // With the ID in it, a new and empty cluster on this machine never prunes the backups of the old one.
    prefix: `shoal-${peer.name}-${peer.id.slice(-8)}-`,
    hasContents: settings.repository !== undefined,
    save: (path) => saveOnSchedule(path, peer.dir, settings),
  });
  const check = (): void => void schedule.check(Date.now());
  setInterval(check, Math.min(settings.intervalMs / 4, backupLimits.checkMs)).unref();
  check();
  return schedule;
}
