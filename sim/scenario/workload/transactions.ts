// Judges transactions that add values to lists and read those lists. Values are unique and lists keep their order, so
// every read names the transactions that it saw, and the order in which they wrote. From those follows a graph of
// dependencies, and each isolation level forbids certain cycles in it.
//
// The method is that of Kingsbury and Alvaro, "Elle" (2020), and the anomalies have the names of Adya's "Weak
// Consistency" (1999).

import { shortestCycle } from './cycles.ts';
import type { Dependency } from './cycles.ts';
import type { IsolationLevel } from '../file/workload-schema.ts';

export interface Transaction {
  /** Such as T12. */
  readonly name: string;
  readonly steps: readonly Step[];
  /** `aborted`: no commit was sent. `unknown`: the commit was sent, but failed. */
  readonly outcome: 'committed' | 'aborted' | 'unknown';
  readonly calledMs: number;
  readonly returnedMs: number;
}

export type Step = Add | ListRead;

interface Add {
  readonly kind: 'add';
  readonly key: string;
  readonly value: string;
}

interface ListRead {
  readonly kind: 'read';
  readonly key: string;
  readonly values: readonly string[];
}

export interface Violation<T extends Transaction> {
  /** One sentence, without its full stop. */
  readonly summary: string;
  readonly transactions: readonly T[];
  /** For a cycle: why each transaction must come before the next. */
  readonly reasons: readonly string[];
}

/** A read without the values that its own transaction had added. */
interface View<T> {
  readonly reader: T;
  readonly key: string;
  readonly values: readonly string[];
}

type Authors<T> = ReadonlyMap<string, T>;

/** Undefined if the level allows the history. The cycle of a violation is a shortest one. */
export function findViolation<T extends Transaction>(
  history: readonly T[],
  level: IsolationLevel,
): Violation<T> | undefined {
  const authors = authorsIn(history);
  const committed = committedIn(history);
  const views: View<T>[] = [];
  for (const reader of committed) {
    for (const [index, step] of reader.steps.entries()) {
      if (step.kind !== 'read') continue;
      const own = valuesAdded({ ...reader, steps: reader.steps.slice(0, index) }, step.key);
      const view = { reader, key: step.key, values: step.values.slice(0, step.values.length - own.length) };
      if (!isSame([...view.values, ...own], step.values))
        return violation(`${reader.name} read ${step.key} without its own ${own.join(', ')} at the end`, reader);
      const flaw = flawOf(view, authors);
      if (flaw !== undefined) return flaw;
      views.push(view);
    }
  }
  const longest = new Map(views.toSorted((a, b) => a.values.length - b.values.length).map((view) => [view.key, view]));
  for (const { reader, key, values } of views) {
    const other = longest.get(key) as View<T>;
    if (!isSame(values, other.values.slice(0, values.length)))
      return violation(
        `${reader.name} and ${other.reader.name} read lists of ${key} that diverge`,
        reader,
        other.reader,
      );
  }
  const dependencies = [
    ...writeOrder(committed, longest),
    ...views.flatMap((view) => readOrder(view, committed, level)),
    ...(level === 'strict-serializable' ? timeOrder(committed) : []),
  ];
  const cycle = shortestCycle(dependencies, level === 'snapshot');
  if (cycle === undefined) return undefined;
  const transactions = cycle.map(({ from }) => from);
  const names = [...transactions, transactions[0] as T].map(({ name }) => name).join(' → ');
  return { summary: `${nameOfCycle(cycle)}: ${names}`, transactions, reasons: cycle.map(({ reason }) => reason) };
}

export const addsOf = ({ steps }: Transaction): Add[] => steps.filter((step) => step.kind === 'add');

const authorsIn = <T extends Transaction>(history: readonly T[]): Authors<T> =>
  new Map(history.flatMap((each) => addsOf(each).map(({ value }) => [value, each])));

const valuesAdded = (transaction: Transaction, key: string): string[] =>
  addsOf(transaction).flatMap((add) => (add.key === key ? add.value : []));

const isSame = (a: readonly string[], b: readonly string[]): boolean =>
  a.length === b.length && a.every((value, index) => value === b[index]);

const violation = <T extends Transaction>(summary: string, ...transactions: T[]): Violation<T> => ({
  summary,
  transactions: [...new Set(transactions)],
  reasons: [],
});

