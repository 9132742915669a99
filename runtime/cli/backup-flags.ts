// The commands `shoal backup` and `shoal restore`, and a peer's flags for scheduled backups.

import { resolve } from 'node:path';
import type { Command } from 'commander';
import { backupLimits } from '../../cluster/limits/backup.ts';
import { volumeTaskLimits } from '../../cluster/limits/volume-tasks.ts';
import type { BackupSettings } from '../peer/settings.ts';
import { duration, number, WrongCall } from './arguments.ts';
import type { SaveFlags, VerifyFlags } from './backup.ts';
import type { RestoreFlags } from './restore.ts';

export interface BackupFlags {
  readonly backupDir?: string;
  readonly backupKeyFile?: string;
  readonly backupInterval?: number;
  readonly backupKeep?: number;
  readonly backupRepository?: string;
}

type AddFlags = (command: Command) => Command;

export function addBackupCommands(program: Command, clientFlags: AddFlags, peerFlags: AddFlags): void {
  const withFile: AddFlags = (command) =>
    command
      .argument('<file>', 'the backup file')
      .requiredOption('--key-file <file>', 'the backup key, from `shoal backup keygen`');
  const withPassword: AddFlags = (command) =>
    command.option(
      '--repository-password-file <file>',
      "the repository's password (default: $RESTIC_PASSWORD_FILE, $RESTIC_PASSWORD, or the backup key)",
    );
  const withRepository: AddFlags = (command) =>
    withPassword(
      command
        .option('--repository <url>', 'where the restic repository is now (default: where it was)')
        .option('--no-volumes', 'leave out the contents of claims'),
    );
  const backup = program
    .command('backup')
    .description("save the cluster's state, and optionally the contents of claims");
  clientFlags(
    withPassword(
      withFile(backup.command('save', { isDefault: true }))
        .description('write an encrypted backup (the default)')
        .option('--volumes', 'include local and replicated claims, through restic on their nodes')
        .option(
          '--repository <url>',
          'the restic repository: a URL, or a path that the nodes share; implies --volumes (default: $RESTIC_REPOSITORY)',
        )
        .option(
          '--claim <namespace/name>',
          'include only this claim; repeatable',
          (claim: string, others: string[] = []) => [...others, claim],
        )
        .option(
          '--max-pause <duration>',
          "how long a local claim's pods may be paused; 0s reads its files while they run " +
            `(default: ${volumeTaskLimits.pauseMsDefault / 1000}s)`,
          duration,
        ),
    ),
  ).action(async (file: string, flags: SaveFlags) => (await import('./backup.ts')).save(file, flags));
  withRepository(withFile(backup.command('verify')))
    .description('check that a backup can be restored, and show what it holds')
    .action(async (file: string, flags: VerifyFlags) => (await import('./backup.ts')).verify(file, flags));
  backup
    .command('keygen')
    .description('create a backup key')
    .argument('<file>', 'the key file to create')
    .action(async (file: string) => (await import('./backup.ts')).keygen(file));

  peerFlags(
    withRepository(withFile(program.command('restore')))
      .description('start a new cluster from a backup')
      .option('--no-start', 'only prepare --dir, for `shoal start` or `shoal install`')
      .option(
        '--allow-empty-volumes',
        "start empty where the data of this node's local volumes, or of a replicated one, is missing",
      ),
  ).action(async (file: string, flags: RestoreFlags) => (await import('./restore.ts')).restore(file, flags));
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
