// Decides which scheduled backups to remove.

import type { KeptPeriods } from '../objects/records/backups/backup-record.ts';

/** The ids of a backup's snapshots. */
export interface BackupParts extends Dated {
  /** Null if the backup broke off before it saved the state. */
  readonly state: string | null;
  readonly volumes: ReadonlyMap<string, string>;
  readonly parts: readonly string[];
}

interface Dated {
  readonly isComplete: boolean;
  /** When the backup began. */
  readonly atMs?: number;
}

const hourMs = 3_600_000;
const periodMs = { keepHourly: hourMs, keepDaily: 24 * hourMs, keepWeekly: 7 * 24 * hourMs } as const;
const periodNames = Object.keys(periodMs) as (keyof KeptPeriods)[];
/** Periods are counted from 5 January 1970 in UTC, so that weeks begin on Mondays. */
const firstMondayMs = 4 * 24 * hourMs;

/** Picks the `keepHourly`, `keepDaily` and `keepWeekly` settings that are set and not zero. */
export const periodsOf = (settings: KeptPeriods): KeptPeriods =>
  Object.fromEntries(periodNames.filter((name) => settings[name]).map((name) => [name, settings[name]]));

/**
 * The newest backup of each retained hour, day and week. As in restic, periods without a backup don't count, so an
 * outage never makes backups expire.
 */
function lastOfPeriods<T extends Dated>(newestFirst: readonly T[], periods: KeptPeriods): T[] {
  return periodNames.flatMap((name) => {
    const groups = Map.groupBy(newestFirst, ({ atMs = 0 }) => Math.floor((atMs - firstMondayMs) / periodMs[name]));
    return [...groups.values()].slice(0, periods[name] ?? 0).flatMap((group) => group.slice(0, 1));
  });
}

/**
 * The backups that are no longer kept. Only complete backups count towards `keep`, so failures never push them out. An
 * incomplete one is kept while it is among the newest `keep` of all, since it may have the best copy of the other
 * claims.
 */
export function expired<T extends Dated>(newestFirst: readonly T[], keep: number, periods: KeptPeriods = {}): T[] {
  const complete = newestFirst.filter((each) => each.isComplete);
  const kept = new Set([
    ...newestFirst.slice(0, keep),
    ...complete.slice(0, keep),
    ...lastOfPeriods(complete, periods),
  ]);
  return newestFirst.filter((backup) => !kept.has(backup));
}

/**
 * The ids of the snapshots to forget among one schedule's backups. Each volume keeps its newest snapshot, also after
 * its claim was deleted or its name went to another volume, and with it the state that describes it.
 * `inUse` are being restored, and may be abbreviated.
 */
export function expiredSnapshots(
  newestFirst: readonly BackupParts[],
  keep: number,
  inUse: readonly string[],
  periods: KeptPeriods = {},
): string[] {
  const restorable = newestFirst.filter(({ state }) => state !== null);
  const old = new Set(expired(restorable, keep, periods));
  const kept = new Set(restorable.filter((backup) => !old.has(backup)).flatMap(({ parts }) => parts));
  for (const backups of [newestFirst, restorable]) {
    const seen = new Set<string>();
    for (const { volumes, state } of backups) {
      for (const [volume, id] of volumes) {
        if (seen.has(volume)) continue;
        seen.add(volume);
        kept.add(id).add(state ?? id);
      }
    }
  }
  return newestFirst
    .flatMap(({ parts }) => parts)
    .filter((id) => !kept.has(id) && !inUse.some((used) => id.startsWith(used)));
}
