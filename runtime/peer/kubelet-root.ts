// Opens the kubelet's root directory, and decides whether pods' volumes go there.

import { realpathSync, statSync } from 'node:fs';
import { join } from 'node:path';
import { sharesFiles } from '../engines/docker/engine-files.ts';
import { openKubeletRoot, ownKubeletDirs } from '../host/kubelet-dirs.ts';
import type { KubeletDirOptions } from '../host/kubelet-dirs.ts';
import { shareMounts } from '../storage/volumes/kubelet-root.ts';
import type { KubeletRoot } from '../storage/volumes/kubelet-root.ts';
import type { EngineFiles } from '../storage/volumes/node-storage.ts';

export async function prepareKubeletRoot(
  options: KubeletDirOptions,
  engine: EngineFiles | undefined,
): Promise<KubeletRoot> {
  const { dir, settings, log } = options;
  // The probe fails on a full disk, which must not keep the peer from starting.
  const path = await openKubeletRoot(
    options,
    async (root) => engine === undefined || (await sharesFiles(engine, root).catch(() => true)),
  );
  if (path === ownKubeletDirs(realpathSync(dir)).kubeletRootDir) return { path, holdsVolumes: false };
  await shareMounts(path).catch((error: Error) =>
    log(`CSI drivers can't mount volumes, because ${path} is not shared: ${error.message}`),
  );
  // Whoever put the data directory on a disk of its own expects pods to fill that disk, and not the system's.
  const holdsVolumes = settings.kubeletRootDir !== undefined || statSync(path).dev === statSync(dir).dev;
  if (!holdsVolumes) {
    log(
      `${path} is on another disk than ${dir}, so emptyDir volumes stay in ${join(dir, 'pods')}; --kubelet-root-dir moves them`,
    );
  }
  return { path, holdsVolumes };
}
