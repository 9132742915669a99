// Keeps a project's containers running on one boot: starts them in order, restarts those that fail, and tells whether
// they are up. Health checks are asked more often than their periods say, since only the outcome matters.

import { actionOf } from '../../../../actors/agents/pod/handler.ts';
import type { Handler } from '../../../../cluster/objects/lifecycle-types.ts';
import { readyPortsOf } from '../../../../cluster/objects/records/projects/compose-annotations.ts';
import { publishedPortsOf } from '../../../../cluster/objects/records/projects/test-template.ts';
import { hiddenAmong } from '../../../../cluster/objects/records/projects/hidden-values.ts';
import type { ProbeResult } from '../../../../cluster/ports/probes.ts';
import type { RunningProgram } from '../../../world/ports/containers/program.ts';
import { idOf } from '../../file/surroundings/objects.ts';
import { allowanceMs } from '../checks/health.ts';
import { followedMsMax } from '../manifests/start-order.ts';
import { errorIn, mostTelling } from './complaints.ts';
import type { Host } from './host.ts';
import { crashLimits } from './limits.ts';
import { isLasting } from './mounts.ts';
import type { PlannedContainer, PlannedPod } from './project.ts';
import { restartPauseMs } from './restarts.ts';

/** What a project's containers do when nothing goes wrong. */
export interface Habits {
  /** By the pod's uid. */
  readonly ports: ReadonlyMap<string, readonly number[]>;
  /** The containers of services that end by themselves, by `keyOf`. */
  readonly ending: ReadonlySet<string>;
}

export interface Trouble {
  readonly service: string;
  /** It reads after the service's name, such as "exits with code 1 at every start". */
  readonly what: string;
  /** The line of its output that most likely says why. */
  readonly line: string;
  /** Likewise of its first start, which later ones may only suffer from. */
  readonly firstLine: string;
}

interface Slot {
  readonly planned: PlannedPod;
  readonly own: PlannedContainer;
  state: 'waiting' | 'running' | 'done' | 'failed';
  program?: RunningProgram | undefined;
  /** When it last started, or while it waits, when it may start. */
  sinceMs: number;
  /** When the last start began that has failed or hung. */
  failedStartMs: number;
  /** Since when it is awaited: its start, or the last time that it was up. */
  dueSinceMs: number;
  failures: number;
  firstFailureMs?: number;
  /** It has failed, and gets another start whatever the others do. */
  hasChancesLeft?: boolean;
  hasPassedCheck: boolean;
  nextCheckMs: number;
  /** Why it last failed, or last failed its check. */
  complaint: string;
}

const tickMs = 50;
const firstCheckMs = 250;
const usualCheckPauseMs = 5_000;
/** Linux hands out the higher ones at random. */
const fixedPortMax = 32_767;
const killedExitCode = 137;
/** Of a container that hangs each time. */
const slowStartsMax = 3;

export class Services {
  readonly #host: Host;
  /** Undefined while they are being learned. */
  readonly #habits: Habits | undefined;
  readonly #slots = new Map<PlannedPod, Slot[]>();
  readonly #begunMs = new Map<PlannedPod, number>();
  readonly #onDone: (pod: PlannedPod) => void;
  #unordered: readonly PlannedPod[] = [];
  #isStopping = false;

