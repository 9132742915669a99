// Hands drawn faults to the timeline, and writes them down. A scenario that lists them runs the same, event for event.

import type { HeldThread } from '../../../programs/kernel/holds.ts';
import type { SimTask } from '../../../world/ports/heap.ts';
import type { Aim } from '../../file/aim.ts';
import { faultRule } from '../../file/faults.ts';
import type { WrittenFault } from '../../file/schema.ts';
import type { Cluster } from '../simulated/cluster.ts';
import { momentMatcher } from '../faults/moments.ts';
import type { Moment } from '../faults/moments.ts';
import type { Stage } from '../stage.ts';
import { timeText } from './draw.ts';

export class Script {
  readonly faults: WrittenFault[] = [];
  /** When the last of them ends, at the latest. */
  endMs = 0;
  /** When the latest one that is no hold ends. */
  lastEndMs = 0;
  readonly #cluster: Cluster;
  readonly #stage: Stage;
  readonly #originMs: number;
  /** Written faults are scheduled when the clock starts, which decides their order among events of the same time. */
  readonly #anchor: SimTask;
  /** Those of the last two milliseconds. */
  #recent: { readonly atMs: number; readonly moment: Moment }[] = [];
  #lastAtMs = 0;

  /** Create it as the clock starts, before any other listener of the moments. */
  constructor(cluster: Cluster, stage: Stage, aimsAtReplies: boolean) {
    this.#cluster = cluster;
    this.#stage = stage;
    this.#originMs = cluster.nowMs();
    this.#anchor = cluster.world.heap.at(this.#originMs, () => {});
    const remember = (moment: Moment): boolean => {
      const atMs = cluster.nowMs();
      if ((this.#recent.at(-1)?.atMs ?? atMs) < atMs)
        this.#recent = this.#recent.filter((each) => each.atMs >= atMs - 2);
      this.#recent.push({ atMs, moment });
      return false;
    };
    stage.moments.listeners.add(remember);
    if (aimsAtReplies) stage.moments.replyListeners.add(remember);
  }

  elapsedMs(): number {
    return this.#cluster.nowMs() - this.#originMs;
  }

  /** Resolves at this time of the run. */
  until(atMs: number, work = (): void => {}): Promise<void> {
    const { world, loop } = this.#cluster;
    return new Promise((resolve) => {
      world.heap.atAfter(this.#anchor, this.#originMs + atMs, () => {
        loop.wake();
        work();
        resolve();
      });
    });
  }

  /** Resolves once the fault has begun, at the next whole millisecond. */
  begin(fault: WrittenFault): Promise<void> {
    const atMs = this.#nextMs();
    return this.until(atMs, () => this.#stage.begin(this.#add({ at: timeText(atMs), ...fault })));
  }

  /** A hold that no thread reaches has changed nothing, so it isn't written down. */
  hold(fault: WrittenFault, onHeld: (held: HeldThread) => void): Promise<void> {
    const atMs = this.#nextMs();
    const written = { at: timeText(atMs), ...fault };
    return this.until(atMs, () =>
      this.#stage.tryHold(faultRule.parse(written), (held) => {
        this.faults.push(written);
        this.endMs = Math.max(this.endMs, this.elapsedMs() + held.forMs);
        onHeld(held);
      }),
    );
  }

  /** Call it at the moment. The fault is written as one that began to wait for it just before. */
  beginAt(fault: WrittenFault, aim: Aim, moment: Moment, isVictim: (moment: Moment) => boolean): void {
    const atMs = Math.max(0, Math.ceil(this.elapsedMs()) - 1);
    const matches = momentMatcher(aim);
    const passed = this.#recent.filter(
      (each) => each.atMs >= this.#originMs + atMs && isVictim(each.moment) && matches(each.moment),
    );
    const exact = { ...aim, ...(passed.length > 1 && { skip: passed.length - 1 }) };
    this.#stage.beginAt(this.#add({ at: timeText(atMs), ...fault, aim: exact }), exact, moment);
  }

  #nextMs(): number {
    this.#lastAtMs = Math.max(this.#lastAtMs, Math.floor(this.elapsedMs())) + 1;
    return this.#lastAtMs;
  }

  #add(written: WrittenFault): ReturnType<typeof faultRule.parse> {
    const rule = faultRule.parse(written);
    this.faults.push(written);
    this.lastEndMs = this.elapsedMs() + (rule.forMs ?? 0);
    this.endMs = Math.max(this.endMs, this.lastEndMs);
    return rule;
  }
}
