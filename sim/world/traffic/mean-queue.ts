// Advances a queue in which no burst can outlast a step, at a cost that doesn't depend on the number of requests.
//
// Only the mean length is kept. Within a step the queue is taken to be the stationary M/M/c/K queue with that mean
// (Wang, Tipper and Banerjee's pointwise stationary fluid flow approximation). That is exact under a steady load, and
// becomes a plain fluid under overload.

import type { Moments } from './latency.ts';
import type { Queue, QueueStep, Station } from './queue.ts';

const levelMax = 40;
const bisections = 36;
const tolerance = 1e-7;

export function advanceMean(before: Queue, station: Station, arrivals: number, ms: number): QueueStep {
  const { servers, places, serviceMs } = station;
  const most = (servers * ms) / serviceMs;
  const now = solve(before, station, arrivals, most);
  const admitted = arrivals * (1 - now.full);
  const served = Math.min(most * now.utilization, before.length + admitted);
  const ahead = geometric(now.level, Math.max(1, places - Math.ceil(servers)));
  const variance = Math.min(ahead.variance, before.variance + admitted + served);
  const gapMs = serviceMs / servers;
  const length = before.length + admitted - served;
  return {
    length,
    backlog: Math.max(0, length - servers),
    isDrawn: false,
    variance,
    level: now.level,
    refused: now.full,
    waiting: now.full < 1 ? Math.max(0, now.saturated - now.full) / (1 - now.full) : 1,
    wait: { mean: (ahead.mean + 1) * gapMs, variance: (variance + ahead.mean + 1) * gapMs ** 2 },
    // With a fraction of a server, the requests in service slow each other down.
    serviceMs: serviceMs * (1 + ((Math.ceil(servers) - servers) * now.saturated) / (servers * now.utilization)),
    served,
  };
}

/** `offered` is the mean number of requests in service. */
export const isNeverSaturated = (offered: number, slots: number): boolean =>
  offered + 7 * Math.sqrt(offered) + 7 < slots;

/** An implicit Euler step, which is stable however many requests it spans. */
function solve({ length, level }: Queue, station: Station, arrivals: number, most: number): Stationary {
  const excess = (at: Stationary): number => at.length - length - arrivals * (1 - at.full) + most * at.utilization;
  for (const guess of [level, Math.max(-levelMax, Math.log(arrivals / most))]) {
    const at = stationary(station, guess);
    if (Math.abs(excess(at)) <= tolerance * (length + arrivals + 1e-3)) return at;
  }
  // A long queue is very sensitive near a utilization of 1, so the search is finest there.
  const scale = station.places;
  let high = Math.asinh(levelMax * scale);
  let low = -high;
  for (let i = 0; i < bisections; i++) {
    const middle = (low + high) / 2;
    if (excess(stationary(station, Math.sinh(middle) / scale)) > 0) high = middle;
    else low = middle;
  }
  return stationary(station, Math.sinh(low) / scale);
}

interface Stationary {
  readonly level: number;
  readonly length: number;
  /** The chance that every server is busy, and that every place is taken. */
  readonly saturated: number;
  readonly full: number;
  readonly utilization: number;
}

function stationary({ servers, places }: Station, level: number): Stationary {
  const offered = Math.exp(level) * servers;
  const slots = Math.ceil(servers);
  if (isNeverSaturated(offered, slots)) {
    return { level, length: offered, saturated: 0, full: 0, utilization: offered / servers };
  }
  // The states in which every server is busy weigh 1 together. The sum over the others ends when its terms vanish.
  const states = places - slots + 1;
  let weight = firstShare(level, states) * Math.exp(-level);
  let total = 1;
  let busy = 0;
  for (let n = slots - 1; n >= 0 && weight > total * 1e-12; n--) {
    total += weight;
    busy += n * weight;
    weight *= n / offered;
  }
  return {
    level,
    length: (busy + slots + geometric(level, states).mean) / total,
    saturated: 1 / total,
    full: firstShare(-level, states) / total,
    utilization: (busy / servers + 1) / total,
  };
}

/** Of the numbers from 0 to `states - 1`, each `exp(level)` times as likely as the one before. */
function geometric(level: number, states: number): Moments {
  const flat = (states ** 2 - 1) / 12;
  if (Math.abs(level * states) < 1e-2) return { mean: (states - 1) / 2 + level * flat, variance: flat };
  return {
    mean: 1 / Math.expm1(-level) - states / Math.expm1(-level * states),
    variance: Math.max(0, (0.5 / Math.sinh(level / 2)) ** 2 - ((0.5 * states) / Math.sinh((level * states) / 2)) ** 2),
  };
}

const firstShare = (level: number, states: number): number =>
  level === 0 ? 1 / states : Math.expm1(level) / Math.expm1(level * states);
