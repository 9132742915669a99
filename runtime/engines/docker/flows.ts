// Exec, attach and port-forward on Docker: an exec of the engine, its attach, and a connection to the pod's
// address or, for what listens on the pod's own 127.0.0.1 alone, through a program in the pod's sandbox.
//
// What always holds: an exec whose client or whose peer went away is ended, as far as this peer may end it
// (see `end`): the engine has no call for that. It tells a program's number a moment after the program was
// started; a peer that is killed within that moment leaves it behind.

import { readFileSync } from 'node:fs';
import type { Duplex } from 'node:stream';
import { setTimeout as sleep } from 'node:timers/promises';
import type Dockerode from 'dockerode';
import { backoffMs } from '../../../actors/core/backoff.ts';
import { failedFlow } from '../../../cluster/flow.ts';
import type { FlowEnd, FlowTarget } from '../../../cluster/flow.ts';
import { limits } from '../../../cluster/limits.ts';
import type { ContainersEvent } from '../../../cluster/ports.ts';
import { unreachable } from '../../../cluster/assert.ts';
import { detachSoon } from '../../streams/flows/detach.ts';
import { connectionFlow, reach } from '../../streams/flows/dial.ts';
import type { OpenFlow } from '../../streams/flows/dial.ts';
import { createGuard } from '../../streams/flows/guard.ts';
import type { Guard } from '../../streams/flows/guard.ts';
import { give, read, readMultiplexed } from '../../streams/flows/pipe.ts';
import { createSizer } from '../../streams/flows/sizer.ts';
import type { Resize } from '../../streams/flows/sizer.ts';
import { createFlowTable, outletOf } from '../../streams/flows/table.ts';
import type { FlowTable, Opening as TableOpening, StartedCommand } from '../../streams/flows/table.ts';
import { sandboxFact } from './facts.ts';
import { messageOf, statusOf } from '../shared/errors.ts';
import { isInside } from '../shared/container-process.ts';
import { followCommand } from '../shared/engine-command.ts';
import { closeIfOrphaned } from './orphaned-exec.ts';

export type DockerFlows = FlowTable;

type ExecTarget = Extract<FlowTarget, { kind: 'exec' }>;
type AttachTarget = Extract<FlowTarget, { kind: 'attach' }>;

interface Opening extends TableOpening {
  readonly guard: Guard;
  readonly reachesPods: boolean;
}

export function createDockerFlows(
  docker: Dockerode, deliver: (event: ContainersEvent) => void, reachesPods = true,
): DockerFlows {
  const guard = createGuard();
  const flows = createFlowTable(deliver, (opening, target) => begin(docker, { ...opening, guard, reachesPods }, target),
    (error) => ({ message: messageOf(error), missing: statusOf(error) === 404 }));
  return {
    ...flows,
    closeAll() {
      flows.closeAll();
      guard.close();
    },
  };
}

function begin(docker: Dockerode, opening: Opening, target: FlowTarget): Promise<OpenFlow> {
  switch (target.kind) {
    case 'exec': return execute(docker, opening, target);
    case 'attach': return attach(docker, opening, target);
    case 'dial': return dial(docker, opening, target.sandbox, target.port);
    default: return unreachable(target);
  }
}

// ── exec ─────────────────────────────────────────────────────────────────────────────────────────────────

async function execute(docker: Dockerode, opening: Opening, target: ExecTarget): Promise<OpenFlow> {
  const { container, command, stdin, stdout, stderr, tty } = target;
  const exec = await docker.getContainer(container).exec({
    Cmd: [...command], AttachStdin: stdin, AttachStdout: stdout, AttachStderr: stderr && !tty, Tty: tty,
    ...tty ? { Env: ['TERM=xterm'] } : {},
  });
  const stream = await exec.start({ hijack: true, stdin: true, Tty: tty }) as Duplex;
  const running = watchProgram(docker, exec, container, opening);
  const outlet = outletOf(opening, stream);
  if (tty) read(stream, 'stdout', outlet);
  else readMultiplexed(stream, outlet);
  stream.on('close', () => {
    running.ended().then((code) => outlet.end({ type: 'exited', code }),
      (error: unknown) => outlet.end(failedFlow(messageOf(error))));
  });
  stream.on('end', () => stream.destroy());
  closeIfOrphaned(stream, docker.getContainer(container));
  return {
    input(given) {
      if (given.type === 'data') give(opening.flow, stdin ? stream : null, given.data, opening.deliver);
      else if (given.type === 'eof') stream.end();
      else running.resize(given.columns, given.rows);
    },
    credit: (bytes) => outlet.credit(bytes),
    close() {
      outlet.close();
      stream.destroy();
      running.kill();
    },
  };
}

