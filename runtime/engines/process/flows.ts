// Exec, attach and port-forward in the embedded runtime: one more program in a container's directory, control
// groups and environment; its log as it grows; a connection to the pod's address.
// What always holds: a program that was started for a client is ended with its flow, with its container, and
// with this peer; what it left running in peace goes on.

import { spawn } from 'node:child_process';
import type { ChildProcess } from 'node:child_process';
import { once } from 'node:events';
import { existsSync, readFileSync, renameSync, rmSync, writeFileSync } from 'node:fs';
import { dirname, join } from 'node:path';
import type { Socket } from 'node:net';
import type { Readable } from 'node:stream';
import { unreachable } from '../../../cluster/assert.ts';
import { failedFlow } from '../../../cluster/flow.ts';
import type { FlowInput, FlowTarget } from '../../../cluster/flow.ts';
import { limits } from '../../../cluster/limits.ts';
import type { ContainersEvent } from '../../../cluster/ports.ts';
import { watchProgress } from '../../host/process-progress.ts';
import { detachSoon } from '../../streams/flows/detach.ts';
import type { FlowStartListener, StartedCommand } from '../../streams/flows/table.ts';
import { connectionFlow, isRefused, reach } from '../../streams/flows/dial.ts';
import type { OpenFlow } from '../../streams/flows/dial.ts';
import { createGuard } from '../../streams/flows/guard.ts';
import type { Guard } from '../../streams/flows/guard.ts';
import { createOutlet, give, read } from '../../streams/flows/pipe.ts';
import { createSizer } from '../../streams/flows/sizer.ts';
import type { Resize } from '../../streams/flows/sizer.ts';
import type { Entry, Place, ProcessContainer } from './container.ts';
import { openInput } from './input.ts';
import { createLogReader } from '../shared/log-reader.ts';
import { findTool } from './shim.ts';
import { inTerminal, quoted, setSize } from './terminal.ts';
import { thawed } from '../../host/thawed.ts';

export interface ProcessFlows {
  open(flow: string, target: FlowTarget, credit: number, onStart?: FlowStartListener): void;
  input(flow: string, input: FlowInput): void;
  credit(flow: string, bytes: number): void;
  close(flow: string): void;
  /** The container has ended: so have the programs in it. */
  ended(container: string): void;
  closeAll(): void;
}

export interface ProcessFlowsOptions {
  readonly container: (id: string) => ProcessContainer | null;
  /** The place of a container's or a sandbox's; null: it is gone. */
  readonly placeOf: (container: string) => Place | null;
  readonly sandbox: (id: string) => Place | null;
  readonly dirOf: (container: string) => string;
  readonly deliver: (event: ContainersEvent) => void;
}

type Held = (OpenFlow | (OpenFlow & Killable)) & { readonly container: string | null };

type Started = (flow: OpenFlow) => void;

