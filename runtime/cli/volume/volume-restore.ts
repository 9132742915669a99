// `shoal volume restore`: brings one claim back from a backup into the running cluster.

import type { PeerStatus } from '../../../actors/peer/status.ts';
import { claimKey, classNameOf, requestedSize } from '../../../cluster/objects/kinds/storage.ts';
import type { PersistentVolumeClaim } from '../../../cluster/objects/kinds/storage.ts';
import { rfc3339 } from '../../../cluster/objects/values/time.ts';
import { mebibytes } from '../../../cluster/objects/kinds/volume-files.ts';
import { settingsOf } from '../../../cluster/objects/records/volume-settings.ts';
import { claimText, isFinished, restoredAnnotation } from '../../../cluster/objects/records/volume-task.ts';
import type { ReplaceTask } from '../../../cluster/objects/records/volume-task.ts';
import { get } from '../../../cluster/state/query.ts';
import { identityOf } from '../../../cluster/state/restore.ts';
import { volumesPath } from '../../../cluster/state/volume-listing.ts';
import type { RestoreRequest, TaskSummary, VolumeList } from '../../../cluster/state/volume-listing.ts';
import { boundVolumeOf, moveTargetOf } from '../../../cluster/state/volume-tasks.ts';
import { openBackup } from '../../admin/backup/open.ts';
import type { OpenedBackup, SourceFlags } from '../../admin/backup/open.ts';
import { fetchIdentity } from '../../admin/backup/origin.ts';
import { isForeign, ownAnnotations } from '../../../cluster/backup/restored-claims.ts';
import { withLayout } from '../../admin/backup/layout.ts';
import { openClient } from '../../client/requests.ts';
import type { Client, ClientFlags } from '../../client/requests.ts';
import { listVolumes, taskPath, watchVolumes } from '../../client/volume-tasks.ts';
import { WrongCall } from '../terminal/arguments.ts';
import { agreed } from '../terminal/ask.ts';

export interface VolumeRestoreFlags extends ClientFlags, Partial<SourceFlags> {
  readonly namespace: string;
  readonly from?: string;
  readonly as?: string;
  readonly cancel?: boolean;
  readonly yes?: boolean;
}

export const tasksPath = `${volumesPath}/tasks`;

export async function restore(given: string, flags: VolumeRestoreFlags): Promise<void> {
  const client = openClient(flags);
  const source = qualified(given, flags.namespace);
  const claim = qualified(flags.as ?? source, source.split('/')[0] ?? '');
  const begun = await begunRestore(client, claim);
  if (flags.cancel === true) return cancel(client, claim, begun);
  if (begun !== undefined && 'group' in begun)
    throw new Error(
      `${claim} is being restored with its namespace; run that \`shoal restore\` again to finish, or pass --cancel`,
    );
  if (begun !== undefined) console.log(`${claim} is already being restored.`);
  const task = begun ?? (await begin(client, source, claim, flags));
  console.log('The restore goes on if you interrupt this command. Run it again to follow it.');
  await follow(client, task);
}

export const begunRestore = async (client: Client, claim: string): Promise<TaskSummary | undefined> =>
  (await listVolumes(client)).tasks.find(
    (task) => ['replace', 'restore'].includes(task.action) && claimText(task.claim) === claim && !isFinished(task),
  );

export async function follow(client: Client, task: TaskSummary): Promise<void> {
  if (task.action !== 'replace') return followNew(client, task);
  await followInPlace(client, task);
  console.log(
    `Restored ${claimText(task.claim)}. Its old volume is kept until you run:\n\n${deletionAdvice([task.source])}`,
  );
}

export const deletionAdvice = (volumes: readonly string[]): string =>
  `  kubectl patch pv ${volumes.join(' ')} -p '{"spec":{"persistentVolumeReclaimPolicy":"Delete"}}'`;

function qualified(claim: string, namespace: string): string {
  if (!/^([a-z\d-]+\/)?[a-z\d.-]+$/.test(claim))
    throw new WrongCall(`"${claim}" is not a claim's NAME or NAMESPACE/NAME`);
  return claim.includes('/') ? claim : `${namespace}/${claim}`;
}

const claimPath = (claim: string): string => `/api/v1/namespaces/${claim.replace('/', '/persistentvolumeclaims/')}`;

async function begin(client: Client, source: string, claim: string, flags: VolumeRestoreFlags): Promise<TaskSummary> {
  const { keyFile, from } = flags;
  if (keyFile === undefined) throw new WrongCall('pass --key-file with the key of the backup');
  if (from !== undefined && flags.backup !== undefined) throw new WrongCall('pass either --from or --backup');
  const exists = (await client.send('GET', claimPath(claim))).status === 200;
  if (exists && claim !== source) throw new Error(`claim ${claim} already exists; choose another name for --as`);
  const repository = flags.repository ?? (from === undefined ? await scheduledRepository(client) : undefined);
  const own = await fetchIdentity(client);
  const opened = await openBackup(from, { ...flags, keyFile, repository }, { own, claim: source });
  const request = await requestFor(opened, source, claim, exists);
  await client.json('POST', tasksPath, { ...request, dryRun: true });
  if (!exists) await requireAdmission(client, request);
  const size = request.snapshot?.bytes ? mebibytes(request.snapshot.bytes) : 'empty';
  const { title, backup } = opened;
  const [namespace, name = ''] = source.split('/');
  const volume = get<PersistentVolumeClaim>(backup.state, claimKey(namespace, name))?.spec.volumeName;
  const { id } = identityOf(backup.state);
  const origin = `${id === own.id ? 'this cluster' : `cluster ${id}`} at ${rfc3339(backup.createdAt.getTime())}`;
  console.log(`${title}, written by ${origin}, has ${source}: ${size}, from volume ${volume}.`);
  if (exists && flags.yes !== true)
    await agreed(claim, `The pods that use ${claim} will be restarted on that data. Its present volume is kept. `);
  return client.json<TaskSummary>('POST', tasksPath, request);
}

