// Runs `shoal rehearse` for the dashboard, one at a time, and keeps the last result.

import { execFile } from 'node:child_process';
import type { ChildProcess } from 'node:child_process';
import { dashboardLimits } from '../../cluster/limits/dashboard.ts';
import type { RehearsalRun } from '../../cluster/protocol/dashboard.ts';

export interface Rehearsals {
  start(withFixes: boolean): void;
  cancel(): void;
  status(): RehearsalRun;
  /** The JSON of the last rehearsal that finished. */
  result(): string | null;
}

/** `command` makes Node print a rehearsal as JSON. */
export function createRehearsals(command: readonly string[]): Rehearsals {
  let running: ChildProcess | null = null;
  let last: { readonly json: string; readonly atMs: number } | null = null;
  let error: string | null = null;

  function start(withFixes: boolean): void {
    if (running !== null) return;
    error = null;
    const args = withFixes ? command : [...command, '--no-fixes'];
    const options = { maxBuffer: dashboardLimits.rehearsalBytesMax };
    const child = execFile(process.execPath, args, options, (failure, json, stderr) => {
      if (running !== child) return;
      running = null;
      // Exit code 1 means that a weakness was found.
      if (json !== '' && (failure === null || failure.code === 1)) last = { json, atMs: Date.now() };
      else error = stderr.trim() || (failure?.message ?? 'shoal rehearse printed nothing');
    });
    running = child;
  }

  return {
    start,
    cancel() {
      running?.kill();
      running = null;
    },
    status: () => ({ running: running !== null, finishedMs: last?.atMs ?? null, error }),
    result: () => last?.json ?? null,
  };
}
