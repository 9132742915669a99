// Ranges of a volume's bytes.

export interface Range {
  readonly start: number;
  readonly length: number;
}

/** Sorted ranges that cover all of `ranges`, and the gaps of at most `gapBytes` between them. */
export function merged(ranges: readonly Range[], gapBytes: number): Range[] {
  const spans: { start: number; length: number }[] = [];
  for (const { start, length } of ranges.toSorted((a, b) => a.start - b.start)) {
    const last = spans.at(-1);
    if (last === undefined || start > last.start + last.length + gapBytes) spans.push({ start, length });
    else last.length = Math.max(last.length, start + length - last.start);
  }
  return spans;
}

export function cut({ start, length }: Range, lengthMax: number): Range[] {
  return Array.from({ length: Math.ceil(length / lengthMax) }, (_, index) => ({
    start: start + index * lengthMax,
    length: Math.min(lengthMax, length - index * lengthMax),
  }));
}

/** The numbers of the blocks that `ranges` touch. */
export function blocksOf(ranges: readonly Range[], blockBytes: number): Set<number> {
  const blocks = new Set<number>();
  for (const { start, length } of ranges) {
    for (let block = Math.floor(start / blockBytes); block * blockBytes < start + length; block += 1) blocks.add(block);
  }
  return blocks;
}

/** Returns a test of whether the sorted `ranges` touch a block. Call it with blocks in ascending order. */
export function touchesAny(ranges: readonly Range[], blockBytes: number): (block: number) => boolean {
  let at = 0;
  const endOf = (range: Range | undefined): number => (range === undefined ? Infinity : range.start + range.length);
  return (block) => {
    while (endOf(ranges[at]) <= block * blockBytes) at += 1;
    return (ranges[at]?.start ?? Infinity) < (block + 1) * blockBytes;
  };
}

export const blockRange = (block: number, blockBytes: number, sizeBytes: number): Range => ({
  start: block * blockBytes,
  length: Math.min(blockBytes, sizeBytes - block * blockBytes),
});

export const bytesIn = (ranges: readonly Range[]): number => ranges.reduce((sum, { length }) => sum + length, 0);

export const overlaps = (a: Range, b: Range): boolean => a.start < b.start + b.length && b.start < a.start + a.length;

/** What is left of `ranges` outside of `holes`. */
export function without(ranges: readonly Range[], holes: readonly Range[]): Range[] {
  const sorted = merged(holes, 0);
  return ranges.flatMap((range) => {
    const end = range.start + range.length;
    const left: Range[] = [];
    let { start } = range;
    for (const hole of sorted.filter((each) => overlaps(each, range))) {
      if (hole.start > start) left.push({ start, length: hole.start - start });
      start = hole.start + hole.length;
    }
    return start < end ? [...left, { start, length: end - start }] : left;
  });
}

/** What `ranges` have in common with `others`. */
export const within = (ranges: readonly Range[], others: readonly Range[]): Range[] =>
  without(ranges, without(ranges, others));
