// Reads a plain CSV file by the lab's column names, with the renames and units that the study gives.

import { parseNumber } from '../../../scenario/csv/cells.ts';
import type { Row, TraceFormat } from '../../../scenario/csv/read.ts';
import { BadInput } from '../../../world/artefact.ts';
import type { Amount, Resource } from '../../model/use.ts';
import {
  hasSlashDate,
  isMissing,
  isUnixTimeMs,
  parseAmount,
  parseFlag,
  parseInteger,
  parseTimeSpan,
  parseTimestamp,
} from '../../model/csv-cells.ts';
import type { Source } from '../../model/csv-source.ts';
import { detectLog, logTitles } from '../logs/detect.ts';
import { Remarks } from '../remarks.ts';
import { amountUnit, timeUnitMs } from './heading-units.ts';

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
  /** What an empty cell means, where that is more than a default value. */
  readonly ifEmpty?: Partial<Record<NoInfer<Column>, string>>;
  /** Parses one row. Returns a string instead to skip the row, with that string as the reason. */
  read(cells: Cells<Column>): T | string;
}

export function readTable<Column extends string, T extends object>(
  source: Source,
  files: Files,
  table: Table<Column, T>,
): readonly T[] {
  const { file, defaults = {} } = source;
  const inFile = (column: string): string => source.columns[column] ?? column;
  const stranger = Object.keys(defaults).find((name) => !table.columns.some((column) => column === name));
  if (stranger !== undefined)
    throw new BadInput(`${file}: defaults names ${stranger}; expected ${table.columns.join(', ')}`);
  const required = [...table.required.filter((column) => !(column in defaults)), ...Object.keys(source.columns)].map(
    inFile,
  );
  if (required.length === 0) throw new BadInput(`${file}: defaults can't replace all of ${table.required.join(', ')}`);
  const remarks = new Remarks();
  let unread: Row['others'] = [];
  let hint = '';
  const format: TraceFormat<T> = {
    columns: [...new Set([...required, ...(source.labels ?? [])])],
    optional: table.columns.map(inFile),
    mayBeEmpty: table.mayBeEmpty,
    advice: ([first]) =>
      `if it has another name, say so with columns: {${first}: NAME}, or else give defaults: {${first}: VALUE}`,
    prepare(text) {
      const log = detectLog(text);
      if (log !== null)
        hint = `${file} looks like ${logTitles[log]}. Read it with "format: ${log}", not as a plain table.`;
      return text;
    },
    read(row) {
      if (!table.readsOthers) unread = row.others;
      if (isTotal(row.text(0)) || isTotal(row.text(inFile('name')))) return 'a row of totals';
      const cells = new Cells<Column>(row, source);
      const item = table.read(cells);
      for (const column of typeof item === 'string' ? [] : cells.empty) {
        const meaning = column in defaults ? `it is ${defaults[column]}` : table.ifEmpty?.[column];
        remarks.add(`${inFile(column)} is empty, so ${meaning ?? 'its default applies'}`);
      }
      return item;
    },
  };
  try {
    const items = files.readTrace(file, format);
    if (hint !== '') files.note(hint);
    if (unread.length > 0)
      files.note(`These columns of ${file} were not read: ${unread.map(({ name }) => name).join(', ')}.`);
    remarks.report(file, files);
    return items;
  } catch (error) {
    throw error instanceof BadInput && hint !== '' ? new BadInput(`${error.message}\n${hint}`) : error;
  }
}

const isTotal = (cell: string): boolean => /^(Total|TOTAL|Grand [Tt]otal|Sum|SUM):?$/.test(cell);

const core: Amount = { value: 1000, isShare: false };
const exampleUnits = { cpu: '1m', memory: '1Mi', time: '1m' };
const exampleAmounts = { cpu: '2, 0.5 or 500m', memory: '512Mi or 8Gi' };
const exampleSpans = '90, 1m30s or 0:01:30';

