// An accepted finding may keep the application down, so that nobody sees what else the crash has done. A pass allows
// that only while the finding's own file is written. This chooses the further states that tell, and judges them.

import type { ListedState } from '../../../programs/recording/listing.ts';
import { changeOf, isLayer } from '../../../programs/recording/operations.ts';
import { isOnDocker } from '../../../programs/recording/states.ts';
import type { FileChange } from '../../../programs/kernel/disk-events.ts';
import { acceptanceOf, hidesData } from '../../runner/crash-trial/acceptance.ts';
import type { Course } from '../../runner/crash-trial/course.ts';
import { crashText } from '../../runner/crash-trial/description.ts';
import { phaseOf } from '../../runner/crash-trial/trial.ts';
import type { Damage } from '../../runner/crash-trial/trial.ts';

/** Crashes after which nothing has checked the data, and the accepted text that is to blame. */
export interface Unchecked {
  /** Such as "any power cut at the end of step 2". */
  readonly crash: string;
  readonly accepted: string;
}

/** For each hidden state at the end of a phase. */
const substitutesMax = 8;

export class HiddenData {
  readonly #course: Course;
  /** The hidden states that a pass needs, with the text that accepts each. */
  readonly #hidden = new Map<ListedState, string>();
  /** By `#keyOf`: whether the data was seen after any such state. */
  readonly #isSeen = new Map<string, boolean>();
  /** An accepted text, for as long as every state has been hidden. */
  #hidingAll: string | false | undefined;

  constructor(course: Course) {
    this.#course = course;
  }

  /** For each listed state that was tried. `isNeeded` says whether a pass needs it. */
  note(state: ListedState, damage: Damage | undefined, isNeeded: boolean): void {
    const accepted = damage !== undefined && hidesData(damage) ? acceptanceOf(this.#course, damage) : undefined;
    const isAtStake = accepted !== undefined && damage?.isCuredByNewVolumes !== true;
    const key = this.#keyOf(state);
    if (key !== undefined) this.#isSeen.set(key, !isAtStake || this.#isSeen.get(key) === true);
    if (isAtStake && isNeeded) this.#hidden.set(state, accepted);
    if (this.#hidingAll !== false) this.#hidingAll = accepted ?? false;
  }

  /** The states to try in place of the hidden ones. They are among `untried` wherever that lists them. */
  substitutes(untried: readonly ListedState[]): Set<ListedState> {
    const chosen = new Map<string | ListedState, ListedState>();
    for (const hidden of this.#hidden.keys()) {
      const own = untried.filter(({ span }) => span === hidden.span);
      for (const state of this.#othersAtEnd(hidden, own)) chosen.set(state, state);
      for (const neighbour of this.#neighboursOf(hidden)) {
        const key = this.#keyOf(neighbour) as string;
        if (!this.#isSeen.has(key)) chosen.set(key, own.find((each) => this.#keyOf(each) === key) ?? neighbour);
      }
    }
    return new Set(chosen.values());
  }

  /** The earliest, once the substitutes have been tried. */
  unchecked(): Unchecked | undefined {
    const { operations } = this.#course;
    for (const [hidden, accepted] of [...this.#hidden].sort(([a], [b]) => a.count - b.count)) {
      const end = this.#endOf(hidden);
      if (end !== undefined && !this.#isSeen.get(end)) return { crash: `any ${end}`, accepted };
      const other = this.#neighboursOf(hidden).find((each) => !this.#isSeen.get(this.#keyOf(each) as string));
      if (other !== undefined)
        return { crash: crashText(this.#course, { ...other, phase: other.span, operations }), accepted };
    }
    return this.#hidingAll ? { crash: 'any crash', accepted: this.#hidingAll } : undefined;
  }

  #keyOf(state: ListedState): string | undefined {
    const isPlainKill = state.loses === 'nothing' && !isOnDocker(state);
    return isPlainKill ? `kill ${state.count}` : this.#endOf(state);
  }

  #endOf(state: ListedState): string | undefined {
    const { title, to } = phaseOf(this.#course, { phase: state.span });
    if (state.count < to) return undefined;
    // A power cut may take a stale pid file with it.
    if (isOnDocker(state)) return state.loses === 'nothing' ? `kill on Docker at the end of ${title}` : undefined;
    return state.loses === 'nothing' ? undefined : `power cut at the end of ${title}`;
  }

  /** One of each kind. They include the losses of single files, which a loss of all unsynced data may have hidden. */
  #othersAtEnd(hidden: ListedState, untried: readonly ListedState[]): ListedState[] {
    const end = this.#endOf(hidden);
    if (end === undefined || hidden.victim !== undefined) return [];
    const alike = untried.filter((each) => this.#endOf(each) === end && (each.victim ? each.loses === 'data' : true));
    return [...Map.groupBy(alike, ({ kind }) => kind).values()]
      .flatMap((states) => states.slice(0, 1))
      .slice(0, substitutesMax);
  }

  /** For a kill: those just before and after the service's run of changes to that file, if it changes others. */
  #neighboursOf(hidden: ListedState): ListedState[] {
    const own = this.#changeAt(hidden.count);
    if (own === undefined || hidden.loses !== 'nothing' || isOnDocker(hidden)) return [];
    const { from, to } = phaseOf(this.#course, { phase: hidden.span });
    const paths = new Set([own.path, own.to ?? own.path]);
    return [-1, 1].flatMap((step) => {
      let lastOwn = hidden.count;
      for (let count = hidden.count + step; count > from && count <= to; count += step) {
        const change = this.#changeAt(count);
        if (change?.pod.uid !== own.pod.uid) continue;
        if (!paths.has(change.to ?? change.path)) return { ...hidden, count: step > 0 ? lastOwn : count };
        lastOwn = count;
      }
      return [];
    });
  }

  #changeAt(count: number): FileChange | undefined {
    const operation = this.#course.operations[count - 1];
    return operation === undefined || isLayer(operation.volume) ? undefined : changeOf(operation);
  }
}
