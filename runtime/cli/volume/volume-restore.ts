// `shoal volume restore`: brings one claim back from a backup into the running cluster.

import type { PeerStatus } from '../../../actors/peer/status.ts';
import { claimKey } from '../../../cluster/objects/kinds/storage.ts';
import type { PersistentVolumeClaim } from '../../../cluster/objects/kinds/storage.ts';
import { mebibytes } from '../../../cluster/objects/values/amounts.ts';
import { rfc3339 } from '../../../cluster/objects/values/time.ts';
import { get } from '../../../cluster/state/query.ts';
import { identityOf } from '../../../cluster/state/backups/restore.ts';
import type { TaskSummary } from '../../../cluster/state/volumes/volume-listing.ts';
import { openBackup } from '../../admin/backup/open.ts';
import type { SourceFlags } from '../../admin/backup/open.ts';
import { fetchIdentity } from '../../admin/backup/origin.ts';
import { computer } from '../../client/computer.ts';
import { openClient } from '../../client/requests.ts';
import type { ClientFlags, RawClient } from '../../client/requests.ts';
import { cancelTask, withRestoreLock } from './restore-lock.ts';
import { WrongCall } from '../terminal/arguments.ts';
import { agreed } from '../../client/ask.ts';
import {
  begunRestore,
  claimPath,
  follow,
  requestFor,
  requireAdmission,
  startRestore,
  tasksPath,
} from '../../admin/backup/claim-restore.ts';
import type { StartedRestore } from '../../admin/backup/claim-restore.ts';

export interface VolumeRestoreFlags extends ClientFlags, Partial<SourceFlags> {
  readonly namespace: string;
  readonly from?: string;
  readonly as?: string;
  readonly cancel?: boolean;
  readonly yes?: boolean;
}

export async function restore(given: string, flags: VolumeRestoreFlags): Promise<void> {
  const client = openClient(flags);
  const source = qualified(given, flags.namespace);
  const claim = qualified(flags.as ?? source, source.split('/')[0] ?? '');
  const begun = await begunRestore(client, claim);
  if (flags.cancel === true) return cancel(flags, claim, begun);
  if (begun !== undefined && 'group' in begun)
    throw new Error(
      `${claim} is being restored with its namespace; run that \`shoal restore\` again to finish, or pass --cancel`,
    );
  if (begun !== undefined) computer().console.log(`${claim} is already being restored.`);
  const task = begun ?? (await begin(client, source, claim, flags));
  computer().console.log('The restore goes on if you interrupt this command. Run it again to follow it.');
  await follow(client, task, computer().console.log);
}

function qualified(claim: string, namespace: string): string {
  if (!/^([a-z\d-]+\/)?[a-z\d.-]+$/.test(claim))
    throw new WrongCall(`"${claim}" is not a claim's NAME or NAMESPACE/NAME`);
  return claim.includes('/') ? claim : `${namespace}/${claim}`;
}

async function begin(
  client: RawClient,
  source: string,
  claim: string,
  flags: VolumeRestoreFlags,
): Promise<StartedRestore> {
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
  computer().console.log(`${title}, written by ${origin}, has ${source}: ${size}, from volume ${volume}.`);
  if (exists && flags.yes !== true)
    await agreed(claim, `The pods that use ${claim} will be restarted on that data. Its present volume is kept. `);
  const [target = ''] = claim.split('/');
  return withRestoreLock(flags, target, (locked) => startRestore(locked, request));
}

export async function scheduledRepository(client: RawClient): Promise<string> {
  const location = await defaultRepository(client);
  if (location === null) throw new WrongCall('name the backup: a file, or a repository with --repository');
  return location;
}

/** That of the environment, or else the schedule's. */
export async function defaultRepository(client: RawClient): Promise<string | null> {
  const { backups = [] } = await client.json<PeerStatus>('GET', '/shoal/v1/status');
  return (
    process.env['RESTIC_REPOSITORY'] || (backups.find(({ owner }) => owner === null)?.schedule?.repository ?? null)
  );
}

async function cancel(flags: ClientFlags, claim: string, task: TaskSummary | undefined): Promise<void> {
  if (task === undefined) return computer().console.log(`${claim} is not being restored.`);
  const { phase } = await cancelTask(flags, task);
  // Cancelling a restore that has switched ends it, so a repeated request finds it done.
  if (phase === 'holding' || task.phase === 'holding')
    computer().console.log(
      "Too late: the namespace's claims have switched. Their pods now start, but its objects may not all be set back.",
    );
  else if (phase === 'done') computer().console.log('Too late: the restore has finished.');
  else
    computer().console.log(
      `Cancelled. ${'group' in task ? `Each claim in ${task.claim.namespace}` : claim} keeps its volume.`,
    );
}
