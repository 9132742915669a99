// The containers port of the simulator: a machine's runtime (`SimHost`), which lives in the world and goes on
// when its peer dies, and the adapter of the peer that lives now.
//
// A program's behaviour is written in its environment (see `behaviourOf`), or drawn by the faults. Each fate
// comes from a hash of the host's seed and what it is about, never from a shared sequence, so that removing
// one event of a run leaves the fates of the others alone.
// What always holds: nothing is delivered from inside a call; an adapter whose peer is dead delivers nothing;
// `inspect` tells what truly runs, whatever any peer believes.

import { hash32, hashText } from '../../../cluster/random.ts';
import type { Random } from '../../../cluster/random.ts';
import { unreachable } from '../../../cluster/assert.ts';
import { imageConfigOf } from '../../../cluster/objects/records/images/image-config.ts';
import { limits } from '../../../cluster/limits.ts';
import type {
  ContainerFact, ContainerResources, ContainersEvent, ContainersPort, ContainerSpec, RuntimeCall, RuntimeFailure,
  ImageFact, SandboxFact, SandboxSpec,
} from '../../../cluster/ports.ts';
import { behaviourOf } from './containers/behaviour.ts';
import { createSimFlows } from './containers/flows.ts';
import type { SimFlows, SimFlowsOptions } from './containers/flows.ts';
import { createSimLogs } from './containers/logs.ts';
import type { SimLogs } from './containers/logs.ts';
import { factOf } from './containers/host.ts';
import { heldBytesAt, usageOf } from './containers/usage.ts';
import type { MemoryUser } from './containers/usage.ts';
import type { SimContainer, SimSandbox } from './containers/host.ts';
import { answerProbe } from './containers/probes.ts';
import type { ProgramRunner, RunningProgram } from './containers/program.ts';
import type { ProbeRequest, ProbeResult } from '../../../cluster/ports/probes.ts';
import { imageFacts, imageId } from './containers/images.ts';

/** Milliseconds, and chances in a thousand. All 0: everything is quick and nothing fails. */
export interface ContainerFaults {
  readonly pullMsMax: number;
  readonly callMsMax: number;
  readonly pullFails: number;
  readonly sandboxFails: number;
  readonly createFails: number;
  readonly startFails: number;
  /** A started container crashes within `crashMsMax`; half of these are out of memory. */
  readonly crashes: number;
  readonly crashMsMax: number;
  /** An event that should have told of a change is lost; `list` still tells. */
  readonly eventsLost: number;
  /** Removing a container or sandbox fails, as when its file system is busy. */
  readonly removeFails?: number;
}

export const noFaults: ContainerFaults = {
  pullMsMax: 0, callMsMax: 0, pullFails: 0, sandboxFails: 0, createFails: 0, startFails: 0,
  crashes: 0, crashMsMax: 0, eventsLost: 0,
};

export interface SimHostOptions {
  /** The world's timer: the work runs after `ms`, whatever becomes of any peer. */
  readonly schedule: (ms: number, work: () => void) => void;
  readonly wallMs: () => number;
  readonly random: Random;
  /** Two or three numbers that a machine's pod addresses begin with, e.g. `10.1.4`. */
  readonly addressPrefix: string;
  /** Draws pod addresses from the pod network instead. Null if it has none to give. */
  readonly podAddress?: (inUse: ReadonlySet<string>) => string | null;
  readonly fixedAddressOf?: (pod: SandboxSpec['pod']) => string | undefined;
  /** Whether it only uses the fixed address of another pod, and so neither holds that nor waits for it. */
  readonly isNetworkGuest?: (pod: SandboxSpec['pod']) => boolean;
  readonly faults?: Partial<ContainerFaults>;
  /** The images that it starts with, and when each was last used. */
  readonly images?: ReadonlyMap<string, number>;
  /** Replace the behaviour that a container's environment describes, and the drawn time of a pull. */
  readonly behaviourOf?: typeof behaviourOf;
  readonly exec?: SimFlowsOptions['exec'];
  /** Runs users' programs, which then decide how their containers answer probes and end. */
  readonly runner?: ProgramRunner;
  readonly load?: () => ContainerLoad | undefined;
  /** Why a container can't exit yet or, given a request, fails that probe. */
  readonly waitOf?: (container: ContainerFact, request?: ProbeRequest) => string | undefined;
  readonly pullMs?: (image: string, cached: boolean) => number;
  /**
   * For oracles: told of what happens to containers, whether or not any peer hears of it. `ip`: the address
   * of its sandbox, where it starts.
   */
  readonly observe?: (what: Observed, container: ContainerFact, ip: string) => void;
}

