// Reports members whose wall clocks differ from this peer's. The log doesn't depend on wall clocks, but tokens,
// certificates, CronJobs and the timestamps in objects do.

import type { PeerId } from '../../../cluster/ids.ts';
import { limits } from '../../../cluster/limits.ts';
import type { Family } from '../../../cluster/metrics.ts';
import { durationText } from '../../../cluster/objects/values/amounts.ts';
import type { LogMember } from '../../../cluster/protocol/log.ts';
import type { Core } from '../../core/core.ts';
import type { Problem } from '../status/problems.ts';

export interface ClockSkew {
  /** The member's clock is this far ahead of this peer's. */
  measured(peer: PeerId, aheadMs: number): void;
  members(members: readonly LogMember[]): void;
  problems(): Problem[];
  family(): Family;
}

const fix = 'Tokens and certificates may be refused. Run a time service such as chrony on every node.';

export function createClockSkew(core: Core): ClockSkew {
  let names = new Map<PeerId, string>();
  /** Only the members whose clocks differ. */
  const skewed = new Map<PeerId, number>();
  let latestMs: number | null = null;

  function describe(peer: PeerId, aheadMs: number): string {
    const direction = aheadMs > 0 ? 'ahead of' : 'behind';
    return `clock of ${names.get(peer)} is ${durationText(Math.abs(aheadMs))} ${direction} that of ${core.config.name}`;
  }

  return {
    measured(peer, aheadMs) {
      if (!names.has(peer)) return;
      latestMs = aheadMs;
      const wasSkewed = skewed.has(peer);
      if (Math.abs(aheadMs) >= (wasSkewed ? limits.clockSkewClearMs : limits.clockSkewWarningMs)) {
        skewed.set(peer, aheadMs);
        if (!wasSkewed) core.trace('clock', 'skewed', { difference: describe(peer, aheadMs), fix });
      } else if (skewed.delete(peer)) {
        core.trace('clock', 'agrees', { name: names.get(peer) ?? peer });
      }
    },
    members(members) {
      names = new Map(members.map(({ id, name }) => [id, name]));
      for (const peer of skewed.keys()) if (!names.has(peer)) skewed.delete(peer);
    },
    problems() {
      const differences = [...skewed]
        .map(([peer, aheadMs]) => ({ name: names.get(peer), text: describe(peer, aheadMs) }))
        .sort((a, b) => (a.text < b.text ? -1 : 1));
      if (differences.length > 1 && differences.length > (names.size - 1) / 2) {
        const message = `The clock of ${core.config.name} differs from most others: the ${differences[0]?.text}. ${fix}`;
        return [{ reason: 'ClockSkew', subject: `node/${core.config.name}`, message }];
      }
      return differences.map(({ name, text }) => ({
        reason: 'ClockSkew',
        subject: `node/${name}`,
        message: `The ${text}. ${fix}`,
      }));
    },
    family() {
      const largestMs = Math.max(...[latestMs ?? 0, ...skewed.values()].map(Math.abs));
      return {
        name: 'shoal_clock_skew_seconds',
        type: 'gauge',
        help: "Largest known difference from another member's clock.",
        samples: latestMs === null ? [] : [{ labels: {}, value: largestMs / 1_000 }],
      };
    },
  };
}
