// Ctrl-C and SIGTERM, as from `timeout` or a CI system, for commands that first save what they have found.

import { constants } from 'node:os';

const stopSignals = ['SIGINT', 'SIGTERM'] as const;
export type StopSignal = (typeof stopSignals)[number];

/** A signal to the whole process group arrives twice, because `shoal` passes it on. */
const echoMs = 500;

let received: StopSignal = 'SIGINT';

/** A later signal quits at once. Returns a function that stops listening. */
export function onFirstInterrupt(handle: (signal: StopSignal) => void): () => void {
  let isInterrupted = false;
  function stop(): void {
    for (const signal of stopSignals) process.off(signal, listen);
  }
  function listen(signal: StopSignal): void {
    if (isInterrupted) return;
    isInterrupted = true;
    setTimeout(stop, echoMs).unref();
    received = signal;
    process.once('exit', (code) => void (process.exitCode = finalExitCode(code)));
    handle(signal);
  }
  for (const signal of stopSignals) process.on(signal, listen);
  return stop;
}

/** The exit code of an interrupted command names its signal, as in a shell. Other codes stay as they are. */
export const finalExitCode = (code: number): number => (code === exitCodeOf('SIGINT') ? exitCodeOf(received) : code);

const exitCodeOf = (signal: StopSignal): number => 128 + constants.signals[signal];
