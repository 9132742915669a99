// Turns the tables that Slurm's commands print into CSV with bars, line for line. Slurm prints either columns of a fixed
// width below a rule of dashes, or cells between bars, which it doesn't escape.

import { labLimits } from '../../model/limits.ts';

/** The columns in which users can write a bar. */
const freeText = /^(JobName|Constraints|\w*Comment|Reason|SubmitLine|WorkDir|Extra)$/;
/** The columns that show whether a row's cells are in their places, and the values that they can have. */
const landmarks: readonly (readonly [RegExp, RegExp])[] = [
  [/^(JobID\w*|Submit|Eligible|(Time)?(Start|End)|Elapsed\w*|NNodes|NCPUS|AllocCPUS)$/, /^(\d|Unknown$|None$)/],
  [/^(Suspended|SystemCPU|UserCPU|TotalCPU|CPUTime)$/, /^(\d[\d-]*:[\d:.]+|INVALID)$/],
  [/^Timelimit$/, /^(\d[\d-]*:[\d:]+|UNLIMITED|Partition_Limit|INVALID|)$/],
  [/^(AllocNodes|ReqNodes|ReqCPUS)$/, /^[\d.]+K?$/],
  [/^TimelimitRaw$/, /^(\d+|UNLIMITED|Partition_Limit|INVALID|)$/],
  [/^(Alloc|Req)TRES$/, /^([\w/:.-]+=\S+|)$/],
  [/^State$/, /^[A-Z]\S*( by \d+)?$/],
  [/^NodeList$/, /^([\w.,[\]-]*|None assigned)$/],
];

const ambiguous = 'a "|" in its free text leaves unclear which cell is which; export it without that column';

/** The most lines of one row. A script given to `sbatch --wrap` may have many. */
const rowLinesMax = 1_000;

const space = 0x20;

const quoted = (cell: string): string => (/["|]/.test(cell) ? `"${cell.replaceAll('"', '""')}"` : cell);
const isRule = (line: string): boolean => /^-+( -+)+\s*$/.test(line);

/**
 * Returns any other text, such as a spreadsheet's CSV, as it is. A row whose `wanted` columns can't be told for certain
 * becomes an empty line, and is passed to `leaveOut`.
 */
export function slurmTableAsCsv(
  text: string,
  wanted: readonly string[],
  leaveOut: (reason: string, line: number) => void,
): string {
  const lines = text.split('\n');
  const head = lines.slice(0, labLimits.preambleLinesMax);
  const rule = head.find(isRule);
  if (rule !== undefined) {
    const spans = [...rule.matchAll(/-+/g)].map(({ index, 0: dashes }) => [index, index + dashes.length] as const);
    return lines.map((line) => (isRule(line) ? '' : fixedCells(line, spans).map(quoted).join('|'))).join('\n');
  }
  const headings = head.find((line) => /^\w+\|[\w |]+$/.test(line))?.split('|');
  if (headings === undefined) return text;
  const columns = [...headings.keys()].filter((at) => freeText.test(headings[at] ?? ''));
  const patterns = headings.map((heading) => landmarks.find(([names]) => names.test(heading))?.[1]);
  const read = [...headings.keys()].filter((at) => wanted.includes(headings[at] ?? ''));
  const csvLines = lines.map((_, at) => {
    const cells = rowAt(lines, at, patterns, columns[0] ?? Infinity);
    if (cells.length <= headings.length || columns.length === 0) return cells.map(quoted).join('|');
    const [early, late] = readings(cells, columns, patterns);
    if (early && late && read.every((column) => early[column] === late[column])) return early.map(quoted).join('|');
    leaveOut(ambiguous, at + 1);
    return '';
  });
  return csvLines.join('\n');
}

/** Free text may hold line breaks too. A short row takes the lines that complete it, and leaves them empty. */
function rowAt(lines: string[], at: number, patterns: readonly (RegExp | undefined)[], firstFree: number): string[] {
  const cells = (lines[at] as string).split('|');
  const width = patterns.length;
  if (cells.length >= width || cells.length <= Math.max(1, firstFree)) return cells;
  let count = cells.length;
  for (let next = at + 1; next < Math.min(lines.length, at + rowLinesMax); next++) {
    const more = (lines[next] as string).split('|');
    const beginsLikeRow = patterns
      .slice(0, firstFree)
      .every((pattern, column) => pattern?.test(more[column] ?? '') ?? true);
    if (more.length >= width && beginsLikeRow) break;
    count += more.length - 1;
    if (count < width) continue;
    const whole = lines.slice(at, next + 1).join(' ');
    lines.fill('', at, next + 1);
    return whole.split('|');
  }
  return cells;
}

/** Slurm pads by bytes, not by characters. */
function fixedCells(line: string, spans: readonly (readonly [number, number])[]): string[] {
  const bytes = Buffer.from(line);
  // This fails for a file that was saved in another encoding.
  const fitsBytes = spans.every(([, end]) => (bytes[end] ?? space) === space);
  return spans.map(([from, to]) => (fitsBytes ? bytes.toString('utf8', from, to) : line.slice(from, to)).trim());
}

/**
 * Gives a row's surplus cells back to the columns of free text that they were split from, so that every landmark has a
 * possible value. Returns the two extremes, in which the earlier columns take the most and the fewest, or else nothing.
 */
function readings(
  cells: readonly string[],
  columns: readonly number[],
  patterns: readonly (RegExp | undefined)[],
): string[][] {
  const surplus = cells.length - patterns.length;
  const shifts = Array.from({ length: surplus + 1 }, (_, shift) => shift);
  // For each free column, how far the landmarks between it and the next one can have been shifted.
  const possible = columns.map((column, index) => {
    const between = patterns.slice(column + 1, columns[index + 1]);
    const isInPlace = (shift: number): boolean =>
      between.every((pattern, at) => pattern?.test(cells[column + 1 + at + shift] ?? '') ?? true);
    return (index === columns.length - 1 ? [surplus] : shifts).filter(isInPlace);
  });
  const least: number[] = [];
  for (const own of possible) {
    const shift = own.find((each) => each >= (least.at(-1) ?? 0));
    if (shift === undefined) return [];
    least.push(shift);
  }
  const most: number[] = [];
  for (const own of possible.toReversed()) most.unshift(own.findLast((each) => each <= (most[0] ?? surplus)) as number);
  return [most, least].map((chosen) => {
    const row = [...cells];
    for (const [index, column] of columns.entries()) {
      const count = 1 + (chosen[index] as number) - (chosen[index - 1] ?? 0);
      row.splice(column, count, row.slice(column, column + count).join('|'));
    }
    return row;
  });
}
