// Schedules as CronJobs take them: five fields, or one of the names that begin with `@`; what is wrong with a
// text that is none; and the time zones that they may be meant in.
// Source: crontab(5) and the parser that Kubernetes uses (its messages are kept, for people search for them).

import { fixedZone, timeZoneNamed } from '../../../objects/values/time-zones.ts';
import type { TimeZone } from '../../../objects/values/time-zones.ts';

const names: Readonly<Record<string, string>> = {
  '@yearly': '0 0 1 1 *', '@annually': '0 0 1 1 *', '@monthly': '0 0 1 * *', '@weekly': '0 0 * * 0',
  '@daily': '0 0 * * *', '@midnight': '0 0 * * *', '@hourly': '0 * * * *',
};

const unitsMs: Readonly<Record<string, number>> =
  { ns: 1e-6, us: 1e-3, 'µs': 1e-3, ms: 1, s: 1_000, m: 60_000, h: 3_600_000 };

/** What a field allows. `any`: it is a star, and says nothing. */
export interface CronField { readonly any: boolean; readonly values: ReadonlySet<number> }

export type Schedule =
  | { readonly everyMs: number }
  /** Minutes, hours, days of the month, months, days of the week. */
  | { readonly fields: readonly CronField[]; readonly isFixedTime?: boolean };

/**
 * Follows cron(8) instead of Kubernetes when the clocks change: a schedule whose minute and hour don't start with a star
 * names fixed times, and runs once for each.
 */
export function parseCrontab(text: string): Schedule {
  const schedule = parseSchedule(text);
  if ('everyMs' in schedule) return schedule;
  const minuteAndHour = (names[text] ?? text).trim().split(/\s+/).slice(0, 2);
  return { ...schedule, isFixedTime: !minuteAndHour.some((field) => /^[*?]/.test(field)) };
}

/** Of a text that `scheduleError` has nothing against. */
export function parseSchedule(text: string): Schedule {
  if (text.startsWith('@every ')) {
    const parts = [...text.slice(7).matchAll(/([0-9.]+)(ns|us|\u00b5s|ms|s|m|h)/g)];
    const ms = parts.reduce((sum, [, count, unit = '']) => sum + Number(count) * (unitsMs[unit] ?? 0), 0);
    // Whole seconds, and one at least.
    return { everyMs: Math.max(1_000, Math.floor(ms / 1_000) * 1_000) };
  }
  const fields = (names[text] ?? text).trim().split(/\s+/);
  return { fields: bounds.map((bound, i) => fieldOf(fields[i] ?? '*', bound)) };
}

function fieldOf(text: string, bound: Bound): CronField {
  const values = new Set<number>();
  let any = false;
  for (const part of text.split(',').filter((each) => each !== '')) {
    const range = rangeOf(part, bound);
    if (typeof range === 'string') continue;
    for (let at = range.start; at <= range.end; at += range.by) values.add(at);
    any ||= range.any && range.by === 1;
  }
  return { any, values };
}

interface Bound { readonly min: number; readonly max: number; readonly words: readonly string[] }

const bounds: readonly Bound[] = [
  { min: 0, max: 59, words: [] },
  { min: 0, max: 23, words: [] },
  { min: 1, max: 31, words: [] },
  {
    min: 1, max: 12,
    words: ['jan', 'feb', 'mar', 'apr', 'may', 'jun', 'jul', 'aug', 'sep', 'oct', 'nov', 'dec'],
  },
  { min: 0, max: 6, words: ['sun', 'mon', 'tue', 'wed', 'thu', 'fri', 'sat'] },
];

/** What is wrong with the schedule, or null. */
export function scheduleError(schedule: string): string | null {
  if (schedule.startsWith('@')) {
    if (schedule in names || /^@every ([0-9]+(\.[0-9]+)?(ns|us|\u00b5s|ms|s|m|h))+$/.test(schedule)) {
      return null;
    }
    return schedule.startsWith('@every ')
      ? `failed to parse duration ${schedule}: time: invalid duration "${schedule.slice(7)}"`
      : `unrecognized descriptor: ${schedule}`;
  }
  const fields = schedule.trim().split(/\s+/);
  if (fields.length !== 5) return `expected exactly 5 fields, found ${fields.length}: [${fields.join(' ')}]`;
  for (const [i, field] of fields.entries()) {
    const bound = bounds[i];
    for (const range of bound === undefined ? [] : field.split(',').filter((part) => part !== '')) {
      const found = rangeOf(range, bound as Bound);
      if (typeof found === 'string') return found;
    }
  }
  return null;
}

interface Range { readonly start: number; readonly end: number; readonly by: number; readonly any: boolean }

/** A text: what is wrong with it. */
function rangeOf(text: string, bound: Bound): Range | string {
  const [range = '', step, ...more] = text.split('/'), ends = range.split('-');
  const any = range === '*' || range === '?';
  if (ends.length > 2) return `too many hyphens: ${text}`;
  if (more.length > 0) return `too many slashes: ${text}`;
  const start = any ? bound.min : numberOf(ends[0] ?? '', bound);
  if (typeof start === 'string') return start;
  const single = ends.length === 1 && step === undefined && !any;
  const end = ends.length === 2 ? numberOf(ends[1] ?? '', bound) : single ? start : bound.max;
  if (typeof end === 'string') return end;
  const by = step === undefined ? 1 : plainNumber(step);
  if (typeof by === 'string') return by;
  if (start < bound.min) return `beginning of range (${start}) below minimum (${bound.min}): ${text}`;
  if (end > bound.max) return `end of range (${end}) above maximum (${bound.max}): ${text}`;
  if (start > end) return `beginning of range (${start}) beyond end of range (${end}): ${text}`;
  return by === 0 ? `step of range should be a positive number: ${text}` : { start, end, by, any };
}

function numberOf(text: string, { words, min }: Bound): number | string {
  const word = words.indexOf(text.toLowerCase());
  return word < 0 ? plainNumber(text) : word + min;
}

function plainNumber(text: string): number | string {
  if (/^\+?[0-9]{1,9}$/.test(text)) return Number(text);
  if (/^-[0-9]{1,9}$/.test(text)) return `negative number (${Number(text)}) not allowed: ${text}`;
  return `failed to parse int from ${text}: strconv.Atoi: parsing ${JSON.stringify(text)}: invalid syntax`;
}

/** The zone that a CronJob's `timeZone` names, or null if it is unknown. */
export function cronZone(name = 'UTC'): TimeZone | null {
  const fixedMs = zoneMs(name);
  return fixedMs === null ? timeZoneNamed(name) : fixedZone(fixedMs);
}

/** The offset of `Etc/GMT±N`, or of UTC under any of its names and in any case. Null for all other zones. */
export function zoneMs(name: string): number | null {
  if (/^(Etc\/)?(UTC|UCT|GMT|GMT[+-]?0|Zulu|Universal|Greenwich)$/i.test(name)) return 0;
  // West of Greenwich is positive in these names.
  const [, sign, hours] = /^Etc\/GMT([+-])(1[0-4]|[1-9])$/.exec(name) ?? [];
  if (hours === undefined || (sign === '+' && Number(hours) > 12)) return null;
  return (sign === '+' ? -1 : 1) * Number(hours) * 3_600_000;
}