export function createProcessFlows(options: ProcessFlowsOptions): ProcessFlows {
  const { deliver } = options, flows = new Map<string, Held>(), guard = createGuard();
  let terminals = 0;

  function open(flow: string, target: FlowTarget, credit: number, onStart?: FlowStartListener): void {
    const container = target.kind === 'dial' ? null : target.container;
    const over = (): void => { flows.delete(flow); };
    const started: Started = (opened) => flows.set(flow, { ...opened, container });
    const failed = (error: unknown): void => {
      over();
      const why = error instanceof Error ? error.message : String(error);
      deliver({ type: 'flow-end', flow, end: failedFlow(why, container !== null && options.container(container) === null) });
    };
    try {
      begin(flow, target, credit, started, over, failed, onStart);
    } catch (error) {
      failed(error);
    }
  }

  function begin(flow: string, target: FlowTarget, credit: number, started: Started, over: () => void,
    failed: (error: unknown) => void, onStart?: FlowStartListener): void {
    switch (target.kind) {
      case 'dial': {
        const place = options.sandbox(target.sandbox);
        if (place === null) throw new Error('the sandbox is gone');
        const dialling = waiting();
        started(dialling.flow);
        onStart?.();
        reachPod(place, target.port).then((socket) => {
          if (dialling.closed()) return void socket.destroy();
          const opened = connectionFlow(flow, socket, credit + dialling.granted(), deliver, over);
          started(opened);
          for (const input of dialling.inputs) opened.input(input);
        }, (error: unknown) => { if (!dialling.closed()) failed(error); });
        return;
      }
      case 'attach': return started(attach(options, flow, target, credit, over));
      case 'exec': {
        const container = options.container(target.container), place = options.placeOf(target.container);
        if (container === null || place === null) throw new Error(`no such container: ${target.container}`);
        const preparing = waiting(), abandoned = new AbortController();
        const giveUp = (error: unknown): void => {
          if (abandoned.signal.aborted) return;
          abandoned.abort();
          failed(error);
        };
        const held: OpenFlow & Killable = {
          ...preparing.flow, close: () => abandoned.abort(), kill: () => giveUp(new Error('the container has exited')),
        };
        started(held);
        container.prepareEntry(place, target.command, abandoned.signal).then((entry) => {
          if (abandoned.signal.aborted) return;
          terminals += 1;
          const terminal = target.tty ? join(options.dirOf(target.container), `terminal-${terminals}`) : null;
          const opened = execute({ flow, target, entry, terminal, credit: credit + preparing.granted(), deliver, over, guard, onStart });
          started(opened);
          for (const input of preparing.inputs) opened.input(input);
        }).catch(giveUp);
        return;
      }
      default: return unreachable(target);
    }
  }

  function close(flow: string): void {
    const open = flows.get(flow);
    flows.delete(flow);
    open?.close();
  }

  return {
    open, close,
    input: (flow, input) => flows.get(flow)?.input(input),
    credit: (flow, bytes) => flows.get(flow)?.credit(bytes),
    ended(id) {
      // Attached readers find the end in the log.
      for (const flow of flows.values()) if (flow.container === id && 'kill' in flow) flow.kill();
    },
    closeAll() {
      for (const flow of [...flows.keys()]) close(flow);
      guard.close();
    },
  };
}

/** What reaches its log from now on, and the program's own way in, if it has one. */
function attach(
  options: ProcessFlowsOptions, flow: string,
  target: Extract<FlowTarget, { kind: 'attach' }>, credit: number, over: () => void,
): OpenFlow {
  const { deliver } = options;
  const container = options.container(target.container);
  if (container === null) throw new Error(`no such container: ${target.container}`);
  const { stdin, stdinOnce } = container.record().spec, dir = options.dirOf(target.container);
  const input = target.stdin && stdin ? openInput(dir, stdinOnce === true) : null;
  let isAttached = true;
  const end = (error: string | null): void => {
    isAttached = false;
    release();
    input?.end();
    over();
    deliver({ type: 'flow-end', flow, end: error === null ? { type: 'closed' } : failedFlow(error) });
  };
  const log = { follow: true, timestamps: false, tailLines: 0, sinceMs: null };
  const reader = createLogReader({
    dir, path: container.record().logPath, ended: () => container.logEnded(), end,
    chunk(data, isError) {
      const channel = isError ? 'stderr' : 'stdout';
      if (isError ? target.stderr || target.tty : target.stdout) {
        deliver({ type: 'flow-output', flow, channel, data });
      } else reader.credit(data.length);
    },
  }, log, credit);
  const release = container.onLog(() => reader.pump());
  setImmediate(() => reader.pump());
  function detach(): void {
    if (!isAttached) return;
    reader.close();
    end(null);
  }
  return {
    input(given) {
      if (given.type === 'data') give(flow, input?.stream ?? null, given.data, deliver);
      else if (given.type !== 'eof') container.resize(given.columns, given.rows);
      else if (stdinOnce === true) input?.end();
      // The callback runs once all earlier input is written.
      else input?.stream.write('', () => detachSoon(detach));
    },
    credit: (bytes) => reader.credit(bytes),
    close() {
      isAttached = false;
      release();
      input?.end();
      reader.close();
    },
  };
}

