// When a schedule is due in a time zone: whenever the local clock shows a matching time. So, as in Kubernetes, a
// time that daylight saving skips is not run, and a time that it repeats is run twice. A crontab's fixed time runs once
// instead: at the change if it is skipped, and the first time if it is repeated.

import type { Schedule } from '../../../../cluster/api/resources/shared/cron.ts';
import { rfc3339 } from '../../../../cluster/objects/values/time.ts';
import type { TimeZone } from '../../../../cluster/objects/values/time-zones.ts';
import { timeAfter, timeUpTo } from './times.ts';

/** Enough for the eight years that can pass between leap days, with four clock changes in each. */
const periodsMax = 40;

/** The first time after `ms`, or null if there is none. */
export function localTimeAfter(schedule: Schedule, zone: TimeZone, ms: number): number | null {
  if ('everyMs' in schedule) return timeAfter(schedule, ms);
  for (let periods = 0, afterMs = ms; periods < periodsMax; periods++) {
    const { offsetMs, fromMs, untilMs } = zone(afterMs + 1);
    const localMs = timeAfter(schedule, localTimePassed(schedule, zone, fromMs, afterMs));
    if (localMs === null) return null;
    if (localMs - offsetMs < untilMs) return Math.max(fromMs, localMs - offsetMs);
    afterMs = untilMs - 1;
  }
  return null;
}

/** The last time after `afterMs` and not after `ms`, or null if there is none. */
export function localTimeUpTo(schedule: Schedule, zone: TimeZone, afterMs: number, ms: number): number | null {
  if ('everyMs' in schedule) return timeUpTo(schedule, afterMs, ms);
  for (let periods = 0, upToMs = ms; periods < periodsMax && upToMs > afterMs; periods++) {
    const { offsetMs, fromMs } = zone(upToMs);
    const localMs = timeUpTo(schedule, localTimePassed(schedule, zone, fromMs, afterMs), upToMs + offsetMs);
    if (localMs !== null) return Math.max(fromMs, localMs - offsetMs);
    upToMs = fromMs - 1;
  }
  return null;
}

/** The local time up to which nothing is due after `afterMs`, in the period that begins at `fromMs`. */
function localTimePassed(schedule: Schedule, zone: TimeZone, fromMs: number, afterMs: number): number {
  const { offsetMs } = zone(Math.max(afterMs, fromMs));
  const isFixedTime = 'fields' in schedule && schedule.isFixedTime === true;
  if (!isFixedTime || fromMs === -Infinity) return Math.max(afterMs, fromMs - 1) + offsetMs;
  const beforeChangeMs = fromMs - 1 + zone(fromMs - 1).offsetMs;
  return afterMs < fromMs ? beforeChangeMs : Math.max(beforeChangeMs, afterMs + offsetMs);
}

/** RFC 3339 with the zone's offset, such as `2026-07-01T09:00:00+02:00`. */
export function localTimestamp(zone: TimeZone, ms: number): string {
  const { offsetMs } = zone(ms);
  if (offsetMs === 0) return rfc3339(ms);
  const hoursAndMinutes = rfc3339(Math.abs(offsetMs)).slice(11, 16);
  return rfc3339(ms + offsetMs).replace('Z', `${offsetMs < 0 ? '-' : '+'}${hoursAndMinutes}`);
}
