// Gives each kind of reply its turn to be struck at. A worker makes a dozen requests for one job, and usually only
// one of them is fatal.

import { scenarioLimits } from '../../limits.ts';
import type { Moment } from '../faults/moments.ts';
import type { ReplyKind } from './draw.ts';
import { serviceOf } from './targets.ts';
import type { Target } from './targets.ts';

/** A fault waits this long for a new kind of reply, as long again for one that has been struck once, and so on. */
const patienceMs = 750;

export class ReplyTurns {
  readonly #strikes = new Map<string, number>();

  /** It counts the strike if it says yes. The same request is of another kind after another request. */
  takes(fault: ReplyKind, target: Target, { shape, previous }: Moment, waitedMs: number): boolean {
    const kind = [fault, serviceOf(target.pod), previous, shape].join('\n');
    const strikes = this.#strikes.get(kind) ?? 0;
    if (waitedMs < strikes * patienceMs) return false;
    if (strikes > 0 || this.#strikes.size < scenarioLimits.eventKindsMax) this.#strikes.set(kind, strikes + 1);
    return true;
  }
}
