// The port for volume tasks. Each session is a process (tasks/main.ts) that cleans up and exits when its input ends,
// and so also when the peer dies. A lock keeps the next session waiting until it has.

import { spawn } from 'node:child_process';
import { extname, join } from 'node:path';
import { createInterface } from 'node:readline';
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
  /**
   * The peer understands lines other than the reply. One of 0.8.0 doesn't, and it starts this release's sessions from
   * the package's installation until its own restart.
   */
  readonly isInteractive?: boolean;
}

/** One line of a session's input: a request, or the answer to `wantsPids`. */
export type SessionInput = SessionRequest | { readonly pids: Pids };

/** One line of a session's output. */
export type SessionOutput = TaskReply | { readonly progress: TaskProgress | null } | { readonly wantsPids: true };

const program = join(import.meta.dirname, 'tasks', `main${extname(import.meta.filename)}`);

export function createVolumeTasks({ dir, thresholds, pidsOf, deliver }: VolumeTasksOptions): VolumeTasksPort {
  const sessions = new Map<number, Session>();
  // A session's end also resumes what an earlier one has paused, and removes what it has left.
  for (const id of sessionsWithScratch(dir)) startSession(dir, id).end();
  return {
    call(op, call, id = mainSession) {
      const findPids = (): Pids => containersToPause(call).map(pidsOf);
      const session = sessions.get(id) ?? startSession(dir, id);
      sessions.set(id, session);
      session.send({ call, pids: findPids(), thresholds, isInteractive: true }, findPids, (event) =>
        deliver({ type: 'host', port: 'volumeTasks', op, event }),
      );
    },
    end(id = mainSession) {
      sessions.get(id)?.end();
      sessions.delete(id);
    },
    progress: (id) => sessions.get(id)?.progress() ?? null,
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
  end(): void;
}

function startSession(dir: string, id: number): Session {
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

  child.stdin.on('error', () => {});
  child.stderr.on('data', (chunk: Buffer) => {
    errors = (errors + chunk.toString()).slice(-volumeTaskLimits.messageCharsMax);
  });
  createInterface({ input: child.stdout }).on('line', (line) => {
    const output = JSON.parse(line) as SessionOutput;
    if ('progress' in output) progress = output.progress;
    else if ('wantsPids' in output) write({ pids: currentPids() });
    else reply(output);
  });
  child.on('error', () => {
    failure = 'this needs Linux and flock; install the package util-linux';
  });
  child.on('close', () => {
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
      if (failure === null) write(request);
      else setImmediate(reply, { ok: false, message: failure });
    },
    progress: () => progress,
    end: () => void child.stdin.end(),
  };
}

function resume(pid: number): void {
  try {
    process.kill(pid, 'SIGCONT');
  } catch {
    // It has exited.
  }
}
