// `shoal backup schedule`: sets, shows or ends the cluster's schedule.

import type { PeerStatus } from '../../../actors/peer/status.ts';
import { volumeTaskLimits } from '../../../cluster/limits/volume-tasks.ts';
import type { BackupDestination, KeptPeriods } from '../../../cluster/objects/records/backups/backup-record.ts';
import { isPathRepository, withoutCredentials } from '../../../cluster/objects/records/backups/volume-task.ts';
import type { Repository } from '../../../cluster/objects/records/backups/volume-task.ts';
import { backupPath } from '../../../cluster/protocol/backups.ts';
import type { BackupPlan, BackupStatus, ScheduleChange } from '../../../cluster/protocol/backups.ts';
import { fetchPlan } from '../../admin/backup/contents.ts';
import { readKeyFile } from '../../admin/backup/key.ts';
import { checkEveryNode } from '../../admin/backup/repository-checks.ts';
import { repositoryAt } from '../../admin/backup/repository.ts';
import type { RepositoryFlags } from '../../admin/backup/repository.ts';
import { refuseTemporaryKey } from '../../admin/temporary-key.ts';
import { computer } from '../../client/computer.ts';
import { openClient, patient } from '../../client/requests.ts';
import type { ClientFlags, RawClient } from '../../client/requests.ts';
import { until } from '../../client/waiting.ts';
import { WrongCall } from '../terminal/arguments.ts';
import { describeBackups } from '../status/backup-status.ts';
import { progressPrinter } from '../../client/progress-lines.ts';

export interface ScheduleFlags extends ClientFlags, RepositoryFlags, KeptPeriods {
  readonly keyFile?: string;
  readonly directory?: string;
  /** A cron expression by now. */
  readonly at?: string;
  readonly timeZone?: string;
  readonly keep?: number;
  readonly maxPause?: number;
  readonly now?: boolean;
  readonly resume?: boolean;
  readonly off?: boolean;
  readonly none?: boolean;
}

const schedulePath = `${backupPath}/schedule`;

export async function schedule(flags: ScheduleFlags): Promise<void> {
  const client = openClient(flags);
  const { at: times, timeZone, keep, maxPause: pauseMsMax, now, resume } = flags;
  const periods = { keepHourly: flags.keepHourly, keepDaily: flags.keepDaily, keepWeekly: flags.keepWeekly };
  const destination = await destinationOf(flags);
  const settings = Object.entries({ times, timeZone, keep, ...periods, pauseMsMax, now, resume, destination }).filter(
    ([, value]) => value !== undefined,
  );
  if (flags.none === true) {
    if (settings.length > 0 || flags.off === true) throw new WrongCall('--none takes no other setting');
    return acceptNoBackups(client);
  }
  if (flags.off === true) {
    if (settings.length > 0) throw new WrongCall('--off takes no other setting');
    await client.json('DELETE', schedulePath);
    return computer().console.log('Scheduled backups are off. Those that were taken stay where they are.');
  }
  if (settings.length === 0) return show(client);

  const change: ScheduleChange = Object.fromEntries(settings);
  await client.json('PATCH', schedulePath, { ...change, dryRun: true });
  const checked = destination?.repository && {
    ...destination,
    repository: await check(client, destination.repository),
  };
  const { requestedAtMs } = await client.json<{ requestedAtMs: number }>('PATCH', schedulePath, {
    ...change,
    ...(checked && { destination: checked }),
  });
  if (destination?.repository === null)
    computer().console.log('Without --repository, backups hold neither claims nor images.');
  if (now === true) return awaitBackup(client, requestedAtMs);
  await show(client);
}

async function acceptNoBackups(client: RawClient): Promise<void> {
  await client.json('PATCH', schedulePath, { none: true } satisfies ScheduleChange);
  computer().console.log(
    'Having no backups is accepted. Data that the disks lose is gone for good.\n' +
      '`shoal backup schedule --off` makes that a problem again.',
  );
}