interface Program {
  /** Its exit code, once its output has ended. */
  ended(): Promise<number>;
  readonly resize: Resize;
  kill(): void;
}

/** The engine tells a program's number, and takes its size, a moment after it was started. */
const startedTries = 100, startedTryMs = 20, startedTryMsMax = 160;

function watchProgram(docker: Dockerode, exec: Dockerode.Exec, container: string, { guard, onStart }: Opening): Program {
  const started = inspectUntil(exec, hasStarted, 'the container runtime did not start the program');
  const pid = started.then(({ Running: running, Pid: number }) => running ? number : 0);
  started.then((info) => { if (!neverRan(info)) onStart?.(follow(docker, exec, container, info.Pid)); }, () => undefined);
  pid.then((number) => { if (number > 0 && isInside(number, container)) guard.add(number); },
    () => undefined);
  async function ended(): Promise<number> {
    const number = await pid.catch(() => 0);
    for (let tries = 0; ; tries += 1) {
      const info = await exec.inspect(), { Running: running, ExitCode: code } = info;
      if (running && tries < startedTries) {
        await sleep(startedTryMs);
        continue;
      }
      if (number > 0) guard.remove(number);
      // A connection that broke leaves it running.
      if (running) throw new Error('the container runtime closed the connection to the program');
      // A user gets the engine's exit code, but a probe must not take it for the command's.
      if (onStart !== undefined && neverRan(info)) throw new Error('the command could not be started');
      return code ?? 0;
    }
  }
  const resize = createSizer(async (columns, rows) => {
    await pid;
    await exec.resize({ w: columns, h: rows });
  });
  return {
    ended, resize,
    kill() { end(docker, pid, container, guard).catch(() => undefined); },
  };
}

function follow(docker: Dockerode, exec: Dockerode.Exec, container: string, pid: number): StartedCommand {
  return followCommand({
    pid,
    container,
    isLocal: async () => isInside((await docker.getContainer(container).inspect()).State.Pid, container),
    hasExited: async () => !(await exec.inspect()).Running,
    async exitCode() {
      const info = await inspectUntil(exec, ({ Running }) => !Running, 'the container runtime reported no exit code');
      return info.ExitCode ?? 0;
    },
  });
}

/** Polls the engine, which takes seconds to catch up when it is busy. Throws `problem` if it never does. */
async function inspectUntil(
  exec: Dockerode.Exec, isReached: (info: Dockerode.ExecInspectInfo) => boolean, problem: string,
): Promise<Dockerode.ExecInspectInfo> {
  const deadlineMs = performance.now() + limits.runtimeCallTimeoutMs;
  for (let tries = 1; performance.now() < deadlineMs; tries += 1) {
    const info = await exec.inspect();
    if (isReached(info)) return info;
    await sleep(backoffMs(tries, startedTryMs, startedTryMsMax));
  }
  throw new Error(problem);
}

/** The program has a pid on the engine's machine, or an exit code. */
const hasStarted = (info: Dockerode.ExecInspectInfo): boolean => info.Running ? info.Pid > 0 : info.ExitCode !== null;

/** The engine gives a program that it couldn't start no pid, and one of these codes. */
const neverRan = ({ Pid: pid, ExitCode: code }: Dockerode.ExecInspectInfo): boolean =>
  pid === 0 && [126, 127, 128].includes(code ?? 0);

/**
 * Where the engine runs on this machine and this peer may signal its processes, by signals; else by `kill` in
 * the container, where it has one.
 */
