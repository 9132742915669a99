// The port for volume tasks. Each session is a process (tasks/main.ts) that cleans up and exits when its input ends,
// and so also when the peer dies. A lock keeps the next session waiting until it has.

import { spawn } from 'node:child_process';
import { extname, join } from 'node:path';
import { createInterface } from 'node:readline';
import { setTimeout as sleep } from 'node:timers/promises';
import { volumeTaskLimits } from '../../cluster/limits/volume-tasks.ts';
import type { HostEvent } from '../../cluster/ports.ts';
import type { Thresholds } from '../../cluster/ports/pressure.ts';
import { mainSession } from '../../cluster/ports/volume-tasks.ts';
import type { TaskCall, TaskReply, VolumeTasksPort } from '../../cluster/ports/volume-tasks.ts';
import { toolEnvironment } from '../host/launcher.ts';
import { clockOffsetVariable, earlierClockOffsetMs } from './clock-steps.ts';
import { sessionSuffix, sessionsWithScratch } from './task-scratch.ts';
import { guardThaw } from './thaw-guard.ts';
import type { TaskProgress } from '../../cluster/objects/records/backups/task-progress.ts';
import { erasableEvents, heldReserve } from '../host/reserve-size.ts';
import type { HeldReserve } from '../host/reserve-size.ts';

export interface VolumeTasksOptions {
  /** The peer's directory. */
  readonly dir: string;
  /** The node's eviction thresholds. */
  readonly thresholds?: Thresholds | undefined;
  /** The processes of a container, for pausing it. */
  pidsOf(container: string): readonly number[];
  deliver(event: HostEvent<'volumeTasks'>): void;
}

/** The processes of each container to pause. */
export type Pids = readonly (readonly number[])[];

export interface SessionRequest {
  readonly call: TaskCall;
  readonly pids: Pids;
  readonly thresholds?: Thresholds | undefined;
  /** The room that the peer holds for the neighbours of a full disk. It counts as free. */
  readonly reserve?: HeldReserve | undefined;
  /** Only for the session of 0.11.0, which this peer starts between a rollback of the package and its own restart. */
  readonly isInteractive?: true;
}

/** One line of a session's input: a request, the answer to `wantsPids`, or a change of what counts as free. */
export type SessionInput = SessionRequest | { readonly pids: Pids } | { readonly newReserve: HeldReserve | null };

/** One line of a session's output. */
export type SessionOutput = TaskReply | { readonly progress: TaskProgress | null } | { readonly wantsPids: true };

const program = join(import.meta.dirname, 'tasks', `main${extname(import.meta.filename)}`);

export function createVolumeTasks({ dir, thresholds, pidsOf, deliver }: VolumeTasksOptions): VolumeTasksPort {
  const sessions = new Map<number, Session>();
  /** The sessions that may still be deleting their copies. */
  const ending = new Set<Session>();

  function end(session: Session): void {
    ending.add(session);
    session.end();
    void session.closed.then(() => ending.delete(session));
  }

  /** The main session takes the claims in turn after a joint snapshot, and needs the room that its copies had. */
  function start(id: number): Session {
    if (id !== mainSession || ending.size === 0) return startSession(dir, id);
    const cleanedUp = Promise.all([...ending].map(({ closed }) => closed));
    return startSession(dir, id, Promise.race([cleanedUp, sleep(volumeTaskLimits.cleanupMsMax, null, { ref: false })]));
  }

  // A session's end also resumes what an earlier one has paused, and removes what it has left.
  for (const id of sessionsWithScratch(dir)) end(startSession(dir, id));
  return {
    call(op, call, id = mainSession) {
      const findPids = (): Pids => containersToPause(call).map(pidsOf);
      const session = sessions.get(id) ?? start(id);
      sessions.set(id, session);
      session.send(
        { call, pids: findPids(), thresholds, reserve: heldReserve(), isInteractive: true },
        findPids,
        (event) => deliver({ type: 'host', port: 'volumeTasks', op, event }),
      );
    },
    end(id = mainSession) {
      const session = sessions.get(id);
      if (session !== undefined) end(session);
      sessions.delete(id);
    },
    progress: (id) => sessions.get(id)?.progress() ?? null,
    isBeforePause: (id) => sessions.get(id)?.isBeforePause() ?? false,
    guardThaw: (volumes, hooksMs) => guardThaw(dir, volumes, hooksMs),
  };
}

