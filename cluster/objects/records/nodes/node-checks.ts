// The checks that a peer runs on its own node. A failed check travels as the reason in the peer's heartbeat and
// becomes the message of its Ready condition. It is plain text, and this file both writes and reads it.

import { conditionOf } from '../../conditions.ts';
import type { Node } from '../../types.ts';

export const nodeChecks = ['disk', 'engine', 'network', 'dns', 'log', 'agent', 'descriptors'] as const;
export type NodeCheck = (typeof nodeChecks)[number];

export interface Finding {
  readonly check: NodeCheck;
  /** It must stay the same while the fault lasts, because each change is written to the Node. */
  readonly detail: string;
}

/** Other peers recognise a check by these words, so they must not change. */
export const headlines: Readonly<Record<NodeCheck, string>> = {
  disk: 'the disk is failing',
  engine: 'the container runtime is down',
  network: 'the pod network is broken',
  dns: 'cluster DNS is down',
  log: "the peer can't follow the log",
  agent: 'an agent keeps failing',
  descriptors: 'the peer is out of file descriptors',
};

/** The reason in the heartbeat of a peer that is about to stop. It doesn't make the node NotReady, and must not change. */
export const stoppingReason = 'the peer is stopping';

export const fixes: Readonly<Record<NodeCheck, string>> = {
  disk: 'Check the file system of its data directory and the disk below it; `dmesg` shows I/O errors.',
  engine: 'Restart Docker or containerd on that node.',
  network: 'Run `shoal doctor` on that node.',
  dns: 'Make sure that no firewall rule or other DNS server on that node takes UDP port 53 of that address.',
  log: 'Check that it can reach the peer port (7443 by default) of the leader and the other voters.',
  agent: "This is a bug in Shoal. That peer's log has the stack trace.",
  descriptors: 'Raise its limit with `LimitNOFILE=` in its systemd unit or with `ulimit -n`, and restart it.',
};

export const outOfDescriptors: Finding = { check: 'descriptors', detail: "it can't open files or connections" };

/** What an error from writing to the data directory says about the node. */
export const findingOfDiskError = (message: string): Finding =>
  /^E[MN]FILE\b/.test(message) ? outOfDescriptors : { check: 'disk', detail: message };

export const describeFinding = ({ check, detail }: Finding): string => `${headlines[check]}: ${detail}`;

/** The checks that a heartbeat's reason or a Ready condition's message names. */
export function checksIn(reason: string): readonly NodeCheck[] {
  return reason === '' ? [] : nodeChecks.filter((check) => reason.includes(`${headlines[check]}: `));
}

export function failedChecksOf(node: Node): readonly NodeCheck[] {
  const ready = conditionOf(node.status?.conditions, 'Ready');
  return ready?.status === 'False' ? checksIn(ready.message ?? '') : [];
}

/** Whether a heartbeat says that its peer is about to stop. */
export const isStopping = ({ reason }: { readonly reason: string }): boolean => reason === stoppingReason;
