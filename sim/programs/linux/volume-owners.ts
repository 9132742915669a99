// Gives a volume the owner and the group that the kubelet would. Only Linux programs check permissions.

import type { Pod } from '../../../cluster/objects/types.ts';
import type { Mount } from '../kernel/disks.ts';
import { plant } from '../kernel/volume.ts';
import type { Volume } from '../kernel/volume.ts';

const setGroupId = 0o2000;

/** The kubelet does this once for each pod, and not when a container restarts. */
const lastPods = new WeakMap<Volume, string>();

export function setVolumeOwners(pod: Pod, { disk: { volume, keepsOwners }, inner }: Mount): void {
  if (keepsOwners) return;
  const { root } = volume;
  root.uid ??= 0;
  root.gid ??= 0;
  if (lastPods.get(volume) !== pod.metadata.uid) applyFsGroup(pod, volume);
  lastPods.set(volume, pod.metadata.uid);
  const mounted = plant(volume, inner, null);
  const isNewSubPath = mounted.uid === null && mounted.entries !== null;
  if (isNewSubPath) Object.assign(mounted, { mode: root.mode, uid: 0, gid: root.gid });
}

/** The next pod to mount it counts as a new one, even if it has the same uid. */
export function forgetLastPod(volume: Volume): void {
  lastPods.delete(volume);
}

function applyFsGroup({ spec }: Pod, volume: Volume): void {
  const { root } = volume;
  const { fsGroup, fsGroupChangePolicy } = spec.securityContext ?? {};
  const isRootRight = root.gid === fsGroup && (root.mode & setGroupId) !== 0;
  if (fsGroup === undefined || (isRootRight && fsGroupChangePolicy === 'OnRootMismatch')) return;
  for (const inode of volume.inodes()) {
    inode.gid = fsGroup;
    inode.mode |= inode.entries === null ? 0o660 : setGroupId | 0o770;
    volume.announce(inode, inode.contents.size);
  }
}
