// The program in one container: what its requests cost, how it warms up, and how it answers under its present load.

import type { Random } from '../../../cluster/random.ts';
import type { CpuClaim } from './cpu.ts';
import { exponential, instant, plus } from './latency.ts';
import type { Moments } from './latency.ts';
import { advanceMean } from './mean-queue.ts';
import { advanceQueue, emptyQueue } from './queue.ts';
import type { Queue } from './queue.ts';

export interface Program {
  /** The mean time of a request by itself, with its CPU time but without its calls. */
  readonly timeMs: number;
  readonly cpuMs: number;
  readonly concurrency: number;
  readonly queue: number;
  /** Cores that it uses without any request. */
  readonly baseCores: number;
  /** After its start-up, requests cost `slowdown` times as much, fading to normal. It uses `cores` more until then. */
  readonly warmUp: { readonly ms: number; readonly slowdown: number; readonly cores: number };
}

/** What the calls of one request come to. */
export interface Calls {
  readonly success: number;
  readonly whenSuccessful: Moments;
  readonly meanMs: number;
}

export const noCalls: Calls = { success: 1, whenSuccessful: instant, meanMs: 0 };

/** What happens to the requests that arrive in a step. */
export interface Answer {
  readonly refused: number;
  /** The share of the others that wait, and how long they do. */
  readonly waiting: number;
  readonly wait: Moments;
  readonly service: Moments;
  /** The share of answers that are no errors. */
  readonly success: number;
}

export class Server {
  readonly program: Program;
  readonly node: string;
  readonly servesFromMs: number;
  cpu: Omit<CpuClaim, 'demand'> = { weight: 1, limit: Infinity };
  /** A fault multiplies the time of its requests, and the share of them that succeed, by these. */
  slowdown = 1;
  success = 1;
  /** The mean number of requests that arrive in this step. */
  arrivals = 0;
  /** Those of them from callers that have no thread free. Each waits for an earlier answer, so they make no bursts. */
  pacedArrivals = 0;
  /** Requests a millisecond that it served in the last step, and that it could have served. */
  throughput = 0;
  capacity = 0;
  cpuMs = 0;
  queue: Queue = emptyQueue;
  answer: Answer = { refused: 0, waiting: 0, wait: instant, service: instant, success: 1 };

  constructor(program: Program, node: string, servesFromMs: number) {
    this.program = program;
    this.node = node;
    this.servesFromMs = servesFromMs;
  }

  claim(nowMs: number, ms: number, calls: Calls): CpuClaim {
    const { cpuMs, timeMs, baseCores } = this.costs(nowMs);
    const requests = Math.min(
      (this.arrivals + this.queue.length) / ms,
      this.program.concurrency / (timeMs + calls.meanMs),
    );
    return { weight: this.cpu.weight, limit: this.cpu.limit, demand: baseCores + requests * cpuMs };
  }

  step(nowMs: number, ms: number, calls: Calls, cores: number, random: Random, times = 1): void {
    const { concurrency, queue } = this.program;
    const { cpuMs, timeMs, baseCores } = this.costs(nowMs);
    const serviceMs = timeMs + calls.meanMs;
    // Background threads and requests share a shortage evenly.
    const servers = Math.min(concurrency, (Math.max(cores - baseCores, cores / 2) * serviceMs) / cpuMs);
    const station = { servers, places: concurrency + queue, serviceMs };
    const next =
      this.pacedArrivals > this.arrivals / 2
        ? advanceMean(this.queue, station, this.arrivals, ms)
        : advanceQueue(this.queue, station, this.arrivals, ms, random);
    this.queue = next;
    this.throughput = next.served / ms;
    this.capacity = servers / serviceMs;
    this.cpuMs += times * Math.min(cores * ms, baseCores * ms + next.served * cpuMs);
    this.answer = {
      refused: next.refused,
      waiting: next.waiting,
      wait: next.wait,
      service: plus(exponential(timeMs + next.serviceMs - serviceMs), calls.whenSuccessful),
      success: calls.success * this.success,
    };
  }

  private costs(nowMs: number): Pick<Program, 'timeMs' | 'cpuMs' | 'baseCores'> {
    const { timeMs, cpuMs, baseCores, warmUp } = this.program;
    const leftMs = this.servesFromMs + warmUp.ms - nowMs;
    if (leftMs <= 0) return { timeMs: timeMs * this.slowdown, cpuMs, baseCores };
    const factor = 1 + (warmUp.slowdown - 1) * Math.min(1, leftMs / warmUp.ms);
    return { timeMs: timeMs * factor * this.slowdown, cpuMs: cpuMs * factor, baseCores: baseCores + warmUp.cores };
  }
}
