// Reads a trace as published, or as a spreadsheet saved it again. A row that lacks a value is left out and recorded;
// a value that can't be read for certain stops the import.

import { createHash } from 'node:crypto';
import { readFileSync, statSync } from 'node:fs';
import { CsvError, parse } from 'csv-parse/sync';
import { decodeText } from '../../../cluster/objects/values/text.ts';
import { BadInput } from '../../world/artefact.ts';
import { scenarioLimits } from '../limits.ts';
import { parseDate, parseNumber } from './cells.ts';
import { decompress } from './decompress.ts';

export interface TraceFormat<T> {
  readonly columns: readonly string[];
  /** Columns that the file may lack. Their cells then read as empty. */
  readonly optional?: readonly string[];
  /** Advice for a file that lacks these required columns. */
  advice?(missing: readonly string[]): string | null;
  /** The file may have no header; the columns are then in the order given. */
  readonly headerless?: true;
  /** A file with only a header is valid. */
  readonly mayBeEmpty?: boolean | undefined;
  /** Checks or rewrites the file's text before it is parsed. Each line must keep its number. */
  prepare?(text: string): string;
  /** Returns the item, or the reason to leave the row out. */
  read(row: Row): T | string;
}

export interface Row {
  readonly delimiter: string;
  /** The named columns that the format doesn't list. Read them by their position. */
  readonly others: readonly { readonly name: string; readonly position: number }[];
  text(column: string | number): string;
  /** The column's name as the file spells it. */
  heading(column: string | number): string;
  /** Throws an error that names the line and the cell, and says what was expected. */
  refuse(column: string | number, expected: string): never;
  /** Without `ifEmpty`, an empty cell leaves the row out. */
  number(column: string, ifEmpty?: number): number;
  dateMs(column: string): number;
}

export interface Provenance {
  readonly file: string;
  readonly sha256: string;
  readonly rowsUsed: number;
  /** `lines` lists every line left out, as ranges: `4-7,12`. */
  readonly leftOut: readonly { readonly reason: string; readonly rows: number; readonly lines: string }[];
}

export interface Trace<T> {
  readonly items: readonly T[];
  readonly provenance: Provenance;
}

class EmptyCell extends Error {}

export const sha256 = (data: Uint8Array | string): string => createHash('sha256').update(data).digest('hex');

export function readTrace<T extends object>(file: string, format: TraceFormat<T>, ifMissing = dataAdvice): Trace<T> {
  return readLines(
    file,
    (text, keep) => parseRows(file, format.prepare?.(text) ?? text, format, keep),
    format.mayBeEmpty ? 'without-rows' : 'never',
    ifMissing,
  );
}

/** Calls `keep` for each row, with its item or the reason to leave it out. */
export type LineParser<T> = (text: string, keep: (item: T | string, line: number) => void) => void;

/** When a file may yield no item. */
export type Emptiness = 'never' | 'without-rows' | 'always';

export function readLines<T extends object>(
  file: string,
  parser: LineParser<T>,
  mayBeEmpty: Emptiness = 'never',
  ifMissing = dataAdvice,
): Trace<T> {
  const { text, hash } = readText(file, ifMissing);
  const items: T[] = [];
  const leftOut = new Map<string, number[]>();
  parser(text, (item, line) => {
    if (typeof item !== 'string') items.push(item);
    else if (leftOut.has(item)) leftOut.get(item)?.push(line);
    else leftOut.set(item, [line]);
  });
  const reasons = [...leftOut].map(([reason, lines]) => ({ reason, rows: lines.length, lines: ranges(lines) }));
  const acceptsNone = mayBeEmpty === 'always' || (mayBeEmpty === 'without-rows' && reasons.length === 0);
  if (items.length === 0 && !acceptsNone) {
    const causes = reasons.map(({ rows, reason }) => `; ${rows} left out: ${reason}`);
    throw new BadInput(`${file} has no usable rows${causes.join('')}`);
  }
  return { items, provenance: { file, sha256: hash, rowsUsed: items.length, leftOut: reasons } };
}

export function parseRows<T>(
  file: string,
  text: string,
  format: TraceFormat<T>,
  keep: Parameters<LineParser<T>>[1],
): void {
  const layout = findLayout(file, text, format);
  function take(cells: string[], { lines: line }: { lines: number }): null {
    const row = rowOf(cells, layout, `${file}:${line}`);
    const isRepeat = format.columns.every((column) => plain(row.text(column)) === plain(column));
    keep(isRepeat ? 'repeated header' : readRow(format, row), line);
    return null;
  }
  try {
    parse(text, { ...lenient, delimiter: layout.delimiter, from_line: layout.firstLine, on_record: take });
  } catch (error) {
    throw error instanceof CsvError ? new BadInput(`${file}: ${error.message}`) : error;
  }
}

const lenient = { relax_column_count: true, relax_quotes: true, skip_records_with_empty_values: true };

const encodingAdvice =
  'it is not in UTF-8, or in UTF-16 with a byte order mark; save it as "CSV UTF-8", ' +
  'or convert it, as from Windows-1252 with `iconv -f CP1252 -t UTF-8`';
const dataAdvice = 'pass the folder that holds the traces with --data';