/** On an address of its own a pod is found there; one that shares the machine's may listen on any of them. */
async function reachPod(place: Place, port: number): Promise<Socket> {
  try {
    return await reach(place.ip, port);
  } catch (error) {
    if (place.ownAddress || !isRefused(error)) throw error;
    return reach('127.0.0.1', port);
  }
}

/** What a client says while its connection is being made or its program is being found. */
function waiting() {
  const inputs: FlowInput[] = [];
  let closed = false, granted = 0;
  return {
    inputs, closed: () => closed, granted: () => granted,
    flow: {
      input: (input) => { inputs.push(input); },
      credit: (bytes) => { granted += bytes; },
      close() { closed = true; },
    } satisfies OpenFlow,
  };
}

// ── programs ─────────────────────────────────────────────────────────────────────────────────────────────

interface Killable { kill(): void }

interface Execution {
  readonly flow: string;
  readonly target: Extract<FlowTarget, { kind: 'exec' }>;
  readonly entry: Entry;
  /** Where a program with a terminal leaves its number and its terminal's name. */
  readonly terminal: string | null;
  readonly credit: number;
  readonly deliver: (event: ContainersEvent) => void;
  readonly over: () => void;
  readonly guard: Guard;
  readonly onStart: FlowStartListener | undefined;
}

/** Joins the groups, then becomes the program. It leads a session of its own. */
const enter = 'for each in $1; do echo 0 > "$each/cgroup.procs"; done 2>/dev/null; '
  + 'echo "$2" 2>/dev/null > /proc/self/oom_score_adj; shift 2; exec "$@"';

/** The runtime's last step before the program. Closing descriptor 3 announces it. */
const announce = 'exec "$@" 3>&-';

function execute(execution: Execution): OpenFlow & Killable {
  const { flow, target, entry, terminal, credit, deliver, guard } = execution;
  const child = start(entry, terminal, target.stdin), { pid } = child;
  if (pid !== undefined) guard.add(pid);
  const outlet = createOutlet({
    flow, credit, deliver,
    pause: () => [child.stdout, child.stderr].forEach((each) => each?.pause()),
    resume: () => [child.stdout, child.stderr].forEach((each) => each?.resume()),
    over: execution.over,
  });
  const screen = terminal === null ? null : createScreen(terminal, guard);
  if (child.stdout !== null) read(child.stdout, 'stdout', target.stdout ? outlet : silent);
  if (child.stderr !== null) read(child.stderr, 'stderr', target.stderr ? outlet : silent);
  child.stdin?.on('error', () => undefined);
  let told = false;
  const ended = (code: number | null, signal: NodeJS.Signals | null): void => {
    if (told) return;
    told = true;
    outlet.end({ type: 'exited', code: codeOf(code, signal) });
  };
  (child.stdio?.[3] as Readable | undefined)?.on('error', () => undefined).resume().on('end', () =>
    execution.onStart?.(follow(child)));
  child.on('error', (error) => outlet.end(failedFlow(error.message)));
  child.on('exit', (code, signal) => {
    if (pid !== undefined) guard.remove(pid);
    screen?.close();
    // What it left behind may hold its output open for ever.
    setTimeout(() => ended(code, signal), limits.flowDrainMs).unref();
  });
  child.on('close', ended);
  const kill = (): void => {
    screen?.kill();
    if (pid !== undefined && runs(child)) guard.kill(pid);
  };
  return {
    kill,
    input(given) {
      if (given.type === 'data') give(flow, child.stdin, given.data, deliver);
      else if (given.type === 'eof') child.stdin?.end();
      else screen?.resize(given.columns, given.rows);
    },
    credit: (bytes) => outlet.credit(bytes),
    close() {
      outlet.close();
      kill();
      for (const end of [child.stdin, child.stdout, child.stderr]) end?.destroy();
    },
  };
}

const runs = (child: ChildProcess): boolean => child.exitCode === null && child.signalCode === null;

