// Gives each pod that asks for a user namespace a range of the host's user and group IDs that no other pod has.

import type { Labels } from '../shared/labels.ts';
import { label } from './labels.ts';
import { namespaceMode } from './messages.ts';
import type { UserNamespace } from './messages.ts';

export const idsPerPod = 65_536;
/** Above the ranges of /etc/subuid and systemd's containers, and below 2^31, which some programs take for negative. */
const firstId = 0x7000_0000,
  lastId = 0x7ffd_ffff;

/** The first host ID of the lowest range that is not `taken`. */
export function freeIdRange(taken: readonly string[]): string {
  for (let id = firstId; id < lastId; id += idsPerPod) if (!taken.includes(String(id))) return String(id);
  throw new Error('this node has no free range of IDs for a user namespace');
}

/** `labels` are the sandbox's. */
export function userNamespaceOf(labels: Labels): UserNamespace | undefined {
  const hostId = labels[label.firstHostId];
  if (hostId === undefined) return undefined;
  const mappings = [{ hostId: Number(hostId), containerId: 0, length: idsPerPod }];
  return { mode: namespaceMode.pod, uids: mappings, gids: mappings };
}
