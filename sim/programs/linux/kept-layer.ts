// The volume in which a container keeps its own files over restarts. See ../supervisor/files/kept-layer.h.

import { constants } from 'node:fs';
import type { ContainerPlan } from '../kernel/container.ts';
import { Contents } from '../kernel/contents.ts';
import type { Disks, Mount } from '../kernel/disks.ts';
import { namesIn, VolumeLimitFailure } from '../kernel/volume.ts';
import { failCall } from '../protocol/messages.ts';
import type { KeptLayerCalls } from './messages.ts';

export interface KeptLayer {
  readonly mount: Mount;
  /** The image's files and folders that the volume has taken over, folders first. */
  readonly adoptedPaths: readonly string[];
  readonly calls: KeptLayerCalls;
  endSetUp(): void;
}

export function openKeptLayer(disks: Disks, { machine, pod, container }: ContainerPlan): KeptLayer {
  const disk = disks.keptLayer(machine, pod, container.spec.name);
  const { volume } = disk;
  if (volume.root.uid === null) Object.assign(volume.root, { mode: constants.S_IFDIR | 0o755, uid: 0, gid: 0 });
  const { adoptedPaths } = volume;
  volume.isInSetUp = true;
  let contents = new Contents();

  const calls: KeptLayerCalls = {
    adoptData(data) {
      if (contents.size + data.length > volume.availableBytes()) throw new VolumeLimitFailure();
      contents.change(contents.size, data, null);
    },
    adopt(path, mode, modifiedMs, uid, gid) {
      const inode = { ...volume.newInode(mode, modifiedMs), contents, uid, gid };
      contents = new Contents();
      const names = namesIn(path);
      let folder = volume.root;
      for (const name of names.slice(0, -1)) folder = folder.entries?.get(name) ?? failCall('ENOENT');
      volume.addStored(folder, names.at(-1) ?? '', inode, path);
    },
  };
  const endSetUp = (): void => void (volume.isInSetUp = false);
  return { mount: { disk, target: [], inner: [], isReadOnly: false }, adoptedPaths, calls, endSetUp };
}
