// `shoal backup`: writes, verifies and lists backups.

import { volumeTaskLimits } from '../../../cluster/limits/volume-tasks.ts';
import { unsavedText } from '../../../cluster/objects/records/backups/backup-record.ts';
import type { UnsavedClaim } from '../../../cluster/objects/records/backups/backup-record.ts';
import { localVolumeOf, storage } from '../../../cluster/objects/kinds/storage.ts';
import type { PersistentVolume } from '../../../cluster/objects/kinds/storage.ts';
import { resources } from '../../../cluster/objects/objects.ts';
import { mebibytes } from '../../../cluster/objects/values/amounts.ts';
import { rfc3339 } from '../../../cluster/objects/values/time.ts';
import { isWorkerNode } from '../../../cluster/objects/records/nodes/workers.ts';
import { claimText, withoutCredentials } from '../../../cluster/objects/records/backups/volume-task.ts';
import type { TaskSummary } from '../../../cluster/state/volumes/volume-listing.ts';
import { list } from '../../../cluster/state/query.ts';
import { identityOf } from '../../../cluster/state/backups/restore.ts';
import type { State } from '../../../cluster/state/state.ts';
import { volumeSummaries } from '../../../cluster/state/volumes/volume-summaries.ts';
import { backupAnnotation } from '../../../cluster/state/backups/backup-claims.ts';
import { claimsWithData, unsavedFolders, unsavedFoldersText } from '../../../cluster/state/backups/unsaved-data.ts';
import { fetchPlan, saveContents } from '../../admin/backup/contents.ts';
import { gapLines } from '../../admin/backup/gaps.ts';
import type { Contents } from '../../admin/backup/contents.ts';
import { checkDestination, writeBackup } from '../../admin/backup/file.ts';
import type { Backup, Summary } from '../../admin/backup/file.ts';
import { createKeyFile, readKeyFile } from '../../admin/backup/key.ts';
import { obstacles } from '../../admin/backup/obstacles.ts';
import { openBackup } from '../../admin/backup/open.ts';
import type { SourceFlags } from '../../admin/backup/open.ts';
import { identify } from '../../admin/backup/origin.ts';
import { repositoryAt } from '../../admin/backup/repository.ts';
import type { RepositoryFlags } from '../../admin/backup/repository.ts';
import { isHeldByPod } from '../../../cluster/backup/restored-state.ts';
import { bornNow } from '../../admin/backup/restored-state.ts';
import { savedNodes } from '../../../cluster/backup/saved-nodes.ts';
import { listBackups } from '../../admin/backup/stored-backups.ts';
import { computer } from '../../client/computer.ts';
import { openClient } from '../../client/requests.ts';
import type { ClientFlags } from '../../client/requests.ts';
import { taskPath } from '../../client/volume-tasks.ts';
import { WrongCall } from '../terminal/arguments.ts';
import { table } from '../../client/table.ts';
import { messageOf } from '../../../cluster/error-message.ts';
import { pointsPath } from '../../../cluster/protocol/restore-points.ts';
import type { PointList } from '../../../cluster/protocol/restore-points.ts';
import { defaultRepository, scheduledRepository } from '../volume/volume-restore.ts';
import { describePoints } from '../../admin/backup/point-restore.ts';
import type { OutputFlag } from '../../../sdk/output-option.ts';
import { progressPrinter } from '../../client/progress-lines.ts';
import { isDisposable } from '../../../cluster/state/projects/previews.ts';

export interface KeyFlags {
  readonly keyFile: string;
}

export interface SaveFlags extends ClientFlags, KeyFlags, RepositoryFlags {
  readonly volumes?: boolean;
  readonly claim?: readonly string[];
  readonly maxPause?: number;
}

export interface ListFlags extends ClientFlags, Partial<KeyFlags>, RepositoryFlags {
  readonly namespace?: string;
}

export type VerifyFlags = SourceFlags;

const volumesNote = 'The contents of volumes are not included. See "Volumes" in docs/operating/backup.md.';
const repositoryHint = "--repository URL or $RESTIC_REPOSITORY; `shoal backup schedule` shows the cluster's";