/** `hash` is that of the file as it is stored. */
export function readText(file: string, ifMissing = dataAdvice): { text: string; hash: string } {
  const { traceBytesMax } = scenarioLimits;
  try {
    if (statSync(file).size > traceBytesMax) throw new Error(`it is larger than ${traceBytesMax / 2 ** 20} MiB`);
    const stored = readFileSync(file);
    const bytes = decompress(stored);
    const text = decodeText(bytes);
    if (text === null) throw new Error(encodingAdvice);
    return { text: text.replaceAll(/\r\n?/g, '\n'), hash: sha256(stored) };
  } catch (error) {
    const { code, message } = error as NodeJS.ErrnoException;
    const cause = code === 'ENOENT' ? `no such file; ${ifMissing}` : message;
    throw new BadInput(`cannot read ${file}: ${cause}`);
  }
}

interface Layout {
  readonly delimiter: string;
  readonly firstLine: number;
  readonly headings: readonly string[];
  readonly others: Row['others'];
  readonly positions: ReadonlyMap<string, number>;
}

/** Column names match whatever their case, spacing or remark in brackets. */
const plain = (name: string): string => name.toLowerCase().replaceAll(/\(.*|[^\p{L}\p{N}]/gu, '');

/**
 * Whether the column is a pandas index. pandas saves it with an empty heading, which becomes "Unnamed: 0" if the file
 * is loaded and saved again.
 */
const isUnnamed = (name: string): boolean => /^(Unnamed: [\d.]+)?$/.test(name);

function findLayout(file: string, text: string, format: TraceFormat<unknown>): Layout {
  const { columns, optional = [], headerless } = format,
    known = [...columns, ...optional];
  let nearest = { line: 1, missing: columns };
  for (const [at, line] of text.split('\n', scenarioLimits.preambleLinesMax).entries()) {
    for (const delimiter of [',', ';', '\t', '|']) {
      const [cells = []] = parse(line, { ...lenient, delimiter, skip_records_with_error: true });
      const missing = columns.filter((column) => !cells.some((cell) => plain(cell) === plain(column)));
      const hasHeader = missing.length === 0;
      if (missing.length < nearest.missing.length) nearest = { line: at + 1, missing };
      if (!hasHeader && !(headerless && /^\s*\d/.test(cells[columns.length - 1] ?? ''))) continue;
      const names = (hasHeader ? cells : columns).map(plain);
      const twice = known.find((column) => names.indexOf(plain(column)) !== names.lastIndexOf(plain(column)));
      if (twice !== undefined) throw new BadInput(`${file}:${at + 1}: the column ${twice} appears twice; remove one`);
      const positions = new Map(known.map((column) => [column, names.indexOf(plain(column))]));
      const taken = new Set(positions.values());
      const others = cells
        .map((name, position) => ({ name: name.trim(), position }))
        .filter(({ name, position }) => !taken.has(position) && !isUnnamed(name));
      return { delimiter, firstLine: at + (hasHeader ? 2 : 1), headings: cells, others, positions };
    }
  }
  const { line, missing } = nearest;
  const causes = missing === columns ? [] : [`it lacks ${missing.join(', ')}`, format.advice?.(missing) ?? []].flat();
  throw new BadInput(
    [`${file}:${line}: expected a CSV file with the columns ${columns.join(', ')}`, ...causes].join('; '),
  );
}

function rowOf(cells: readonly string[], { positions, delimiter, headings, others }: Layout, place: string): Row {
  const width = headings.length;
  if (cells.slice(width).some((cell) => cell.trim() !== '')) {
    throw new BadInput(
      `${place}: expected ${width} cells but found ${cells.length}; ` + `quote values that contain "${delimiter}"`,
    );
  }
  const positionOf = (column: string | number): number =>
    typeof column === 'number' ? column : (positions.get(column) ?? -1);
  const text = (column: string | number): string => cells[positionOf(column)]?.trim() ?? '';
  const heading = (column: string | number): string => headings[positionOf(column)] ?? '';
  function refuse(column: string | number, expected: string): never {
    const name = typeof column === 'number' ? JSON.stringify(heading(column)) : column;
    throw new BadInput(`${place}: ${name} is ${JSON.stringify(text(column).slice(0, 40))}; expected ${expected}`);
  }
  function value(column: string, read: (cell: string) => number | null, expected: string, ifEmpty?: number): number {
    const cell = text(column),
      found = cell === '' ? ifEmpty : read(cell);
    if (found === undefined) throw new EmptyCell(`${column} is empty`);
    return found ?? refuse(column, expected);
  }
  return {
    delimiter,
    others,
    text,
    heading,
    refuse,
    number: (column, ifEmpty) =>
      value(
        column,
        (cell) => parseNumber(cell, delimiter),
        'a number of 0 or more, without thousands separators',
        ifEmpty,
      ),
    dateMs: (column) => value(column, parseDate, 'a time such as 6/21/2005 10:54 or 2005-06-21 10:54'),
  };
}

function readRow<T>(format: TraceFormat<T>, row: Row): T | string {
  try {
    return format.read(row);
  } catch (error) {
    if (error instanceof EmptyCell) return error.message;
    throw error;
  }
}

function ranges(lines: readonly number[]): string {
  const starts = lines.filter((line, at) => lines[at - 1] !== line - 1);
  const ends = lines.filter((line, at) => lines[at + 1] !== line + 1);
  return starts.map((start, at) => (start === ends[at] ? `${start}` : `${start}-${ends[at]}`)).join(',');
}