/** One row. A missing value reads as undefined, and an unreadable one throws `BadInput`. */
export class Cells<Column extends string> {
  /** The columns of the file that were read and had no value. */
  readonly empty = new Set<Column>();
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
    return this.#row.text(this.#inFile(column)) || this.#source.defaults?.[column]?.toString();
  }

  /** Like `text`, for a column in which NA and the like mean no value. */
  word(column: Column): string | undefined {
    return this.#read(column, (cell) => cell, 'a word', false);
  }

  labels(): Record<string, string> {
    const entries = (this.#source.labels ?? []).map((column) => [column, this.#row.text(column)]);
    return Object.fromEntries(entries.filter(([, value]) => value !== ''));
  }

  number(column: Column, expected = 'a number of 0 or more'): number | undefined {
    return this.#read(column, parseNumber, expected);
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
      const unit = amountUnit(this.#heading(column), resource, this.#source.units[resource]);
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
    return this.#read(
      column,
      (cell, delimiter) => this.#parseSpan(column, cell, delimiter),
      `a duration such as ${exampleSpans}`,
    );
  }

  /** Reads a duration or a date, as milliseconds since time 0. */
  timeMs(column: Column, mayBeNegative = false): number | undefined {
    const parse = (cell: string, delimiter: string): number | null => {
      const { origin, dates } = this.#source;
      if (dates === undefined && hasSlashDate(cell))
        this.refuse(column, 'a date such as 2025-06-21, or the setting dates: month-first or day-first');
      if (mayBeNegative && origin === undefined && /^-[\d.,]+$/.test(cell)) {
        const agoMs = this.#parseSpan(column, cell.slice(1), delimiter);
        return agoMs && -agoMs;
      }
      const dateMs = parseTimestamp(cell, dates);
      if (dateMs === null && origin === undefined) return this.#parseSpan(column, cell, delimiter);
      if (origin === undefined) this.refuse(column, 'a duration; for dates, add origin: DATE, the date of time 0');
      const ms = (dateMs ?? this.#unixTimeMs(column, parseNumber(cell, delimiter) ?? 0)) - origin;
      if (ms < 0 && !mayBeNegative) this.refuse(column, 'a date that is not before the origin');
      return ms;
    };
    return this.#read(column, parse, `a time such as ${exampleSpans}, or a date such as 2025-06-21 10:54`);
  }

  refuse(column: Column | number, expected: string): never {
    return this.#row.refuse(this.#inFile(column), expected);
  }

  #unixTimeMs(column: Column, number: number): number {
    // At most one of seconds, milliseconds and microseconds gives a likely date.
    const ms = [number * 1000, number, number / 1000].find(isUnixTimeMs);
    if (ms === undefined)
      this.refuse(column, 'a date such as 2025-06-21 10:54 or a Unix time, since the file has an origin');
    return Math.round(ms);
  }

  #heading(column: Column | number): string {
    return this.#row.heading(this.#inFile(column));
  }

  #parseSpan(column: Column, cell: string, delimiter: string): number | null {
    const [, large, small] = /^(\d{1,6}):([0-5]\d)$/.exec(cell) ?? [];
    if (large !== undefined) {
      const { clock } = this.#source;
      if (clock === undefined)
        this.refuse(column, 'hours, minutes and seconds, or the setting clock: "h:mm" or "m:ss"');
      return (Number(large) * 60 + Number(small)) * (clock === 'h:mm' ? 60_000 : 1000);
    }
    const number = parseNumber(cell, delimiter);
    if (number === null) return parseTimeSpan(cell);
    const time = timeUnitMs(this.#heading(column)) ?? this.#source.units.time;
    if (time === undefined) this.#checkDefaultUnit(column, 'time');
    return Math.round(number * (time ?? 1000));
  }

  /**
   * Rejects a bare number whose unit is unclear. CPU defaults to cores and time to seconds, unless the heading has a
   * remark that names no known unit. Memory has no default unit.
   */
  #checkDefaultUnit(column: Column | number, kind: keyof typeof exampleUnits): void {
    const heading = this.#heading(column);
    if (kind !== 'memory' && !/%|\((?!(s|secs?|seconds|cores|vcpus?)\))/i.test(heading)) return;
    this.refuse(column, `a unit, in the cell or for the whole file, as in units: {${kind}: ${exampleUnits[kind]}}`);
  }

  #read<T>(
    column: Column | number,
    parse: (cell: string, delimiter: string) => T | null,
    expected: string,
    isNumeric = true,
  ): T | undefined {
    const cell = this.#row.text(this.#inFile(column));
    const { decimal, defaults, file } = this.#source;
    if (isMissing(cell)) {
      if (typeof column === 'number') return undefined;
      if (this.#heading(column) !== '') this.empty.add(column);
      const fallback = defaults?.[column];
      const value = fallback === undefined ? undefined : parse(String(fallback), ',');
      if (value === null) throw new BadInput(`${file}: the default of ${column} is ${fallback}; expected ${expected}`);
      return value;
    }
    const [ambiguous, mark] = (isNumeric && /^[1-9]\d{0,2}([.,])\d{3}(?![\d.,])/.exec(cell)) || [];
    if (ambiguous === undefined || decimal === undefined) {
      const advice = ambiguous === undefined ? '' : ', and for this number the setting decimal: point or comma';
      return parse(cell, this.#row.delimiter) ?? this.refuse(column, expected + advice);
    }
    const isDecimalMark = mark === (decimal === 'point' ? '.' : ',');
    return parse(cell.replace(/[.,]/, isDecimalMark ? '.' : ''), ',') ?? this.refuse(column, expected);
  }

  #inFile(column: Column | number): string | number {
    return typeof column === 'number' ? column : (this.#source.columns[column] ?? column);
  }
}
