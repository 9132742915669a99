// Pauses containers with SIGSTOP, which works alike on every runtime, so that their files stand still.

import { readdirSync, readFileSync } from 'node:fs';
import { setTimeout as sleep } from 'node:timers/promises';
import { statFields } from '../../host/proc.ts';

const pollMs = 5;

/** Runs `work` once every thread has stopped, and resumes them whatever happens. `note` is told before each signal. */
export async function whilePaused(
  pids: readonly number[],
  signal: AbortSignal,
  work: () => Promise<unknown>,
  note: (pids: readonly number[]) => Promise<void> = async () => {},
): Promise<void> {
  const paused = new Set<number>();
  function resume(): void {
    // Children first, so that a shell doesn't find its job stopped.
    for (const pid of [...paused].sort((a, b) => b - a)) send(pid, 'SIGCONT');
    paused.clear();
  }
  signal.throwIfAborted();
  // The work may take a while to stop, and the pods don't wait for that.
  signal.addEventListener('abort', resume);
  try {
    // A process may fork before it stops, and a write that has begun finishes first.
    for (let running = new Set(pids); running.size > 0;) {
      // Parents first: one that is in vfork can't stop until its child has started its program.
      const next = [...running].filter((pid) => !running.has(parentOf(pid)));
      await note(next);
      signal.throwIfAborted();
      for (const pid of next) if (send(pid, 'SIGSTOP')) paused.add(pid);
      while (![...paused].every(hasStopped)) await sleep(pollMs, undefined, { signal });
      const left = [...running].filter((pid) => !next.includes(pid));
      running = new Set([...left, ...childrenOf(paused).filter((pid) => !paused.has(pid))]);
    }
    await work();
    signal.throwIfAborted();
    if (![...paused].every(hasStopped))
      throw new Error('something resumed the pod while its files were copied; try again');
  } finally {
    signal.removeEventListener('abort', resume);
    resume();
  }
}

/** Any other failure, such as a lack of file descriptors, says nothing about whether the process has stopped. */
const isGone = (error: unknown): boolean => ['ENOENT', 'ESRCH'].includes((error as NodeJS.ErrnoException).code ?? '');

function send(pid: number, signal: NodeJS.Signals): boolean {
  try {
    return process.kill(pid, signal);
  } catch (error) {
    if ((error as NodeJS.ErrnoException).code === 'ESRCH') return false;
    throw new Error("this peer may not pause the claim's pods; run it as root, or pass --max-pause 0s");
  }
}

/** The state and the parent's pid; empty if the process is gone. */
function statOf(path: string): string[] {
  try {
    const text = readFileSync(`${path}/stat`, 'utf8');
    return statFields(text).slice(0, 2);
  } catch (error) {
    if (!isGone(error)) throw error;
    return [];
  }
}

function hasStopped(pid: number): boolean {
  try {
    return readdirSync(`/proc/${pid}/task`).every((thread) =>
      'TtZX'.includes(statOf(`/proc/${pid}/task/${thread}`)[0] ?? 'X'),
    );
  } catch (error) {
    if (!isGone(error)) throw error;
    return true;
  }
}

const parentOf = (pid: number): number => Number(statOf(`/proc/${pid}`)[1]);

export const childrenOf = (parents: ReadonlySet<number>): number[] =>
  readdirSync('/proc')
    .filter((name) => /^\d+$/.test(name))
    .map(Number)
    .filter((pid) => parents.has(parentOf(pid)));