async function destinationOf(flags: ScheduleFlags): Promise<BackupDestination | undefined> {
  const { keyFile, repository, directory, repositoryPasswordFile } = flags;
  if ((keyFile ?? repository ?? directory ?? repositoryPasswordFile) === undefined) return undefined;
  if (keyFile === undefined || !(repository || directory))
    throw new WrongCall('pass --key-file together with --repository, --directory or both');
  if (directory && !directory.startsWith('/'))
    throw new WrongCall('--directory must be an absolute path on the members');
  if (repository?.startsWith('s3:')) refuseTemporaryKey(process.env);
  const key = await readKeyFile(keyFile);
  return {
    key: key.toString('base64'),
    repository: repository ? repositoryAt(repository, null, flags, key) : null,
    directory: directory || null,
  };
}

async function check(client: RawClient, repository: Repository): Promise<Repository> {
  const { nodes } = await client.json<BackupPlan>('GET', `${backupPath}/plan`);
  const named = (isReady: boolean): string[] =>
    nodes.filter((node) => node.isReady === isReady).map(({ name }) => name);
  const where = withoutCredentials(repository.location);
  if (named(true).length === 0) throw new Error('no node is ready to check the repository; see `shoal status`');
  const checked = await checkEveryNode(client, repository, named(true)).catch((error: Error) => {
    if (error.message.includes('wrong password')) throw new Error(wrongKeyText(where));
    throw new Error(`the schedule was not changed, because not every node can use ${where}:\n${error.message}`);
  });
  computer().console.log(
    `Checked ${where} from ${named(true).length === 1 ? '1 node' : `${named(true).length} nodes`}.`,
  );
  if (named(false).length > 0)
    computer().console.log(`Not checked, because they are not ready: ${named(false).join(', ')}.`);
  if (named(true).length === 1 && isPathRepository(repository))
    computer().console.log("Unless that path is a network mount, the backups are lost with this node's disk.");
  return checked;
}

const wrongKeyText = (where: string): string =>
  `the schedule was not changed, because ${where} was created with another key or password (restic says "wrong password").\n` +
  'To change the key, or if the old one is lost, start a new repository: run this again with another --repository. ' +
  "Backups in the old one can't be restored without the old key.\n" +
  'If the repository has a password of its own, pass --repository-password-file.';

async function statusOf(client: RawClient): Promise<BackupStatus | undefined> {
  return (await client.json<PeerStatus>('GET', '/shoal/v1/status')).backups?.find(({ owner }) => owner === null);
}

async function show(client: RawClient): Promise<void> {
  const status = await statusOf(client);
  if (!status?.schedule)
    return computer().console.log('There is no backup schedule. Set one with --key-file and --repository.');
  const { times, timeZone, keep, repository, directory } = status.schedule;
  const places = [repository, directory].filter((place) => place !== null).join(' and ');
  const { cluster } = await fetchPlan(client);
  computer().console.log(
    `Backups go to ${places} at "${times}" (${timeZone}). The last ${keep} good ones are kept${periodsText(status.schedule)}. This is cluster ${cluster.id}.`,
  );
  computer().console.log(describeBackups(status));
  const { message, hookWarning, skipped = [] } = status.last ?? {};
  const unsaved = skipped.map(({ claim, reason }) => `claim ${claim} is not saved: ${reason}`);
  for (const note of [message, hookWarning, ...unsaved]) if (note) computer().console.log(`- ${note}`);
}

function periodsText({ keepHourly, keepDaily, keepWeekly }: KeptPeriods): string {
  const counts = Object.entries({ hourly: keepHourly, daily: keepDaily, weekly: keepWeekly });
  const parts = counts.flatMap(([period, count]) => (count ? `${count} ${period}` : []));
  return parts.length === 0 ? '' : `, and also ${parts.join(', ')}`;
}

async function awaitBackup(client: RawClient, requestedAtMs: number): Promise<void> {
  computer().console.log('Waiting for the backup. It goes on if you interrupt this command.');
  const printProgress = progressPrinter();
  const last = await until({ pollMs: volumeTaskLimits.pollMs }, async () => {
    const { backups, transfers } = await patient(client).json<PeerStatus>('GET', '/shoal/v1/status');
    printProgress(transfers?.filter(({ purpose }) => purpose === 'backup'));
    const status = backups?.find(({ owner }) => owner === null);
    if (status === undefined) throw new Error('the schedule was turned off');
    const isOver = status.running === null && (status.nextAtMs ?? Infinity) > requestedAtMs;
    return (isOver && status.last) || undefined;
  });
  await show(client);
  if (last.outcome !== 'complete')
    throw new Error(`the backup ${last.outcome === 'failed' ? 'failed' : 'is incomplete'}`);
}
