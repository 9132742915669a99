// Puts off changes to the links for log collectors while their file system is frozen, so that the peer keeps answering.
// Other engines can't use this: they write their logs among the links, where a late removal could hit a new log.

import type { PodLogs } from '../shared/pod-logs.ts';

/** Later lists of the containers make up for the changes that are dropped. */
const pendingMax = 10_000;

export function deferredWhileFrozen(logs: PodLogs): PodLogs {
  /** Oldest first. A repeated call replaces the earlier one. */
  const pending = new Map<string, () => void>();

  function applyPending(): void {
    for (const change of pending.values()) change();
    pending.clear();
  }

  function defer(key: string, change: () => void): void {
    if (pending.size === 0) void logs.thawed().then(applyPending);
    pending.delete(key);
    if (pending.size < pendingMax) pending.set(key, change);
  }

  return {
    ...logs,
    publish: (container, path) => defer(`publish ${container.id}`, () => logs.publish(container, path)),
    withdraw: (id) => defer(`withdraw ${id}`, () => logs.withdraw(id)),
    sweep: (containers) => defer('sweep', () => logs.sweep(containers)),
  };
}
