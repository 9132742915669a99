// One container of the embedded runtime: started through its shim, watched through its directory, stopped by
// signals to its group.
//
// What always holds: what it is doing is read from disk and /proc each time (see record.ts), so a container
// that another life of the peer started is no different from one of ours; who waits for its end is told once.

import { spawn } from 'node:child_process';
import { existsSync, mkdirSync, readFileSync, watch, writeFileSync } from 'node:fs';
import type { FSWatcher } from 'node:fs';
import { join } from 'node:path';
import { volumeLimits } from '../../../cluster/limits/volumes.ts';
import type { ContainerFact, ContainerResources, RuntimeFailure } from '../../../cluster/ports.ts';
import { createSizer } from '../../streams/flows/sizer.ts';
import type { Resize } from '../../streams/flows/sizer.ts';
import type { OnFallback } from '../shared/log-rotation.ts';
import type { ControlGroups } from './cgroup.ts';
import { createCollector } from './collector.ts';
import { commandLine, programPaths } from './image.ts';
import type { Builtins } from './image.ts';
import { makeInput } from './input.ts';
import { enterMounts, needsPlan, planMounts } from './mount-namespace.ts';
import { hostPathOf } from './mount-plan.ts';
import { lookUpPaths } from './path-lookup.ts';
import { settlesWithin } from './planner.ts';
import { findTool } from './shim.ts';
import { isAlive, signalGroup } from '../../host/proc.ts';
import type { ContainerRecord, Life, Records } from './record.ts';
import { inTerminal, setSize, tellTerminal } from './terminal.ts';
import { throughShells } from './variables.ts';
import { allowedScore } from '../../host/oom-score.ts';
import { unlessDiskFull } from './full-disk.ts';
import { processMark } from './process-mark.ts';
import { removeLog } from '../shared/pod-logs.ts';
import { after } from '../../host/clock.ts';
import { signalNumbers } from '../../../cluster/objects/values/signals.ts';
import { thawed } from '../../host/thawed.ts';

export interface Machine {
  readonly records: Records;
  readonly groups: ControlGroups;
  /** The shell, and the script that it runs for each container. */
  readonly sh: string;
  readonly shim: string;
  readonly builtins: Builtins;
  readonly onRotationFallback?: OnFallback;
  /** Waits while the file system of the records or the logs is frozen. */
  readonly writable?: () => Promise<void>;
  /** A container started or exited. */
  changed(fact: ContainerFact): void;
}

/** What its sandbox gives it. `ownAddress`: no other pod of this machine has it. */
export interface Place { readonly ip: string; readonly hostname: string; readonly ownAddress: boolean }

export interface ProcessContainer {
  readonly id: string;
  record(): ContainerRecord;
  fact(): ContainerFact;
  /** Starts it, or finds it started. */
  start(place: Place): Promise<void>;
  /** SIGTERM now, SIGKILL after the grace; resolves when it has exited. */
  stop(graceMs: number): Promise<void>;
  update(resources: ContainerResources): void;
  /** Ends all of it, whatever it takes, and deletes its files. */
  destroy(): Promise<void>;
  /** Looks how it is; for what no event told of. */
  refresh(): void;
  /** The pid of its program, which leads a session; null where none runs. */
  program(): number | null;
  /** All its output is in its log. */
  logEnded(): boolean;
  /** How one more program is started in it. Rejects if it can't be, or if a volume doesn't respond. */
  prepareEntry(place: Place, command: readonly string[], signal: AbortSignal): Promise<Entry>;
  /** Of its terminal, if it has one. */
  readonly resize: Resize;
  /** Called whenever its log grew or ended; returns what ends that. */
  onLog(listener: () => void): () => void;
  /** Stops watching it; it goes on. */
  release(): void;
}

/** The words of an `env` call that ends in the program, and what they are to be run with. */
export interface Entry {
  readonly words: readonly string[];
  /** How many of the first words are a command that mounts the volumes, and then runs the rest. */
  readonly setupWords?: number;
  readonly env: Readonly<Record<string, string>>;
  readonly cwd: string;
  /** Directories of control groups that it has to join. */
  readonly groups: readonly string[];
  readonly oomScore: number;
}

/** Why a program can't be started, with the exit code that says so. */
interface Obstacle { readonly code: number; readonly message: string }

