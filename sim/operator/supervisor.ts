// Starts, kills and restarts an operator during one run, and keeps its output.

import { closeSync, openSync, writeSync } from 'node:fs';
import type { ProgramSpec } from '../scenario/file/load.ts';
import { operatorLimits } from '../serve/limits.ts';
import { startProgram } from '../serve/program.ts';
import type { Program } from '../serve/program.ts';
import { followOutput } from './output.ts';
import type { LoggedErrors } from './output.ts';

export interface Supervisor {
  start(): void;
  /** Starts a second instance, which is not restarted. It ends with the next `kill`. */
  startSecond(): void;
  hasSecond(): boolean;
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
  let second: Program | null = null;
  let secondGone: Promise<unknown> = Promise.resolve();
  let ended: { readonly status: number } | { readonly error: unknown } | null = null;
  const note = (text: string): void => void (log !== null && writeSync(log, `=== shoal: ${text}\n`));

  function keep(data: Buffer): void {
    output.add(data.toString());
    if (log === null || bytes > outputBytesMax) return;
    bytes += writeSync(log, data);
    if (bytes > outputBytesMax) note(`the output is cut off after ${outputBytesMax / 2 ** 20} MiB`);
  }

  async function kill(): Promise<void> {
    for (const each of [program, second]) each?.kill();
    program = null;
    await Promise.all([gone, secondGone]);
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
    startSecond() {
      second = startProgram(spec, kubeconfig, keep);
      secondGone = second.exited.catch(() => {}).then(() => (second = null));
    },
    hasSecond: () => second !== null,
    isRunning: () => program !== null,
    isBusy: () => [program, second].some((each) => each?.isBusy()),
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
