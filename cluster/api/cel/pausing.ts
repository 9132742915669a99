// Pauses an evaluation and resumes it later, with the same value and cost as if it had run at once.
//
// A pause is a throw, which leaves each unfinished loop's progress behind. To resume, the expression runs again from its
// root with the meter frozen: loops continue at their item, and expensive subexpressions return the value that they
// had. The meter counts again from the point of the pause.

import { computationLimits } from '../../limits/computations.ts';
import type { Sliced } from '../../protocol/computations.ts';
import { Meter } from './meter.ts';
import type { Bindings, Step } from './plan.ts';
import type { Fault, Value } from './values.ts';

const pause = new Error('the evaluation is paused');

/** As `evaluate`, in slices. The meter must be new. */
export function* evaluating(
  { step }: { readonly step: Step },
  bindings: Bindings,
  meter: PausingMeter,
): Sliced<Value | Fault> {
  yield 1;
  for (;;) {
    let value: Value | Fault;
    try {
      value = step({ bindings, locals: [], meter });
    } catch (error) {
      if (error !== pause) throw error;
      meter.round = 0;
      yield meter.takeUnits();
      continue;
    }
    yield meter.takeUnits();
    return value;
  }
}

export class PausingMeter extends Meter {
  /** Identifies the current round of the innermost loop. A node is evaluated at most once in a round. */
  round = 0;
  /** By node, the progress of the loops that are under way. */
  readonly unfinished = new Map<object, unknown>();
  readonly #kept = new Map<Step, { readonly round: number; readonly value: Value | Fault }>();
  readonly #pauseUnits: number;
  #rounds = 0;
  #units = 0;
  #unitsTaken = 0;
  /** Set from a pause until the evaluation is back at that node. */
  #pausedAt: object | null = null;
  /** The long call that is under way. */
  #call: Sliced<unknown> | null = null;

  constructor(pauseUnits: number = computationLimits.pauseUnits) {
    super();
    this.#pauseUnits = pauseUnits;
  }

  override charge(cost: number): boolean {
    if (this.#pausedAt !== null) return true;
    this.#units += cost;
    return super.charge(cost);
  }

  override spend(steps: number): boolean {
    if (this.#pausedAt !== null) return true;
    this.#units += steps;
    return super.spend(steps);
  }

  /** The work done since the last call. */
  takeUnits(): number {
    const units = this.#units - this.#unitsTaken;
    this.#unitsTaken = this.#units;
    return units;
  }

  /** Numbers a new round. `units`: work that neither of the limits counts, such as constants and `&&`. */
  newRound(units: number): number {
    if (this.#pausedAt === null) this.#units += units;
    return (this.#rounds += 1);
  }

  /** A point at which the evaluation may pause, and where it then resumes. */
  reach(node: object): void {
    if (this.#pausedAt === node) {
      this.#pausedAt = null;
      // What encloses this node has done more than its count since the resumption shows, so it must be kept too.
      this.#units += computationLimits.keptUnitsMin;
      this.#unitsTaken = this.#units;
    } else if (this.#pausedAt === null && !this.out && this.#units - this.#unitsTaken >= this.#pauseUnits) {
      this.#pausedAt = node;
      throw pause;
    }
  }

  inSlices<Result>(begin: () => Sliced<Result>): Result {
    const call = (this.#call ??= begin());
    for (;;) {
      this.reach(call);
      const step = call.next();
      if (step.done === true) {
        this.#call = null;
        return step.value as Result;
      }
      this.#units += step.value;
    }
  }

  /** Evaluates a call or a loop. If that was expensive, keeps its value and may pause. */
  keeping(step: Step, frame: Parameters<Step>[0]): Value | Fault {
    const { round } = this;
    const kept = this.#pausedAt === null ? undefined : this.#kept.get(step);
    if (kept?.round === round) {
      this.reach(step);
      return kept.value;
    }
    const before = this.#units;
    const value = step(frame);
    this.round = round;
    if (this.#units - before < computationLimits.keptUnitsMin) return value;
    this.#kept.set(step, { round, value });
    this.reach(step);
    return value;
  }
}

export const resumable =
  (step: Step): Step =>
  (frame) =>
    frame.meter instanceof PausingMeter ? frame.meter.keeping(step, frame) : step(frame);
