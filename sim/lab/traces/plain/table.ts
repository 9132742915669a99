// Reads a plain CSV file by the lab's column names, with the renames and units that the study gives.

import { parseNumber } from '../../../scenario/csv/cells.ts';
import type { Row, TraceFormat } from '../../../scenario/csv/read.ts';
import type { Amount, Resource } from '../../model/use.ts';
import {
  isMissing,
  parseAmount,
  parseFlag,
  parseInteger,
  parseTimeSpan,
  parseTimestamp,
} from '../../model/csv-cells.ts';
import type { Source } from '../../model/csv-source.ts';

/** Reads a study's data files, and collects notes about them for the user. */
export interface Files {
  readTrace<T extends object>(file: string, format: TraceFormat<T>): readonly T[];
  note(text: string): void;
}

export interface Table<Column extends string, T> {
  readonly columns: readonly Column[];
  readonly required: readonly NoInfer<Column>[];
  /** Whether `read` also uses the file's columns that this format doesn't list. */
  readonly readsOthers?: boolean;
  readonly mayBeEmpty?: boolean;
  /** Parses one row. Returns a string instead to skip the row, with that string as the reason. */
  read(cells: Cells<Column>): T | string;
}

export function readTable<Column extends string, T extends object>(
  source: Source,
  files: Files,
  table: Table<Column, T>,
): readonly T[] {
  const inFile = (column: string): string => source.columns[column] ?? column;
  const required = [...table.required, ...Object.keys(source.columns)].map(inFile);
  let unread: Row['others'] = [];
  const items = files.readTrace(source.file, {
    columns: [...new Set([...required, ...(source.labels ?? [])])],
    optional: table.columns.map(inFile),
    mayBeEmpty: table.mayBeEmpty,
    advice: ([first]) => `if it has another name, say so with columns: {${first}: NAME}`,
    read(row) {
      if (!table.readsOthers) unread = row.others;
      if (isTotal(row.text(0)) || isTotal(row.text(inFile('name')))) return 'a row of totals';
      return table.read(new Cells(row, source));
    },
  });
  if (unread.length > 0)
    files.note(`These columns of ${source.file} were not read: ${unread.map(({ name }) => name).join(', ')}.`);
  return items;
}

const isTotal = (cell: string): boolean => /^(Total|TOTAL|Grand [Tt]otal|Sum|SUM):?$/.test(cell);

const core: Amount = { value: 1000, isShare: false };
const exampleUnits = { cpu: '1m', memory: '1Mi', time: '1m' };
const exampleAmounts = { cpu: '2, 0.5 or 500m', memory: '512Mi or 8Gi' };
const exampleSpans = '90, 1m30s or 0:01:30';

/** One row. A missing value reads as undefined, and an unreadable one throws `BadInput`. */
export class Cells<Column extends string> {
  readonly #row: Row;
  readonly #source: Source;

  constructor(row: Row, source: Source) {
    this.#row = row;
    this.#source = source;
  }

  get others(): Row['others'] {
    return this.#row.others;
  }

  text(column: Column): string | undefined {
    return this.#row.text(this.#inFile(column)) || undefined;
  }

  labels(): Record<string, string> {
    const entries = (this.#source.labels ?? []).map((column) => [column, this.#row.text(column)]);
    return Object.fromEntries(entries.filter(([, value]) => value !== ''));
  }

  number(column: Column): number | undefined {
    return this.#read(column, parseNumber, 'a number of 0 or more');
  }

  integer(column: Column, min: number, max: number): number | undefined {
    const expected = `a whole number from ${min} to ${max}`;
    const value = this.#read(column, parseInteger, expected);
    if (value !== undefined && (value < min || value > max)) this.refuse(column, expected);
    return value;
  }

  flag(column: Column): boolean | undefined {
    return this.#read(column, parseFlag, 'true or false');
  }

  amount(column: Column | number, resource: Resource): Amount | undefined {
    const parse = (cell: string, delimiter: string): Amount | null => {
      const number = parseNumber(cell, delimiter);
      if (number === null) return parseAmount(cell, delimiter, resource);
      if (number === 0) return { value: 0, isShare: false };
      const unit = this.#source.units[resource];
      if (unit === undefined) this.#checkDefaultUnit(column, resource);
      const { value, isShare } = unit ?? core;
      return { value: number * value, isShare };
    };
    return this.#read(column, parse, `an amount such as ${exampleAmounts[resource]}`);
  }

  /** A capacity or a request, as a Kubernetes quantity. */
  quantity(column: Column, resource: Resource): string | undefined {
    const amount = this.amount(column, resource);
    if (amount === undefined) return undefined;
    if (amount.isShare || amount.value > Number.MAX_SAFE_INTEGER)
      this.refuse(column, `an amount such as ${exampleAmounts[resource]}`);
    return `${Math.round(amount.value)}${resource === 'cpu' ? 'm' : ''}`;
  }

  spanMs(column: Column): number | undefined {
    return this.#read(column, (cell) => this.#parseSpan(column, cell), `a duration such as ${exampleSpans}`);
  }

  /** Reads a duration or a date, as milliseconds since time 0. */
  timeMs(column: Column): number | undefined {
    const parse = (cell: string): number | null => {
      const dateMs = parseTimestamp(cell);
      const { origin } = this.#source;
      if (dateMs === null && origin === undefined) return this.#parseSpan(column, cell);
      // Reject a bare number in a file of dates: it could be a spreadsheet's day count or Unix time.
      if (dateMs === null) this.refuse(column, 'a date such as 2025-06-21 10:54, since the file has an origin');
      if (origin === undefined) this.refuse(column, 'a duration; for dates, add origin: DATE, the date of time 0');
      if (dateMs < origin) this.refuse(column, 'a date that is not before the origin');
      return dateMs - origin;
    };
    return this.#read(column, parse, `a time such as ${exampleSpans}, or a date such as 2025-06-21 10:54`);
  }

  refuse(column: Column | number, expected: string): never {
    return this.#row.refuse(this.#inFile(column), expected);
  }

  #parseSpan(column: Column, cell: string): number | null {
    const number = parseNumber(cell, this.#row.delimiter);
    if (number === null) return parseTimeSpan(cell);
    const { time } = this.#source.units;
    if (time === undefined) this.#checkDefaultUnit(column, 'time');
    return Math.round(number * (time ?? 1000));
  }

  /**
   * Rejects a bare number whose unit is unclear. CPU defaults to cores and time to seconds, unless the heading has a
   * remark such as "(min)". Memory has no default unit.
   */
  #checkDefaultUnit(column: Column | number, kind: keyof typeof exampleUnits): void {
    const heading = this.#row.heading(this.#inFile(column));
    if (kind !== 'memory' && !/%|\((?!(s|secs?|seconds|cores|vcpus?)\))/i.test(heading)) return;
    this.refuse(column, `a unit, in the cell or for the whole file, as in units: {${kind}: ${exampleUnits[kind]}}`);
  }

  #read<T>(
    column: Column | number,
    parse: (cell: string, delimiter: string) => T | null,
    expected: string,
  ): T | undefined {
    const cell = this.#row.text(this.#inFile(column));
    if (isMissing(cell)) return undefined;
    return parse(cell, this.#row.delimiter) ?? this.refuse(column, expected);
  }

  #inFile(column: Column | number): string | number {
    return typeof column === 'number' ? column : (this.#source.columns[column] ?? column);
  }
}