  constructor(host: Host, habits: Habits | undefined, onDone: (pod: PlannedPod) => void = () => {}) {
    this.#host = host;
    this.#habits = habits;
    this.#onDone = onDone;
    const tick = (): void => {
      if (this.#isStopping) return;
      for (const [planned, slots] of this.#slots) this.#tendPod(planned, slots);
      host.after(tickMs, tick);
    };
    host.after(tickMs, tick);
  }

  /** Dependencies that were never added count as met, and so do those of the `unordered` pods. */
  add(pods: readonly PlannedPod[], unordered: readonly PlannedPod[] = []): void {
    this.#unordered = unordered;
    for (const planned of pods) {
      const fresh = { state: 'waiting', sinceMs: 0, failures: 0, hasPassedCheck: false, nextCheckMs: 0 } as const;
      this.#slots.set(
        planned,
        planned.containers.map((own) => ({ ...fresh, planned, own, failedStartMs: 0, dueSinceMs: 0, complaint: '' })),
      );
    }
  }

  /** Waits until all have come up and stayed so, or until one has had its chances. */
  async comeUp(): Promise<Trouble | undefined> {
    const isUp = (): boolean => this.#all().every((slot) => this.#isUp(slot));
    const hasFailed = (): boolean => this.#all().some(({ state }) => state === 'failed');
    const steadyMs = this.isUnchecked() ? crashLimits.steadyUncheckedMs : crashLimits.steadyMs;
    // A port may come and go without end, and so may services that wait for each other.
    const endMs = this.#host.nowMs() + (this.#all().length + slowStartsMax) * crashLimits.jobMs;
    while (this.#host.nowMs() < endMs) {
      await this.#poll(() => isUp() || hasFailed(), endMs - this.#host.nowMs());
      if (hasFailed()) break;
      // The first restart comes at once, so it may fall between two polls.
      const before = this.#failureCount();
      if (!(await this.#poll(() => !isUp() || this.#failureCount() > before, steadyMs))) return undefined;
    }
    return this.#trouble();
  }

  /** Waits as `Host.settle` does, since a recovery may fail behind an open port. */
  stayUp(quietMs: number, ms: number): Promise<Trouble | undefined> {
    return this.#outlast(() => this.#host.settle(quietMs, ms));
  }

  /** Waits until each has run for `ms` on end, and then asks the health checks again. */
  watch(ms: number): Promise<Trouble | undefined> {
    return this.#outlast(async () => {
      const running = this.#all().filter(({ state }) => state === 'running');
      const untilMs = Math.max(...running.map(({ sinceMs }) => sinceMs + ms));
      await this.#host.sleep(Math.max(0, untilMs - this.#host.nowMs()));
      for (const slot of running) slot.hasPassedCheck = false;
    });
  }

  /** The uids of the pods that have had to start a container again. */
  restarted(): string[] {
    return this.#all().flatMap(({ failures, planned }) => (failures > 0 ? planned.pod.metadata.uid : []));
  }

  /** Whether one has gone down since `comeUp`. */
  isDown(): boolean {
    return this.#all().some((slot) => !this.#isUp(slot));
  }

  /** Whether a service shows by neither a health check nor a known port that it is up. */
  isUnchecked(): boolean {
    return this.#all().some(
      (slot) => !this.#mustEnd(slot) && checkOf(slot) === undefined && this.#portsOf(slot).length === 0,
    );
  }

  /** Gives the services without a health check the time to open a port. Those that serve or store get `longMs`. */
  async awaitPorts(ms: number, longMs: number): Promise<void> {
    const isShown = (slot: Slot): boolean =>
      slot.state === 'done' || checkOf(slot) !== undefined || this.#host.portsOf(slot.planned).length > 0;
    const matters = ({ planned, own }: Slot): boolean =>
      publishedPortsOf(planned.pod).length > 0 || own.sources.values().some(isLasting);
    await this.#poll(() => this.#all().every(isShown), ms);
    await this.#poll(() => this.#all().filter(matters).every(isShown), longMs - ms);
  }

