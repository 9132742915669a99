// The embedded runtime: the containers port on plain processes of this machine, for where there is no Docker.
// It isolates nothing but what control groups limit: a container sees the machine's files, processes and
// network. Each runs under a shim (process/shim.ts) that outlives the peer.
//
// What always holds: all that is known is on disk, so a peer that is started again goes on with what runs;
// what can't be honoured (images, host ports) is refused with words that say why.

import { mkdirSync, rmSync, writeFileSync } from 'node:fs';
import { join, resolve } from 'node:path';
import { needsIsolation } from '../../actors/agents/pod/security.ts';
import type {
  ContainersEvent, ContainersPort, ContainerSpec, LogOptions, PodIdentity, RuntimeCall,
  RuntimeFailure, SandboxSpec,
} from '../../cluster/ports.ts';
import { unreachable } from '../../cluster/assert.ts';
import { nextAddress, podAddressPrefix } from './process/address.ts';
import { openControlGroups } from './process/cgroup.ts';
import { createProcessContainer, RuntimeError } from './process/container.ts';
import type { Machine, Place, ProcessContainer } from './process/container.ts';
import type { FlowStartListener } from '../streams/flows/table.ts';
import { createProcessFlows } from './process/flows.ts';
import { commandLine, imageId, refusal } from './process/image.ts';
import type { Builtins } from './process/image.ts';
import { createLogReader } from './shared/log-reader.ts';
import type { LogReader } from './shared/log-reader.ts';
import { openMountNamespaces } from './process/mount-namespace.ts';
import { ownIdentity } from '../host/proc.ts';
import { openRecords, recordId, sandboxFact } from './process/record.ts';
import type { ContainerRecord, SandboxRecord } from './process/record.ts';
import { findTools, peerFile, writeShim } from './process/shim.ts';
import { usageOfSessions } from './process/usage.ts';
import { machineUsage } from '../host/machine.ts';
import type { RuntimeUsage } from '../../cluster/usage.ts';
import { warnOfFallback } from './shared/log-rotation.ts';
import type { PodLogs } from './shared/pod-logs.ts';
import { inspectedImageText } from './images/inspected-image.ts';
import { thawed } from '../host/thawed.ts';

export interface ProcessRuntimeOptions {
  /** This runtime's own directory; made if it is not there. */
  readonly dir: string;
  readonly deliver: (event: ContainersEvent) => void;
  /** Programs that Shoal brings along, by image. */
  readonly builtins?: Builtins;
  /** The node's address. On a loopback address each pod gets one of its own; else pods share this one. */
  readonly hostIP: string;
  /** Without it, log collectors don't find the containers' logs. */
  readonly podLogs?: PodLogs | undefined;
  readonly log?: (line: string) => void;
}

export interface ProcessRuntime extends ContainersPort {
  /** A container's log, if that isn't in its directory. */
  logOf(id: string): string | undefined;
  /** Ends the adapter. The containers go on. */
  close(): Promise<void>;
}

type Done = Omit<Extract<ContainersEvent, { type: 'runtime-done' }>, 'type' | 'op'>;

