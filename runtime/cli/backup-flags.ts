// The commands `shoal backup` and `shoal restore`, and a peer's flags for scheduled backups.

import { resolve } from 'node:path';
import { Option } from 'commander';
import type { Command } from 'commander';
import { backupLimits } from '../../cluster/limits/backup.ts';
import { drillLimits } from '../../cluster/limits/drills.ts';
import { volumeTaskLimits } from '../../cluster/limits/volume-tasks.ts';
import { computer } from '../client/computer.ts';
import type { BackupSettings } from '../peer/settings.ts';
import { duration, number, WrongCall } from './terminal/arguments.ts';
import type { DrillFlags } from './backup/backup-drill.ts';
import type { ScheduleFlags } from './backup/backup-schedule.ts';
import type { ListFlags, SaveFlags, VerifyFlags } from './backup/backup.ts';
import { parseMoment } from './backup/moment.ts';
import type { NamespaceRestoreFlags } from './backup/namespace-restore.ts';
import type { RestoreFlags } from './restore.ts';
import { outputOption } from '../../sdk/output-option.ts';

export interface BackupFlags {
  readonly backupDir?: string;
  readonly backupKeyFile?: string;
  readonly backupInterval?: number;
  readonly backupKeep?: number;
  readonly backupRepository?: string;
}

type AddFlags = (command: Command) => Command;