/** What a call fails with. */
export class RuntimeError extends Error {
  override name = 'RuntimeError';
  readonly reason: RuntimeFailure['reason'];
  readonly retry: boolean;
  constructor(reason: RuntimeFailure['reason'], message: string, retry = true) {
    super(message);
    this.reason = reason;
    this.retry = retry;
  }
}

/** The shim must have begun by then. */
const startTimeoutMs = 10_000;
/** What holds a container's output open though it has ended (a daemon of its own) is waited for this long. */
const drainTimeoutMs = 2_000;
/** Without file events, and for what they miss. */
const pollMs = 500;
/** A killed container has this long to be gone. */
const killTimeoutMs = 5_000;
const messageBytesMax = 4_096, logMessageBytesMax = 2_048, logMessageLinesMax = 80;
const defaultPath = '/usr/local/sbin:/usr/local/bin:/usr/sbin:/usr/bin:/sbin:/bin';

export function createProcessContainer(machine: Machine, initial: ContainerRecord): ProcessContainer {
  const { records, groups } = machine, { id } = initial, dir = records.containerDir(initial.id);
  const writable = machine.writable ?? ((): Promise<void> => thawed(dir));
  const collector = createCollector(dir, initial.spec.tty, initial.logPath, machine.onRotationFallback);
  const listeners = new Set<() => void>(), waiting = new Set<() => void>();
  let record = initial, watcher: FSWatcher | null = null, poll: NodeJS.Timeout | null = null, soon = false;
  let last = records.life(record).state, released = false, moreAtMs = 0, stops = 0;
  /** Only a collection can show that the output has ended, and a frozen disk delays it. */
  let collectedAtMs = 0;
  let drainTimer: NodeJS.Timeout | undefined;
  const releasing = new AbortController();
  /** Retries share these, so a hung volume holds one process for each container. */
  let locating: Promise<string | Obstacle> | null = null, planning: Promise<string | null> | null = null;
  const mark = groups.unavailable ? processMark(dir) : null;

  function refresh(): void {
    if (released || !existsSync(dir)) return;
    const life = records.life(record);
    const more = unlessDiskFull(() => collector.collect(life.state === 'exited' && life.drained));
    collectedAtMs = Date.now();
    if (more) {
      moreAtMs = Date.now();
      later();
    }
    if (life.state !== last) {
      last = life.state;
      if (life.state === 'exited') mark?.killAll();
      if (life.state === 'running' || life.state === 'exited') machine.changed(fact());
    }
    if (life.state === 'exited' && collector.done()) unwatch();
    else if (life.state === 'exited' && !logEnded()) {
      // If a process that can't be found holds the output open, no file event tells readers that the log has ended.
      clearTimeout(drainTimer);
      drainTimer = setTimeout(later, drainTimeoutMs).unref();
    }
    for (const wake of [...waiting, ...listeners]) wake();
  }

  /** Once per wait for the disk, however many events come. */
  function later(): void {
    if (soon || released) return;
    soon = true;
    const askedAtMs = Date.now();
    void writable().then(() => {
      soon = false;
      // The shim may have waited for the same disk, and still hold output.
      if (Date.now() - askedAtMs > drainTimeoutMs / 2) moreAtMs = Date.now();
      refresh();
    });
  }

  function beginWatching(): void {
    if (watcher !== null || poll !== null || released) return;
    try {
      watcher = watch(dir, { persistent: false }, later);
      watcher.on('error', unwatch);
    } catch {
      // No more watches to be had: looking often does as well.
      poll = setInterval(later, pollMs).unref();
    }
  }

  function unwatch(): void {
    watcher?.close();
    watcher = null;
    if (poll !== null) clearInterval(poll);
    poll = null;
  }

  function until(condition: () => boolean, timeoutMs: number): Promise<boolean> {
    return new Promise((resolve) => {
      const check = (): void => {
        const met = condition();
        if (!met && !released && performance.now() < deadline) return;
        clearInterval(timer);
        waiting.delete(check);
        resolve(met);
      };
      const deadline = performance.now() + timeoutMs;
      // An event may be missed; nobody is left waiting for one.
      const timer = setInterval(check, 50);
      waiting.add(check);
      check();
    });
  }

  function fact(): ContainerFact {
    const life = records.life(record);
    const state = life.state === 'starting' ? 'created' : life.state;
    const { spec } = record, { cpuRequestMilli, cpuLimitMilli, memoryLimitBytes } = spec;
    return {
      id, sandbox: spec.sandbox, pod: spec.pod, name: spec.name, attempt: spec.attempt, image: spec.image,
      imageId: record.imageId, state, exitCode: life.exitCode,
      oomKilled: state === 'exited' && life.exitCode === 137 && groups.oomKills(id) > 0,
      startedAtMs: life.startedAtMs, finishedAtMs: life.finishedAtMs,
      message: state === 'exited' ? lastWords(dir, record, life) : '',
      resources: { cpuRequestMilli, cpuLimitMilli, memoryLimitBytes },
    };
  }

  const hasBegun = (): boolean => ['running', 'exited'].includes(records.life(record).state);

  async function start(place: Place): Promise<void> {
    const { state } = records.life(record);
    if (state === 'running' || state === 'exited') {
      if (record.failed !== undefined) throw new RuntimeError('RunContainerError', record.failed.message);
      return;
    }
    beginWatching();
    const command = commandLine(record.spec, machine.builtins), stopsBefore = stops;
    await writable();
    releasing.signal.throwIfAborted();
    const located = state !== 'created' ? null
      : await unlessHung(locating ??= locate(place, command, releasing.signal).finally(() => { locating = null; }));
    await writable();
    releasing.signal.throwIfAborted();
    if (stops !== stopsBefore) throw new RuntimeError('RuntimeUnavailable', 'the container was stopped before it started');
    try {
      if (located !== null && records.life(record).state === 'created') launch(prepare(place, command, located));
    } catch (error) {
      fail(126, `can't start the program: ${spawnProblem(error as NodeJS.ErrnoException)}`);
    }
    if (!await until(hasBegun, startTimeoutMs)) {
      throw new RuntimeError('RunContainerError', 'the program did not start in time');
    }
    await writable();
    refresh();
    if (record.failed !== undefined) throw new RuntimeError('RunContainerError', record.failed.message);
  }

  function launch(found: Entry | Obstacle): void {
    if ('code' in found) return fail(found.code, found.message);
    const { tty, stdin } = record.spec;
    if (stdin || tty) makeInput(dir);
    if (tty) writeFileSync(join(dir, 'terminal'), '', { mode: 0o600 });
    const { words, env, cwd, groups: joined } = tty ? inTerminal(found, tellTerminal(dir)) : found;
    const child = spawn(machine.sh, [machine.shim, dir, joined.join(':'), String(found.oomScore), ...words],
      { cwd, env, detached: true, stdio: 'ignore' });
    child.on('error', (error) => {
      if (records.life(record).state === 'created') fail(126, error.message);
      later();
    });
    child.on('exit', later);
    child.unref();
  }

  const workingDir = (): string => (record.spec.workingDir === '' ? join(dir, 'work') : record.spec.workingDir);
  const onHost = (path: string): string => hostPathOf(path, record.spec.mounts ?? []);

  /** Finds the program and plans the mounts. This is all that touches volumes, and other processes do it. */
  async function locate(place: Place, [name = '']: readonly string[], signal: AbortSignal): Promise<string | Obstacle> {
    const cwd = workingDir(), { mounts = [] } = record.spec;
    const programs = programPaths(name, environment(record, dir, place)['PATH'] ?? '', cwd);
    // A shell that waits for a dead server costs far less than a planner that does.
    const awaited = needsPlan(dir, mounts) ? mounts.map(({ source }) => source) : [];
    const answer = await lookUpPaths({ awaited, cwd: onHost(cwd), programs: programs.map(onHost) }, signal);
    if (answer === 'no-cwd') return noWorkingDir(cwd);
    if (answer === 'no-program') return noProgram(name);
    if (needsPlan(dir, mounts)) await thawed(dir);
    signal.throwIfAborted();
    if (needsPlan(dir, mounts)) {
      const problem = await (planning ??= planMounts(dir, mounts, cwd, releasing.signal).finally(() => { planning = null; }));
      if (problem !== null) return noMounts(problem);
    }
    return programs[answer] ?? noProgram(name);
  }

  /** The container stays `created`, so the kubelet tries again without counting a restart. */
  async function unlessHung<Value>(work: Promise<Value>): Promise<Value> {
    if (await settlesWithin(work, volumeLimits.stallMs)) return work;
    const paths = (record.spec.mounts ?? []).filter(({ optional }) => optional !== true).map(({ target }) => target);
    const subject = paths.length === 0 ? 'the working directory or a directory in $PATH' : `a volume (${paths.join(', ')})`;
    throw new RuntimeError('RuntimeUnavailable',
      `${subject} has not responded for ${volumeLimits.stallMs / 1000} s; check the disk or server that holds it`);
  }

  function prepare(place: Place, [name = '', ...args]: readonly string[], program: string | Obstacle): Entry | Obstacle {
    if (typeof program !== 'string') return program;
    const cwd = workingDir(), env = environment(record, dir, place);
    if (program.includes('=')) {
      return { code: 126, message: `exec: "${program}": a path with "=" can't be executed` };
    }
    const passed = throughShells(env), oomScore = allowedScore(record.spec.oomScoreAdj);
    try {
      // `env` finds it as we did, and it is called by the name that it was given: some go by their name.
      const called = name.startsWith('-') ? program : name;
      return withMounts({
        words: [...mark?.prefix ?? [], ...passed.words, called, ...args],
        env: passed.env, cwd, oomScore, groups: groups.create(id, record.spec),
      });
    } catch (error) {
      const why = error instanceof Error ? error.message : String(error);
      return { code: 128, message: `control group: ${why}` };
    }
  }

  function withMounts(plain: Entry): Entry | Obstacle {
    const { mounts = [] } = record.spec;
    if (mounts.length === 0) return plain;
    try {
      const setup = enterMounts(dir, mounts, plain.cwd);
      return { ...plain, cwd: '/', words: [...setup, findTool('env'), ...plain.words], setupWords: setup.length };
    } catch (error) {
      return noMounts((error as Error).message);
    }
  }

  async function prepareEntry(place: Place, command: readonly string[], signal: AbortSignal): Promise<Entry> {
    const wanted = AbortSignal.any([signal, releasing.signal]);
    // An exit is reported only after the thaw, and no probe may succeed until then.
    if (hasExited()) await writable();
    const located = await unlessHung(locate(place, command, wanted));
    wanted.throwIfAborted();
    return entryOrThrow(prepare(place, command, located));
  }

  /** It can't be started: written down, so that it stays so. */
  function fail(code: number, message: string): void {
    record = { ...record, failed: { message, code, atMs: Date.now() } };
    unlessDiskFull(() => records.saveContainer(record));
    last = 'exited';
  }

  const hasExited = (): boolean => !['running', 'starting'].includes(records.life(record).state);

  function signal(name: number | 'SIGTERM' | 'SIGKILL'): void {
    const { program, state } = records.life(record);
    if (program !== null && state === 'running') signalGroup(program, name);
    if (name !== 'SIGKILL') return;
    groups.killAll(id);
    mark?.killAll();
  }

  /** The shim can't record an exit while the disk is frozen. */
  async function exitRecorded(): Promise<void> {
    if (hasExited()) return;
    await thawed(dir);
    await until(hasExited, drainTimeoutMs);
  }

  async function stop(graceMs: number): Promise<void> {
    stops += 1;
    if (hasExited()) return;
    beginWatching();
    await until(() => records.life(record).state !== 'starting', startTimeoutMs);
    if (graceMs > 0) signal(signalNumbers.get(record.spec.stopSignal ?? '') ?? 'SIGTERM');
    const cancelKill = after(graceMs, () => signal('SIGKILL'));
    await until(hasExited, graceMs + killTimeoutMs);
    cancelKill();
    await exitRecorded();
    await writable();
    refresh();
    if (hasExited()) return;
    throw new RuntimeError('RuntimeUnavailable', `the process of container ${id} can't be killed`);
  }

  function update(resources: ContainerResources): void {
    const updated = { ...record, spec: { ...record.spec, ...resources } };
    if (!hasExited()) groups.create(id, resources);
    records.saveContainer(updated);
    record = updated;
  }

  async function destroy(): Promise<void> {
    releasing.abort(new RuntimeError('NotFound', `no such container: ${id}`, false));
    const { shim } = records.life(record);
    signal('SIGKILL');
    await until(hasExited, killTimeoutMs);
    await exitRecorded();
    // What still holds its output open has left its group, but the shim's helpers are of the shim's.
    if (shim !== null && !await until(() => !isAlive(shim), drainTimeoutMs)) signalGroup(shim, 'SIGKILL');
    unwatch();
    // A killed process keeps its group for a moment longer.
    await until(() => groups.remove(id), killTimeoutMs);
    await writable();
    if (record.logPath !== undefined) removeLog(record.logPath);
    records.removeContainer(id);
    released = true;
    for (const wake of [...waiting, ...listeners]) wake();
  }

  function program(): number | null {
    const life = records.life(record);
    return life.state === 'running' ? life.program?.pid ?? null : null;
  }

  function logEnded(): boolean {
    if (released || !existsSync(dir)) return true;
    const life = records.life(record);
    if (life.state !== 'exited') return false;
    // A long output may take longer than that to be taken, on a busy machine.
    const quietSinceMs = Math.max(life.finishedAtMs, moreAtMs);
    return life.shim === null || collector.done() || collectedAtMs - quietSinceMs > drainTimeoutMs;
  }

  const resize = createSizer(async (columns, rows) => {
    const device = read(join(dir, 'terminal')).toString().trim();
    if (device !== '' && !hasExited()) await setSize(device, columns, rows);
  });

  // It may have exited while no peer ran.
  if (last === 'exited') mark?.killAll();
  refresh();
  if (!hasExited() && last !== 'created' || last === 'exited' && !collector.done()) beginWatching();
  return {
    id, record: () => record, fact, start, stop, update, destroy, refresh, program, logEnded, prepareEntry, resize,
    onLog(listener) {
      listeners.add(listener);
      return () => listeners.delete(listener);
    },
    release() {
      released = true;
      releasing.abort();
      unwatch();
    },
  };
}