/** Throws where this machine can't run it: it needs Linux, and a few programs that every Linux has. */
export function createProcessRuntime(options: ProcessRuntimeOptions): ProcessRuntime {
  if (process.platform !== 'linux') throw new Error('the process runtime needs Linux; start Docker instead');
  let closed = false;
  const deliver = (event: ContainersEvent): void => { if (!closed) options.deliver(event); };
  const engine = createEngine(options, deliver);
  const flows = createProcessFlows({
    container: engine.container, placeOf: engine.placeOf, sandbox: engine.sandbox, dirOf: engine.dirOf,
    deliver,
  });
  engine.onEnd(flows.ended);
  const readers = new Map<string, { readonly reader: LogReader; readonly release: () => void }>();

  function endLog(stream: string): void {
    const open = readers.get(stream);
    readers.delete(stream);
    open?.release();
    open?.reader.close();
  }

  function openLog(stream: string, id: string, log: LogOptions, credit: number): void {
    if (closed) return;
    const container = engine.container(id);
    if (container === null) return deliver({ type: 'log-end', stream, error: `no such container: ${id}` });
    container.refresh();
    // The last output of a program that has just exited may still be on its way into the log.
    const follow = log.follow || (log.tailLines === null && container.fact().state === 'exited');
    const reader = createLogReader({
      dir: engine.dirOf(id), path: container.record().logPath, mergesStreams: true, ended: () => container.logEnded(),
      chunk: (data) => deliver({ type: 'log-chunk', stream, data }),
      end(error) {
        endLog(stream);
        deliver({ type: 'log-end', stream, error });
      },
    }, { ...log, follow }, credit);
    readers.set(stream, { reader, release: container.onLog(() => reader.pump()) });
    reader.pump();
  }

  setImmediate(() => deliver({ type: 'runtime-health', up: true, message: '' }));
  return {
    name: 'process',
    logOf: (id) => engine.container(id)?.record().logPath,
    call(op, call) {
      setImmediate(() => {
        engine.perform(call).then(
          (done) => deliver({ type: 'runtime-done', op, ...done }),
          (error: unknown) => deliver({ type: 'runtime-failed', op, failure: failureOf(error) }),
        );
      });
    },
    // Opening a log writes the latest output to it. The other two calls wait as well, to stay in order.
    openLog: (stream, id, log, credit) => void engine.writable().then(() => openLog(stream, id, log, credit)),
    logCredit: (stream, bytes) => void engine.writable().then(() => readers.get(stream)?.reader.credit(bytes)),
    closeLog: (stream) => void engine.writable().then(() => endLog(stream)),
    openFlow: (flow, target, credit, onStart?: FlowStartListener) =>
      void setImmediate(() => flows.open(flow, target, credit, onStart)),
    flowInput: (flow, input) => void setImmediate(() => flows.input(flow, input)),
    flowCredit: (flow, bytes) => void setImmediate(() => flows.credit(flow, bytes)),
    closeFlow: (flow) => void setImmediate(() => flows.close(flow)),
    async close() {
      closed = true;
      for (const stream of [...readers.keys()]) endLog(stream);
      flows.closeAll();
      engine.release();
    },
  };
}

function failureOf(error: unknown): RuntimeFailure {
  if (error instanceof RuntimeError) {
    return { reason: error.reason, message: error.message, retry: error.retry };
  }
  const message = error instanceof Error ? error.message : String(error);
  return { reason: 'RuntimeUnavailable', message: `the process runtime failed: ${message}`, retry: true };
}

/** These wait for a frozen disk before they begin. Stopping or removing a container sends its signal first. */
const writingCalls: ReadonlySet<RuntimeCall['call']> =
  new Set(['create-sandbox', 'stop-sandbox', 'remove-sandbox', 'create-container', 'update-container', 'list']);

