// Removes what Shoal has left in a containerd.

import { connectCri } from './client.ts';
import { removeCni } from './cni.ts';
import { readDaemonConfig } from './daemon-config.ts';
import { label } from './labels.ts';
import { removePodCgroup } from '../shared/pod-cgroup.ts';

/**
 * Removes the pods of the peers that `isGone` picks, and returns their number. The CNI plugin goes with the last pod,
 * and a peer that still runs installs it again. Null if containerd doesn't answer.
 */
export async function removeLeftovers(
  socket: string | undefined,
  isGone: (owner: string) => Promise<boolean> | boolean,
): Promise<number | null> {
  const cri = connectCri(socket);
  try {
    const config = await readDaemonConfig(cri).catch(() => null);
    if (config === null) return null;
    const sandboxes = (await cri.call('ListPodSandbox', {})).sandboxes.filter(({ labels }) => label.owner in labels);
    let removed = 0;
    for (const { id, labels } of sandboxes) {
      if (!(await isGone(labels[label.owner] ?? ''))) continue;
      await cri.call('RemovePodSandbox', { id });
      await removePodCgroup(labels[label.cgroupParent] ?? '');
      removed += 1;
    }
    if (removed === sandboxes.length) removeCni(config);
    return removed;
  } finally {
    cri.close();
  }
}
