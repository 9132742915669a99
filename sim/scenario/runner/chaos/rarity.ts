// Counts a run's kinds of event, and says which moments deserve a fault: those that are rare, or haven't been struck.

import { hashText } from '../../../../cluster/random.ts';
import type { Random } from '../../../../cluster/random.ts';
import { scenarioLimits } from '../../limits.ts';
import { stepOf } from '../faults/moments.ts';
import type { Moment } from '../faults/moments.ts';

/** An event is rare if it is less than one in this many. */
const rareOdds = 40;

/** In strikes. A line says less than a change to a file, and an answer with unsynced changes is suspect in itself. */
const headStarts: Partial<Record<Moment['point'], number>> = { 'after line': 2, 'after answer': -2 };

const eventOf = (moment: Moment): string => `${stepOf(moment)}\n${moment.previous}\n${moment.unsynced.join()}`;

function add(counts: Map<string, number>, key: string, amount: number): void {
  if (counts.has(key) || counts.size < scenarioLimits.eventKindsMax) counts.set(key, (counts.get(key) ?? 0) + amount);
}

export class Rarity {
  /** While the application worked. Those of a recovery have a count of 0. */
  readonly #events = new Map<string, number>();
  readonly #struckEvents = new Map<string, number>();
  /** The operations on files, whatever their circumstances, each with its strikes. */
  readonly #steps = new Map<string, number>();
  #total = 0;

  note(moment: Moment, isWorking: boolean): void {
    add(this.#events, eventOf(moment), Number(isWorking));
    if (!isWorking) return;
    this.#total += 1;
    if (moment.point !== 'after line') add(this.#steps, stepOf(moment), 0);
  }

  /** Each strike halves the chance of another at the same kind of event. It counts the strike if it says yes. */
  takesRare(moment: Moment, random: Random): boolean {
    const event = eventOf(moment);
    if (rareOdds * (this.#events.get(event) ?? 0) > Math.max(this.#total, rareOdds)) return false;
    const strikes = (this.#struckEvents.get(event) ?? 0) + (headStarts[moment.point] ?? 0);
    if (!random.chance(1, 2 ** Math.min(Math.max(strikes, 0), 16))) return false;
    add(this.#struckEvents, event, 1);
    return true;
  }

  /** One of the steps that have been struck least. It counts as struck from now on. */
  takeStep(isSuitable: (point: Moment['point']) => boolean, random: Random): string | undefined {
    const steps = [...this.#steps].filter(([step]) => isSuitable(step.split(' ', 2).join(' ') as Moment['point']));
    const fewest = steps.reduce((least, [, strikes]) => Math.min(least, strikes), Infinity);
    const choices = steps.filter(([, strikes]) => strikes === fewest);
    const [step] = choices[random.below(choices.length)] ?? [];
    if (step !== undefined) add(this.#steps, step, 1);
    return step;
  }

  eventHashes(): number[] {
    return [...this.#events.keys()].map((event) => hashText(event));
  }
}
