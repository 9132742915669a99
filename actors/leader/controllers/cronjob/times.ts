// When a schedule is due, in UTC. Source: crontab(5), and "CronJob: Schedule syntax" in Kubernetes'
// documentation. What always holds: where both a day of the month and one of the week are named, either does.

import type { CronField, Schedule } from '../../../../cluster/api/resources/shared/cron.ts';

const minuteMs = 60_000, dayMs = 86_400_000;
/** The 29th of February comes after eight years at the latest; what is later never comes. */
const daysMax = 8 * 366;

/** The first time after `ms`; null: there is none. `@every` counts from `ms`. */
export function timeAfter(schedule: Schedule, ms: number): number | null {
  if ('everyMs' in schedule) return Math.floor(ms / 1_000) * 1_000 + schedule.everyMs;
  return find(schedule.fields, Math.floor(ms / minuteMs) * minuteMs + minuteMs, 1);
}

/** The last time that is after `afterMs` and not after `ms`; null: there was none. */
export function timeUpTo(schedule: Schedule, afterMs: number, ms: number): number | null {
  if ('everyMs' in schedule) {
    const first = timeAfter(schedule, afterMs) ?? Infinity;
    return first > ms ? null : first + Math.floor((ms - first) / schedule.everyMs) * schedule.everyMs;
  }
  const last = find(schedule.fields, Math.floor(ms / minuteMs) * minuteMs, -1);
  return last !== null && last > afterMs ? last : null;
}

/** From this very minute on, forwards or backwards. */
function find(fields: readonly CronField[], fromMs: number, step: 1 | -1): number | null {
  const [minutes, hours] = fields.map(({ values }) => [...values].sort((a, b) => (a - b) * step));
  const midnight = Math.floor(fromMs / dayMs) * dayMs;
  for (let day = 0; day < daysMax; day += 1) {
    const dayAt = midnight + day * step * dayMs;
    if (!isDay(fields, new Date(dayAt))) continue;
    for (const hour of hours ?? []) {
      for (const minute of minutes ?? []) {
        const at = dayAt + (hour * 60 + minute) * minuteMs;
        if ((at - fromMs) * step >= 0) return at;
      }
    }
  }
  return null;
}

function isDay(fields: readonly CronField[], date: Date): boolean {
  const [, , ofMonth, months, ofWeek] = fields;
  if (months?.values.has(date.getUTCMonth() + 1) !== true) return false;
  const month = ofMonth?.values.has(date.getUTCDate()) === true;
  const week = ofWeek?.values.has(date.getUTCDay()) === true;
  return ofMonth?.any === true || ofWeek?.any === true ? month && week : month || week;
}
