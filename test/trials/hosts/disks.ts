// A disk of its own for a test peer's data directory, which can stall or lose power.

import { execFileSync, spawnSync } from 'node:child_process';
import { mkdirSync, renameSync } from 'node:fs';
import { dirname, join } from 'node:path';
import { formatCommand, powerCutCommand } from '../../../runtime/rig/disks.ts';
import { mountImageScript } from '../../../runtime/storage/loop-mount.ts';

/** By mount point. */
const images = new Map<string, string>();

const execute = ([program, ...args]: readonly string[]) => execFileSync(program, args, { stdio: 'pipe' });

/** Cuts the power of all the disks from one process, so that no peer has time to react to the others' failure. */
export const cutPowerOf = (dirs: readonly string[]) =>
  execute(powerCutCommand(dirs.map((path) => ({ path, image: images.get(path) }))));

/** Call it before the peer first starts. Closing the hosts unmounts the disk, which must be thawed by then. */
export function mountDisk(peer, size = '1G') {
  const image = join(peer.dir, 'disk.img'),
    dir = dirname(peer.kubeconfig);
  const mount = () => execute(['sh', '-ec', mountImageScript('"$0"', '"$1"', 'noinit_itable'), image, dir]);
  mkdirSync(dir, { recursive: true });
  execute(formatCommand(image, size));
  images.set(dir, image);
  mount();
  return {
    dir,
    freeze: () => execFileSync('fsfreeze', ['--freeze', dir]),
    thaw: () => spawnSync('fsfreeze', ['--unfreeze', dir]),
    /** Whatever was not synced is lost. */
    cutPower: () => cutPowerOf([dir]),
    /** Whatever used the disk must have exited. */
    powerOn() {
      execFileSync('umount', ['--recursive', dir]);
      // Other mount namespaces may keep the dead file system, and with it the loop device of this file.
      execFileSync('cp', ['--sparse=always', image, `${image}~`]);
      renameSync(`${image}~`, image);
      mount();
    },
  };
}
