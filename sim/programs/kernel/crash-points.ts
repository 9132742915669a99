// The moments at which a crash does the most harm. Containers report them, and aimed faults wait for them.

import type { PodIdentity } from '../../../cluster/ports.ts';
import type { CrashPointKind } from '../../world/pods.ts';
import { programLimits } from '../limits.ts';
import { PathPatterns } from './path-patterns.ts';

/** One kind of step that one pod takes, however often. */
export interface CrashPoint {
  readonly pod: PodIdentity;
  readonly node: string;
  readonly kind: CrashPointKind;
  /** Its path, with `*` for the parts that vary. Empty for an answer. */
  readonly file: string;
  /** When it was last passed, the oldest first. */
  readonly recentMs: number[];
}

/** Returns true if a fault is about to strike the point's pod. */
export type CrashPointListener = (point: CrashPoint, path: string) => boolean;

const recentTimesMax = 32;

export class CrashPoints {
  readonly listeners = new Set<CrashPointListener>();
  /** The one that was passed longest ago comes first. */
  readonly #known = new Map<string, CrashPoint>();
  readonly #patterns = new PathPatterns();
  readonly #nowMs: () => number;

  constructor(nowMs: () => number) {
    this.#nowMs = nowMs;
  }

  known(): CrashPoint[] {
    return [...this.#known.values()];
  }

  /** Returns true if a fault is about to strike. The program must then get no further in this event. */
  pass(pod: PodIdentity, node: string, kind: CrashPointKind, path: string): boolean {
    const file = this.#patterns.of(path);
    const key = `${pod.uid} ${kind} ${file}`;
    const point = this.#known.get(key) ?? { pod, node, kind, file, recentMs: [] };
    this.#known.delete(key);
    this.#known.set(key, point);
    if (this.#known.size > programLimits.crashPointsMax) this.#known.delete(this.#known.keys().next().value as string);
    if (point.recentMs.push(this.#nowMs()) > recentTimesMax) point.recentMs.shift();
    let isStruck = false;
    for (const listener of this.listeners) if (listener(point, path)) isStruck = true;
    return isStruck;
  }
}