export function addBackupCommands(program: Command, clientFlags: AddFlags, peerFlags: AddFlags): void {
  const withKey: AddFlags = (command) =>
    command.requiredOption('--key-file <file>', 'the backup key, from `shoal backup keygen`');
  const withOptionalKey: AddFlags = (command) =>
    command.option('--key-file <file>', 'the backup key, from `shoal backup keygen`; restore points need none');
  const withFile: AddFlags = (command) => withKey(command.argument('<file>', 'the backup file'));
  const withSource: AddFlags = (command) =>
    addSourceFlags(command.argument('[file]', 'the backup file (default: a backup in --repository)')).option(
      '--no-volumes',
      'leave out the contents of claims, and pushed images',
    );
  const backup = program.command('backup').description("save the cluster's state and the contents of claims");
  clientFlags(
    withPassword(
      withFile(backup.command('save', { isDefault: true }))
        .description('write an encrypted backup (the default)')
        .option('--volumes', 'include claims and pushed images, through restic on their nodes (the default)')
        .option('--no-volumes', "save only the cluster's objects, without any data")
        .option(
          '--repository <url>',
          "the restic repository: a URL, or a path that the nodes share (default: $RESTIC_REPOSITORY, or the schedule's)",
        )
        .option(
          '--claim <namespace/name>',
          'include only this claim; repeatable',
          (claim: string, others: string[] = []) => [...others, claim],
        )
        .addOption(maxPause()),
    ),
  ).action(async (file: string, flags: SaveFlags) => (await import('./backup/backup.ts')).save(file, flags));
  withSource(withKey(backup.command('verify')))
    .description('check that a backup can be restored, and show what it holds')
    .action(async (file: string | undefined, flags: VerifyFlags) =>
      (await import('./backup/backup.ts')).verify(file, flags),
    );
  clientFlags(withPassword(backup.command('schedule')))
    .description("set the cluster's schedule, or show it; settings that you leave out stay as they are")
    .option('--repository <url>', 'the restic repository for the state, claims and pushed images')
    .option('--directory <path>', 'a directory for backup files, on whichever member takes the backup')
    .option('--key-file <file>', 'the backup key; the cluster keeps it')
    .option(
      '--at <time>',
      `a time of day such as 03:30, or a cron expression (default: "${backupLimits.timesDefault}")`,
      cronTimes,
    )
    .option('--time-zone <name>', 'the time zone of --at (default: UTC)')
    .option('--keep <n>', `number of complete backups to keep (default: ${backupLimits.keepDefault})`, number)
    .option('--keep-hourly <n>', 'also keep the last backup of each of this many hours', number)
    .option('--keep-daily <n>', 'also keep the last backup of each of this many days', number)
    .option('--keep-weekly <n>', 'also keep the last backup of each of this many weeks', number)
    .addOption(maxPause())
    .option('--now', 'take a backup now, and wait for it')
    .option('--resume', 'take backups again after a restore, which pauses the schedule')
    .option('--off', 'end the schedule')
    .option('--none', 'accept that there is no schedule, so that data without backups is not a problem')
    .action(async (flags: ScheduleFlags) => (await import('./backup/backup-schedule.ts')).schedule(flags));
  clientFlags(backup.command('drill'))
    .description("prove the schedule's newest backup by restoring it into scratch space, and wait for the result")
    .option(
      '--every <duration>',
      `only set the time between drills (default: ${drillLimits.intervalMsDefault / 86_400_000}d)`,
      duration,
    )
    .option('--off', 'only turn the regular drills off')
    .option('--last', 'only show the result of the last drill')
    .action(async (flags: DrillFlags) => (await import('./backup/backup-drill.ts')).drill(flags));
  clientFlags(withPassword(withOptionalKey(backup.command('list'))))
    .description("list the scheduled backups in a repository, or a project's restore points")
    .option('-n, --namespace <name>', 'list the restore points of this namespace instead')
    .option('--repository <url>', "the restic repository (default: $RESTIC_REPOSITORY, or the schedule's)")
    .addOption(outputOption())
    .action(async (flags: ListFlags) => (await import('./backup/backup.ts')).listStored(flags));
  backup
    .command('keygen')
    .description('create a backup key')
    .argument('<file>', 'the key file to create')
    .action(async (file: string) => (await import('./backup/backup.ts')).keygen(file));

  peerFlags(
    withSource(withOptionalKey(program.command('restore')))
      .description('start a new cluster from a backup, or bring one namespace back into the running cluster')
      .option('-n, --namespace <name>', 'restore only this namespace, with its claims, into the running cluster')
      .option('--as <name>', 'with --namespace: restore a copy under this name, with its workloads suspended')
      .option('--refresh', 'with --as: replace the data of that copy, and keep its settings and domains')
      .option(
        '--hook <service:command>',
        'with --refresh: then run this shell command in that service of the copy',
        (text) => {
          const [, service, script] = /^([\w.-]+):(.+)$/s.exec(text) ?? [];
          if (service === undefined) throw new WrongCall("Expected a service and a command, such as 'db:/reset.sh'.");
          return { service, script };
        },
      )
      .option(
        '--only <volumes>',
        'with --before: restore only these volumes of a restore point, separated by commas',
        (text) => text.split(','),
      )
      .option('-y, --yes', 'with --namespace: do not ask for confirmation')
      .option('--confirm <namespace>', 'with --namespace: agree that its sites lose the guards that the backup lacks')
      .option('--kubeconfig <file>', 'with --namespace: the kubeconfig to use')
      .option('--context <name>', 'with --namespace: the kubeconfig context of the peer to contact')
      .option('--no-start', 'only prepare --dir, for `shoal start` or `shoal install`')
      .option(
        '--allow-empty-volumes',
        "start empty where the data of this node's local volumes, or of a replicated one, is missing",
      ),
  ).action(async (file: string | undefined, flags: RestoreFlags & Partial<NamespaceRestoreFlags>, command: Command) => {
    const { namespace, dir, ...others } = flags;
    if (flags.hook !== undefined && flags.refresh !== true) throw new WrongCall('--hook needs --refresh');
    if (namespace === undefined) {
      if ((flags.as ?? flags.kubeconfig ?? flags.context) !== undefined)
        throw new WrongCall('--as, --kubeconfig and --context need --namespace');
      if (flags.confirm !== undefined) throw new WrongCall('--confirm needs --namespace');
      if (flags.only !== undefined) throw new WrongCall('--only needs --namespace and --before');
      if (flags.cluster !== undefined)
        throw new WrongCall(
          '--cluster needs --namespace; to choose among the clusters in a repository, pass --from-cluster',
        );
      if (flags.refresh === true) throw new WrongCall('--refresh needs --namespace and --as');
      if (flags.keyFile === undefined) throw new WrongCall("required option '--key-file <file>' not specified");
      return (await import('./restore.ts')).restore(file, flags);
    }
    // The default of --dir is for a new peer, and must not win over $KUBECONFIG.
    const named = command.getOptionValueSource('dir') === 'default' ? {} : { dir };
    return (await import('./backup/namespace-restore.ts')).restoreNamespace(file, { ...others, ...named, namespace });
  });
}

