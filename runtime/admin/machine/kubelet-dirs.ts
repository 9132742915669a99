// Empties the kubelet's directories of a peer whose pods are gone, and gives them back to the host.

import { existsSync, realpathSync } from 'node:fs';
import { join } from 'node:path';
import {
  containerLinksLayout,
  kubeletDirMarker,
  kubeletRootLayout,
  ownKubeletLayout,
  podLogsLayout,
} from '../../host/data-layout.ts';
import { markedDirs, markedDirsFile, ownKubeletDirs } from '../../host/kubelet-dirs.ts';
import { eraseFile, eraseFolder, eraseIf, removeIfEmpty } from '../../host/ownership.ts';
import { unmountKubeletRoot } from '../../storage/volumes/kubelet-root.ts';
import { mountsWithin } from '../../storage/volumes/mounts.ts';
import { messageOf } from '../../../cluster/error-message.ts';

const layouts = {
  root: kubeletRootLayout,
  podLogs: podLogsLayout,
  containerLogs: containerLinksLayout,
  own: ownKubeletLayout,
} as const;

/** Resolves to false if something is left. Deletes nothing in a directory that still has a mount in it. */
export async function releaseKubeletDirs(dir: string, log: (line: string) => void): Promise<boolean> {
  const own = { kind: 'own', path: ownKubeletDirs(dir).kubeletRootDir } as const;
  try {
    for (const { kind, path } of [own, ...markedDirs(dir)].filter((each) => existsSync(each.path))) {
      const real = realpathSync(path);
      if (kind === 'root' || kind === 'own') await unmountKubeletRoot(real);
      const mounted = (await mountsWithin(real)).find((each) => each !== real);
      if (mounted !== undefined) throw new Error(`${mounted} is still mounted; unmount it`);
      eraseFolder(path, layouts[kind]);
      eraseIf(join(path, kubeletDirMarker), () => kind !== 'own');
      removeIfEmpty(path);
    }
    eraseFile(dir, markedDirsFile);
    return true;
  } catch (error) {
    log(`can't clean up the kubelet's directories: ${messageOf(error)}`);
    return false;
  }
}
