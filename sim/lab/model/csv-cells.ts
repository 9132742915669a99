// Parses amounts, times and booleans as people, spreadsheets and pandas write them. Each parser returns null rather
// than guess at ambiguous input.

import { quantityValue } from '../../../cluster/objects/quantity.ts';
import { parseDate, parseNumber } from '../../scenario/csv/cells.ts';
import { duration } from '../../scenario/file/values.ts';
import type { Amount, Resource } from './use.ts';

/** Parses an amount such as `500m`, `8Gi`, `1.5 GB` or `40%`. A bare number means cores or bytes. */
export function parseAmount(cell: string, delimiter: string, resource: Resource): Amount | null {
  const suffix = /(%|m|[kKMGT]i?B?|B)$/.exec(cell)?.[0] ?? '';
  const number = parseNumber(cell.slice(0, cell.length - suffix.length).trim(), delimiter);
  if (number === null) return null;
  if (suffix === '%') return { value: number / 100, isShare: true };
  const unit = resource === 'cpu' ? cpuUnits.get(suffix) : bytesIn(suffix);
  return unit === undefined ? null : { value: number * unit, isShare: false };
}

const cpuUnits = new Map([
  ['', 1000],
  ['m', 1],
]);

function bytesIn(suffix: string): number | undefined {
  // Reject the ambiguous suffix `m`: Kubernetes reads 512m as half a byte, and Docker as 512 MiB.
  if (suffix === 'm') return undefined;
  return quantityValue(`1${suffix.replace('B', '').replace(/^K$/, 'k')}`) ?? undefined;
}

/** In milliseconds: `1m30s`, a spreadsheet's `0:01:30`, pandas' `0 days 00:01:30`, or Slurm's `0-00:01:30`. */
export function parseTimeSpan(cell: string): number | null {
  const clock = /^(?=\d)(?:(\d{1,6})(?: days?,? ?|-(?=\d)))?(?:(\d{1,6}):([0-5]\d):([0-5]\d(?:\.\d+)?))?$/.exec(cell);
  if (clock === null) return duration.safeParse(cell.replaceAll(/(?<=\d) (?=[a-z])|(?<=[a-z]) /g, '')).data ?? null;
  const [, days = 0, hours = 0, minutes = 0, seconds = 0] = clock;
  const wholeMinutes = (Number(days) * 24 + Number(hours)) * 60 + Number(minutes);
  return Math.round((wholeMinutes * 60 + Number(seconds)) * 1000);
}

export type DateOrder = 'month-first' | 'day-first';

export const hasSlashDate = (cell: string): boolean => /^\d\d?\//.test(cell);

/** Parses a date into milliseconds since 1970. Without `order` it rejects 1/2/2025, where either number could be the month. */
export function parseTimestamp(given: string, order?: DateOrder): number | null {
  if (order === undefined && hasSlashDate(given)) return null;
  const cell = order === 'day-first' ? given.replace(/^(\d\d?)\/(\d\d?)\//, '$2/$1/') : given;
  const parts = /^(.*?:\d\d)(\.\d+)?(?:Z| UTC| ?([+-])(\d\d)(?::?(\d\d))?)?$/.exec(cell);
  if (parts === null) return parseDate(cell) ?? parseDate(`${cell} 0:00`);
  const [, local = '', fraction = 0, sign, hours = 0, minutes = 0] = parts;
  const localMs = parseDate(local);
  if (localMs === null) return null;
  const offsetMs = (Number(hours) * 60 + Number(minutes)) * (sign === '-' ? -60_000 : 60_000);
  return localMs + Math.round(Number(fraction) * 1000) - offsetMs;
}

/** Between 1973 and 2286. Other numbers are more likely offsets, a spreadsheet's days, or in another unit. */
export const isUnixTimeMs = (ms: number): boolean => ms >= 1e11 && ms < 1e13;

/** Parses an integer. Also accepts `2.0`, which pandas writes in a column that has missing values. */
export function parseInteger(cell: string, delimiter: string): number | null {
  const digits = cell.replace(/^[-−]/, '');
  const number = parseNumber(digits, delimiter);
  if (number === null || !Number.isInteger(number)) return null;
  return digits === cell ? number : 0 - number;
}

export function parseFlag(cell: string): boolean | null {
  if (/^(true|yes|y|1([.,]0+)?)$/i.test(cell)) return true;
  return /^(false|no|n|0([.,]0+)?)$/i.test(cell) ? false : null;
}

/** How pandas, R, Slurm and spreadsheets mark a missing value. */
export const isMissing = (cell: string): boolean => /^(|nan|nat|na|<na>|#?n\/a|null|none|unknown)$/i.test(cell);
