// Remembers when leaders appended each entry, and how much of the log they had applied shortly before. Controllers
// submit what they decide in the same event, so that bounds the states on which a decision can rest.

import type { Entry } from '../../cluster/protocol/log.ts';
import type { Note } from './ports/trace.ts';
import type { Life } from './machine.ts';

interface Sample {
  readonly atMs: number;
  /** The latest that the leader's wall clock showed while it can have decided. */
  readonly wallMs: number;
  /** The leader had applied this revision before it decided. 0 if that isn't known. */
  readonly revision: number;
}

export interface Append extends Sample {
  /** It was appended at the first try, and the leader's clock didn't jump or pause since it decided. */
  readonly isPrompt: boolean;
}

export interface Appends {
  handled(name: string, life: Life): void;
  noted(note: Note): void;
  take(entry: Entry): Append | undefined;
}

/** A command is appended within this time, unless the log has refused it once. */
const flushMs = 200;
/** Longer than a command that the log refused is retried. */
const retryMs = 30_000;

interface Leader {
  readonly term: number;
  lastIndex: number;
  readonly samples: Sample[];
}

export function createAppends(nowMs: () => number): Appends {
  const leaders = new Map<string, Leader>(),
    refusedMs = new Map<string, number>();
  /** By term and index. */
  const appends = new Map<string, Append>();
  return {
    handled(name, { peer, clock }) {
      const { role, term, lastIndex } = peer.log(),
        atMs = nowMs();
      if (role !== 'leader') return;
      if (leaders.get(name)?.term !== term) {
        leaders.set(name, { term, lastIndex, samples: [{ atMs, wallMs: clock.wallMs(), revision: 0 }] });
      }
      const leader = leaders.get(name) as Leader,
        { samples } = leader;
      samples.push({ atMs, wallMs: clock.wallMs(), revision: peer.state().revision });
      if (lastIndex === leader.lastIndex) return;
      // The first sample that stays is from before the window. Across a pause, so are the ones just before it.
      const previous = samples.at(-2)?.atMs ?? atMs;
      samples.splice(
        0,
        Math.max(
          0,
          samples.findLastIndex((each) => each.atMs < previous - flushMs),
        ),
      );
      const wasRefused = atMs - (refusedMs.get(name) ?? -Infinity) < retryMs;
      const walls = samples.map(({ wallMs }) => wallMs),
        wallMs = Math.max(...walls);
      const append = {
        atMs,
        wallMs,
        revision: wasRefused ? 0 : (samples[0]?.revision ?? 0),
        isPrompt: !wasRefused && wallMs - Math.min(...walls) < 1_000,
      };
      while (leader.lastIndex < lastIndex) appends.set(`${term}/${(leader.lastIndex += 1)}`, append);
    },
    noted({ peer, what }) {
      if (what === 'not-appended') refusedMs.set(peer, nowMs());
    },
    take({ term, index }) {
      const append = appends.get(`${term}/${index}`);
      appends.delete(`${term}/${index}`);
      return append;
    },
  };
}
