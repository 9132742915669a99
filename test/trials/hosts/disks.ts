// A disk of its own for a test peer's data directory or a whole test machine, which can stall or lose power.

import { execFileSync, spawnSync } from 'node:child_process';
import { mkdirSync, renameSync } from 'node:fs';
import { dirname, join } from 'node:path';
import { quantityValue } from '../../../cluster/objects/quantity.ts';
import { mountCachedScript, mountsOf, powerCutCommand, prepareCachedDisk } from '../../../runtime/rig/power-cut.ts';

/** By mount point. */
const images = new Map<string, string>();

const execute = ([program, ...args]: readonly string[]) => execFileSync(program, args, { stdio: 'pipe' });

/** Cuts the power of all the disks from one process, so that no peer has time to react to the others' failure. */
export const cutPowerOf = (dirs: readonly string[]) =>
  execute(powerCutCommand(dirs.map((dir) => mountsOf(images.get(dir)))));

/** Call it before the peer first starts. Closing the hosts unmounts the disk, which must be thawed by then. */
export const mountDisk = (peer, size = '1G') =>
  mountNewDisk(join(peer.dir, 'disk.img'), dirname(peer.kubeconfig), size);

export function mountNewDisk(image: string, dir: string, size: string) {
  const { cache, files } = mountsOf(image);
  const mount = () => execute(['sh', '-ec', mountCachedScript('"$0"', '"$1"'), image, dir]);
  function unmount(flags: readonly string[] = []) {
    execFileSync('umount', ['--recursive', ...flags, dir]);
    execFileSync('umount', ['--lazy', files, cache]);
  }
  mkdirSync(dir, { recursive: true });
  prepareCachedDisk(image, quantityValue(`${size}i`)).forEach(execute);
  images.set(dir, image);
  mount();
  return {
    dir,
    unmount: () => unmount(),
    freeze: () => execFileSync('fsfreeze', ['--freeze', dir]),
    thaw: () => spawnSync('fsfreeze', ['--unfreeze', dir]),
    /** Whatever was not flushed is lost or torn. */
    cutPower: () => cutPowerOf([dir]),
    /** Whatever used the disk must have exited, unless `isBusy` is set. */
    powerOn({ isBusy = false } = {}) {
      unmount(isBusy ? ['--lazy'] : []);
      // Other mount namespaces may keep the dead file system, and with it the loop device of this file.
      execFileSync('cp', ['--sparse=always', image, `${image}~`]);
      renameSync(`${image}~`, image);
      mount();
    },
  };
}
