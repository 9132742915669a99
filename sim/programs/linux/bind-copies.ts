// Gives a simulated node a copy of the files that a test template's project mounts. The real ones are only read.

import { lstatSync, readdirSync, readFileSync, readlinkSync, statSync } from 'node:fs';
import type { Stats } from 'node:fs';
import { basename, dirname, join } from 'node:path';
import { messageOf } from '../../../sdk/environment.ts';
import { BadInput } from '../../world/artefact.ts';
import { namesIn, plant, VolumeLimitFailure } from '../kernel/volume.ts';
import type { Inode, Volume } from '../kernel/volume.ts';

/** A restart must not bring back what a program has deleted. */
const copiedTo = new WeakMap<Volume, Set<string>>();
/** The real dates differ between checkouts, and some formats, such as ZIP, have none before 1980. */
const copiedAtMs = Date.UTC(2020, 0, 1);
const ofKernel = /^\/((dev|proc|sys)(\/|$)|$)/;

/** `volume` is the node's root. Sockets, devices and missing paths are left out. */
export function copyBindSource(volume: Volume, source: string): void {
  const copied = copiedTo.get(volume) ?? new Set<string>();
  copiedTo.set(volume, copied);

  function copy(path: string, stats: Stats, folder: Inode): void {
    if (copied.has(path) || !(stats.isFile() || stats.isDirectory() || stats.isSymbolicLink())) return;
    copied.add(path);
    const inode = folder.entries?.get(basename(path)) ?? add(path, stats, folder);
    for (const name of stats.isDirectory() ? readdirSync(path).sort() : [])
      copy(join(path, name), lstatSync(join(path, name)), inode);
  }

  function add(path: string, stats: Stats, folder: Inode): Inode {
    if (stats.size > volume.availableBytes()) throw new VolumeLimitFailure();
    const inode = volume.newInode(stats.mode, copiedAtMs);
    if (stats.isFile()) inode.contents.change(0, readFileSync(path), null);
    if (stats.isSymbolicLink()) inode.contents.change(0, readlinkSync(path, 'buffer'), null);
    volume.addStored(folder, basename(path), inode);
    return inode;
  }

  try {
    const stats = ofKernel.test(source) ? undefined : statSync(source, { throwIfNoEntry: false });
    if (stats !== undefined) copy(source, stats, plant(volume, namesIn(dirname(source)), null));
  } catch (error) {
    const why = error instanceof VolumeLimitFailure ? 'it is larger than a simulated volume' : messageOf(error);
    const remedy =
      'If it holds the data of an earlier run, move it away, or test a fresh checkout: a missing folder starts empty';
    throw new BadInput(`can't copy the bind mount ${source}: ${why}. ${remedy}`);
  }
}
