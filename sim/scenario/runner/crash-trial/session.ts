// A project on one set of volumes, through one boot after the other.

import type { Volumes } from '../../../programs/recording/volumes.ts';
import { present } from '../../../../cluster/assert.ts';
import type { PrintedLine } from '../../../world/pods.ts';
import { perform } from './actions.ts';
import type { Action, Outcome } from './actions.ts';
import { errorIn, wordingOf } from './complaints.ts';
import { Host } from './host.ts';
import type { HostObserver, HostSetup, Place } from './host.ts';
import { crashLimits } from './limits.ts';
import type { PlannedPod, Project } from './project.ts';
import { Services } from './services.ts';
import type { Habits, Trouble } from './services.ts';
import type { Subject } from './subject.ts';

export interface SessionSetup extends Pick<HostSetup, 'layers' | 'pollingLoops'> {
  readonly subject: Subject;
  readonly volumes: Volumes;
  readonly seed: number;
  readonly startMs: number;
  /** The Jobs that have completed, which no boot runs again. The session adds to them. */
  readonly doneJobs: Set<PlannedPod>;
  /** The services that don't wait for their dependencies at the first boot. */
  readonly unordered?: readonly PlannedPod[];
  readonly onJobDone?: (job: PlannedPod) => void;
  readonly observer: HostObserver | undefined;
}

export interface Complaint {
  readonly service: string;
  readonly line: string;
  /** It was printed before any step or look had failed. */
  readonly isEarlier: boolean;
}

/** From a clean stop until the next boot. */
const rebootMs = 1_000;

/** Closes the session however `work` ends. */
export async function withSession<T>(setup: SessionSetup, work: (session: Session) => Promise<T>): Promise<T> {
  const session = new Session(setup);
  try {
    const result = await work(session);
    await session.outlastSpin();
    return result;
  } finally {
    await session.close();
  }
}

export class Session {
  /** The phase that it is in, for messages. */
  title = 'the first start';
  readonly #setup: SessionSetup;
  #boot: { readonly host: Host; readonly services: Services } | undefined;
  #nextBootMs: number;
  /** Since the last boot. */
  #hasLooked = false;
  /** When the last step or look that has failed began, and the first. */
  #failedAtMs = Infinity;
  #firstFailedAtMs = Infinity;
  #unordered: readonly PlannedPod[];
  readonly #earlierLines: PrintedLine[] = [];
  readonly #earlierRestarted: string[] = [];

  constructor(setup: SessionSetup) {
    this.#setup = setup;
    this.#nextBootMs = setup.startMs;
    this.#unordered = setup.unordered ?? [];
  }

  get host(): Host {
    return present(this.#boot, 'a boot').host;
  }

  get services(): Services {
    return present(this.#boot, 'a boot').services;
  }

  get observer(): HostObserver | undefined {
    return this.#setup.observer;
  }

  get subject(): Subject {
    return this.#setup.subject;
  }

  get hasLooks(): boolean {
    return this.#setup.subject.looks.length > 0;
  }

  place(): Place {
    return { title: this.title, atMs: this.#boot?.host.nowMs() ?? this.#nextBootMs, lines: this.lines() };
  }

  /** The last lines of each boot. */
  lines(): PrintedLine[] {
    return [...this.#earlierLines, ...(this.#boot?.host.lines ?? [])];
  }

  /** The uids of the pods that have had to start a container again in any boot. */
  restarted(): string[] {
    return [...this.#earlierRestarted, ...(this.#boot?.services.restarted() ?? [])];
  }

  /** Stops what runs, and starts these pods: by default the project's services, and its Jobs that haven't completed. */
  async boot(project: Project, habits: Habits | undefined, pods?: readonly PlannedPod[]): Promise<Trouble | undefined> {
    await this.stop();
    const { subject, volumes, seed, observer, doneJobs, onJobDone, layers, pollingLoops } = this.#setup;
    const storage = { volumes, folders: subject.folders, layers };
    const host = new Host({ project, ...storage, seed, bootMs: this.#nextBootMs, pollingLoops, observer });
    const services = new Services(host, habits, (pod) => {
      if (pod.role !== 'job') return;
      doneJobs.add(pod);
      onJobDone?.(pod);
    });
    this.#boot = { host, services };
    this.#hasLooked = false;
    const isDue = (pod: PlannedPod): boolean =>
      pod.role !== 'seed' && pod.service !== subject.suite && !doneJobs.has(pod);
    services.add(pods ?? project.pods.filter(isDue), this.#unordered);
    this.#unordered = [];
    return services.comeUp();
  }

  step(action: Action): Promise<Outcome> {
    return this.#perform('step', action, crashLimits.stepMs);
  }

  /** What all looks show. */
  async look(): Promise<Outcome> {
    const outcomes: Outcome[] = [];
    const { looks } = this.#setup.subject;
    const timeoutMs = this.#hasLooked ? crashLimits.lookMs : crashLimits.firstLookMs;
    this.#hasLooked = true;
    for (const look of looks) outcomes.push(await this.#perform('look', look, timeoutMs));
    return {
      isOk: outcomes.every(({ isOk }) => isOk),
      text: outcomes.map(({ text }) => text).join('\n'),
      ...(outcomes.length > 1 && { parts: outcomes }),
      ...(outcomes.some(({ isCut }) => isCut) && { isCut: true }),
    };
  }

  /** The error that a service has printed during the last failed step or look, or else before. `usual` lines are none. */
  complaint(usual: readonly PrintedLine[] = []): Complaint | undefined {
    const known = new Set(usual.map(({ text }) => wordingOf(text)));
    const lines = this.host.lines.filter(({ text }) => !known.has(wordingOf(text)));
    const recent = lines.filter(({ atMs }) => atMs >= this.#failedAtMs);
    const line = errorIn(recent.map(({ text }) => text)) ?? errorIn(lines.map(({ text }) => text));
    const printed = lines.findLast(({ text }) => text.trim() === line);
    const service = this.host.project.pods.find(({ pod }) => pod.metadata.uid === printed?.pod.uid)?.service;
    if (printed === undefined || service === undefined) return undefined;
    return { service, line: printed.text.trim(), isEarlier: printed.atMs < this.#firstFailedAtMs };
  }

  async #perform(kind: 'step' | 'look', action: Action, timeoutMs: number): Promise<Outcome> {
    const startMs = this.host.nowMs();
    this.observer?.onAction?.(kind, action);
    const outcome = await perform(this.host, action, timeoutMs);
    this.observer?.onAction?.(kind, action, outcome);
    if (outcome.isOk) return outcome;
    this.#failedAtMs = startMs;
    this.#firstFailedAtMs = Math.min(this.#firstFailedAtMs, startMs);
    return outcome;
  }

  /** As `Host.outlastSpin`. */
  async outlastSpin(): Promise<void> {
    await this.#boot?.host.outlastSpin();
  }

  /** A clean stop. */
  async stop(): Promise<void> {
    await this.outlastSpin();
    await this.#boot?.services.stop();
    await this.close();
  }

  async close(): Promise<void> {
    const host = this.#boot?.host;
    this.#earlierRestarted.push(...(this.#boot?.services.restarted() ?? []));
    this.#boot = undefined;
    if (host === undefined) return;
    this.#nextBootMs = host.nowMs() + rebootMs;
    await host.close();
    this.#earlierLines.push(...host.lines);
  }
}