async function end(docker: Dockerode, pid: Promise<number>, container: string, guard: Guard): Promise<void> {
  const number = await pid;
  if (number === 0 || !isInside(number, container)) return;
  guard.kill(number);
  if (!isInside(number, container)) return;
  const inner = /^NSpid:.*\s(\d+)$/m.exec(readFileSync(`/proc/${number}/status`, 'utf8'))?.[1];
  if (inner === undefined) return;
  const kill = await docker.getContainer(container).exec({ Cmd: ['kill', '-KILL', `-${inner}`] });
  // The answer has nothing to read, and holds its connection until somebody has.
  const answer = await kill.start({ Detach: true }) as Duplex;
  answer.destroy();
}

// ── attach ───────────────────────────────────────────────────────────────────────────────────────────────

async function attach(docker: Dockerode, opening: Opening, target: AttachTarget): Promise<OpenFlow> {
  const container = docker.getContainer(target.container);
  const stream = await container.attach({
    stream: true, hijack: true, logs: false, stdin: target.stdin, stdout: target.stdout,
    stderr: target.stderr || target.tty,
  }) as Duplex;
  const info = await inspectAttached(container, stream);
  const outlet = outletOf(opening, stream), closed: FlowEnd = { type: 'closed' };
  const takes = target.stdin && info.Config.OpenStdin;
  const resize = createSizer((columns, rows) => container.resize({ w: columns, h: rows }));
  if (info.Config.Tty) read(stream, 'stdout', outlet);
  else readMultiplexed(stream, outlet);
  stream.on('end', () => outlet.end(closed));
  stream.on('close', () => outlet.end(closed));
  return {
    input(given) {
      if (given.type === 'data') give(opening.flow, takes ? stream : null, given.data, opening.deliver);
      else if (given.type === 'eof') {
        // If the container's input stays open, the engine ends the output instead.
        if (takes && info.Config.StdinOnce === true) stream.end();
        else if (takes) detachSoon(() => stream.end());
      } else if (info.Config.Tty) resize(given.columns, given.rows);
    },
    credit: (bytes) => outlet.credit(bytes),
    close() {
      outlet.close();
      stream.destroy();
    },
  };
}

/**
 * Docker attaches to a container that has exited, too, and then waits for it to start again. Only a look after attaching
 * rules that out. On an error, `kubectl run -i` prints the log instead.
 */
async function inspectAttached(container: Dockerode.Container, stream: Duplex): Promise<Dockerode.ContainerInspectInfo> {
  stream.on('error', () => undefined);
  try {
    const info = await container.inspect();
    if (info.State.Running && !stream.readableEnded && !stream.destroyed) return info;
    throw Object.assign(new Error(`container ${container.id} is not running`), { statusCode: 404 });
  } catch (error) {
    stream.destroy();
    throw error;
  }
}

// ── port-forward ─────────────────────────────────────────────────────────────────────────────────────────

async function dial(docker: Dockerode, opening: Opening, sandbox: string, port: number): Promise<OpenFlow> {
  const info = await docker.getContainer(sandbox).inspect(), shared = info.HostConfig.NetworkMode === 'host';
  const { ip: host, running } = sandboxFact(info, '127.0.0.1');
  // Node takes an empty address for localhost, which would lead the client to the node's own loopback.
  if (!running || host === '') throw Object.assign(new Error(`sandbox ${sandbox} is not running`), { statusCode: 404 });
  if (opening.reachesPods) {
    opening.onStart?.();
    try {
      const { flow, deliver, over } = opening, socket = await reach(host, port);
      return connectionFlow(flow, socket, opening.granted, deliver, over);
    } catch (error) {
      if (shared) throw error;
    }
  }
  const relay: ExecTarget = {
    kind: 'exec', container: sandbox, command: ['/tiny', 'dial', String(port), host, '127.0.0.1'],
    stdin: true, stdout: true, stderr: true, tty: false,
  };
  return execute(docker, relayed(opening, host, port), relay);
}

/** The flow over a program in the sandbox: its end is the connection's, its complaint the error. */
function relayed(opening: Opening, host: string, port: number): Opening {
  const refused = failedFlow(`connect ECONNREFUSED ${host}:${port}`);
  return {
    ...opening,
    deliver(event) {
      if (event.type === 'flow-output' && event.channel === 'stderr') return;
      if (event.type !== 'flow-end' || event.end.type !== 'exited') return opening.deliver(event);
      opening.deliver({ ...event, end: event.end.code === 0 ? { type: 'closed' } : refused });
    },
  };
}
