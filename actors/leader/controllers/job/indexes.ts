// The completion indexes of a Job, as its status has them: `0-3,5`. Ranges, for a Job may have a great many.
// What always holds: ranges are in order, and neither overlap nor touch.

/** From the first to the last, both included. */
type Range = readonly [number, number];
export type Indexes = readonly Range[];

/** Of the text, those below `end`; what can't be read is left out, for anybody may write a status. */
export function parseIndexes(text: string | undefined, end: number): Indexes {
  const ranges = (text ?? '').split(',').flatMap((part): Range[] => {
    const found = /^(\d+)(?:-(\d+))?$/.exec(part);
    if (found === null) return [];
    const from = Number(found[1]), to = Math.min(Number(found[2] ?? found[1]), end - 1);
    return from <= to ? [[from, to]] : [];
  });
  return joined(ranges);
}

/** Two that follow each other are told one by one, as Kubernetes does: `0,1` and `3-5`. */
export const textOf = (indexes: Indexes): string => indexes.map(([from, to]) =>
  from === to ? `${from}` : `${from}${to === from + 1 ? ',' : '-'}${to}`).join(',');

export const countOf = (indexes: Indexes): number =>
  indexes.reduce((sum, [from, to]) => sum + to - from + 1, 0);

export const hasIndex = (indexes: Indexes, index: number): boolean =>
  indexes.some(([from, to]) => from <= index && index <= to);

export const withIndexes = (indexes: Indexes, more: readonly number[]): Indexes =>
  more.length === 0 ? indexes : joined([...indexes, ...more.map((index): Range => [index, index])]);

export const union = (a: Indexes, b: Indexes): Indexes => joined([...a, ...b]);

/** How many are in both. */
export const sharedCount = (a: Indexes, b: Indexes): number => countOf(a) + countOf(b) - countOf(union(a, b));

/** The first `count` below `end` that are not among the taken. */
export function firstFree(taken: Indexes, count: number, end: number): readonly number[] {
  const free: number[] = [];
  let next = 0;
  for (const [from, to] of [...taken, [end, end] as const]) {
    for (; next < from && next < end && free.length < count; next += 1) free.push(next);
    next = Math.max(next, to + 1);
  }
  return free;
}

function joined(ranges: readonly Range[]): Indexes {
  const out: [number, number][] = [];
  for (const [from, to] of [...ranges].sort((a, b) => a[0] - b[0])) {
    const last = out.at(-1);
    if (last !== undefined && from <= last[1] + 1) last[1] = Math.max(last[1], to);
    else out.push([from, to]);
  }
  return out;
}
