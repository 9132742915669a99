// One boot of a simulated host that runs a project's containers. It has the kernel, but no peer, so it costs far less
// than a cluster. Nothing happens on it except while `until` waits.

import { setImmediate } from 'node:timers/promises';
import { present } from '../../../../cluster/assert.ts';
import { createRandom } from '../../../../cluster/random.ts';
import { observeDisks } from '../../../programs/kernel/activity.ts';
import type { Activity } from '../../../programs/kernel/activity.ts';
import type { KernelParts } from '../../../programs/kernel/container.ts';
import { createKernel } from '../../../programs/kernel/kernel.ts';
import type { Kernel } from '../../../programs/kernel/kernel.ts';
import type { Network } from '../../../programs/kernel/network.ts';
import type { PollingLoops } from '../../../programs/kernel/polling.ts';
import type { Endpoint } from '../../../programs/kernel/socket.ts';
import { linuxContainers } from '../../../programs/linux/container.ts';
import { outcomesOf } from '../../../programs/protocol/outcomes.ts';
import { observer } from '../../../world/check/no-checks.ts';
import type { PrintedLine, SimPods } from '../../../world/pods.ts';
import type { RunningProgram } from '../../../world/ports/containers/program.ts';
import { quietPlan } from '../../../world/quiet-plan.ts';
import { createWorld } from '../../../world/world.ts';
import type { World } from '../../../world/world.ts';
import type { Action, Outcome } from './actions.ts';
import { crashLimits } from './limits.ts';
import { disksOver, hostIP, hostName } from './mounts.ts';
import type { Storage } from './mounts.ts';
import type { PlannedContainer, PlannedPod, Project } from './project.ts';

export interface HostSetup extends Pick<Storage, 'volumes' | 'folders' | 'layers'> {
  readonly project: Project;
  readonly seed: number;
  readonly bootMs: number;
  readonly pollingLoops: PollingLoops;
  readonly observer?: HostObserver | undefined;
}

/** Follows all boots of a run. */
export interface HostObserver {
  onBoot?(host: Host): void;
  onActivity?(activity: Activity): void;
  /** A step or a look begins, or has ended. */
  onAction?(kind: 'step' | 'look', action: Action, outcome?: Outcome): void;
  /** A program opens a file on a volume to read it. */
  onRead?(path: string): void;
  /** A run without a crash is given up, as when its time is over. */
  onAbandon?(place: Place): void;
  /** Called now and then. It throws to end the run. */
  onPause?(): void;
}

export interface Place {
  /** Such as "step 2". */
  readonly title: string;
  readonly atMs: number;
  readonly lines: readonly PrintedLine[];
}

/** In real time. Between these, signal handlers and the progress line get their turn. */
const batchMs = 100;
/** A spinning thread says so several times within `gapMs`. Time also passes between its minute of pauses. */
const spin = { gapMs: 1_000, msMax: 100_000 };

export class Host {
  readonly project: Project;
  readonly kernel: Kernel;
  readonly pods: SimPods;
  readonly parts: KernelParts;
  /** What the host itself connects from. */
  readonly end: Endpoint;
  /** The last lines of the containers' own programs. */
  readonly lines: PrintedLine[] = [];
  readonly #setup: HostSetup;
  readonly #world: World;
  /** By the pod's address. */
  readonly #ports = new Map<string, number[]>();
  readonly #running = new Set<RunningProgram>();
  #starts = 0;
  #events = 0;
  #pauseAtMs = 0;
  #spunAtMs = -Infinity;

