// Starts pods on one node. A pod first needs its images, each of which the node pulls once, and then starts up.
// Only so many pulls and start-ups run at a time; the others wait in order of arrival.

import type { ExperimentSpec } from '../model/schema.ts';
import type { Template } from '../model/types.ts';
import { patternOf } from '../../scenario/file/image-names.ts';

export type Cancel = () => void;
type After = (ms: number, run: () => void) => void;
export type Concurrency = Partial<ExperimentSpec['concurrency']>;

export interface StartTimes {
  readonly pullMs: ReadonlyMap<string, number>;
  readonly startupMs: number;
}

/** A pod's containers start up side by side, so the slowest one counts. */
export function startTimesFor(
  rules: ExperimentSpec['images'],
  defaultStartupMs: number,
): (template: Template) => StartTimes {
  const matchers = rules.map((rule) => ({ rule, pattern: patternOf(rule.match) })),
    known = new Map<Template, StartTimes>();
  const timeOf = (image: string, phase: 'pull' | 'startup'): number | undefined =>
    matchers.find(({ rule, pattern }) => rule[phase] !== undefined && pattern.matches(image))?.rule[phase];
  return (template) => {
    const { containers, initContainers = [] } = template.spec;
    const times = known.get(template) ?? {
      pullMs: new Map(
        [...initContainers, ...containers]
          .map(({ image = '' }) => [image, timeOf(image, 'pull') ?? 0] as const)
          .filter(([, ms]) => ms > 0),
      ),
      startupMs: Math.max(...containers.map(({ image = '' }) => timeOf(image, 'startup') ?? defaultStartupMs)),
    };
    known.set(template, times);
    return times;
  };
}

export class Starter {
  readonly #images = new Set<string>();
  readonly #pulling = new Map<string, { readonly waiters: Set<() => void>; readonly cancel: Cancel }>();
  readonly #pulls: WorkQueue;
  readonly #startups: WorkQueue;

  constructor({ pulls = Infinity, startups = Infinity }: Concurrency, after: After) {
    this.#pulls = new WorkQueue(pulls, after);
    this.#startups = new WorkQueue(startups, after);
  }

  /** For pods that already run when time begins. */
  preload({ pullMs }: StartTimes): void {
    for (const image of pullMs.keys()) this.#images.add(image);
  }

  start(times: StartTimes, done: () => void): Cancel {
    if (times.pullMs.size === 0) return this.#startups.add(times.startupMs, done);
    let cancel: Cancel;
    const next = (): void => {
      const missing = [...times.pullMs].find(([image]) => !this.#images.has(image));
      cancel = missing === undefined ? this.#startups.add(times.startupMs, done) : this.#pull(...missing, next);
    };
    next();
    return () => cancel();
  }

  /** Pods that need the same image share its pull, which is cancelled when none of them is left. */
  #pull(image: string, ms: number, done: () => void): Cancel {
    const pull = this.#pulling.get(image) ?? {
      waiters: new Set<() => void>(),
      cancel: this.#pulls.add(ms, () => {
        this.#images.add(image);
        this.#pulling.delete(image);
        for (const waiter of pull.waiters) waiter();
      }),
    };
    this.#pulling.set(image, pull);
    pull.waiters.add(done);
    return () => {
      pull.waiters.delete(done);
      if (pull.waiters.size > 0) return;
      pull.cancel();
      this.#pulling.delete(image);
    };
  }
}

interface Work {
  readonly ms: number;
  readonly done: () => void;
}

class WorkQueue {
  readonly #running = new Set<Work>();
  readonly #waiting = new Set<Work>();
  readonly #limit: number;
  readonly #after: After;

  constructor(limit: number, after: After) {
    this.#limit = limit;
    this.#after = after;
  }

  add(ms: number, done: () => void): Cancel {
    if (this.#limit === Infinity) return this.#runAtOnce(ms, done);
    const work = { ms, done };
    this.#waiting.add(work);
    this.#fill();
    return () => {
      if (!this.#waiting.delete(work) && this.#running.delete(work)) this.#fill();
    };
  }

  #runAtOnce(ms: number, done: () => void): Cancel {
    let isCancelled = false;
    this.#after(ms, () => {
      if (!isCancelled) done();
    });
    return () => {
      isCancelled = true;
    };
  }

  #fill(): void {
    for (const work of this.#waiting) {
      if (this.#running.size >= this.#limit) return;
      this.#waiting.delete(work);
      this.#running.add(work);
      this.#after(work.ms, () => {
        if (!this.#running.delete(work)) return;
        this.#fill();
        work.done();
      });
    }
  }
}
