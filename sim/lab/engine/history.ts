// The failures that a policy may know of. One is added when its node becomes NotReady, or when it returns sooner.

import type { LabView, NodeFailure } from '../../world/policy/lab-policy.ts';
import type { Outage } from '../model/types.ts';

export class FailureHistory implements LabView {
  /** Replaced by the run's clock once there is one. */
  clock: { readonly nowMs: number } = { nowMs: 0 };
  readonly #failures = new Map<string, NodeFailure[]>();
  /** Frozen copies, so that a policy which sorts or reverses a list in place can't corrupt the record. */
  readonly #shown = new Map<string, readonly NodeFailure[]>();

  /** How often the policy has asked for the time. */
  clockReads = 0;

  readonly nowMs = (): number => {
    this.clockReads += 1;
    return this.clock.nowMs;
  };

  readonly failuresOf = (node: string): readonly NodeFailure[] => {
    let shown = this.#shown.get(node);
    if (shown === undefined) this.#shown.set(node, (shown = Object.freeze([...(this.#failures.get(node) ?? [])])));
    return shown;
  };

  /** Adds the outages that began before the run. Those that overlap count as one. */
  recall(outages: readonly Outage[], startMs: number): void {
    const earlier = outages.filter(({ fromMs }) => fromMs < startMs).sort((a, b) => a.fromMs - b.fromMs);
    for (const { node, fromMs, untilMs } of earlier) {
      const own = this.#listOf(node);
      const last = own.at(-1);
      const overlapped = last !== undefined && fromMs < (last.endMs ?? Infinity) ? own.pop() : undefined;
      const endMs = overlapped === undefined ? untilMs : Math.max(untilMs, overlapped.endMs ?? Infinity);
      own.push({ startMs: overlapped?.startMs ?? fromMs, endMs: endMs > startMs ? null : endMs });
    }
  }

  /** Records a failure, or with `endMs` the end of one. */
  note(node: string, startMs: number, endMs: number | null): void {
    const own = this.#listOf(node);
    const open = own.at(-1)?.endMs === null ? own.pop() : undefined;
    own.push({ startMs: open?.startMs ?? startMs, endMs });
  }

  /** For changing it. */
  #listOf(node: string): NodeFailure[] {
    this.#shown.delete(node);
    const own = this.#failures.get(node) ?? [];
    this.#failures.set(node, own);
    return own;
  }
}