/** The flags that choose a backup in a repository. */
export const addSourceFlags: AddFlags = (command) =>
  withPassword(
    command
      .option('--repository <url>', "the restic repository (default: the file's, or $RESTIC_REPOSITORY)")
      .option('--backup <name>', 'which backup in the repository, from `shoal backup list` (default: the newest)')
      .addOption(
        new Option('--before <time>', 'the newest from before this time, such as 1h or 2027-01-31T14:00Z')
          .argParser((text) => parseMoment(text, computer().wallMs()))
          .conflicts('backup'),
      )
      .option('--from-cluster <id>', "take another cluster's backup; `shoal backup list` shows the ids"),
  );

const withPassword: AddFlags = (command) =>
  command.option(
    '--repository-password-file <file>',
    "the repository's password (default: $RESTIC_PASSWORD_FILE, $RESTIC_PASSWORD, or the backup key)",
  );

const maxPause = (): Option =>
  new Option(
    '--max-pause <duration>',
    "how long a local claim's pods may be paused; 0s reads its files while they run " +
      `(default: ${volumeTaskLimits.pauseMsDefault / 1000}s)`,
  ).argParser(duration);

/** The peer checks the result. */
function cronTimes(text: string): string {
  const [, hour, minute] = /^(\d?\d):(\d\d)$/.exec(text.trim()) ?? [];
  if (hour === undefined) return text.trim();
  if (Number(hour) > 23 || Number(minute) > 59) throw new WrongCall('Expected a time from 00:00 to 23:59.');
  return `${Number(minute)} ${Number(hour)} * * *`;
}

export function addBackupFlags(command: Command): Command {
  const { intervalMsDefault, keepDefault } = backupLimits;
  return command
    .option('--backup-dir <dir>', 'where this peer writes scheduled backups; "" turns them off')
    .option('--backup-key-file <file>', 'the key for scheduled backups, from `shoal backup keygen`')
    .option(
      '--backup-repository <url>',
      'a restic repository in which scheduled backups keep the contents of claims; "" for none',
    )
    .option(
      '--backup-interval <duration>',
      `time between backups (default: ${intervalMsDefault / 3_600_000}h)`,
      duration,
    )
    .option('--backup-keep <n>', `number of scheduled backups to keep (default: ${keepDefault})`, number);
}

/** Flags win over stored settings. */
export async function backupSettings(flags: BackupFlags, known?: BackupSettings): Promise<BackupSettings | undefined> {
  const {
    backupDir: dir = known?.dir,
    backupKeyFile: keyFile = known?.keyFile,
    backupInterval: intervalMs = known?.intervalMs ?? backupLimits.intervalMsDefault,
    backupKeep: keep = known?.keep ?? backupLimits.keepDefault,
    backupRepository: location = known?.repository,
  } = flags;
  if (
    dir === '' ||
    (dir ?? keyFile ?? flags.backupInterval ?? flags.backupKeep ?? (location || undefined)) === undefined
  )
    return undefined;
  if (!dir || !keyFile) throw new WrongCall('scheduled backups need both --backup-dir and --backup-key-file');
  if (intervalMs <= 0 || keep < 1) {
    throw new WrongCall('--backup-interval and --backup-keep must be above 0; --backup-dir "" turns backups off');
  }
  // A key file that goes missing later fails the backups, but must not keep the peer from starting.
  if (resolve(keyFile) !== known?.keyFile) await (await import('../admin/backup/key.ts')).readKeyFile(keyFile);
  const repository = location
    ? { repository: (await import('../admin/backup/repository.ts')).absoluteLocation(location) }
    : {};
  return { dir: resolve(dir), keyFile: resolve(keyFile), intervalMs, keep, ...repository };
}