  habits(): Habits {
    const fixedPorts = (planned: PlannedPod): number[] =>
      [...new Set(this.#host.portsOf(planned))].filter((port) => isFixed(planned, port)).sort((a, b) => a - b);
    return {
      ports: new Map(this.#slots.keys().map((planned) => [planned.pod.metadata.uid, fixedPorts(planned)])),
      ending: new Set(this.#all().flatMap((slot) => (slot.state === 'done' ? keyOf(slot) : []))),
    };
  }

  /** Stops them cleanly, each before those that it depends on. */
  async stop(): Promise<void> {
    this.#isStopping = true;
    const lastFirst = [...this.#begunMs.keys()].reverse();
    for (const planned of lastFirst) {
      const running = (this.#slots.get(planned) ?? []).filter(({ program }) => program !== undefined);
      for (const { program } of running) program?.signal();
      const graceMs = (planned.pod.spec.terminationGracePeriodSeconds ?? 30) * 1000;
      await this.#host.until(() => running.every(({ program }) => program === undefined), graceMs);
      for (const { program } of running) if (program !== undefined) this.#host.kill(program);
    }
  }

  /** Repeats `wait` until nothing fails during it. That ends, since each container may fail only for so long. */
  async #outlast(wait: () => Promise<void>): Promise<Trouble | undefined> {
    for (;;) {
      const before = this.#failureCount();
      await wait();
      const trouble = this.isDown() ? await this.comeUp() : undefined;
      if (trouble !== undefined || this.#failureCount() === before) return trouble;
    }
  }

  /** The conditions are too costly to ask after each of the kernel's events. */
  async #poll(holds: () => boolean, ms: number): Promise<boolean> {
    const endMs = this.#host.nowMs() + ms;
    while (!holds() && this.#host.nowMs() < endMs) await this.#host.sleep(tickMs);
    return holds();
  }

  #failureCount(): number {
    return this.#all().reduce((sum, { failures }) => sum + failures, 0);
  }

  #all(): Slot[] {
    return [...this.#slots.values()].flat();
  }

  #portsOf({ planned, own }: Slot): readonly number[] {
    return own.isInit ? [] : (this.#habits?.ports.get(planned.pod.metadata.uid) ?? []);
  }

  #closedPort(slot: Slot): number | undefined {
    return this.#portsOf(slot).find((port) => !this.#host.portsOf(slot.planned).includes(port));
  }

  #mustEnd(slot: Slot): boolean {
    const { planned, own } = slot;
    if (own.isInit) return own.container.restartPolicy !== 'Always';
    return planned.role !== 'service' || this.#habits?.ending.has(keyOf(slot)) === true;
  }

  #isUp(slot: Slot): boolean {
    if (slot.state !== 'running' || this.#mustEnd(slot)) return slot.state === 'done';
    if (checkOf(slot) !== undefined && !slot.hasPassedCheck) return false;
    return this.#closedPort(slot) === undefined;
  }

  #tendPod(planned: PlannedPod, slots: readonly Slot[]): void {
    if (!this.#begunMs.has(planned) && !this.#mayBegin(planned)) return;
    if (!this.#begunMs.has(planned)) this.#begunMs.set(planned, this.#host.nowMs());
    for (const slot of slots) {
      if (slot.state === 'waiting' && this.#host.nowMs() >= slot.sinceMs) this.#start(slot);
      if (this.#isUp(slot)) slot.dueSinceMs = this.#host.nowMs();
      else if (slot.state === 'running') this.#tendStart(slot);
      if (slot.own.isInit && !this.#isUp(slot)) return;
    }
  }

  #mayBegin(planned: PlannedPod): boolean {
    const { needs, follows } = planned;
    if (this.#unordered.includes(planned)) return true;
    return this.#slots.entries().every(([other, slots]) => {
      const id = idOf(other.workload);
      if (!needs.includes(id) && !follows.includes(id)) return true;
      if (slots.every((slot) => this.#isUp(slot))) return true;
      return !needs.includes(id) && this.#host.nowMs() > (this.#begunMs.get(other) ?? Infinity) + followedMsMax;
    });
  }

  #start(slot: Slot): void {
    const nowMs = this.#host.nowMs();
    Object.assign(slot, { state: 'running', sinceMs: nowMs, hasPassedCheck: false, nextCheckMs: nowMs + firstCheckMs });
    slot.dueSinceMs = nowMs;
    slot.complaint = 'no answer';
    slot.program = this.#host.start(slot.planned, slot.own, (code) => this.#onExit(slot, code));
    const hook = slot.own.container.lifecycle?.postStart;
    if (hook?.exec !== undefined) this.#ask(slot, hook, crashLimits.stepMs, () => {});
  }

  #tendStart(slot: Slot): void {
    const nowMs = this.#host.nowMs();
    const mustEnd = this.#mustEnd(slot);
    const patienceMs = mustEnd ? crashLimits.jobMs : crashLimits.startMs + allowanceMs(slot.planned.pod);
    if (nowMs > slot.dueSinceMs + patienceMs) return this.#onHang(slot, patienceMs);
    const check = checkOf(slot);
    const isTooEarly = nowMs < slot.nextCheckMs || this.#closedPort(slot) !== undefined;
    if (check === undefined || mustEnd || isTooEarly) return;
    const { program } = slot;
    slot.nextCheckMs = Infinity;
    this.#ask(slot, check, (check.timeoutSeconds ?? 1) * 1000, ({ outcome, message }) => {
      if (slot.program !== program) return;
      const waitedMs = this.#host.nowMs() - slot.dueSinceMs;
      const otherPorts = check.tcpSocket === undefined ? [] : readyPortsOf(slot.planned.pod);
      const hasOtherPort = otherPorts.some((port) => this.#host.portsOf(slot.planned).includes(port));
      slot.hasPassedCheck = outcome === 'success' || hasOtherPort;
      slot.complaint = message.trim().split('\n').at(-1) ?? '';
      slot.nextCheckMs = this.#host.nowMs() + checkPauseMs(waitedMs, patienceMs - waitedMs);
    });
  }

  #ask(
    { planned, own, program }: Slot,
    handler: Handler,
    timeoutMs: number,
    done: (result: ProbeResult) => void,
  ): void {
    const action = actionOf(handler, own.container, planned.ip, false, hiddenAmong(own.spec.env));
    if ('error' in action) return done({ outcome: 'failure', message: action.error });
    program?.probe({ container: own.spec.name, sandbox: own.spec.sandbox, podIP: planned.ip, action, timeoutMs }, done);
  }

  #onHang(slot: Slot, patienceMs: number): void {
    slot.failedStartMs = slot.sinceMs;
    const port = this.#closedPort(slot);
    const after = `after ${Math.round(patienceMs / 1000)} s`;
    if (this.#mustEnd(slot)) slot.complaint = `has not ended ${after}`;
    else if (port !== undefined) slot.complaint = `has not opened port ${port} ${after}`;
    else slot.complaint = `still fails its health check ${after} (${slot.complaint})`;
    const { livenessProbe, startupProbe } = slot.own.container;
    if ((livenessProbe ?? startupProbe) === undefined || slot.program === undefined) {
      slot.state = 'failed';
      return;
    }
    this.#host.kill(slot.program);
    slot.program = undefined;
    this.#retry(slot, killedExitCode);
  }

  #onExit(slot: Slot, code: number): void {
    slot.program = undefined;
    if (this.#isStopping) return;
    const mayEnd = this.#mustEnd(slot) || (this.#habits === undefined && !isServer(slot));
    if (code === 0 && mayEnd) {
      slot.state = 'done';
      if (this.#slots.get(slot.planned)?.every(({ state }) => state === 'done')) this.#onDone(slot.planned);
      return;
    }
    slot.complaint = `exits with code ${code}${slot.failures > 0 ? ' at every start' : ''}`;
    this.#retry(slot, code);
  }

  /** Ordinary programs exit while their database is away, so they get longer while another may still come up. */
  #retry(slot: Slot, exitCode: number): void {
    const nowMs = this.#host.nowMs();
    slot.failures += 1;
    slot.failedStartMs = slot.sinceMs;
    slot.firstFailureMs ??= nowMs;
    const pauseMs = restartPauseMs(slot.planned, slot.own, { exitCode, count: slot.failures });
    const isOtherStarting = this.#all().some((other) => other !== slot && this.#isStarting(other));
    const patienceMs = isOtherStarting ? crashLimits.jobMs : crashLimits.retryMs;
    const failingMs = slot.sinceMs - slot.firstFailureMs;
    slot.hasChancesLeft = failingMs < crashLimits.retryMs;
    if (pauseMs === undefined) slot.complaint += ', and its restart policy leaves it down';
    if (pauseMs === undefined || failingMs >= patienceMs) {
      slot.state = 'failed';
      return;
    }
    slot.state = 'waiting';
    slot.sinceMs = nowMs + pauseMs;
  }

  #isStarting(slot: Slot): boolean {
    if (slot.state === 'waiting') return slot.hasChancesLeft === true;
    return slot.state === 'running' && !this.#isUp(slot);
  }

  /** Where several fail, the one with data is more likely the cause than those that depend on it. */
  #trouble(): Trouble {
    const down = this.#all().filter((slot) => !this.#isUp(slot));
    const failing = down.filter(({ state, failures }) => state === 'failed' || failures > 1);
    const hasData = ({ own }: Slot): boolean => own.sources.values().some(({ kind }) => kind === 'claim');
    const slot = failing.find(hasData) ?? failing[0] ?? down[0] ?? (this.#all()[0] as Slot);
    const { pod, name } = slot.own.spec;
    const lines = this.#host.lines.filter((line) => line.pod.uid === pod.uid && line.container === name);
    const what = failing.length === 0 ? 'does not stay up' : slot.complaint;
    // It may have got over the error of an earlier start.
    const texts = lines.filter(({ atMs }) => atMs >= slot.failedStartMs).map(({ text }) => text);
    const firstTexts = lines.filter(({ atMs }) => atMs <= (slot.firstFailureMs ?? 0)).map(({ text }) => text);
    return { service: slot.planned.service, what, line: mostTelling(texts), firstLine: errorIn(firstTexts) ?? '' };
  }
}

export function checkOf({ own }: Pick<Slot, 'own'>): PlannedContainer['container']['readinessProbe'] {
  const { readinessProbe, startupProbe, livenessProbe } = own.container;
  return readinessProbe ?? startupProbe ?? livenessProbe;
}

/** A service that is none may do its work and end, like a migration that nothing waits for. */
function isServer(slot: Slot): boolean {
  const { planned, own } = slot;
  if (checkOf(slot) !== undefined || publishedPortsOf(planned.pod).length > 0) return true;
  return restartPauseMs(planned, own, { exitCode: 0, count: 1 }) !== undefined;
}

/** Each check may start a program, so they thin out in the middle of a long wait. */
function checkPauseMs(waitedMs: number, leftMs: number): number {
  const longMs = Math.min(waitedMs, leftMs) / 2;
  return Math.min(waitedMs, Math.max(usualCheckPauseMs, longMs));
}

function isFixed({ pod }: PlannedPod, port: number): boolean {
  if (port <= fixedPortMax || publishedPortsOf(pod).includes(port)) return true;
  return pod.spec.containers.some(({ ports = [] }) => ports.some(({ containerPort }) => containerPort === port));
}

export const keyOf = ({ own: { spec } }: Pick<Slot, 'own'>): string => `${spec.pod.uid} ${spec.name}`;