/** What requests add to the behaviour of containers. */
export interface ContainerLoad {
  /** Since the container started. */
  cpuMs(container: string): number;
  probeWaitMs(request: ProbeRequest): number;
}

/** `lost`: it vanished, and nothing on the machine tells any more that it was there. */
export type Observed = 'started' | 'ended' | 'lost';

/** What truly is on the machine, for oracles: running or not, whoever owns it. */
export interface SimInspection {
  readonly sandboxes: readonly SandboxFact[];
  readonly containers: readonly ContainerFact[];
}

export interface SimHost {
  inspect(): SimInspection;
  setFaults(faults: Partial<ContainerFaults>): void;
  /** The runtime's daemon stops or starts answering; containers go on. */
  setUp(up: boolean): void;
  /** The daemon hangs without a word. Returns a function that wakes it. */
  hang(): () => void;
  images(): readonly ImageFact[];
  usageOf(container: string): { readonly memoryBytes: number; readonly diskBytes: number } | undefined;
  /** The running containers, and what each holds now. */
  memoryUsers(): MemoryUser[];
  /** It has been sent SIGTERM. */
  isStopping(container: string): boolean;
  /** The lines that a container has printed. */
  output(container: string): readonly string[];
  /** Ends a running container now. False if there is no such running container. */
  exit(container: string, code: number, oomKilled?: boolean): boolean;
  /** Removes a container behind everybody's back, without a word. */
  lose(container: string): boolean;
  /** Removes a sandbox likewise; the containers in it go on. */
  loseSandbox(sandbox: string): boolean;
  /** The sandbox's own container dies; those that share its network go on. */
  killSandbox(sandbox: string): boolean;
  /** The machine loses power: nothing runs any more; what was made is still listed, as exited. */
  powerOff(): void;
  /** Runs a probe or hook. The result is dropped if the peer dies first. */
  probe(request: ProbeRequest, done: (result: ProbeResult) => void): void;
  /** For the adapter: the peer that lives now. */
  attach(deliver: (event: ContainersEvent) => void): Session;
}

interface Session {
  call(op: string, call: RuntimeCall): void;
  readonly logs: SimLogs;
  readonly flows: SimFlows;
  detach(): void;
}

/** The adapter of one life of a peer. `detach` when the peer dies: nothing is delivered any more. */
export function createSimContainers(
  options: { readonly host: SimHost; readonly deliver: (event: ContainersEvent) => void },
): ContainersPort & { detach(): void } {
  const session = options.host.attach(options.deliver);
  return {
    name: 'simulated',
    call: (op, call) => session.call(op, call),
    openLog: (stream, container, log, credit) => session.logs.open(stream, container, log, credit),
    logCredit: (stream, bytes) => session.logs.credit(stream, bytes),
    closeLog: (stream) => session.logs.close(stream),
    openFlow: (flow, target, credit) => session.flows.open(flow, target, credit),
    flowInput: (flow, input) => session.flows.input(flow, input),
    flowCredit: (flow, bytes) => session.flows.credit(flow, bytes),
    closeFlow: (flow) => session.flows.close(flow),
    detach: () => session.detach(),
  };
}

