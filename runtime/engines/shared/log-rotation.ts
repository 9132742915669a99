// Rotates a container's log file.

import { spawnSync } from 'node:child_process';
import { closeSync, mkdirSync, openSync, renameSync, rmSync, statSync } from 'node:fs';
import { join } from 'node:path';
import { containerLogLimits } from '../../../cluster/limits/container-logs.ts';
import { hostArchitecture } from '../../host/architecture.ts';
import { replaceFile } from '../../host/replace-file.ts';
import { messageOf } from './errors.ts';
import { exchangeProgram } from './exchange.ts';

export type OnFallback = (cause: string) => void;

/**
 * Moves the log to `PATH.1` and puts an empty file in its place, in one step. A collector looks for the new file as soon
 * as it sees the rename. If there is none, Fluent Bit looks again only a minute later, and loses what has been rotated
 * away by then.
 *
 * The program that does this is kept in `programDir`. Without one where it can run, or on a file system that can't
 * swap files, the rotation takes two steps, and `onFallback` is told why.
 */
export function rotateLog(path: string, programDir?: string, onFallback?: OnFallback): void {
  const older = `${path}.1`,
    { ino } = statSync(path, { bigint: true });
  let cause = "this system can't swap two files";
  try {
    const program = programDir === undefined ? null : installExchange(programDir);
    rmSync(older, { force: true });
    createEmpty(older);
    const run =
      program === null
        ? null
        : spawnSync(program, [path, older], { stdio: 'ignore', timeout: containerLogLimits.exchangeMs });
    if (run?.error !== undefined) cause = `can't run ${program} (${(run.error as NodeJS.ErrnoException).code})`;
  } catch (error) {
    // A full disk gets here, and must not keep the log from being rotated.
    cause = messageOf(error);
  }
  // The exit status can't tell: the program may have been killed after the swap.
  if (statSync(path, { bigint: true }).ino !== ino) return;
  renameSync(path, older);
  createEmpty(path);
  onFallback?.(cause);
}

/** Logs only the first fallback, since a busy container causes one every few seconds. */
export function warnOfFallback(log: (line: string) => void): OnFallback {
  let hasWarned = false;
  return (cause) => {
    if (!hasWarned)
      log(`warning: container logs are rotated in two steps, so a log collector may miss lines: ${cause}`);
    hasWarned = true;
  };
}

/** Returns the program's path, or null if it was not built for this machine. */
function installExchange(dir: string): string | null {
  const base64 = exchangeProgram[hostArchitecture()];
  if (process.platform !== 'linux' || base64 === undefined) return null;
  const path = join(dir, 'exchange');
  mkdirSync(dir, { recursive: true });
  replaceFile(path, Buffer.from(base64, 'base64'), { mode: 0o755, durable: false });
  return path;
}

const createEmpty = (path: string): void => closeSync(openSync(path, 'a', 0o640));