export async function save(file: string, flags: SaveFlags): Promise<void> {
  const location = await contentsLocation(flags);
  const flaws: string[] = [];
  const contents = location === null ? undefined : await saveClaims(file, location, flags, (flaw) => flaws.push(flaw));
  const { objects, revision } = await download(file, flags, contents);
  const note =
    contents === undefined
      ? volumesNote
      : `The contents of ${contents.claims.length} claim${contents.claims.length === 1 ? '' : 's'} are in ` +
        `${withoutCredentials(contents.location)}. A restore needs both.`;
  for (const name of imageNames(contents)) computer().console.log(`Saved image ${name}.`);
  computer().console.log(`Saved ${objects} objects at revision ${revision} to ${file}.\n${note}`);
  for (const why of contents?.missing ?? []) computer().console.error(`Warning: the backup is incomplete: ${why}.`);
  for (const warning of contents?.hookWarnings ?? []) computer().console.error(`Warning: ${warning}.`);
  for (const { claim, reason } of contents?.skipped ?? [])
    computer().console.error(`Warning: claim ${claim} is not saved: ${reason}.`);
  await requireAllData(contents, flags);
  if (flaws.length > 0) throw new Error('the backup was written, but it is incomplete');
}

/** Rejects if the backup lacks data that its owner hasn't left out on purpose. */
async function requireAllData(contents: Contents | undefined, flags: SaveFlags): Promise<void> {
  const isWhole = flags.claim === undefined && flags.volumes !== false;
  const { folders = [] } = isWhole ? await fetchPlan(openClient(flags)) : {};
  for (const each of folders) computer().console.error(`Warning: ${unsavedFoldersText(each)}`);
  const excluded = isWhole ? (contents?.excluded ?? []) : [];
  if (excluded.length > 0) computer().console.log(`Excluded on purpose: ${unsavedText(excluded)}.`);
  if (contents?.skipped !== undefined)
    throw new Error(
      "the backup was written, but it lacks those claims' data. Ask for a claim with `kubectl annotate pvc NAME " +
        `${backupAnnotation}=true\`, exclude it with \`${backupAnnotation}=false\`, or name the others with --claim`,
    );
  if (folders.length > 0) throw new Error('the backup was written, but it lacks those folders');
}

/** The repository for the claims' data. Null if the owner has asked for none, or no claim has data. */
async function contentsLocation(flags: SaveFlags): Promise<string | null> {
  const { volumes, repository, claim, maxPause, repositoryPasswordFile } = flags;
  const hasSettings = [repository, claim, maxPause, repositoryPasswordFile].some((flag) => flag !== undefined);
  if (volumes === false && hasSettings) throw new WrongCall('--no-volumes takes no flag that is about volumes');
  if (volumes === false) return null;
  const client = openClient(flags);
  const location = repository ?? (await defaultRepository(client));
  if (location) return location;
  const advice = 'name a restic repository with --repository or $RESTIC_REPOSITORY';
  if (volumes === true || hasSettings) throw new WrongCall(`to include volumes, ${advice}`);
  const { claims = [] } = await fetchPlan(client);
  const count = claims.filter(({ fate }) => fate !== 'excluded').length;
  if (count === 0) return null;
  throw new Error(
    `no backup was written, because it would lack the data of ${count === 1 ? '1 claim' : `${count} claims`}. ` +
      `To include that, ${advice}. To save only the cluster's objects, pass --no-volumes`,
  );
}