function follow(child: ChildProcess): StartedCommand {
  const progress = watchProgress(child.pid ?? 0);
  return {
    isHeldUp: async () => runs(child) && progress.isHeldUp(),
    async exitCode() {
      const isExiting = (await progress.isRunning()) === false;
      if (runs(child) && !isExiting) return null;
      if (runs(child)) await once(child, 'exit');
      return codeOf(child.exitCode, child.signalCode);
    },
  };
}

/** Takes what is not wanted. */
const silent = { push() {}, credit() {}, end() {}, close() {} };

const signalNumbers: Partial<Record<NodeJS.Signals, number>> = {
  SIGHUP: 1, SIGINT: 2, SIGQUIT: 3, SIGABRT: 6, SIGKILL: 9, SIGSEGV: 11, SIGPIPE: 13, SIGTERM: 15,
};

const codeOf = (code: number | null, signal: NodeJS.Signals | null): number =>
  code ?? 128 + (signalNumbers[signal ?? 'SIGKILL'] ?? 9);

function start(entry: Entry, terminal: string | null, stdin: boolean): ChildProcess {
  const { words, env, cwd, groups } = terminal === null ? entry : inTerminal(entry, beforehand(terminal));
  const score = String(entry.oomScore);
  const setupWords = terminal === null ? entry.setupWords ?? 0 : 0;
  const setup = words.slice(0, setupWords);
  const program = [findTool('sh'), '-c', announce, 'sh', findTool('env'), ...words.slice(setupWords)];
  return spawn(findTool('sh'), ['-c', enter, 'sh', groups.join(' '), score, ...setup, ...program], {
    cwd, env, detached: true, stdio: [stdin || terminal !== null ? 'pipe' : 'ignore', 'pipe', 'pipe', 'pipe'],
  });
}

/**
 * It tells its number, waits a moment for the first size, and takes it; then it tells its terminal: sizes are
 * set from outside from then on.
 */
function beforehand(terminal: string): string {
  const told = quoted(terminal), size = quoted(`${terminal}.size`);
  return `echo "$$" > ${told}; n=0; until [ -e ${size} ] || [ $n -ge 20 ]; do sleep 0.02; n=$((n + 1)); `
    + `done; [ -e ${size} ] && stty $(cat ${size}); echo "$$ $(tty)" > ${told}`;
}

interface Screen extends Killable { readonly resize: Resize; close(): void }

/** The terminal of a program, by the file in which the program names it. */
function createScreen(path: string, guard: Guard): Screen {
  const told = Promise.withResolvers<string>();
  let pid = 0, closed = false;
  const look = (): void => {
    const [number = '', device = ''] = existsSync(path) ? readFileSync(path, 'utf8').trim().split(' ') : [];
    if (pid === 0 && number !== '') {
      pid = Number(number);
      guard.add(pid);
    }
    if (!device.startsWith('/dev/')) return;
    clearInterval(poll);
    told.resolve(device);
  };
  const poll = setInterval(look, 10);
  poll.unref();
  // The first as well: while the program took it, another may have come.
  const setFromOutside = createSizer(async (columns, rows) => {
    const device = await told.promise;
    if (!closed) await setSize(device, columns, rows);
  });
  return {
    async resize(columns, rows) {
      await thawed(dirname(path));
      if (closed) return;
      try {
        writeFileSync(`${path}.new`, `rows ${rows} cols ${columns}\n`);
        renameSync(`${path}.new`, `${path}.size`);
      } catch {
        return; // The container was removed meanwhile, and this directory with it.
      }
      setFromOutside(columns, rows);
    },
    kill() {
      look();
      if (pid > 0) guard.kill(pid);
    },
    close() {
      closed = true;
      clearInterval(poll);
      look();
      if (pid > 0) guard.remove(pid);
      void thawed(dirname(path)).then(() => {
        for (const file of [path, `${path}.size`]) rmSync(file, { force: true });
      }).catch(() => {}); // The files go with the container's directory at the latest.
    },
  };
}
