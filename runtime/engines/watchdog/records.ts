// The files through which a peer and its watchdog talk. Each is replaced atomically.
//
//     POD-UID.json   written by the peer: the pod's deadline, and what to kill
//     ID.killed      written by an enforcer before it kills a container; it is empty
//     heartbeat      written by the watchdog after each round

import { existsSync, mkdirSync, readdirSync, readFileSync, renameSync, rmSync, writeFileSync } from 'node:fs';
import { uptime } from 'node:os';
import { join } from 'node:path';
import { bootId } from '../../host/proc.ts';
import type { ProcessIdentity } from '../../host/proc.ts';

/** The clock of all times here. Every process reads the same one, nobody can set it, and it runs during suspend. */
export const bootMs = (): number => uptime() * 1000;

export interface PodRecord {
  readonly podUid: string;
  readonly deadlineMs: number;
  readonly writtenMs: number;
  /** Of its sandboxes and containers, oldest first. */
  readonly ids: readonly string[];
  /** Where the process runtime keeps its containers. Null for other runtimes. */
  readonly processDir: string | null;
  /** The files that name the fronts of its replicated volumes. */
  readonly fronts?: readonly string[];
}

export interface Heartbeat {
  readonly watchdog: ProcessIdentity;
  /** The watchdog has read every record written before this time. */
  readonly roundMs: number;
  /** Set by watchdogs that write `ID.killed` markers, which those before release 0.7.0 don't. */
  readonly notesKills?: true;
}

const boot = bootId();
const fileOf = (podUid: string): string => `${encodeURIComponent(podUid)}.json`;

export const readRecord = (dir: string, podUid: string): PodRecord | null => read(join(dir, fileOf(podUid)));
export const removeRecord = (dir: string, podUid: string): void => rmSync(join(dir, fileOf(podUid)), { force: true });
export const readHeartbeat = (dir: string): Heartbeat | null => read(join(dir, 'heartbeat'));
export const writeHeartbeat = (dir: string, heartbeat: Heartbeat): void => write(join(dir, 'heartbeat'), heartbeat);

const killFile = (dir: string, id: string): string => join(dir, `${encodeURIComponent(id)}.killed`);
export const wasKilled = (dir: string, id: string): boolean => existsSync(killFile(dir, id));
export const forgetKill = (dir: string, id: string): void => rmSync(killFile(dir, id), { force: true });

export function noteKill(dir: string, id: string): void {
  try {
    writeFileSync(killFile(dir, id), '');
  } catch {
    // Ignore the error: the container must be killed even without its `ID.killed` file. Its exit then looks like a
    // crash.
  }
}

export function writeRecord(dir: string, record: PodRecord): void {
  mkdirSync(dir, { recursive: true, mode: 0o700 });
  write(join(dir, fileOf(record.podUid)), record);
}

export function readRecords(dir: string): PodRecord[] {
  const names = unlessMissing(() => readdirSync(dir)) ?? [];
  return names.filter((name) => name.endsWith('.json')).flatMap((name) => read<PodRecord>(join(dir, name)) ?? []);
}

/**
 * The result of a file access. Null if the file, or the process that it describes, doesn't exist. Other errors must not
 * pass for that.
 */
export function unlessMissing<T>(access: () => T): T | null {
  try {
    return access();
  } catch (error) {
    if (['ENOENT', 'ESRCH'].includes((error as NodeJS.ErrnoException).code ?? '')) return null;
    throw error;
  }
}

/** A file from before a reboot is void, and may be torn. */
function read<T>(path: string): T | null {
  const [writtenIn, json] = unlessMissing(() => readFileSync(path, 'utf8'))?.split('\n') ?? [];
  return writtenIn === boot && json !== undefined ? (JSON.parse(json) as T) : null;
}

function write(path: string, value: object): void {
  const temporary = `${path}.${process.pid}`;
  writeFileSync(temporary, `${boot}\n${JSON.stringify(value)}\n`);
  renameSync(temporary, path);
}