async function saveClaims(
  file: string,
  location: string,
  flags: SaveFlags,
  flawed: (message: string) => void,
): Promise<Contents> {
  await checkDestination(file);
  const client = openClient(flags),
    repository = repositoryAt(location, null, flags, await readKeyFile(flags.keyFile));
  let running: readonly Pick<TaskSummary, 'metadata'>[] = [];
  for (const signal of ['SIGINT', 'SIGTERM']) {
    computer().process.once(
      signal,
      () =>
        void Promise.allSettled(running.map((task) => client.send('DELETE', taskPath(task)))).then(() =>
          computer().process.exit(1),
        ),
    );
  }
  const contents = await saveContents(client, {
    repository,
    flawed,
    claims: flags.claim?.map((claim) => (claim.includes('/') ? claim : `default/${claim}`)),
    pauseMsMax: flags.maxPause ?? volumeTaskLimits.pauseMsDefault,
    running: (tasks) => {
      running = tasks;
    },
    progressed: progressPrinter(),
    saved(claim) {
      const pause = claim.pausedMs > 0 ? `; its pods were paused for ${(claim.pausedMs / 1000).toFixed(1)} s` : '';
      computer().console.log(
        `Saved claim ${claimText(claim)}: ${claim.snapshot ? `${mebibytes(claim.snapshot.bytes)}, ${claim.consistency}` : 'empty'}${pause}.`,
      );
    },
    failed(message) {
      throw new Error(`${message}. No backup was written`);
    },
  });
  for (const line of gapLines(contents.gaps)) computer().console.log(line);
  return contents;
}

export async function verify(file: string | undefined, flags: VerifyFlags): Promise<void> {
  const { title, backup, contents, lost } = await openBackup(file, withSource(file, flags));
  computer().console.log(describeBackup(title, backup));
  if (lost.length > 0)
    throw new Error(`the repository no longer has ${lost.join(', ')}; a restore brings back the rest`);
  if (contents?.missing !== undefined) throw new Error('the backup is incomplete; a restore brings back what it has');
  if (contents === null && flags.volumes !== false && claimsWithData(backup.state).length > 0)
    throw new Error("the backup has none of the claims' data; if it is meant to hold only objects, pass --no-volumes");
  if (contents !== null)
    computer().console.log(
      'The repository has every snapshot. To read their data too, run `restic check --read-data`.',
    );
}

/** A command takes a file, or else a repository that the schedule writes to. */
export function withSource<Flags extends VerifyFlags>(file: string | undefined, flags: Flags): Flags {
  if (file !== undefined && flags.backup !== undefined) throw new WrongCall('pass either a file or --backup');
  if (file !== undefined) return flags;
  const repository = flags.repository ?? process.env['RESTIC_REPOSITORY'];
  if (!repository) throw new WrongCall(`name a backup file, or a repository with ${repositoryHint}`);
  return { ...flags, repository };
}

async function listPointsOf(namespace: string, flags: ClientFlags & OutputFlag): Promise<void> {
  const path = `${pointsPath}/${encodeURIComponent(namespace)}`;
  const listed = await openClient(flags).json<PointList>('GET', path);
  if (flags.output === 'json') return computer().console.log(JSON.stringify(listed, null, 2));
  const { points, obstacle } = listed;
  computer().console.log(describePoints(namespace, points));
  if (obstacle !== null) computer().console.log(`None can be taken, because ${obstacle}.`);
}

/**
 * Asks the cluster for its backup repository. If that fails, as when the cluster is lost, the error suggests
 * --repository.
 */
async function repositoryOfSchedule(flags: ClientFlags): Promise<string> {
  try {
    return await scheduledRepository(openClient(flags));
  } catch (error) {
    const why = error instanceof WrongCall ? 'no schedule has one' : messageOf(error);
    throw new WrongCall(`name a repository with --repository URL, because the cluster's is not known: ${why}`);
  }
}

