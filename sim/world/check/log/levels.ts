// Checks feature levels: no peer applies a level that it doesn't support, and no level locks a member out.
// Opening old data is the exception: a quorum may raise it to the assumed level.

import { upgradeLimits } from '../../../../cluster/limits/upgrade.ts';
import type { Entry } from '../../../../cluster/protocol/log.ts';
import { assumedLevel, thisRelease } from '../../../../cluster/release.ts';
import type { Release } from '../../../../cluster/release.ts';
import { membersOf } from '../../../../cluster/log/record.ts';
import { isQuorate } from '../../../../cluster/log/voters.ts';
import { storedLevelOf } from '../../../../cluster/state/level.ts';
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
  const mayHaveConfirmed = (peer: string, level: number): boolean =>
    [level, thisRelease.maxLevel].some((each) => nowMs() - (lastRanMs.get(`${peer}/${each}`) ?? -Infinity) <= recentMs);
  return {
    ran(peer, { maxLevel }, state) {
      lastRanMs.set(`${peer}/${maxLevel}`, nowMs());
      if (state === null || storedLevelOf(state) <= maxLevel) return;
      report(
        'level-is-supported',
        `${peer} supports feature level ${maxLevel} at most, but applied level ${storedLevelOf(state)}`,
      );
    },
    wrote(entries) {
      for (const entry of entries) {
        const level = levelSetBy(entry);
        if (level === 0 || entry.index === 1 || proposed.has(`${entry.index}/${entry.term}`)) continue;
        proposed.add(`${entry.index}/${entry.term}`);
        const members = membersOf(entry);
        const confirmed = new Set(members.map(({ id }) => id).filter((id) => mayHaveConfirmed(id, level)));
        if (level === assumedLevel && isQuorate(members, confirmed)) continue;
        for (const { id, name } of members) {
          if (confirmed.has(id)) continue;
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
