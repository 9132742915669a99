// Scheduled backups and their retention. The files' names are the only record, so a restart keeps the schedule.

import { mkdir, readdir, rm } from 'node:fs/promises';
import { join } from 'node:path';
import { single } from '../../../cluster/metrics.ts';
import type { Family } from '../../../cluster/metrics.ts';
import { partialSuffix } from './file.ts';

export interface ScheduleOptions {
  readonly dir: string;
  readonly intervalMs: number;
  readonly keep: number;
  /** Starts the name of each file. Other files in the directory are left alone. */
  readonly prefix: string;
  /** Whether `save` includes the contents of claims. */
  readonly hasContents?: boolean;
  save(path: string): Promise<unknown>;
  log(line: string): void;
}

export interface Schedule {
  /** Takes a backup if one is due. Never rejects. */
  check(nowMs: number): Promise<void>;
  metrics(): readonly Family[];
}

export function createSchedule({ dir, intervalMs, keep, prefix, hasContents, save, log }: ScheduleOptions): Schedule {
  let lastSuccessMs = 0,
    failures = 0,
    lastError = '',
    busy = false;
  const pathAt = (ms: number): string =>
    join(dir, `${prefix}${new Date(ms).toISOString().replace(/[-:]|\.\d+/g, '')}.backup`);
  /** A backup from the future was made under a wrong clock, and must not postpone the next one. */
  const isDue = (nowMs: number): boolean => nowMs < lastSuccessMs || nowMs - lastSuccessMs >= intervalMs;

  async function run(nowMs: number): Promise<void> {
    await mkdir(dir, { recursive: true, mode: 0o700 });
    const names = (await readdir(dir)).filter((name) => name.startsWith(prefix));
    const newestFirst = names
      .map((name) => timeIn(name.slice(prefix.length)))
      .filter((ms) => ms <= nowMs)
      .sort((a, b) => b - a);
    lastSuccessMs = newestFirst[0] ?? 0;
    if (!isDue(nowMs)) return;
    for (const name of names) if (name.endsWith(partialSuffix)) await rm(join(dir, name), { force: true });
    await save(pathAt(nowMs));
    lastSuccessMs = nowMs;
    log(`saved the backup ${pathAt(nowMs)} (${hasContents === true ? 'with' : 'without'} the contents of volumes)`);
    for (const ms of newestFirst.slice(keep - 1)) await rm(pathAt(ms), { force: true });
  }

  return {
    async check(nowMs) {
      if (busy || !isDue(nowMs)) return;
      busy = true;
      try {
        await run(nowMs);
        lastError = '';
      } catch (error) {
        const message = error instanceof Error ? error.message : String(error);
        if (message !== lastError) log(`warning: the scheduled backup failed and will be retried: ${message}`);
        lastError = message;
        failures += 1;
      }
      busy = false;
    },
    metrics: () => [
      single(
        'shoal_backup_last_success_timestamp_seconds',
        'gauge',
        'When the last scheduled backup began; 0 if never.',
        Math.floor(lastSuccessMs / 1000),
      ),
      single('shoal_backup_interval_seconds', 'gauge', 'Time between scheduled backups.', intervalMs / 1000),
      single('shoal_backup_failures_total', 'counter', 'Failed attempts at a scheduled backup.', failures),
    ],
  };
}

const stampedName = /^(\d{4})(\d\d)(\d\d)T(\d\d)(\d\d)(\d\d)Z\.backup$/;

/** NaN for any other name. */
const timeIn = (name: string): number =>
  stampedName.test(name) ? Date.parse(name.replace(stampedName, '$1-$2-$3T$4:$5:$6Z')) : NaN;
