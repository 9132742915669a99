// Starts store.py, and judges from its reports how a store has come back from a fault.

import { existsSync, readFileSync } from 'node:fs';
import { join } from 'node:path';
import { until } from '../../until.ts';
import { asNobody } from '../volumes/database.ts';

/** `syncs` says whether the store, with its usual settings, syncs a write before it acknowledges it. */
export const stores = [
  { name: 'postgres', size: '256Mi', syncs: true },
  { name: 'mariadb', size: '256Mi', syncs: true },
  // Its last commit is undone if the removal of the rollback journal is lost.
  { name: 'sqlite', size: '32Mi', syncs: false },
  { name: 'valkey', size: '32Mi', syncs: false },
  { name: 'mongodb', size: '512Mi', syncs: false },
  { name: 'nats', size: '32Mi', syncs: false },
  { name: 'git', size: '256Mi', syncs: false },
  { name: 'etcd', size: '256Mi', syncs: true },
] as const;

export type Store = (typeof stores)[number];

interface Report {
  readonly event: 'started' | 'wrote' | 'unlocked' | 'failed';
  readonly atMs: number;
  readonly number?: number;
  readonly message?: string;
  readonly hasDataJournal?: boolean;
}

export interface Outcome {
  /** Why the store didn't come back, or null. */
  readonly failure: string | null;
  readonly hadStaleLocks: boolean;
  /** How long before the fault the oldest lost record was acknowledged. Null if none is lost. */
  readonly lostMs: number | null;
}

export const patienceMs = 600_000;

export function storeCommand(tools: string, { name }: Store, folder: string, reports: string): string[] {
  const python = [join(tools, 'bin/python'), join(import.meta.dirname, 'store.py')];
  return [...asNobody, 'env', `PATH=${tools}/bin:/usr/bin:/bin`, `HOME=${folder}`, ...python, name, folder, reports];
}

function reportsOf(reports: string, { name }: Store): Report[] {
  const path = join(reports, name);
  const lines = existsSync(path) ? readFileSync(path, 'utf8').split('\n').slice(0, -1) : [];
  return lines.map((line) => JSON.parse(line) as Report);
}

/** What the kernel said of the store's mount at its last start. */
export const hasDataJournal = (reports: string, store: Store): boolean | undefined =>
  reportsOf(reports, store).findLast(({ event }) => event === 'started')?.hasDataJournal;

/** Waits until each store has acknowledged a write from now on. */
export async function awaitWrites(reports: string): Promise<void> {
  const nowMs = Date.now();
  for (const store of stores) {
    const hasWritten = (): boolean =>
      reportsOf(reports, store).some(({ event, atMs }) => event === 'wrote' && atMs > nowMs);
    await until(`a write to ${store.name}`, hasWritten, patienceMs);
  }
}

/**
 * Waits until the store has started after `sinceMs`, and has taken a write. It should have the records that it had
 * acknowledged by `dataMs`. A second instance of the store reports to `laterReports`.
 */
export async function outcomeOf(
  reports: string,
  store: Store,
  dataMs: number,
  sinceMs = dataMs,
  laterReports = reports,
): Promise<Outcome> {
  function restart(): Report[] | false {
    const later = reportsOf(laterReports, store).filter(({ atMs }) => atMs > sinceMs);
    const first = later.findIndex(({ event }) => event !== 'wrote');
    return first >= 0 && later.slice(first).some(({ event }) => event === 'wrote') && later.slice(first);
  }
  const after = await until(`${store.name} to come back`, restart, patienceMs);
  const failure = after.find(({ event }) => event === 'failed')?.message ?? null;
  const kept = after.find(({ event }) => event === 'started')?.number ?? 0;

  const before = reportsOf(reports, store).filter(({ atMs }) => atMs <= dataMs);
  const lastRun = before.slice(before.findLastIndex(({ event }) => event === 'started'));
  const lost = lastRun.find(({ number = 0 }) => number > kept);
  return {
    failure,
    hadStaleLocks: after.some(({ event }) => event === 'unlocked'),
    lostMs: failure === null && lost !== undefined ? Math.round(dataMs - lost.atMs) : null,
  };
}
