// Checks feature levels: no peer applies a level that it doesn't support, and no level locks a member out.

import { upgradeLimits } from '../../../../cluster/limits/upgrade.ts';
import type { Entry } from '../../../../cluster/protocol/log.ts';
import type { Release } from '../../../../cluster/release.ts';
import { membersOf } from '../../../../cluster/log/record.ts';
import { levelOf } from '../../../../cluster/state/level.ts';
import type { State } from '../../../../cluster/state/state.ts';
import { levelSetBy } from '../../../../cluster/wire.ts';
import type { Report } from '../oracle.ts';

export interface LevelCheck {
  /** A peer has handled an event. `state` is null until it knows that it is a member; it may confirm a level before that. */
  ran(peer: string, release: Release, state: State | null): void;
  /** Some peer hands entries to its disk. The first to do so has proposed them. */
  wrote(entries: readonly Entry[]): void;
}

/** A confirmation's lifetime, with a margin for the leader's clock. */
const recentMs = 1.5 * upgradeLimits.confirmationMs;

export function createLevelCheck(report: Report, nowMs: () => number): LevelCheck {
  /** By `peer/maxLevel`. */
  const lastRanMs = new Map<string, number>();
  const proposed = new Set<string>();
  return {
    ran(peer, { maxLevel }, state) {
      lastRanMs.set(`${peer}/${maxLevel}`, nowMs());
      if (state === null || levelOf(state) <= maxLevel) return;
      report(
        'level-is-supported',
        `${peer} supports feature level ${maxLevel} at most, but applied level ${levelOf(state)}`,
      );
    },
    wrote(entries) {
      for (const entry of entries) {
        const level = levelSetBy(entry);
        if (level === 0 || entry.index === 1 || proposed.has(`${entry.index}/${entry.term}`)) continue;
        proposed.add(`${entry.index}/${entry.term}`);
        for (const { id, name } of membersOf(entry)) {
          if (nowMs() - (lastRanMs.get(`${id}/${level}`) ?? -Infinity) <= recentMs) continue;
          report(
            'level-is-supported',
            `entry ${entry.index} turned on feature level ${level}, although ${name} can't ` +
              'have confirmed that it supports it',
          );
        }
      }
    },
  };
}