function containersToPause(call: TaskCall): readonly string[] {
  if (call.call === 'pause') return call.containers;
  if (call.call !== 'capture' || call.source.kind !== 'local') return [];
  return call.source.pauseMsMax > 0 ? call.source.containers : [];
}

interface Session {
  send(request: SessionRequest, findPids: () => Pids, done: (reply: TaskReply) => void): void;
  progress(): TaskProgress | null;
  isBeforePause(): boolean;
  end(): void;
  /** Resolves when its process has exited. */
  readonly closed: Promise<void>;
}

/** Requests are held back until `ready`. */
function startSession(dir: string, id: number, ready: Promise<unknown> = Promise.resolve()): Session {
  const { NODE_OPTIONS: _options, ...env } = toolEnvironment();
  const command = [
    join(dir, 'runtime', `volume-tasks${sessionSuffix(id)}.lock`),
    process.execPath,
    '--disable-warning=ExperimentalWarning',
    program,
    dir,
    String(id),
  ];
  env[clockOffsetVariable] = String(earlierClockOffsetMs());
  const child = spawn('flock', command, { cwd: '/', env, detached: true });
  let pending: { pids: Pids; findPids(): Pids; done(reply: TaskReply): void } | null = null;
  let progress: TaskProgress | null = null;
  let hasWorked = false;
  let hasAskedForPids = false;
  let errors = '',
    failure: string | null = null;

  function reply(result: TaskReply): void {
    const done = pending?.done;
    pending = null;
    progress = null;
    done?.(result);
  }

  function currentPids(): Pids {
    if (pending === null) return [];
    try {
      pending.pids = pending.findPids();
    } catch {
      // The peer may be out of file descriptors. The last known processes and their children must do.
    }
    return pending.pids;
  }

  const write = (input: SessionInput): void => void child.stdin.write(`${JSON.stringify(input)}\n`);

  function tellPids(): void {
    hasAskedForPids = true;
    write({ pids: currentPids() });
  }

  function tellReserve(): void {
    if (pending !== null) void ready.then(() => write({ newReserve: heldReserve() ?? null }));
  }

  erasableEvents.on('change', tellReserve);
  child.stdin.on('error', () => {});
  child.stderr.on('data', (chunk: Buffer) => {
    errors = (errors + chunk.toString()).slice(-volumeTaskLimits.messageCharsMax);
  });
  createInterface({ input: child.stdout }).on('line', (line) => {
    const output = JSON.parse(line) as SessionOutput;
    if ('progress' in output) progress = output.progress;
    else if ('wantsPids' in output) tellPids();
    else reply(output);
  });
  child.on('error', () => {
    failure = 'this needs Linux and flock; install the package util-linux';
  });
  child.on('close', () => {
    erasableEvents.off('change', tellReserve);
    // A session that was killed could not resume what it had paused.
    for (const pid of currentPids().flat()) resume(pid);
    // Nor could it drop its snapshot, which would keep growing.
    if (hasWorked && child.exitCode !== 0) startSession(dir, id).end();
    failure ??= `the helper process has ended: ${errors.trim() || 'it was killed'}`;
    reply({ ok: false, message: failure });
  });
  child.unref();
  return {
    send(request, findPids, done) {
      pending = { pids: request.pids, findPids, done };
      hasWorked = true;
      hasAskedForPids = false;
      if (failure === null) void ready.then(() => write(request));
      else setImmediate(reply, { ok: false, message: failure });
    },
    progress: () => progress,
    isBeforePause: () => pending !== null && !hasAskedForPids,
    end: () => void child.stdin.end(),
    closed: new Promise((resolve) => child.on('close', () => resolve())),
  };
}

function resume(pid: number): void {
  try {
    process.kill(pid, 'SIGCONT');
  } catch {
    // It has exited.
  }
}
