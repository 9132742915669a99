// Remembers what the scenario has done, and to whom, for the troubles whose cause nothing in the cluster records.

import { scenarioLimits } from '../../limits.ts';
import type { Happening } from './story.ts';

export interface Triggers {
  /** `subjects` are the ids of the objects, nodes and clients that it acts on. */
  add(happening: Happening, subjects: readonly string[], isLasting?: boolean): void;
  /** Ends the oldest fault in force that has the same text. */
  end(ending: Happening): void;
  last(): Happening | undefined;
  /** Of those that act on any of these subjects: the faults in force at that time, and the last one until then. */
  on(subjects: Iterable<string>, atMs?: number): Happening[];
}

interface Trigger {
  readonly happening: Happening;
  readonly subjects: readonly string[];
  endMs: number;
}

/** The subject of every fault that can affect a peer. */
export const peers = 'peers';

export function createTriggers(): Triggers {
  const all: Trigger[] = [];
  return {
    add(happening, subjects, isLasting = false) {
      const endMs = isLasting ? Infinity : -Infinity;
      if (all.push({ happening, subjects, endMs }) > scenarioLimits.triggersMax) all.shift();
    },
    end({ text, atMs }) {
      const trigger = all.find(({ happening, endMs }) => endMs === Infinity && happening.text === text);
      if (trigger !== undefined) trigger.endMs = atMs;
    },
    last: () => all.at(-1)?.happening,
    on(subjects, atMs = Infinity) {
      const wanted = new Set(subjects);
      return all
        .filter((each) => each.happening.atMs <= atMs && each.subjects.some((id) => wanted.has(id)))
        .filter(({ endMs }, i, { length }) => endMs >= atMs || i === length - 1)
        .map(({ happening }) => happening);
    },
  };
}
