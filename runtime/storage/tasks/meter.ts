// Measures a session's work: how far its step has got, and whether anything still happens. The programs' bytes come
// from the kernel's counters, because cp reports none, and restic only in some versions.

import { existsSync, readFileSync } from 'node:fs';
import type { TaskProgress } from '../../../cluster/objects/records/backups/task-progress.ts';
import { childrenOf } from './pause.ts';
import { progressText } from '../../../cluster/objects/records/backups/task-progress.ts';
import { volumeTaskLimits } from '../../../cluster/limits/volume-tasks.ts';

export interface Meter {
  begin(step: TaskProgress['step'], totalBytes: number): void;
  /** Records the step's finished bytes. Those of a program that still runs are added to them. */
  reach(doneBytes: number): void;
  /** Forgets the step, and counts the idle time from now. */
  reset(): void;
  read(): { readonly progress: TaskProgress | null; readonly idleMs: number };
}

export interface ProgramIo {
  readonly pid: number;
  readonly name: string;
  /** By system calls, so also from and to sockets. */
  readonly readBytes: number;
  readonly writtenBytes: number;
  readonly diskReadBytes: number;
  readonly diskWrittenBytes: number;
}

/** The program and the counter that measure each step. */
const gauges = {
  precopying: ['cp', 'diskWrittenBytes'],
  copying: ['cp', 'diskWrittenBytes'],
  uploading: ['restic', 'readBytes'],
  downloading: ['restic', 'writtenBytes'],
  verifying: ['restic', 'readBytes'],
} as const;

/** A program that only waits still moves a few bytes, for its timers and its lock. */
const noiseBytes = 256 * 1024;
/** The first bytes are mostly a program's start, and say nothing of its rate. */
const sampleBytes = 16 * 2 ** 20;

export function createMeter(nowMs = (): number => performance.now(), programsNow = runningPrograms): Meter {
  let current: Omit<TaskProgress, 'leftMs'> | null = null;
  let beganAtMs = 0;
  let baseBytes = 0;
  let activeAtMs = nowMs();
  let lastActivity = { pids: '', bytes: 0 };

  function begin(step: TaskProgress['step'], totalBytes: number): void {
    current = { step, doneBytes: 0, totalBytes };
    baseBytes = 0;
    beganAtMs = nowMs();
    activeAtMs = nowMs();
  }

  function noteActivity(programs: readonly ProgramIo[]): void {
    const pids = programs.map(({ pid }) => pid).join();
    const bytes = sum(programs.flatMap((io) => [io.readBytes, io.writtenBytes, io.diskReadBytes, io.diskWrittenBytes]));
    if (pids === lastActivity.pids && bytes - lastActivity.bytes < noiseBytes) return;
    lastActivity = { pids, bytes };
    activeAtMs = nowMs();
  }

  function measure(programs: readonly ProgramIo[]): TaskProgress | null {
    if (current === null) return null;
    const { step, totalBytes } = current;
    const doneBytes = Math.min(totalBytes, Math.max(current.doneBytes, baseBytes + gaugedBytes(step, programs)));
    current = { step, doneBytes, totalBytes };
    if (step === 'downloading' && doneBytes === totalBytes) {
      // The same restic process now reads the files back.
      begin('verifying', totalBytes);
      baseBytes = -gaugedBytes('verifying', programs);
    }
    const hasRate = doneBytes > Math.min(sampleBytes, totalBytes / 10);
    const leftMs = hasRate ? Math.round(((nowMs() - beganAtMs) * (totalBytes - doneBytes)) / doneBytes) : null;
    return { step, doneBytes, totalBytes, leftMs };
  }

  return {
    begin,
    reach(doneBytes) {
      if (doneBytes > baseBytes) activeAtMs = nowMs();
      baseBytes = doneBytes;
    },
    reset() {
      current = null;
      activeAtMs = nowMs();
    },
    read() {
      const programs = programsNow();
      if (programs === null) return { progress: measure([]), idleMs: 0 };
      noteActivity(programs);
      return { progress: measure(programs), idleMs: nowMs() - activeAtMs };
    },
  };
}

/** Reports the work's progress, and rejects once it has stalled. It doesn't wait for that work, which may never end. */
export function whileProgressing<T>(
  work: Promise<T>,
  meter: Meter,
  report: (progress: TaskProgress | null) => void,
): Promise<T> {
  const { meterMs, stallMsMax } = volumeTaskLimits;
  const stall = Promise.withResolvers<never>();
  const timer = setInterval(() => {
    const { progress, idleMs } = meter.read();
    if (idleMs < stallMsMax) return report(progress);
    const where = progress === null ? '' : ` (${progressText({ ...progress, leftMs: null })})`;
    stall.reject(
      new Error(`it made no progress for ${stallMsMax / 60_000} minutes${where}; check the disks and the network`),
    );
  }, meterMs);
  return Promise.race([work, stall.promise]).finally(() => clearInterval(timer));
}

const sum = (numbers: readonly number[]): number => numbers.reduce((total, each) => total + each, 0);

function gaugedBytes(step: TaskProgress['step'], programs: readonly ProgramIo[]): number {
  const [program, counter] = gauges[step];
  return sum(programs.filter(({ name }) => name === program).map((io) => io[counter]));
}

/** This process's descendants. Null if they can't be measured, as on a kernel that keeps no counters. */
function runningPrograms(): ProgramIo[] | null {
  if (!existsSync('/proc/self/io')) return null;
  try {
    const programs: ProgramIo[] = [];
    for (let pids = childrenOf(new Set([process.pid])); pids.length > 0; pids = childrenOf(new Set(pids)))
      programs.push(...pids.map(ioOf));
    return programs;
  } catch {
    // Usually one has just exited.
    return null;
  }
}

function ioOf(pid: number): ProgramIo {
  const text = readFileSync(`/proc/${pid}/io`, 'utf8');
  const counter = (name: string): number => Number(new RegExp(`^${name}: (\\d+)`, 'm').exec(text)?.[1] ?? 0);
  return {
    pid,
    name: readFileSync(`/proc/${pid}/comm`, 'utf8').trim(),
    readBytes: counter('rchar'),
    writtenBytes: counter('wchar'),
    diskReadBytes: counter('read_bytes'),
    diskWrittenBytes: counter('write_bytes'),
  };
}