export async function requestFor(
  { title, backup, contents, lost }: OpenedBackup,
  source: string,
  claim: string,
  exists: boolean,
): Promise<RestoreRequest> {
  const [namespace = '', name = ''] = source.split('/');
  const saved = contents?.claims.find((each) => claimText(each) === source);
  const old = get<PersistentVolumeClaim>(backup.state, claimKey(namespace, name));
  if (lost.includes(`claim ${source}`))
    throw new Error(`the repository no longer has the snapshot of claim ${source} in ${title}; use another backup`);
  if (contents === null || saved === undefined || old === null) {
    const others = contents?.claims.map(claimText).join(', ') || 'none';
    throw new Error(`${title} doesn't hold the contents of claim ${source}. It has: ${others}`);
  }
  const volume = boundVolumeOf(backup.state, old);
  const { snapshot } = await withLayout(backup.state, saved, contents.repository);
  return {
    action: 'restore',
    claim,
    inPlace: exists,
    repository: contents.repository,
    snapshot: saved.empty ?? snapshot,
    template: {
      className: isForeign(volume) ? 'local' : classNameOf(old),
      size: requestedSize(old),
      accessModes: isForeign(volume) ? ['ReadWriteOnce'] : (old.spec.accessModes ?? []),
      // Under another name, no controller should take it for the old claim.
      labels: claim === source ? (old.metadata.labels ?? {}) : {},
      annotations: claim === source ? ownAnnotations(old) : {},
    },
    ...(volume && { volume: settingsOf(volume) }),
  };
}

export async function scheduledRepository(client: Client): Promise<string> {
  const { backups = [] } = await client.json<PeerStatus>('GET', '/shoal/v1/status');
  const location =
    process.env['RESTIC_REPOSITORY'] || backups.find(({ owner }) => owner === null)?.schedule?.repository;
  if (!location) throw new WrongCall('name the backup: a file, or a repository with --repository');
  return location;
}

/** The claim is created together with its task, so that no pod finds it empty. That passes no quota or webhook. */
export async function requireAdmission(client: Client, { claim, template }: RestoreRequest): Promise<void> {
  const [namespace, name] = claim.split('/');
  const { className, size, accessModes, labels, annotations } = template;
  await client.json('POST', `/api/v1/namespaces/${namespace}/persistentvolumeclaims?dryRun=All`, {
    metadata: { name, labels, annotations },
    spec: { storageClassName: className, accessModes, resources: { requests: { storage: size } } },
  });
}

async function cancel(client: Client, claim: string, task: TaskSummary | undefined): Promise<void> {
  if (task === undefined) return console.log(`${claim} is not being restored.`);
  const { phase } = await client.json<TaskSummary>('DELETE', taskPath(task));
  if (phase === 'done') console.log('Too late: the restore has finished.');
  else if (phase === 'holding')
    console.log(
      "Too late: the namespace's claims have switched. Their pods now start, but its objects may not all be set back.",
    );
  else console.log(`Cancelled. ${'group' in task ? `Each claim in ${task.claim.namespace}` : claim} keeps its volume.`);
}

/** Fails with the first failure of the download that happens from now on, although its node goes on trying. */
export function downloadWatch(claim: string, advice: string): (found: VolumeList) => TaskSummary | undefined {
  let firstSeen: TaskSummary | undefined;
  return ({ tasks }) => {
    const task = tasks.find(
      (each) => each.action === 'restore' && claimText(each.claim) === claim && !isFinished(each),
    );
    if (firstSeen === undefined && task?.message) console.log(`An earlier attempt failed ${task.message}`);
    firstSeen ??= task;
    if (task?.message && task.message !== firstSeen?.message)
      throw new Error(`the restore failed ${task.message}. It is tried again until you ${advice}`);
    return task;
  };
}

async function followNew(client: Client, { claim: reference }: TaskSummary): Promise<void> {
  const claim = claimText(reference);
  const download = downloadWatch(claim, 'delete the claim');
  await watchVolumes(client, (found) => (download(found) === undefined ? true : undefined));
  const { metadata } = await client.json<PersistentVolumeClaim>('GET', claimPath(claim));
  if (metadata.annotations?.[restoredAnnotation] === undefined) throw new Error(`claim ${claim} was deleted meanwhile`);
  console.log(`Restored ${claim}.`);
}

async function followInPlace(client: Client, task: ReplaceTask): Promise<void> {
  const { namespace, name } = moveTargetOf(task);
  const download = downloadWatch(`${namespace}/${name}`, 'pass --cancel; the claim is unchanged');
  let shown = '';
  await watchVolumes(client, (found) => {
    const current = found.tasks.find(({ metadata }) => metadata.uid === task.metadata.uid);
    if (current === undefined || current.phase === 'failed')
      throw new Error(`${claimText(task.claim)} was not restored: ${current?.message ?? 'it was cancelled'}`);
    if (current.phase === 'done') return true;
    download(found);
    const step =
      current.phase === 'preparing'
        ? 'Filling a new volume while the pods run.'
        : 'Stopping the pods that use the claim.';
    if (step !== shown) console.log(step);
    shown = step;
    return undefined;
  });
}
