// The command `shoal volume`.

import { Option } from 'commander';
import type { Command } from 'commander';
import { addSourceFlags } from './backup-flags.ts';
import type { DismissFlags } from './volume/volume-dismiss.ts';
import type { RepairFlags } from './volume/volume-repair.ts';
import type { VolumeRestoreFlags } from './volume/volume-restore.ts';
import type { PruneFlags, SalvageFlags } from './volume/volume-salvage.ts';
import type { CompareFlags, ListFlags, MoveFlags } from './volume/volume.ts';

type AddFlags = (command: Command) => Command;

export function addVolumeCommands(program: Command, clientFlags: AddFlags): void {
  const withClaim = (command: Command, argument: string): Command =>
    clientFlags(command)
      .argument(argument, 'a claim, as NAME or NAMESPACE/NAME')
      .option('-n, --namespace <name>', 'the namespace of the claim', 'default');
  const output = (): Option =>
    new Option('-o, --output <format>', 'the output format').choices(['text', 'json']).default('text');
  const volume = program.command('volume').description('list, compare, move and bring back the volumes of claims');
  withClaim(volume.command('list', { isDefault: true }), '[claim]')
    .description('show volumes, their copies and their health, and deleted claims (the default)')
    .addOption(output())
    .action(async (claim: string | undefined, flags: ListFlags) =>
      (await import('./volume/volume.ts')).list(claim, flags),
    );
  withClaim(volume.command('compare'), '<claim>')
    .description('check that the copies of a replicated volume are equal')
    .addOption(output())
    .action(async (claim: string, flags: CompareFlags) => (await import('./volume/volume.ts')).compare(claim, flags));
  addSourceFlags(withClaim(volume.command('restore'), '<claim>'))
    .description("bring a claim back from a backup, by default from the schedule's repository")
    .option('--key-file <file>', 'the backup key')
    .option('--from <file>', 'a backup file that was written with --repository')
    .option('--as <name>', 'create a claim of this name, and leave the present one alone')
    .option('--cancel', 'stop a restore in place, and keep the present volume')
    .option('-y, --yes', 'do not ask for confirmation')
    .action(async (claim: string, flags: VolumeRestoreFlags) =>
      (await import('./volume/volume-restore.ts')).restore(claim, flags),
    );
  withClaim(volume.command('salvage'), '<claim>')
    .description('bring a deleted claim back, or start a replicated claim from a copy of your choice')
    .option('--from <copy>', 'a deleted volume or a leftover file as `shoal volume` lists it, or the node of the copy')
    .option('-y, --yes', 'do not ask for confirmation')
    .action(async (claim: string, flags: SalvageFlags) =>
      (await import('./volume/volume-salvage.ts')).salvage(claim, flags),
    );
  withClaim(volume.command('repair'), '<claim>')
    .description('repair the damaged file system of a replicated claim, and keep a copy of it as it was')
    .option('--accept-loss', 'instead, replace the sectors that no copy can read with zeros, and keep the rest')
    .option('-y, --yes', 'do not ask for confirmation')
    .action(async (claim: string, flags: RepairFlags) =>
      (await import('./volume/volume-repair.ts')).repair(claim, flags),
    );
  withClaim(volume.command('dismiss'), '<claim>')
    .description(
      'end the problem VolumeDataInDoubt or VolumeBlocksUnverified, once you have checked the data of a replicated claim',
    )
    .action(async (claim: string, flags: DismissFlags) =>
      (await import('./volume/volume-dismiss.ts')).dismiss(claim, flags),
    );
  clientFlags(volume.command('prune'))
    .description('erase the data of deleted claims, or leftover files of replicated volumes')
    .argument('<names...>', 'deleted claims as NAMESPACE/NAME, or volumes and files as `shoal volume` lists them')
    .option('--force', "delete even a volume's last copy")
    .option('-y, --yes', 'do not ask for confirmation')
    .action(async (names: string[], flags: PruneFlags) =>
      (await import('./volume/volume-salvage.ts')).prune(names, flags),
    );
  withClaim(volume.command('move'), '<claim>')
    .description('move a local claim to a replicated volume; its pods stop for the last part of the copy')
    .option('--class <name>', 'the StorageClass to move it to (default: replicated)')
    .option('--size <quantity>', "the size of the new volume (default: the claim's)")
    .option('--cancel', 'stop a move that is under way, and keep the old volume')
    .option('-y, --yes', 'do not ask for confirmation')
    .action(async (claim: string, flags: MoveFlags) => (await import('./volume/volume.ts')).move(claim, flags));
}
