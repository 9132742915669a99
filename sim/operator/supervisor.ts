// Starts, kills and restarts an operator during one run, and keeps its output.

import { closeSync, openSync, writeSync } from 'node:fs';
import type { ProgramSpec } from '../scenario/load.ts';
import { operatorLimits } from '../serve/limits.ts';
import { startProgram } from '../serve/program.ts';
import type { Program } from '../serve/program.ts';
import { followOutput } from './output.ts';
import type { LoggedErrors } from './output.ts';

export interface Supervisor {
  start(): void;
  /** Kills it at once. Resolves when it is gone and its ports are free. */
  kill(): Promise<void>;
  isRunning(): boolean;
  isBusy(): boolean;
  /** Its exit status, once, if it has exited by itself. Throws `BadInput` if it could not be started. */
  takeExit(): number | null;
  /** The last lines that it printed. */
  tail(): string;
  errors(): LoggedErrors;
  /** Adds a line of the simulator's own to the log. */
  note(text: string): void;
  close(): Promise<void>;
}

export function createSupervisor(spec: ProgramSpec, kubeconfig: string, logFile: string): Supervisor {
  const { outputBytesMax } = operatorLimits;
  const output = followOutput();
  let log: number | null = openSync(logFile, 'w'),
    bytes = 0;
  let program: Program | null = null,
    gone = Promise.resolve();
  let ended: { readonly status: number } | { readonly error: unknown } | null = null;
  const note = (text: string): void => void (log !== null && writeSync(log, `=== shoal: ${text}\n`));

  function keep(data: Buffer): void {
    output.add(data.toString());
    if (log === null || bytes > outputBytesMax) return;
    bytes += writeSync(log, data);
    if (bytes > outputBytesMax) note(`the output is cut off after ${outputBytesMax / 2 ** 20} MiB`);
  }

  function kill(): Promise<void> {
    program?.kill();
    program = null;
    return gone;
  }

  return {
    kill,
    note,
    start() {
      const started = (program = startProgram(spec, kubeconfig, keep));
      output.restart();
      gone = started.exited
        .then(
          (status) => ({ status }),
          (error: unknown) => ({ error }),
        )
        .then((outcome) => {
          if (program !== started) return;
          program = null;
          ended = outcome;
        });
    },
    isRunning: () => program !== null,
    isBusy: () => program?.isBusy() ?? false,
    takeExit() {
      const outcome = ended;
      ended = null;
      if (outcome !== null && 'error' in outcome) throw outcome.error;
      return outcome?.status ?? null;
    },
    tail: output.tail,
    errors: output.errors,
    async close() {
      await kill();
      if (log !== null) closeSync(log);
      log = null;
    },
  };
}
