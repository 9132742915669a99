// A session's pauses of pods. Each ends at its limit by this process's clock, and is recorded while it lasts, so that
// the next session can resume the pods if this one is killed together with its peer.

import { once } from 'node:events';
import { existsSync, readFileSync, rmSync } from 'node:fs';
import { appendFile, mkdir } from 'node:fs/promises';
import { join } from 'node:path';
import { identityOf, isAlive, send } from '../../host/proc.ts';
import type { Pids } from '../tasks.ts';
import { whilePaused } from './pause.ts';

export interface PodPause {
  /** Runs `work` while the pods are paused. Resolves with how long they were. */
  during(limit: PauseLimit, work: (bounded: AbortSignal) => Promise<unknown>): Promise<number>;
  /** Resolves once the pods have stopped. They stay paused until `end`, or until the limit. */
  begin(limit: PauseLimit): Promise<void>;
  /** Resolves with how long the pause took. Rejects unless it has lasted until now. */
  end(): Promise<number>;
  /** Resumes what a session that was killed has left paused. */
  recover(): void;
}

export interface PauseLimit {
  readonly findPids: () => Promise<Pids>;
  readonly pauseMsMax: number;
  /** The failure's message if the limit is reached. */
  readonly overdue: string;
}

export function createPodPause(scratch: string, signal: AbortSignal): PodPause {
  const record = join(scratch, 'processes.paused');
  let held: { readonly release: () => void; readonly ended: Promise<number> } | null = null;

  async function note(pids: readonly number[]): Promise<void> {
    if (pids.length === 0) return;
    await mkdir(scratch, { recursive: true, mode: 0o700 });
    await appendFile(record, pids.map((pid) => `${pid} ${identityOf(pid).start}\n`).join(''));
  }

  function recover(): void {
    if (!existsSync(record)) return;
    // Children first, so that a shell doesn't find its job stopped.
    const processes = readFileSync(record, 'utf8')
      .split('\n')
      .map((line) => line.split(' '))
      .map(([pid, start = '']) => ({ pid: Number(pid), start }))
      .sort((a, b) => b.pid - a.pid);
    for (const { pid } of processes.filter(isAlive)) send(pid, 'SIGCONT');
    rmSync(record);
  }

  const during: PodPause['during'] = async ({ findPids, pauseMsMax, overdue }, work) => {
    const pids = await findPids();
    const limit = pids.length === 0 ? null : AbortSignal.timeout(pauseMsMax);
    const bounded = AbortSignal.any([signal, ...(limit ? [limit] : [])]);
    const startMs = performance.now();
    try {
      await whilePaused(pids.flat(), bounded, () => work(bounded), note);
      return pids.length === 0 ? 0 : Math.round(performance.now() - startMs);
    } catch (error) {
      throw limit?.aborted === true ? new Error(overdue) : error;
    } finally {
      rmSync(record, { force: true });
    }
  };

  async function begin(limit: PauseLimit): Promise<void> {
    const stopped = Promise.withResolvers<void>();
    const released = Promise.withResolvers<void>();
    const ended = during(limit, async (bounded) => {
      bounded.throwIfAborted();
      stopped.resolve();
      await Promise.race([released.promise, once(bounded, 'abort')]);
    });
    held = { release: released.resolve, ended };
    await Promise.race([stopped.promise, ended]);
  }

  async function end(): Promise<number> {
    if (held === null) return 0;
    const { release, ended } = held;
    held = null;
    release();
    return ended;
  }

  return { during, begin, end, recover };
}
