// Evaluates a POSIX TZ string such as `CET-1CEST,M3.5.0,M10.5.0/3`, which describes a zone's future.

import { assert } from '../assert.ts';

/** From `fromMs` until just before `untilMs`, local time is `offsetMs` ahead of UTC. */
export interface Period {
  readonly fromMs: number;
  readonly untilMs: number;
  readonly offsetMs: number;
}

/** Gives the period that contains an instant. */
export type TimeZone = (ms: number) => Period;

const hourMs = 3_600_000,
  dayMs = 24 * hourMs;

export function parseRule(rule: string): TimeZone {
  const [offsets = '', start, end] = rule.split(',');
  const [, standard = '', daylight = ''] = offsets.split(/<[^>]*>|[A-Za-z]+/);
  // POSIX counts offsets westwards.
  const standardMs = 0 - clockMs(standard);
  if (start === undefined || end === undefined) return fixedZone(standardMs);
  const daylightMs = daylight === '' ? standardMs + hourMs : 0 - clockMs(daylight);
  const startIn = parseDate(start),
    endIn = parseDate(end);
  return (ms) => {
    const year = new Date(ms).getUTCFullYear();
    const changes = [year - 1, year, year + 1]
      .flatMap((each) => [
        { fromMs: startIn(each) - standardMs, offsetMs: daylightMs },
        { fromMs: endIn(each) - daylightMs, offsetMs: standardMs },
      ])
      .sort((a, b) => a.fromMs - b.fromMs);
    const last = changes.findLast(({ fromMs }) => fromMs <= ms),
      next = changes.find(({ fromMs }) => fromMs > ms);
    assert(last !== undefined && next !== undefined, `${rule} changes twice a year`);
    return { ...last, untilMs: next.fromMs };
  };
}

export const fixedZone =
  (offsetMs: number): TimeZone =>
  () => ({ fromMs: -Infinity, untilMs: Infinity, offsetMs });

/** Parses `[-]h[:mm[:ss]]`. */
function clockMs(text: string): number {
  const [hours = 0, minutes = 0, seconds = 0] = text.split(':').map((part) => Math.abs(Number(part)));
  return (text.startsWith('-') ? -1000 : 1000) * (hours * 3600 + minutes * 60 + seconds);
}

/** Parses `Mmonth.week.weekday[/time]` into its local time in a given year. Week 5 is the last week. */
function parseDate(text: string): (year: number) => number {
  assert(text.startsWith('M'), `unsupported date in a time zone rule: ${text}`);
  const [date = '', time = '2'] = text.slice(1).split('/');
  const [month = 1, week = 1, weekday = 0] = date.split('.').map(Number);
  return (year) => {
    const weekMs = week === 5 ? Date.UTC(year, month, -6) : Date.UTC(year, month - 1, 7 * week - 6);
    return weekMs + ((weekday - new Date(weekMs).getUTCDay() + 7) % 7) * dayMs + clockMs(time);
  };
}