type Done = Omit<Extract<ContainersEvent, { type: 'runtime-done' }>, 'type' | 'op'>;
type Answer = (result: { readonly done: Done } | { readonly failure: RuntimeFailure }) => void;

export function createSimHost(options: SimHostOptions): SimHost {
  const { schedule, wallMs } = options;
  const { draw, strikes } = createFates(options.random.u32());
  const sandboxes = new Map<string, SimSandbox>();
  const containers = new Map<string, SimContainer>();
  const specs = new WeakMap<SimContainer, ContainerSpec>();
  const programs = new Map<string, RunningProgram>();
  const images = new Map<string, number>(options.images);
  /** Calls and events that wait for a hung daemon. */
  const held: (() => void)[] = [];
  let hangs = 0;
  const whenAwake = (work: () => void): void => (hangs > 0 ? void held.push(work) : work());
  let faults: ContainerFaults = { ...noFaults, ...options.faults };
  let up = true;
  let deliver: ((event: ContainersEvent) => void) | null = null;
  let logs: SimLogs | null = null;
  let flows: SimFlows | null = null;
  let addresses = 0;
  /** How often it lost its power: what was under way before is never done. */
  let boots = 0;

  function tell(event: ContainersEvent): void {
    const to = deliver;
    if (to === null || !up) return;
    if ('container' in event && strikes('event', event.container.id, faults.eventsLost)) return;
    schedule(1, () => whenAwake(() => { if (deliver === to) to(event); }));
  }

  /** Whoever reads along looks again. */
  function shown(id: string): void {
    logs?.changed(id);
    flows?.changed(id);
  }

  function finish(container: SimContainer, code: number, oomKilled: boolean): void {
    if (container.state !== 'running') return;
    killProgram(container.id, true);
    Object.assign(container, { state: 'exited', exitCode: code, oomKilled, finishedAtMs: wallMs() });
    container.message = oomKilled ? '' : container.behaviour.message;
    options.observe?.('ended', factOf(container), '');
    shown(container.id);
    for (const done of container.stopping.splice(0)) done();
    tell({ type: 'container-changed', container: factOf(container) });
  }

  function startProgram(container: SimContainer): void {
    const { id, output } = container;
    const sandbox = sandboxes.get(container.sandbox);
    const program = options.runner?.start({
      id,
      spec: specs.get(container) as ContainerSpec,
      ip: sandbox?.ip ?? '',
      hasSandbox: () => sandbox?.running === true && sandboxes.has(sandbox.id),
      print(line, keptLines) {
        if (output.length >= 2 * keptLines) container.droppedLines += output.splice(0, keptLines).length;
        print(container, line);
      },
      exit: (code) => finish(container, code, false),
    });
    if (program !== undefined) programs.set(id, program);
  }

  function killProgram(id: string, hasPower: boolean): void {
    programs.get(id)?.kill(hasPower);
    programs.delete(id);
  }

  function call(op: string, runtimeCall: RuntimeCall): void {
    const from = deliver;
    const answer: Answer = (result) => {
      if (deliver !== from || from === null) return;
      if ('done' in result) from({ type: 'runtime-done', op, ...result.done });
      else from({ type: 'runtime-failed', op, failure: result.failure });
    };
    const delay = 1 + draw('delay', op, faults.callMsMax), boot = boots;
    schedule(delay, () => whenAwake(() => {
      if (up && boot === boots) perform(runtimeCall, answer);
      else answer({ failure: { reason: 'RuntimeUnavailable', message: silence, retry: true } });
    }));
  }

  function perform(runtimeCall: RuntimeCall, answer: Answer): void {
    const removes = runtimeCall.call === 'remove-container' || runtimeCall.call === 'remove-sandbox';
    if (removes && strikes('remove-fails', runtimeCall.id, faults.removeFails ?? 0)) {
      return answer({ failure: { reason: 'RuntimeUnavailable', message: 'device or resource busy', retry: true } });
    }
    switch (runtimeCall.call) {
      case 'pull': return pull(runtimeCall.image, answer);
      case 'image': {
        const { image, inspect } = runtimeCall;
        if (inspect) return answer({ done: { value: JSON.stringify({ config: imageConfigOf({}), ref: null }) } });
        return answer({ done: { value: images.has(image) ? imageId(image) : '' } });
      }
      case 'create-sandbox': return createSandbox(runtimeCall.sandbox, answer);
      case 'create-container': return createContainer(runtimeCall.container, answer);
      case 'start-container': return start(runtimeCall.id, answer);
      case 'stop-container': return stop(runtimeCall.id, runtimeCall.graceMs, answer);
      case 'remove-container': {
        remove(runtimeCall.id);
        return answer({ done: { value: runtimeCall.id } });
      }
      case 'stop-sandbox': return stopSandbox(runtimeCall.id, answer);
      case 'remove-sandbox': return removeSandbox(runtimeCall.id, answer);
      case 'list': return answer({ done: { value: '', list: inspect() } });
      case 'usage': {
        const running = [...containers.values()].filter(({ state }) => state === 'running');
        const usage = usageOf(running, wallMs(), runtimeCall.detailed, options.load?.()?.cpuMs);
        return answer({ done: { value: '', usage } });
      }
      case 'update-container': return update(runtimeCall.id, runtimeCall.resources, answer);
      case 'image-volumes': return answer({ done: { value: '[]' } });
      case 'written-files': return answer({ done: { value: JSON.stringify(containers.get(runtimeCall.id)?.behaviour.writes ?? []) } });
      case 'list-images': return answer({ done: { value: '', images: imageFacts(images) } });
      case 'remove-image': return removeImage(runtimeCall.id, answer);
      default: return unreachable(runtimeCall);
    }
  }

  function update(id: string, resources: ContainerResources, answer: Answer): void {
    const container = containers.get(id);
    if (container === undefined) {
      return answer({ failure: { reason: 'NotFound', message: `no such container: ${id}`, retry: false } });
    }
    container.resources = resources;
    answer({ done: { value: id, container: factOf(container) } });
  }

  function removeImage(id: string, answer: Answer): void {
    if ([...containers.values()].some((container) => container.imageId === id)) {
      return answer({ failure: { reason: 'RuntimeUnavailable', message: `image ${id} is in use`, retry: true } });
    }
    for (const name of images.keys()) if (imageId(name) === id) images.delete(name);
    answer({ done: { value: id } });
  }

  function pull(image: string, answer: Answer): void {
    schedule(options.pullMs?.(image, images.has(image)) ?? draw('pull', image, faults.pullMsMax), () => {
      const absent = options.pullMs === undefined && /(^|\/)missing/.test(image);
      if (absent || strikes('pull-fails', image, faults.pullFails)) {
        const message = absent ? `manifest for ${image} not found` : 'connection reset by peer';
        return answer({ failure: { reason: 'ErrImagePull', message, retry: true } });
      }
      images.set(image, wallMs());
      answer({ done: { value: imageId(image) } });
    });
  }

  function podAddress(): string | null {
    addresses = (addresses % addressesMax) + 1;
    if (options.podAddress === undefined) return `${options.addressPrefix}.${addresses + 1}`;
    return options.podAddress(new Set([...sandboxes.values()].filter(({ running }) => running).map(({ ip }) => ip)));
  }

  /** A pod with a fixed address waits until the pod that it replaces has given that up. */
  function addressFor(pod: SandboxSpec['pod']): string | null {
    const fixed = options.fixedAddressOf?.(pod);
    if (!fixed) return podAddress();
    if (options.isNetworkGuest?.(pod)) return fixed;
    const others = sandboxes.values().filter((each) => each.running && each.ip === fixed && each.pod.uid !== pod.uid);
    return others.every((each) => options.isNetworkGuest?.(each.pod)) ? fixed : null;
  }

  function createSandbox(spec: SandboxSpec, answer: Answer): void {
    const id = `sandbox-${spec.pod.uid}-${spec.attempt}`;
    if (!sandboxes.has(id)) {
      if ((spec.runtimeHandler ?? 'runc') !== 'runc') {
        const message = `no runtime for "${spec.runtimeHandler}" is configured`;
        return answer({ failure: { reason: 'CreatePodSandboxError', message, retry: true } });
      }
      if (strikes('sandbox-fails', id, faults.sandboxFails)) {
        const message = 'failed to set up the network of the sandbox';
        return answer({ failure: { reason: 'CreatePodSandboxError', message, retry: true } });
      }
      const ip = spec.hostNetwork ? `${options.addressPrefix}.1` : addressFor(spec.pod);
      if (ip === null) {
        return answer({ failure: { reason: 'CreatePodSandboxError', message: 'no pod address is free', retry: true } });
      }
      const { pod, attempt } = spec;
      sandboxes.set(id, { id, pod, attempt, ip, running: true, createdAtMs: wallMs() });
    }
    const sandbox = sandboxes.get(id) as SimSandbox;
    answer({ done: { value: id, sandbox: { ...sandbox } } });
  }

  function createContainer(spec: ContainerSpec, answer: Answer): void {
    const id = `container-${spec.pod.uid}-${spec.name}-${spec.attempt}`;
    if (spec.security?.nonRoot === true && spec.security.user === 0) {
      const message = `container's runAsUser breaks non-root policy (container: ${spec.name})`;
      return answer({ failure: { reason: 'CreateContainerConfigError', message, retry: true } });
    }
    const failed = strikes('create-fails', id, faults.createFails);
    const message = !images.has(spec.image) ? `no such image: ${spec.image}`
      : sandboxes.get(spec.sandbox)?.running !== true ? `sandbox ${spec.sandbox} is not running`
        : failed ? 'no space left on device' : '';
    if (message !== '' && !containers.has(id)) {
      return answer({ failure: { reason: 'CreateContainerError', message, retry: true } });
    }
    if (!containers.has(id)) {
      const { cpuRequestMilli, cpuLimitMilli, memoryLimitBytes } = spec;
      images.set(spec.image, wallMs());
      containers.set(id, {
        id, sandbox: spec.sandbox, pod: spec.pod, name: spec.name, attempt: spec.attempt, image: spec.image,
        imageId: imageId(spec.image), state: 'created', exitCode: 0, oomKilled: false, startedAtMs: 0,
        finishedAtMs: 0, message: '', resources: { cpuRequestMilli, cpuLimitMilli, memoryLimitBytes },
        behaviour: (options.behaviourOf ?? behaviourOf)(spec), output: [], stopping: [], killAtMs: Infinity,
        oomScoreAdj: spec.oomScoreAdj, droppedLines: 0, keepsStdin: spec.stdin && spec.stdinOnce !== true,
      });
      if (options.runner !== undefined) specs.set(containers.get(id) as SimContainer, spec);
    }
    answer({ done: { value: id } });
  }

  function start(id: string, answer: Answer): void {
    const container = containers.get(id);
    if (container === undefined) {
      return answer({ failure: { reason: 'NotFound', message: `no such container: ${id}`, retry: false } });
    }
    if (container.state === 'created') {
      const { behaviour } = container;
      const drawn = strikes('start-fails', id, faults.startFails) ? 'cannot allocate memory' : '';
      const message = behaviour.startError !== '' ? behaviour.startError : drawn;
      if (message !== '') {
        Object.assign(container, { state: 'exited', exitCode: 128, message, finishedAtMs: wallMs() });
        return answer({ failure: { reason: 'RunContainerError', message, retry: true } });
      }
      Object.assign(container, { state: 'running', startedAtMs: wallMs() });
      startProgram(container);
      options.observe?.('started', factOf(container), sandboxes.get(container.sandbox)?.ip ?? '');
      for (const line of behaviour.prints) print(container, line);
      if (behaviour.printsLater.length > 0) {
        schedule(behaviour.printsAfterMs, () => {
          if (container.state === 'running') for (const line of behaviour.printsLater) print(container, line);
        });
      }
      plan(container);
      tell({ type: 'container-changed', container: factOf(container) });
    }
    answer({ done: { value: id, container: factOf(container) } });
  }

  /** When and how a container that runs now will end by itself. */
  function plan(container: SimContainer): void {
    const { behaviour, id } = container;
    if (behaviour.exitAfterMs !== null) {
      schedule(behaviour.exitAfterMs, function exit() {
        if (container.state === 'running' && options.waitOf?.(container) !== undefined) schedule(1_000, exit);
        else finish(container, behaviour.exitCode, behaviour.oom);
      });
    }
    if (strikes('crashes', id, faults.crashes)) {
      const oom = draw('oom', id, 2) === 1;
      schedule(draw('crash', id, faults.crashMsMax), () => finish(container, oom ? 137 : 1, oom));
    }
  }

  function print(container: SimContainer, line: string): void {
    container.output.push({ wallMs: wallMs(), line });
    shown(container.id);
  }

  function stop(id: string, graceMs: number, answer: Answer): void {
    const container = containers.get(id);
    const done = (): void => answer({ done: { value: id } });
    if (container === undefined || container.state !== 'running') return done();
    container.stopping.push(done);
    const killAtMs = wallMs() + graceMs;
    const { behaviour } = container;
    if (programs.has(id)) programs.get(id)?.signal();
    else if (!behaviour.ignoresTerm) schedule(termMs, () => finish(container, behaviour.termCode, false));
    if (killAtMs >= container.killAtMs) return;
    container.killAtMs = killAtMs;
    schedule(graceMs, () => finish(container, 137, false));
  }

  function remove(id: string): void {
    const container = containers.get(id);
    if (container === undefined) return;
    finish(container, 137, false);
    containers.delete(id);
    shown(id);
    tell({ type: 'container-gone', id });
  }

  function stopSandbox(id: string, answer: Answer): void {
    const sandbox = sandboxes.get(id);
    if (sandbox === undefined) {
      return answer({ failure: { reason: 'NotFound', message: `no such sandbox: ${id}`, retry: false } });
    }
    sandbox.running = false;
    answer({ done: { value: id, sandbox: { ...sandbox } } });
  }

  function removeSandbox(id: string, answer: Answer): void {
    for (const container of [...containers.values()]) if (container.sandbox === id) remove(container.id);
    if (sandboxes.delete(id)) tell({ type: 'sandbox-gone', id });
    answer({ done: { value: id } });
  }

  function inspect(): SimInspection {
    const byId = (a: { id: string }, b: { id: string }): number => (a.id < b.id ? -1 : a.id > b.id ? 1 : 0);
    return {
      sandboxes: [...sandboxes.values()].map((sandbox) => ({ ...sandbox })).sort(byId),
      containers: [...containers.values()].map(factOf).sort(byId),
    };
  }

  function setUp(next: boolean): void {
    if (next === up) return;
    up = true;
    tell({ type: 'runtime-health', up: next, message: next ? '' : silence });
    up = next;
  }

  function exit(id: string, code: number, oomKilled = false): boolean {
    const container = containers.get(id);
    if (container?.state !== 'running') return false;
    finish(container, code, oomKilled);
    return true;
  }

  function lose(id: string): boolean {
    const container = containers.get(id);
    if (container === undefined) return false;
    containers.delete(id);
    killProgram(id, true);
    if (container.state === 'running') options.observe?.('ended', factOf(container), '');
    options.observe?.('lost', factOf(container), '');
    // Whatever it still had before it comes to nothing.
    container.state = 'exited';
    return true;
  }

  function attach(next: (event: ContainersEvent) => void): Session {
    deliver = next;
    const mine = createSimLogs({
      container: (id) => containers.get(id) ?? null,
      deliver: (event) => schedule(1, () => { if (deliver === next) next(event); }),
    });
    logs = mine;
    const ownFlows = createSimFlows({
      exec: options.exec,
      container: (id) => containers.get(id) ?? null,
      inside: (sandbox) => [...containers.values()]
        .filter((each) => each.sandbox === sandbox && each.state === 'running'),
      deliver: (event) => schedule(1, () => { if (deliver === next) next(event); }),
    });
    flows = ownFlows;
    tell({ type: 'runtime-health', up, message: up ? '' : silence });
    return {
      call, logs: mine, flows: ownFlows,
      detach() {
        if (deliver === next) deliver = logs = flows = null;
      },
    };
  }

  return {
    inspect,
    output: (id) => (containers.get(id)?.output ?? []).map(({ line }) => line),
    setFaults(next) { faults = { ...noFaults, ...next }; },
    setUp,
    hang() {
      hangs += 1;
      return () => {
        hangs -= 1;
        if (hangs === 0) for (const work of held.splice(0)) work();
      };
    },
    images: () => imageFacts(images),
    usageOf: (id) => containers.get(id)?.behaviour,
    memoryUsers: () => [...containers.values()].filter(({ state }) => state === 'running').map((container) => ({
      container,
      bytes: heldBytesAt(container.behaviour, wallMs() - container.startedAtMs),
      oomScoreAdj: container.oomScoreAdj ?? 0,
    })),
    isStopping: (id) => (containers.get(id)?.killAtMs ?? Infinity) < Infinity,
    exit,
    lose,
    loseSandbox: (id) => sandboxes.delete(id),
    killSandbox(id) {
      const sandbox = sandboxes.get(id);
      if (sandbox === undefined || !sandbox.running) return false;
      sandbox.running = false;
      tell({ type: 'sandbox-changed', sandbox: { ...sandbox } });
      return true;
    },
    powerOff() {
      boots += 1;
      for (const sandbox of sandboxes.values()) sandbox.running = false;
      for (const id of programs.keys()) killProgram(id, false);
      options.runner?.cutPower();
      for (const container of containers.values()) finish(container, 137, false);
    },
    probe(request, done) {
      const from = deliver;
      if (programs.get(request.container)?.probe(request, (result) => { if (deliver === from) done(result); })) return;
      const { afterMs, result } = answerProbe(containers.get(request.container), request, wallMs(), up && hangs === 0,
        options.load?.()?.probeWaitMs(request));
      const container = containers.get(request.container), message = container && options.waitOf?.(container, request);
      schedule(afterMs, () => { if (deliver === from) done(message ? { outcome: 'failure', message } : result); });
    },
    attach,
  };
}

/**
 * Each fate by itself: a hash of the seed, what it is about, and how often that was asked before. So what
 * happens to one thing never depends on how much happens to others.
 */
function createFates(seed: number) {
  const asked = new Map<number, number>();
  /** A number in [0, bound). */
  function draw(what: string, thing: string, bound: number): number {
    if (bound <= 0) return 0;
    const subject = hash32(hashText(what), hashText(thing));
    const n = (asked.get(subject) ?? 0) + 1;
    asked.set(subject, n);
    return hash32(seed, subject, n) % bound;
  }
  const strikes = (what: string, thing: string, chance: number): boolean => draw(what, thing, 1_000) < chance;
  return { draw, strikes };
}

const silence = 'the runtime does not answer';
/** How long a program takes to end on SIGTERM. */
const termMs = 5;

/** Addresses given out before they come round again: more than a machine has pods. */
const addressesMax = limits.podsPerNodeMax * 2;
