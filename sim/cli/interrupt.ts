// Ctrl-C and SIGTERM, as from `timeout` or a CI system, for commands that first save what they have found.

import { constants } from 'node:os';

const stopSignals = ['SIGINT', 'SIGTERM'] as const;
export type StopSignal = (typeof stopSignals)[number];

/** A signal to the whole process group arrives twice, because `shoal` passes it on. */
const echoMs = 500;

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
    // The exit code of an interrupted command names its signal, as in a shell.
    process.once('exit', (code) => {
      if (code === exitCodeOf('SIGINT')) process.exitCode = exitCodeOf(signal);
    });
    handle(signal);
  }
  for (const signal of stopSignals) process.on(signal, listen);
  return stop;
}

const exitCodeOf = (signal: StopSignal): number => 128 + constants.signals[signal];
