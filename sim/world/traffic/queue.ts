// One pod's M/M/c/K queue. Where a burst could matter, its arrivals and completions are drawn. Elsewhere, only its mean
// length is computed. Either way, a step has a bounded cost at any rate.

import type { Random } from '../../../cluster/random.ts';
import { advanceDrawn } from './drawn-queue.ts';
import type { Moments } from './latency.ts';
import { advanceMean, isNeverSaturated } from './mean-queue.ts';

export interface Station {
  /** Requests served at once. A fraction, if the CPU allows fewer than the program would take. */
  readonly servers: number;
  /** Requests held at most, served or waiting. */
  readonly places: number;
  readonly serviceMs: number;
}

export interface Queue {
  /** Requests held: a drawn number, or else the mean. */
  readonly length: number;
  readonly isDrawn: boolean;
  /** What it would hold beyond its servers without any bursts. */
  readonly backlog: number;
  /** The variance of the number that wait. A backlog that has just built up is far narrower than a stationary one. */
  readonly variance: number;
  /** The logarithm of the utilization at which a stationary queue has that length. */
  readonly level: number;
}

export interface QueueStep extends Queue {
  /** The share of arrivals that find no place. */
  readonly refused: number;
  /** The share of the others that wait, and for how long. */
  readonly waiting: number;
  readonly wait: Moments;
  readonly serviceMs: number;
  /** Without bursts, since the queues that these requests call draw their own. */
  readonly served: number;
}

export const emptyQueue: Queue = { length: 0, isDrawn: false, backlog: 0, variance: 0, level: 0 };

/** A step with more arrivals and completions than this draws them in batches. */
const eventsMax = 400;
/** A batch may be this share of the queue's places, and of the length that its bursts reach. */
const batchShareMax = 0.15;

/** `arrivals` is the mean number in this step. */
export function advanceQueue(before: Queue, station: Station, arrivals: number, ms: number, random: Random): QueueStep {
  const { servers, places, serviceMs } = station;
  const most = (servers * ms) / serviceMs;
  const events = arrivals + Math.min(most, arrivals + before.length);
  const batch = Math.ceil(Math.sqrt(events / eventsMax));
  // Far from full load, a queue this fast forgets a burst within the step.
  const burstLength = Math.min(places, 1 / Math.abs(Math.log(arrivals / most)));
  const isTooFast = batch > 1 && batch > batchShareMax * burstLength;
  if (events === 0 || isTooFast || isNeverSaturated((arrivals * serviceMs) / ms, Math.ceil(servers)))
    return advanceMean(before, station, arrivals, ms);
  return advanceDrawn(before, station, { arrivals, ms, batch }, random);
}
