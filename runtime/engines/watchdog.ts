// The watchdog port: writes each order to a file that a separate process enforces (watchdog/main.ts).
// Nothing is started or written before the first order.

import { join, resolve } from 'node:path';
import { fencingLimits } from '../../cluster/limits/fencing.ts';
import type { ContainersPort, HostEvent } from '../../cluster/ports.ts';
import type { GuardOrder, WatchdogPort } from '../../cluster/ports/watchdog.ts';
import { createEnforcer } from './watchdog/enforcer.ts';
import { createLauncher } from './watchdog/launcher.ts';
import { mayKill, scanProcesses } from './watchdog/processes.ts';
import {
  bootMs,
  forgetKill,
  readRecord,
  readRecords,
  removeRecord,
  wasKilled,
  writeRecord,
} from './watchdog/records.ts';
import { capabilitiesOf } from '../../cluster/ports/engine-capabilities.ts';

export interface WatchdogOptions {
  /** The container runtime's name and directory. */
  readonly runtime: ContainersPort['name'];
  readonly runtimeDir: string;
  /** The PeerId. */
  readonly owner: string;
  /** The files that name the fronts of a replicated volume. */
  frontRecords?(handle: string): readonly string[];
  /** The clock that orders refer to. */
  nowMs(): number;
  deliver(event: HostEvent<'watchdog'>): void;
}

/** In memory where possible: a stalled disk is a likely reason for a lease to expire. */
export const watchdogDir = (runtimeDir: string, owner: string): string =>
  process.getuid?.() === 0 ? join('/run/shoal-fence', owner) : resolve(runtimeDir, 'fence');

const processDirOf = (runtime: ContainersPort['name'], runtimeDir: string): string | null =>
  capabilitiesOf(runtime).cgroupsById ? null : resolve(runtimeDir, 'containers');

/** Finds a container's processes as the watchdog does. */
export const containerProcesses =
  (runtime: ContainersPort['name'], runtimeDir: string) =>
  (id: string): readonly number[] =>
    scanProcesses()(id, processDirOf(runtime, runtimeDir));

/** `close` leaves the watchdog process running. */
export function createWatchdog(options: WatchdogOptions): WatchdogPort & { close(): void } {
  const dir = watchdogDir(options.runtimeDir, options.owner);
  const processDir = processDirOf(options.runtime, options.runtimeDir);
  const closed = new AbortController();
  const confirm = createLauncher(dir, closed.signal),
    enforce = createEnforcer(dir);
  let backupTimer: NodeJS.Timeout | undefined;

  async function guard({ podUid, renewed, sandboxes, containers, volumes = [], ...order }: GuardOrder): Promise<void> {
    if (process.platform !== 'linux') throw new Error('fenced failover needs Linux');
    if (processDir === null) sandboxes.forEach(requireKillable);
    // The boot clock is read first, so that a pause between the two readings makes the deadline earlier.
    const orderedMs = bootMs() + (order.deadlineMs - options.nowMs());
    const known = readRecord(dir, podUid);
    if (known === null) removeOldRecords(dir);
    const deadlineMs = (renewed ? Math.max : Math.min)(known?.deadlineMs ?? orderedMs, orderedMs);
    const fronts = volumes.flatMap((handle) => options.frontRecords?.(handle) ?? []);
    const ids = bounded([...new Set([...(known?.ids ?? []), ...sandboxes, ...containers])], processDir);
    // Delete the `ID.killed` files of containers that are about to start: the process runtime may reuse a container's
    // id.
    if (renewed) for (const id of containers) forgetKill(dir, id);
    writeRecord(dir, { podUid, deadlineMs, ids, processDir, fronts, writtenMs: bootMs() });
    for (const id of known?.ids ?? []) if (!ids.includes(id)) forgetKill(dir, id);
    backupTimer ??= setInterval(backUp, fencingLimits.killMarginMs / 2);
    await confirm(bootMs());
  }

  /** The peer enforces the deadlines too, in case the watchdog is stopped or can't be restarted. */
  function backUp(): void {
    try {
      if (enforce(bootMs())) return;
      clearInterval(backupTimer);
      backupTimer = undefined;
    } catch {
      // The next round tries again, and the next order reports the error.
    }
  }

  return {
    guard(op, order) {
      void guard(order)
        .then(
          () => null,
          (error: Error) => error.message,
        )
        .then((problem) => {
          if (!closed.signal.aborted) options.deliver({ type: 'host', port: 'watchdog', op, event: { problem } });
        });
    },
    hasKilled: (container) => wasKilled(dir, container),
    close() {
      closed.abort();
      clearInterval(backupTimer);
    },
  };
}

function requireKillable(sandbox: string): void {
  if (scanProcesses()(sandbox, null).some(mayKill)) return;
  throw new Error(
    "its sandbox has stopped, or this peer may not kill the sandbox's processes; " +
      'the peer must run as root, on the same host as the container engine',
  );
}

function bounded(ids: readonly string[], processDir: string | null): readonly string[] {
  const surplus = ids.length - fencingLimits.guardedIdsMax;
  if (surplus <= 0) return ids;
  const processes = scanProcesses();
  return ids.filter((id, position) => position >= surplus || processes(id, processDir).length > 0);
}

function removeOldRecords(dir: string): void {
  const old = readRecords(dir).filter(({ deadlineMs }) => bootMs() - deadlineMs > fencingLimits.recordRetentionMs);
  if (old.length === 0) return;
  const processes = scanProcesses();
  for (const { podUid, ids, processDir } of old) {
    if (ids.some((id) => processes(id, processDir).length > 0)) continue;
    for (const id of ids) forgetKill(dir, id);
    removeRecord(dir, podUid);
  }
}