export async function listStored(flags: ListFlags & OutputFlag): Promise<void> {
  if (flags.namespace !== undefined) return listPointsOf(flags.namespace, flags);
  if (flags.keyFile === undefined)
    throw new WrongCall('pass --key-file to list backups, or --namespace to list restore points');
  const location = flags.repository ?? (process.env['RESTIC_REPOSITORY'] || (await repositoryOfSchedule(flags)));
  if (!location) throw new WrongCall(`name a repository with ${repositoryHint}`);
  const key = await readKeyFile(flags.keyFile);
  const repository = repositoryAt(location, null, flags, key);
  const backups = (await listBackups(repository)).filter(({ state }) => state !== null);
  const listed = (await identify(repository, backups, key)).map((backup) => ({
    name: backup.name,
    state: completenessOf(backup),
    claims: backup.claims.size + backup.empty,
    schedule: backup.schedule,
    cluster: backup.cluster.id,
    nodes: backup.nodes,
  }));
  if (flags.output === 'json') return computer().console.log(JSON.stringify(listed, null, 2));
  const rows = listed.map(({ name, state, claims, schedule, cluster, nodes }) => [
    name,
    state,
    String(claims),
    schedule,
    cluster,
    nodes.join(),
  ]);
  computer().console.log(
    rows.length === 0
      ? 'The repository holds no scheduled backup.'
      : table(['BACKUP', 'STATE', 'CLAIMS', 'SCHEDULE', 'CLUSTER', 'NODES'], rows),
  );
}

function completenessOf(backup: { isComplete: boolean; isPruned: boolean; skipped: number }): string {
  if (backup.isComplete) return backup.skipped > 0 ? 'partial' : 'complete';
  return backup.isPruned ? 'partly removed' : 'incomplete';
}

export async function keygen(file: string): Promise<void> {
  await createKeyFile(file);
  computer().console.log(`Created ${file}. Keep a copy away from the cluster: without it, no backup can be restored.`);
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
    `It is of cluster ${identityOf(state).id}.`,
    contents === undefined ? volumesNote : `The contents of claims are in ${withoutCredentials(contents.location)}.`,
    ...(contents?.missing?.map((why) => `It is incomplete: ${why}.`) ?? []),
    ...section(
      'These claims are saved. Local and replicated ones get new volumes on the nodes that run their pods:',
      ['CLAIM', 'SNAPSHOT', 'SIZE', 'CONSISTENCY', 'FROM VOLUME'],
      contents?.claims.map((claim) => [
        claimText(claim),
        claim.snapshot?.id.slice(0, 8) ?? '-',
        mebibytes(claim.snapshot?.bytes ?? 0),
        claim.consistency,
        claim.volume ?? '-',
      ]) ?? [],
    ),
    ...gapLines(contents?.gaps),
    ...unsaved('These claims are not saved:', [...(contents?.failed ?? []), ...(contents?.skipped ?? [])]),
    ...section(
      'These folders of nodes are not saved:',
      ['WORKLOAD', 'FOLDERS'],
      unsavedFolders(state).map(({ namespace, name, paths }) => [`${namespace}/${name}`, paths.join(', ')]),
    ),
    ...unsaved('These claims are excluded on purpose:', contents?.excluded ?? []),
    ...section(
      'These pushed images come back:',
      ['IMAGE'],
      imageNames(contents).map((name) => [name]),
    ),
    ...section(
      'These replicated claims come back without data. Their pods wait, unless you restore with --allow-empty-volumes:',
      ['CLAIM'],
      volumeSummaries(state).flatMap(({ type, claim, temporary }) =>
        type === 'replicated' &&
        claim !== null &&
        !temporary &&
        !included.has(claim) &&
        !isDisposable(state, claim.split('/')[0] ?? '')
          ? [[claim]]
          : [],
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

const imageNames = (contents: Contents | undefined): string[] =>
  contents?.images?.flatMap(({ images }) => images.map(({ name }) => name)) ?? [];

const section = (title: string, head: string[], rows: string[][]): string[] =>
  rows.length === 0 ? [] : [title, table(head, rows)];

const unsaved = (title: string, claims: readonly UnsavedClaim[]): string[] =>
  section(
    title,
    ['CLAIM', 'REASON'],
    claims.map(({ claim, reason }) => [claim, reason]),
  );

function nodeRows(state: State): string[][] {
  return savedNodes(state, bornNow).flatMap(({ metadata, labels, taints }) => {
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
    const claim =
      claimRef === undefined || volume.status?.phase === 'Released'
        ? noClaim
        : `${claimRef.namespace}/${claimRef.name}`;
    return local === null ? [] : [{ claim, node: local.node, directory: `volumes/${local.handle}` }];
  });
}

export const noClaim = '-';
