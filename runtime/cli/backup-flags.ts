// The commands `shoal backup` and `shoal restore`, and a peer's flags for scheduled backups.

import { resolve } from 'node:path';
import type { Command } from 'commander';
import { backupLimits } from '../../cluster/limits/backup.ts';
import type { BackupSettings } from '../peer/settings.ts';
import { duration, number, WrongCall } from './arguments.ts';
import type { KeyFlags } from './backup.ts';
import type { RestoreFlags } from './restore.ts';

export interface BackupFlags {
  readonly backupDir?: string;
  readonly backupKeyFile?: string;
  readonly backupInterval?: number;
  readonly backupKeep?: number;
}

type AddFlags = (command: Command) => Command;

export function addBackupCommands(program: Command, clientFlags: AddFlags, peerFlags: AddFlags): void {
  const withFile: AddFlags = (command) => command.argument('<file>', 'the backup file')
    .requiredOption('--key-file <file>', 'the backup key, from `shoal backup keygen`');
  const backup = program.command('backup').description("save the cluster's state, without the contents of volumes");
  clientFlags(withFile(backup.command('save', { isDefault: true })).description('write an encrypted backup (the default)'))
    .action(async (file: string, flags: KeyFlags) => (await import('./backup.ts')).save(file, flags));
  withFile(backup.command('verify')).description('check that a backup can be restored, and show what it holds')
    .action(async (file: string, flags: KeyFlags) => (await import('./backup.ts')).verify(file, flags));
  backup.command('keygen').description('create a backup key').argument('<file>', 'the key file to create')
    .action(async (file: string) => (await import('./backup.ts')).keygen(file));

  peerFlags(withFile(program.command('restore')).description('start a new cluster from a backup')
    .option('--no-start', 'only prepare --dir, for `shoal start` or `shoal install`')
    .option('--allow-empty-volumes', "go on even if the data of this node's local volumes is missing"))
    .action(async (file: string, flags: RestoreFlags) => (await import('./restore.ts')).restore(file, flags));
}

export function addBackupFlags(command: Command): Command {
  const { intervalMsDefault, keepDefault } = backupLimits;
  return command
    .option('--backup-dir <dir>', 'where this peer writes scheduled backups; "" turns them off')
    .option('--backup-key-file <file>', 'the key for scheduled backups, from `shoal backup keygen`')
    .option('--backup-interval <duration>', `time between backups (default: ${intervalMsDefault / 3_600_000}h)`, duration)
    .option('--backup-keep <n>', `number of scheduled backups to keep (default: ${keepDefault})`, number);
}

/** Flags win over stored settings. */
export async function backupSettings(flags: BackupFlags, known?: BackupSettings): Promise<BackupSettings | undefined> {
  const {
    backupDir: dir = known?.dir, backupKeyFile: keyFile = known?.keyFile,
    backupInterval: intervalMs = known?.intervalMs ?? backupLimits.intervalMsDefault,
    backupKeep: keep = known?.keep ?? backupLimits.keepDefault,
  } = flags;
  if (dir === '' || (dir ?? keyFile ?? flags.backupInterval ?? flags.backupKeep) === undefined) return undefined;
  if (!dir || !keyFile) throw new WrongCall('scheduled backups need both --backup-dir and --backup-key-file');
  if (intervalMs <= 0 || keep < 1) {
    throw new WrongCall('--backup-interval and --backup-keep must be above 0; --backup-dir "" turns backups off');
  }
  // A key file that goes missing later fails the backups, but must not keep the peer from starting.
  if (resolve(keyFile) !== known?.keyFile) await (await import('../admin/backup/key.ts')).readKeyFile(keyFile);
  return { dir: resolve(dir), keyFile: resolve(keyFile), intervalMs, keep };
}