/** A transaction with an unknown outcome has committed if a committed one has seen it. Otherwise it is left out. */
export function committedIn<T extends Transaction>(history: readonly T[]): T[] {
  const authors = authorsIn(history);
  const committed = new Set(history.filter(({ outcome }) => outcome === 'committed'));
  for (const { steps } of committed) {
    for (const value of steps.flatMap((step) => (step.kind === 'read' ? step.values : []))) {
      const author = authors.get(value);
      if (author?.outcome === 'unknown') committed.add(author);
    }
  }
  return history.filter((each) => committed.has(each));
}

/** At every level, a list consists of all that some committed transactions have added, one after the other. */
function flawOf<T extends Transaction>(
  { reader, key, values }: View<T>,
  authors: Authors<T>,
): Violation<T> | undefined {
  const seen = new Set<T>();
  for (let index = 0; index < values.length;) {
    const value = values[index] as string;
    const author = authors.get(value);
    const added = author === undefined ? [] : valuesAdded(author, key);
    const reading = `${reader.name} read ${value} in ${key}`;
    if (author === undefined || !added.includes(value))
      return violation(`${reading}, where nobody had added it`, ...(author ? [author] : []), reader);
    if (author === reader) return violation(`${reading} out of turn with its own add`, reader);
    if (seen.has(author)) return violation(`${reading} twice`, author, reader);
    if (author.outcome === 'aborted')
      return violation(`aborted read (G1a): ${reading}, although ${author.name} never committed`, author, reader);
    if (!isSame(added, values.slice(index, index + added.length)))
      return violation(
        `intermediate read (G1b): ${reading} apart from the other adds of ${author.name}`,
        author,
        reader,
      );
    seen.add(author);
    index += added.length;
  }
  return undefined;
}

/** An add that nobody has read comes after all that were read. The order among such adds is unknown. */
function* writeOrder<T extends Transaction>(
  committed: readonly T[],
  longest: ReadonlyMap<string, View<T>>,
): Generator<Dependency<T>> {
  for (const [key, { values }] of longest) {
    const adds = committed.flatMap((author) => {
      const [value] = valuesAdded(author, key);
      return value === undefined
        ? []
        : { author, value, place: values.includes(value) ? values.indexOf(value) : Infinity };
    });
    for (const earlier of adds) {
      for (const later of adds.filter(({ place }) => place > earlier.place)) {
        const reason = `${earlier.author.name} added ${earlier.value} to ${key} before ${later.author.name} added ${later.value}`;
        yield { kind: 'write', from: earlier.author, to: later.author, reason };
      }
    }
  }
}

function readOrder<T extends Transaction>(
  { reader, key, values }: View<T>,
  committed: readonly T[],
  level: IsolationLevel,
): Dependency<T>[] {
  return committed.flatMap((author): Dependency<T> | [] => {
    const [value] = valuesAdded(author, key);
    if (value === undefined || author === reader) return [];
    if (values.includes(value))
      return {
        kind: 'read',
        from: author,
        to: reader,
        reason: `${author.name} added ${value} to ${key}, and ${reader.name} read it`,
      };
    if (level === 'read-committed') return [];
    return {
      kind: 'miss',
      from: reader,
      to: author,
      reason: `${reader.name} read ${key} without ${value}, which ${author.name} added`,
    };
  });
}

/** A commit whose outcome is unknown may take effect at any later time. */
function timeOrder<T extends Transaction>(committed: readonly T[]): Dependency<T>[] {
  return committed
    .filter(({ outcome }) => outcome === 'committed')
    .flatMap((from) =>
      committed
        .filter(({ calledMs }) => calledMs > from.returnedMs)
        .map((to) => ({ kind: 'time', from, to, reason: `${from.name} had committed before ${to.name} began` })),
    );
}

function nameOfCycle(cycle: readonly Dependency<unknown>[]): string {
  const count = (kind: Dependency<unknown>['kind']): number => cycle.filter((each) => each.kind === kind).length;
  if (count('time') > 0) return 'a cycle with the order in time';
  const hasTwoMisses = cycle.some(({ kind }, index) => kind === 'miss' && cycle.at(index - 1)?.kind === 'miss');
  if (hasTwoMisses) return 'write skew (G2-item)';
  if (count('miss') > 1) return 'long fork (G-nonadjacent)';
  if (count('miss') === 1) return count('read') === 0 ? 'lost update (G-single)' : 'read skew (G-single)';
  return count('read') === 0 ? 'write cycle (G0)' : 'circular information flow (G1c)';
}