/** Sandboxes and containers, and what can be done with them. */
function createEngine(options: ProcessRuntimeOptions, deliver: (event: ContainersEvent) => void) {
  // Programs are started in directories of their own.
  const { hostIP, podLogs, builtins = {} } = options, dir = resolve(options.dir);
  mkdirSync(dir, { recursive: true, mode: 0o700 });
  const records = openRecords(dir);
  const self = ownIdentity();
  writeFileSync(join(dir, peerFile), `${self.pid} ${self.start}\n`);
  const warn = options.log ?? (() => {});
  const own: PodIdentity = { namespace: '', name: dir, uid: '' };
  const groups = openControlGroups(`shoal-${recordId('sandbox', own, '', 0).slice(0, 12)}`, warn);
  const namespaces = openMountNamespaces(dir, warn);
  const tools = findTools();
  async function writable(): Promise<void> {
    await thawed(dir);
    await podLogs?.ready();
  }
  const machine: Machine = {
    writable, records, groups, builtins, sh: tools.sh, shim: writeShim(dir, tools), onRotationFallback: warnOfFallback(warn),
    changed(container) {
      deliver({ type: 'container-changed', container });
      if (container.state === 'exited') ended(container.id);
    },
  };
  let ended: (container: string) => void = () => {};
  const containers = new Map<string, ProcessContainer>();
  for (const record of records.containers()) {
    containers.set(record.id, createProcessContainer(machine, record));
  }
  const prefix = podAddressPrefix(hostIP);
  let isReleased = false;
  let lastAddress: string | null = null;

  async function perform(call: RuntimeCall): Promise<Done> {
    if (writingCalls.has(call.call)) await writable();
    if (isReleased) throw new RuntimeError('RuntimeUnavailable', 'the runtime is closed');
    switch (call.call) {
      case 'image': return { value: call.inspect ? inspectedImageText({ name: call.image }, { config: {}, repoDigests: [] }) : imageId(call.image, builtins) };
      case 'pull': {
        const value = imageId(call.image, builtins);
        if (value === '') throw new RuntimeError('ErrImagePull', refusal(call.image, builtins), false);
        return { value };
      }
      case 'create-sandbox': {
        const sandbox = createSandbox(call.sandbox);
        return { value: sandbox.id, sandbox: sandboxFact(sandbox) };
      }
      case 'create-container': return { value: createContainer(call.container) };
      case 'start-container': return start(call.id);
      case 'stop-container': {
        await containers.get(call.id)?.stop(call.graceMs);
        return { value: call.id };
      }
      case 'remove-container': {
        await remove(call.id);
        return { value: call.id };
      }
      case 'stop-sandbox': {
        const sandbox = records.sandbox(call.id);
        if (sandbox === null) throw new RuntimeError('NotFound', `no such sandbox: ${call.id}`, false);
        const stopped = { ...sandbox, stopped: true };
        records.saveSandbox(stopped);
        return { value: call.id, sandbox: sandboxFact(stopped) };
      }
      case 'remove-sandbox': {
        await removeSandbox(call.id);
        return { value: call.id };
      }
      case 'list': return { value: '', list: list() };
      case 'usage': return { value: '', usage: usage() };
      case 'update-container': {
        const container = containers.get(call.id);
        if (container === undefined) throw new RuntimeError('NotFound', `no such container: ${call.id}`, false);
        container.update(call.resources);
        return { value: call.id, container: container.fact() };
      }
      // This runtime never pulls an image.
      case 'image-volumes': case 'written-files': return { value: '[]' };
      case 'list-images': return { value: '', images: [] };
      case 'remove-image': return { value: call.id };
      default: return unreachable(call);
    }
  }

  function createSandbox(spec: SandboxSpec): SandboxRecord {
    const id = recordId('sandbox', spec.pod, '', spec.attempt);
    const known = records.sandbox(id);
    if (known !== null && known.stopped !== true) return known;
    if (spec.runtimeHandler !== undefined) {
      throw new RuntimeError('CreatePodSandboxError', `no runtime for "${spec.runtimeHandler}" is configured: `
        + 'the process runtime has no runtime handlers; use a node with Docker', false);
    }
    if (spec.isOffline === true) {
      throw new RuntimeError('CreatePodSandboxError', "the process runtime can't take a pod's network away", false);
    }
    // Where pods share the node's address, what a container listens on is there already.
    const hostPort = spec.ports
      .find((port) => port.hostPort > 0 && (prefix !== null || port.hostPort !== port.containerPort));
    if (hostPort !== undefined && !spec.hostNetwork) {
      throw new RuntimeError('CreatePodSandboxError', `hostPort ${hostPort.hostPort} needs Docker: the `
        + 'process runtime forwards no ports; use hostNetwork or a Service of type NodePort', false);
    }
    const record = { id, spec, ip: spec.hostNetwork ? hostIP : address(), createdAtMs: Date.now() };
    records.saveSandbox(record);
    return record;
  }

  function address(): string {
    if (prefix === null) return hostIP;
    const taken = new Set(records.sandboxes().filter(({ stopped }) => stopped !== true).map(({ ip }) => ip));
    const next = nextAddress(prefix, taken, lastAddress);
    if (next === null) {
      throw new RuntimeError('CreatePodSandboxError', `all addresses of ${prefix}.0/24 are taken`);
    }
    lastAddress = next;
    return next;
  }

  function createContainer(spec: ContainerSpec): string {
    const id = recordId('container', spec.pod, spec.name, spec.attempt);
    if (containers.has(id)) return id;
    const refused = (message: string): RuntimeError =>
      new RuntimeError('CreateContainerError', message, false);
    const image = imageId(spec.image, builtins);
    if (image === '') throw refused(refusal(spec.image, builtins));
    const sandbox = records.sandbox(spec.sandbox);
    if (sandbox === null) throw refused(`no such sandbox: ${spec.sandbox}`);
    if (sandbox.stopped === true) throw refused(`sandbox ${spec.sandbox} is not running`);
    if (spec.security !== undefined && needsIsolation(spec.security)) {
      throw refused('the process runtime does not isolate programs: a security context needs Docker '
        + `(${Object.keys(spec.security).join(', ')})`);
    }
    if (spec.pidsLimit !== undefined) throw refused('the process runtime has no PID limit: unset --container-max-pids');
    if (commandLine(spec, builtins).length === 0) {
      throw refused(`image "${spec.image}" has no entrypoint: the container needs a command`);
    }
    // A process sees the host's devices, so only those under another name need a mount.
    const renamed = (spec.devices ?? []).filter(({ source, target }) => source !== target).map(({ source, target }) => ({ source, target, readOnly: false }));
    const mounts = namespaces.select([...spec.mounts ?? [], ...renamed]);
    if ('error' in mounts) throw refused(mounts.error);
    const record = { id, spec: { ...spec, mounts }, imageId: image, logPath: podLogs?.prepare(spec) };
    records.saveContainer(record);
    containers.set(id, createProcessContainer(machine, record));
    publishLog(record);
    return id;
  }

  function publishLog({ id, spec, logPath = join(records.containerDir(id), 'log') }: ContainerRecord): void {
    podLogs?.publish({ ...spec, id }, logPath);
  }

  async function start(id: string): Promise<Done> {
    const container = containers.get(id);
    if (container === undefined) throw new RuntimeError('NotFound', `no such container: ${id}`, false);
    const sandbox = records.sandbox(container.record().spec.sandbox);
    if (sandbox === null) throw new RuntimeError('RunContainerError', 'its sandbox is gone');
    await container.start(placeIn(sandbox));
    return { value: id, container: container.fact() };
  }

  const placeIn = ({ ip, spec }: SandboxRecord): Place =>
    ({ ip, hostname: spec.hostname, ownAddress: prefix !== null && !spec.hostNetwork });

  function sandbox(id: string): Place | null {
    const record = records.sandbox(id);
    // A stopped sandbox's address may belong to another pod by now.
    return record === null || record.stopped === true ? null : placeIn(record);
  }

  function placeOf(id: string): Place | null {
    const container = containers.get(id);
    return container === undefined ? null : sandbox(container.record().spec.sandbox);
  }

  async function remove(id: string): Promise<void> {
    const container = containers.get(id);
    if (container === undefined) return;
    await container.destroy();
    podLogs?.withdraw(id);
    if (containers.delete(id)) deliver({ type: 'container-gone', id });
  }

  async function removeSandbox(id: string): Promise<void> {
    const inside = [...containers.values()].filter((container) => container.record().spec.sandbox === id);
    await Promise.all(inside.map((container) => remove(container.id)));
    if (records.sandbox(id) === null) return;
    records.removeSandbox(id);
    deliver({ type: 'sandbox-gone', id });
  }

  function list(): NonNullable<Done['list']> {
    for (const container of containers.values()) container.refresh();
    const facts = [...containers.values()].map((container) => container.fact());
    for (const container of containers.values()) publishLog(container.record());
    podLogs?.sweep(facts);
    return { sandboxes: records.sandboxes().map(sandboxFact), containers: facts };
  }

  function usage(): RuntimeUsage {
    const running = [...containers.values()].flatMap(({ id, program }) => {
      const leader = program();
      return leader === null ? [] : [{ id, leader, grouped: groups.usage(id) }];
    });
    const alone = running.filter(({ grouped }) => grouped === null).map(({ leader }) => leader);
    const sessions = usageOfSessions(new Set(alone));
    return {
      machine: machineUsage(),
      containers: running.flatMap(({ id, leader, grouped }) => {
        const counted = grouped ?? sessions.get(leader);
        return counted === undefined ? [] : [{ id, ...counted }];
      }),
    };
  }

  return {
    perform, writable, placeOf, sandbox,
    onEnd(tell: (container: string) => void) { ended = tell; },
    container: (id: string) => containers.get(id) ?? null,
    dirOf: (id: string) => records.containerDir(id),
    release() {
      isReleased = true;
      rmSync(join(dir, peerFile), { force: true });
      for (const container of containers.values()) container.release();
    },
  };
}