const noWorkingDir = (cwd: string): Obstacle => ({ code: 126, message: `chdir to cwd ("${cwd}"): no such file or directory` });
const noProgram = (name: string): Obstacle => ({ code: 127, message: `exec: "${name}": executable file not found in $PATH` });
const noMounts = (why: string): Obstacle => ({ code: 128, message: `can't mount the container's volumes: ${why}` });

function entryOrThrow(found: Entry | Obstacle): Entry {
  if ('code' in found) throw new RuntimeError('RunContainerError', found.message, false);
  return found;
}

/** Node's message for a NUL byte quotes the text around it, which may be a secret. */
function spawnProblem({ code, message }: NodeJS.ErrnoException): string {
  if (code === 'ERR_INVALID_ARG_VALUE') return 'an argument or a variable contains a NUL byte';
  return code === 'E2BIG' ? 'an argument or a variable is too long' : message;
}

/** What its program sees: the spec's variables, over the few that every container has. */
function environment({ spec }: ContainerRecord, dir: string, place: Place): Record<string, string> {
  // On a frozen file system, mkdir would block even if the directory exists.
  if (!existsSync(join(dir, 'work'))) mkdirSync(join(dir, 'work'), { recursive: true, mode: 0o700 });
  return {
    PATH: defaultPath, HOSTNAME: place.hostname, POD_IP: place.ip,
    // Many servers listen on $HOST; on an address of its own, no other pod is in the way of its ports.
    ...(place.ownAddress ? { HOST: place.ip } : {}),
    ...(spec.terminationMessagePath === undefined ? {} : { TERMINATION_MESSAGE_PATH: join(dir, 'message') }),
    ...Object.fromEntries(spec.env.map(({ name, value }) => [name, value])),
  };
}

/** The start error; else the termination message; else, if the spec wants it and it failed, the log's end. */
function lastWords(dir: string, { failed, spec, logPath }: ContainerRecord, { exitCode }: Life): string {
  if (failed !== undefined) return failed.message;
  const said = read(join(dir, 'message')).subarray(0, messageBytesMax).toString('utf8');
  if (said !== '' || exitCode === 0 || spec.terminationMessagePolicy !== 'FallbackToLogsOnError') return said;
  const lines = read(logPath ?? join(dir, 'log')).toString('utf8').trimEnd().split('\n').slice(-logMessageLinesMax);
  const text = lines.map((line) => line.split(' ').slice(3).join(' ')).join('\n');
  return Buffer.from(text).subarray(-logMessageBytesMax).toString('utf8');
}

function read(path: string): Buffer {
  try {
    return readFileSync(path);
  } catch {
    return Buffer.alloc(0);
  }
}
