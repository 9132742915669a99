// Reads the argument of `--before`.

import { parseTime } from '../../../cluster/objects/values/time.ts';
import { duration, WrongCall } from '../terminal/arguments.ts';

/** A duration counts back from now. A time must name its zone, since the user's and the cluster's may differ. */
export function parseMoment(given: string, nowMs: number): number {
  const text = given.trim();
  const withSeconds = text
    .toUpperCase()
    .replace(/^(.{10})[ T](\d\d:\d\d)(:\d\d)?/, (_, day, time, seconds = ':00') => `${day}T${time}${seconds}`);
  const ms = /^\d+[smhd]$/.test(text) ? nowMs - duration(text) : parseTime(withSeconds);
  if (ms === null || ms < 0)
    throw new WrongCall(
      'Expected a duration such as 90m, or a time with its zone, such as 2027-01-31T14:00Z or 2027-01-31T15:00+01:00.',
    );
  return ms;
}
