// Keeps a watchdog process running, and waits for it to confirm what the peer has written.

import { spawn } from 'node:child_process';
import { extname, join } from 'node:path';
import { setTimeout as sleep } from 'node:timers/promises';
import { fencingLimits } from '../../../cluster/limits/fencing.ts';
import { isAlive } from '../../host/proc.ts';
import { bootMs, readHeartbeat } from './records.ts';

const program = join(import.meta.dirname, `main${extname(import.meta.filename)}`);

/** A shell restarts a watchdog that was killed, even while the peer is down. `$3` is the directory of records. */
const supervisor = 'until "$@"; do [ -d "$3" ] || exit; sleep 0.2; done';

/** Supervisors that one peer has running at a time, in case no watchdog ever answers. */
const supervisorsMax = 3;

/** Returns a function that resolves once a watchdog has read the records written by `writtenMs`. */
export function createLauncher(dir: string, signal: AbortSignal): (writtenMs: number) => Promise<void> {
  let supervisors = 0,
    launchedMs = -Infinity;

  let hasUpgraded = false;

  function launch(): void {
    // A slow start means that the host is short of CPU or memory, and further watchdogs would take more of both.
    const hasAnswered = (readHeartbeat(dir)?.roundMs ?? -Infinity) > launchedMs;
    const patienceMs = hasAnswered ? fencingLimits.watchdogSilenceMs : fencingLimits.watchdogTimeoutMs;
    const mayBeStarting = supervisors > 0 && bootMs() - launchedMs < patienceMs;
    if (mayBeStarting || supervisors >= supervisorsMax) return;
    const { NODE_OPTIONS: _options, ...env } = process.env;
    const child = spawn('/bin/sh', ['-c', supervisor, 'shoal-watchdog', process.execPath, program, dir], {
      cwd: '/',
      env,
      detached: true,
      stdio: 'ignore',
    });
    supervisors += 1;
    launchedMs = bootMs();
    // A failed spawn is followed by `close`, and shows as a missing heartbeat.
    child
      .on('error', () => {})
      .on('close', () => {
        supervisors -= 1;
      });
    child.unref();
  }

  return async (writtenMs) => {
    for (;;) {
      const nowMs = bootMs(),
        heartbeat = readHeartbeat(dir);
      // Replace a watchdog that is still running from an earlier release. It exits once it sees the new one's
      // heartbeat.
      if (heartbeat !== null && heartbeat.notesKills !== true && !hasUpgraded) {
        hasUpgraded = true;
        launch();
      }
      if (heartbeat !== null && heartbeat.roundMs > writtenMs) return;
      if (nowMs - writtenMs > fencingLimits.watchdogTimeoutMs) {
        throw new Error(`the watchdog does not start; run \`node ${program} ${dir}\` on the node to see why`);
      }
      const isWorking =
        heartbeat !== null &&
        isAlive(heartbeat.watchdog) &&
        nowMs - heartbeat.roundMs < fencingLimits.watchdogSilenceMs;
      if (!isWorking) launch();
      await sleep(fencingLimits.watchdogIntervalMs, undefined, { signal });
    }
  };
}
