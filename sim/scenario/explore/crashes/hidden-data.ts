// An accepted finding may keep the application down, so that nobody sees what else the crash has done. This follows
// what such states leave unchecked, and chooses others to try in their place.

import type { ListedState } from '../../../programs/crashes/listing.ts';
import { changeOf, isLayer } from '../../../programs/crashes/operations.ts';
import { isOnDocker } from '../../../programs/crashes/states.ts';
import { wholeFirstStart } from '../../runner/crashes/acceptance.ts';
import type { Course } from '../../runner/crashes/course.ts';
import { phaseOf } from '../../runner/crashes/trial.ts';

/** For each sort of crash that is hidden, and for each hidden loss of all unsynced data. */
const substitutesMax = 8;

export class HiddenData {
  readonly #course: Course;
  /** Sorts of crashes, as `#sortOf` words them, with the index of their phase. */
  readonly #hidden = new Map<string, number>();
  readonly #checked = new Set<string>();
  readonly #wholeLosses: ListedState[] = [];
  /** The counts at which a kill interrupts nothing, since the service has made its last change of several files. */
  readonly #lastCounts: ReadonlySet<number>;

  constructor(course: Course) {
    this.#course = course;
    this.#lastCounts = lastCountsOf(course);
  }

  /** For a state that a pass needs. */
  noteHidden(state: ListedState): void {
    const sort = this.#sortOf(state);
    if (sort === undefined) return;
    this.#hidden.set(sort, state.span);
    if (state.loses === 'all data' && !this.#isWaived(state.span)) this.#wholeLosses.push(state);
  }

  noteChecked(state: ListedState): void {
    const sort = this.#checkedBy(state);
    if (sort !== undefined) this.#checked.add(sort);
  }

  /** The sorts of crashes after which no data was seen, such as "power cut in step 2". The earliest come first. */
  unchecked(): string[] {
    return [...this.#hidden]
      .filter(([sort, span]) => !this.#checked.has(sort) && !(this.#isWaived(span) && this.#checked.size > 0))
      .sort(([, a], [, b]) => a - b)
      .map(([sort]) => sort);
  }

  /** Those of the untried states that may show what is hidden. Where one file hides the others, each is lost alone. */
  substitutesAmong(untried: readonly ListedState[]): Set<ListedState> {
    const alike = this.unchecked().map((sort) => untried.filter((state) => this.#checkedBy(state) === sort));
    const single = this.#wholeLosses.map(({ span, count }) => {
      const own = untried.filter((each) => each.span === span && each.count === count && each.loses === 'data');
      const byKind = Map.groupBy(own, (state) => (isOnDocker(state) ? undefined : state.kind));
      byKind.delete(undefined);
      return [...byKind.values()].flatMap((states) => states.slice(0, 1));
    });
    return new Set([...alike, ...single].flatMap((states) => states.slice(0, substitutesMax)));
  }

  #isWaived(span: number): boolean {
    return span === 0 && this.#course.subject.accepted.includes(wholeFirstStart);
  }

  #checkedBy(state: ListedState): string | undefined {
    return state.loses === 'nothing' && this.#lastCounts.has(state.count) ? undefined : this.#sortOf(state);
  }

  /** Undefined for a restart on Docker, since the volumes' damage shows in a failover too. */
  #sortOf(state: ListedState): string | undefined {
    if (isOnDocker(state)) return undefined;
    const { title, project } = phaseOf(this.#course, { phase: state.span });
    if (state.loses !== 'nothing') return `power cut in ${title}`;
    const operation = this.#course.operations[state.count - 1];
    const uid = operation && !isLayer(operation.volume) ? changeOf(operation)?.pod.uid : undefined;
    const writer = project.pods.find(({ pod }) => pod.metadata.uid === uid);
    return writer && `kill of ${writer.service} in ${title}`;
  }
}

function lastCountsOf({ operations, phases }: Course): Set<number> {
  const counts = new Set<number>();
  for (const { from, to } of phases) {
    const changes = operations.slice(from, to).flatMap((operation, index) => {
      const change = isLayer(operation.volume) ? undefined : changeOf(operation);
      return change === undefined ? [] : [{ uid: change.pod.uid, path: change.path, count: from + index + 1 }];
    });
    for (const own of Map.groupBy(changes, ({ uid }) => uid).values()) {
      const last = own.at(-1);
      if (last !== undefined && own.some(({ path }) => path !== last.path)) counts.add(last.count);
    }
  }
  return counts;
}
