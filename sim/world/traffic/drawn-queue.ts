// Advances a queue by drawing each arrival and completion (Gillespie's algorithm).
//
// Poisson arrivals see time averages, so what a step's requests meet follows from how long the queue had each length.

import { uniform } from '../../../cluster/random.ts';
import type { Random } from '../../../cluster/random.ts';
import type { Queue, QueueStep, Station } from './queue.ts';

interface Step {
  /** The mean number. */
  readonly arrivals: number;
  readonly ms: number;
  /** Requests that one event adds or removes. Larger batches take fewer events for the same drift and variance. */
  readonly batch: number;
}

/** The shares of a step's arrivals that met each fate, and the queue's length at its end. */
interface Walk {
  length: number;
  refused: number;
  waiting: number;
  /** Those that found at most one server free. */
  crowded: number;
  /** Sums of the completions that each one waits for, and of their squares. */
  turns: number;
  squaredTurns: number;
}

export function advanceDrawn(before: Queue, station: Station, step: Step, random: Random): QueueStep {
  const { servers, places, serviceMs } = station;
  const { arrivals, ms } = step;
  const { length, refused, waiting, crowded, turns, squaredTurns } = walk(before.length, station, step, random);
  const meanTurns = waiting > 0 ? turns / waiting : 1;
  const variance = waiting > 0 ? Math.max(0, squaredTurns / waiting - meanTurns ** 2) : 0;
  const ofAdmitted = (share: number): number => (refused < 1 ? Math.min(1, share / (1 - refused)) : 1);
  const owed = before.backlog + arrivals * (1 - refused);
  const served = Math.min(owed, (servers * ms) / serviceMs);
  const gapMs = serviceMs / servers;
  return {
    length,
    isDrawn: true,
    backlog: Math.min(places, owed - served),
    variance,
    level: before.level,
    refused,
    waiting: ofAdmitted(waiting),
    wait: { mean: meanTurns * gapMs, variance: (variance + meanTurns) * gapMs ** 2 },
    // With a fraction of a server, the requests in service slow each other down.
    serviceMs: serviceMs * (1 + (Math.ceil(servers) / servers - 1) * ofAdmitted(crowded)),
    served,
  };
}

function walk(
  from: number,
  { servers, places, serviceMs }: Station,
  { arrivals, ms, batch }: Step,
  random: Random,
): Walk {
  const slots = Math.ceil(servers);
  const length = Math.min(places, Math.floor(from + uniform(random)));
  const seen: Walk = { length, refused: 0, waiting: 0, crowded: 0, turns: 0, squaredTurns: 0 };
  // Time and rates are in steps.
  for (let left = 1; left > 0;) {
    const completions = (Math.min(seen.length, servers) * ms) / serviceMs;
    const drift = (arrivals - completions) / batch;
    const rate = Math.max(Math.abs(drift), (arrivals + completions) / batch ** 2);
    const rises = (rate + drift) / 2;
    const share = Math.min(left, -Math.log(uniform(random)) / rate);
    const isFull = seen.length === places;
    // A batch's place stands for several, of which only the last refuses.
    const refused = isFull ? share * (batch === 1 ? 1 : Math.min(1, (rises * batch) / arrivals)) : 0;
    const admitted = share - refused;
    const turns = seen.length - slots + 1;
    seen.refused += refused;
    if (turns >= 0) seen.crowded += admitted;
    if (turns > 0) {
      seen.waiting += admitted;
      seen.turns += admitted * turns;
      seen.squaredTurns += admitted * turns ** 2;
    }
    left -= share;
    if (left <= 0) break;
    const change = uniform(random) * rate < rises ? batch : -batch;
    seen.length = Math.max(0, Math.min(places, seen.length + change));
  }
  seen.refused = Math.min(1, seen.refused);
  return seen;
}
