// When a schedule is due in a time zone: whenever the local clock shows a matching time. So, as in Kubernetes, a
// time that daylight saving skips is not run, and a time that it repeats is run twice.

import type { Schedule } from '../../../../cluster/api/resources/shared/cron.ts';
import { rfc3339 } from '../../../../cluster/objects/values/time.ts';
import type { TimeZone } from '../../../../cluster/timezones/rule.ts';
import { timeAfter, timeUpTo } from './times.ts';

/** Enough for the eight years that can pass between leap days, with four clock changes in each. */
const periodsMax = 40;

/** The first time after `ms`, or null if there is none. */
export function localTimeAfter(schedule: Schedule, zone: TimeZone, ms: number): number | null {
  if ('everyMs' in schedule) return timeAfter(schedule, ms);
  for (let periods = 0, afterMs = ms; periods < periodsMax; periods++) {
    const { offsetMs, untilMs } = zone(afterMs + 1);
    const localMs = timeAfter(schedule, afterMs + offsetMs);
    if (localMs === null) return null;
    if (localMs - offsetMs < untilMs) return localMs - offsetMs;
    afterMs = untilMs - 1;
  }
  return null;
}

/** The last time after `afterMs` and not after `ms`, or null if there is none. */
export function localTimeUpTo(schedule: Schedule, zone: TimeZone, afterMs: number, ms: number): number | null {
  if ('everyMs' in schedule) return timeUpTo(schedule, afterMs, ms);
  for (let periods = 0, upToMs = ms; periods < periodsMax && upToMs > afterMs; periods++) {
    const { offsetMs, fromMs } = zone(upToMs);
    const localMs = timeUpTo(schedule, Math.max(afterMs, fromMs - 1) + offsetMs, upToMs + offsetMs);
    if (localMs !== null) return localMs - offsetMs;
    upToMs = fromMs - 1;
  }
  return null;
}

/** RFC 3339 with the zone's offset, such as `2026-07-01T09:00:00+02:00`. */
export function localTimestamp(zone: TimeZone, ms: number): string {
  const { offsetMs } = zone(ms);
  if (offsetMs === 0) return rfc3339(ms);
  const hoursAndMinutes = rfc3339(Math.abs(offsetMs)).slice(11, 16);
  return rfc3339(ms + offsetMs).replace('Z', `${offsetMs < 0 ? '-' : '+'}${hoursAndMinutes}`);
}
