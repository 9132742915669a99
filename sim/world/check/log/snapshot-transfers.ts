// A stalled snapshot transfer must resume where the follower stopped. This is checked on the wire, because the
// follower usually catches up through gossip anyway, which hides a transfer that is stuck for good.

import type { LogMessage } from '../../../../cluster/protocol/log.ts';
import type { PeerId } from '../../../../cluster/ids.ts';
import { limits } from '../../../../cluster/limits.ts';
import type { Report } from '../oracle.ts';

export interface SnapshotTransfersOracle {
  sent(leader: PeerId, follower: PeerId, message: LogMessage): void;
  heard(leader: PeerId, follower: PeerId, message: LogMessage): void;
}

export function createSnapshotTransfersOracle(report: Report, nowMs: () => number): SnapshotTransfersOracle {
  /** By link: the most bytes that the follower reported, and when it last replied or was sent a chunk it can use. */
  const transfers = new Map<string, { readonly received: number; readonly activeMs: number }>();
  return {
    heard(leader, follower, message) {
      if (message.type !== 'snapshot-reply') return;
      const link = `${leader} to ${follower}`;
      const received = Math.max(message.received, transfers.get(link)?.received ?? 0);
      transfers.set(link, { received, activeMs: nowMs() });
    },
    sent(leader, follower, message) {
      if (message.type !== 'snapshot') return;
      const link = `${leader} to ${follower}`;
      const { received = 0, activeMs = nowMs() } = message.offset === 0 ? {} : (transfers.get(link) ?? {});
      if (message.offset <= received) transfers.set(link, { received, activeMs: nowMs() });
      else if (nowMs() - activeMs > limits.snapshotRetryMs / 2) {
        report(
          'snapshot-resumes',
          `the snapshot from ${link} resumed at byte ${message.offset}; expected byte ` +
            `${received}, the first that is missing`,
        );
      }
    },
  };
}
