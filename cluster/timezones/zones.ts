// IANA time zones by name. The data ships with Shoal (`npm run timezones`), so every leader and every simulation
// computes the same times, whatever the host has installed. A zone is decoded on first use.
// CronJobs and CEL expressions both use this data.

import data from './data.json' with { type: 'json' };
import { parseRule } from './rule.ts';
import type { Period, TimeZone } from './rule.ts';

const zones: Readonly<Record<string, string>> = data.zones;
/** At most one entry per name in the data. */
const decoded = new Map<string, TimeZone>();

/** Looks up a time zone. Null if there is no such zone. Names are case-sensitive. */
export function timeZoneNamed(name: string): TimeZone | null {
  const entry = Object.hasOwn(zones, name) ? zones[name] : undefined;
  if (entry === undefined) return null;
  if (!entry.includes('|')) return timeZoneNamed(entry);
  const zone = decoded.get(name) ?? decode(entry);
  decoded.set(name, zone);
  return zone;
}

/**
 * An entry is another zone's name, or `rule|offsets|periods`; the rule applies after the last period. A period is
 * one digit that indexes the offsets, then the time from the previous period's end (or 1970) to its own end.
 * Times are in seconds, and periods are written in base 36.
 */
function decode(entry: string): TimeZone {
  const [ruleText = '', offsetsText = '', periodsText = ''] = entry.split('|');
  const rule = parseRule(ruleText),
    offsets = offsetsText.split(' ');
  const periods: Period[] = [];
  for (const word of periodsText.match(/\S+/g) ?? []) {
    const fromMs = periods.at(-1)?.untilMs;
    periods.push({
      fromMs: fromMs ?? -Infinity,
      untilMs: (fromMs ?? 0) + parseInt(word.slice(1), 36) * 1000,
      offsetMs: Number(offsets[parseInt(word.charAt(0), 36)]) * 1000,
    });
  }
  const ruleFromMs = periods.at(-1)?.untilMs ?? -Infinity;
  return (ms) => {
    const past = periods.find(({ untilMs }) => ms < untilMs);
    if (past !== undefined) return past;
    const period = rule(ms);
    return { ...period, fromMs: Math.max(period.fromMs, ruleFromMs) };
  };
}