  constructor(setup: HostSetup) {
    const { project, seed, volumes } = setup;
    this.#setup = setup;
    this.project = project;
    this.#world = worldFor(setup);
    this.pods = this.#world.pods;
    volumes.nowMs = this.nowMs;
    const onActivity = (activity: Activity): void => setup.observer?.onActivity?.(activity);
    const read = (path: string): void => setup.observer?.onRead?.(path);
    const isWatched = setup.observer?.onActivity !== undefined;
    const keepsFiles = setup.layers !== undefined;
    const reportsFiles = setup.layers === 'renewed' || setup.observer?.onRead !== undefined;
    let parts: KernelParts | undefined;
    this.kernel = createKernel({
      world: this.#world,
      outcomes: outcomesOf(seed, 'calm'),
      fileSystem: volumes.settings.model,
      epochMs: volumes.settings.epochMs,
      state: () => project.state,
      programOf: () => undefined,
      startMsOf: () => undefined,
      notes: new Set(),
      pollingLoops: setup.pollingLoops,
      diskObserver: { ...(isWatched && observeDisks(onActivity)), read },
      ...(isWatched && { watcher: { onActivity } }),
      linux: (usual) => {
        parts = this.#partsFrom(usual);
        return linuxContainers(parts, { ...project.linux, isAsUnderDocker: false, keepsFiles, reportsFiles });
      },
    });
    this.parts = present(parts, "the kernel's parts");
    const machine = this.#world.machine(1);
    this.end = { machine, node: hostName, ip: hostIP, random: createRandom(seed), isUp: () => true };
    this.pods.events.on('line', (line) => this.#keep(line));
    this.pods.events.on('call', ({ name }) => {
      if (name === 'spins') this.#spunAtMs = this.nowMs();
    });
    setup.observer?.onBoot?.(this);
  }

  nowMs = (): number => this.#world.heap.nowMs();

  hash = (): string => this.#world.hash();

  after(ms: number, work: () => void): void {
    this.#world.heap.at(this.nowMs() + ms, work);
  }

  /** Lets time pass until the condition holds, but for at most `ms`. Resolves to whether it holds. */
  async until(isDone: () => boolean, ms: number): Promise<boolean> {
    const endMs = this.nowMs() + ms;
    while (!isDone()) {
      if (!this.#world.heap.step(endMs)) return false;
      if (performance.now() < this.#pauseAtMs) continue;
      await setImmediate();
      this.#setup.observer?.onPause?.();
      this.#pauseAtMs = performance.now() + batchMs;
    }
    return true;
  }

  async sleep(ms: number): Promise<void> {
    await this.until(() => false, ms);
  }

  /** Waits until no program has changed a volume, printed or opened a port for `quietMs`, but for at most `ms`. */
  async settle(quietMs: number, ms: number): Promise<void> {
    const endMs = this.nowMs() + ms;
    const activity = (): number => this.#events + this.#setup.volumes.changeCount();
    for (let before = -1; before !== activity() && this.nowMs() < endMs;) {
      before = activity();
      await this.sleep(quietMs);
    }
  }

  /**
   * A long computation may have been taken for a polling loop, and slowed down. The supervisor finds that out only after
   * a minute, and the run then begins again. So nothing may be concluded while a thread spins.
   */
  async outlastSpin(): Promise<void> {
    const endMs = this.nowMs() + spin.msMax;
    while (this.nowMs() < Math.min(endMs, this.#spunAtMs + spin.gapMs)) await this.sleep(spin.gapMs / 2);
  }

  /** The TCP ports on which the pod listens. */
  portsOf({ ip }: PlannedPod): readonly number[] {
    return this.#ports.get(ip) ?? [];
  }

  /** `onExit` isn't called for a container that is killed. */
  start({ ip }: PlannedPod, { spec }: PlannedContainer, onExit: (code: number) => void): RunningProgram {
    this.#starts += 1;
    this.#events += 1;
    const exit = (code: number): void => {
      this.kill(program);
      onExit(code);
    };
    const id = `${spec.pod.uid}-${spec.name}-${this.#starts}`;
    const container = { id, spec, ip, hasSandbox: () => true, print() {}, exit };
    const started = this.kernel.runs(spec) ? this.kernel.start(this.end.machine, container) : undefined;
    const program: RunningProgram = started ?? { signal() {}, probe: () => false, kill() {} };
    this.#running.add(program);
    return program;
  }

  kill(program: RunningProgram): void {
    if (this.#running.delete(program)) program.kill(true);
  }

  /** Call it however the boot ends. Rejects if a supervisor has died. */
  async close(): Promise<void> {
    const { nowMs } = this;
    const stoppedMs = nowMs();
    this.#setup.volumes.nowMs = () => stoppedMs;
    await this.kernel.close();
    for (const program of this.#running) this.kill(program);
  }

  #keep(line: PrintedLine): void {
    if (line.isFromExec) return;
    this.#events += 1;
    const kept = { ...line, text: line.text.slice(0, crashLimits.lineCharactersMax) };
    if (this.lines.push(kept) > crashLimits.linesMax) this.lines.shift();
  }

  #partsFrom({ kernel, network, disks }: KernelParts): KernelParts {
    const { project, volumes, folders, layers } = this.#setup;
    const sourcesOf: Storage['sourcesOf'] = (uid, name) =>
      project.pods.find(({ pod }) => pod.metadata.uid === uid)?.containers.find(({ spec }) => spec.name === name)
        ?.sources;
    const listen: Network['listen'] = (listener, wanted) => {
      const { port, close } = network.listen(listener, wanted);
      const ports = this.#ports.get(listener.end.ip) ?? [];
      this.#ports.set(listener.end.ip, ports);
      this.#events += 1;
      ports.push(port);
      return {
        port,
        close() {
          ports.splice(ports.indexOf(port), 1);
          close();
        },
      };
    };
    return {
      kernel,
      network: { ...network, listen },
      disks: disksOver(disks, { volumes, folders, layers, sourcesOf }),
    };
  }
}

/** Its machine's peer never starts, so the sandboxes and routes that its agents would make are made here. */
function worldFor({ project, seed, bootMs }: HostSetup): World {
  const fixedAddressOf = ({ uid }: { readonly uid: string }): string | undefined =>
    project.pods.find(({ pod }) => pod.metadata.uid === uid)?.ip;
  const world = createWorld(quietPlan({ seed, peers: 1 }), {
    nodes: [{ name: hostName, voter: true, config: {}, host: { fixedAddressOf }, hostIP }],
    createChecker: () => observer(() => {}),
  });
  world.heap.step(bootMs);
  const { host, podNetwork, traffic } = world.machine(1);
  podNetwork.port.configure({ config: null, self: null, nodes: [], pods: [] });
  traffic.port.apply(project.routes);
  const runtime = host.attach(() => {});
  for (const { containers, pod } of project.pods) {
    const identity = present(containers[0], 'a container').spec.pod;
    const sandbox = { pod: identity, attempt: 0, hostname: identity.name, hostNetwork: false, ports: [] };
    if (!pod.spec.hostNetwork) runtime.call(identity.uid, { call: 'create-sandbox', sandbox });
  }
  return world;
}
