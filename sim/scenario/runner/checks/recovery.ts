// The check `recovery`: once the faults have healed, each application that runs programs has as many healthy replicas as
// it had before them. The run goes on until that is so, or until the others have had their chance.

import { isReady } from '../../../../cluster/objects/conditions.ts';
import { isActive } from '../../../../cluster/objects/kinds/pod-state.ts';
import type { Pod } from '../../../../cluster/objects/types.ts';
import { scenarioLimits } from '../../limits.ts';
import type { AnyCluster } from '../any-cluster.ts';
import {
  applicationId,
  countReplicas,
  currentVersion,
  listApplications,
  measuredWorkloadOf,
  podsOf,
} from '../applications.ts';
import type { Workload } from '../applications.ts';
import type { Rest } from '../simulated/rest.ts';
import { displayName } from '../result.ts';
import { waitUntil } from '../setup.ts';
import { Health } from './health.ts';
import type { History } from './history.ts';
import type { CheckRecord, Subject } from './record.ts';

/** What an application has to get back to. */
interface Baseline {
  readonly workload: Workload;
  readonly ready: number;
  /** Absent if it runs no program. */
  readonly subject: Subject | undefined;
}

export class Recovery {
  readonly #cluster: AnyCluster;
  readonly #history: History;
  readonly #record: CheckRecord;
  readonly #health: Health;
  /** By the application's id. */
  readonly #baselines = new Map<string, Baseline>();
  #patienceMs: number = scenarioLimits.recoveryPatienceMs;

  constructor(cluster: AnyCluster, history: History, record: CheckRecord) {
    this.#cluster = cluster;
    this.#history = history;
    this.#record = record;
    this.#health = new Health(cluster, history);
  }

  /** Call it when the clock starts. What took `setUpMs` to start may take as long to start again. */
  begin(setUpMs: number): void {
    const { events, state } = this.#cluster;
    this.#patienceMs += Math.min(setUpMs, scenarioLimits.programStartMsMax);
    for (const workload of listApplications(state())) this.#noteBaseline(workload);
    events.on('commit', (changes) => {
      for (const { object } of changes) {
        if (object.kind !== 'Pod' || !isReady(object as Pod)) continue;
        const workload = measuredWorkloadOf(state(), object);
        if (workload !== null) this.#noteBaseline(workload);
      }
    });
  }

  /** Whether any application runs a program that should recover. */
  get applies(): boolean {
    return this.#watched().length > 0;
  }

  /** Call it once the faults have healed. */
  async judge(rest: Rest): Promise<void> {
    const { nowMs } = this.#cluster;
    let waiting = this.#watched().filter(({ workload }) => !this.#isGone(workload));
    // One application may have been waiting for another, so each recovery gives the others a new chance.
    let progressMs = nowMs();
    const hasHadItsChance = (pod: Pod): boolean => this.#health.hasHadItsChance(pod, progressMs, this.#patienceMs);
    const isDecided = (): boolean => {
      const left = waiting.filter((each) => !this.#hasRecovered(each));
      if (left.length < waiting.length) progressMs = nowMs();
      waiting = left;
      if (waiting.length === 0) return true;
      // Probes are slowed down while the cluster is at rest.
      rest.wake();
      const ailing = waiting.flatMap((each) => this.#ailingPods(each));
      return nowMs() >= progressMs + this.#patienceMs && ailing.every(hasHadItsChance);
    };
    await waitUntil(this.#cluster, isDecided, scenarioLimits.recoveryMsMax);
    if (waiting.length === 0) return;

    const excuse = this.#excuse();
    for (const baseline of waiting.filter(({ subject }) => !this.#record.isWaived('recovery', subject))) {
      if (excuse !== undefined) return this.#record.leaveOpen('recovery', excuse);
      const pod = this.#ailingPods(baseline).find(hasHadItsChance);
      if (pod === undefined) {
        this.#record.leaveOpen('recovery', `${displayName(baseline.workload.metadata)} was still starting`);
        continue;
      }
      const complaint = `pod ${pod.metadata.name} ${this.#health.complaintAbout(pod)}`;
      this.#record.violate('recovery', this.#record.subjectOf(pod), 'comes back', complaint);
    }
  }

  /** Programs may be waiting for an application that is missing through no fault of theirs. */
  #excuse(): string | undefined {
    for (const baseline of this.#baselines.values()) {
      const name = displayName(baseline.workload.metadata);
      if (this.#lacksPods(baseline)) return `the cluster did not bring back the pods of ${name}`;
      if (baseline.ready > 0 && countReplicas(this.#cluster, baseline.workload).desired === 0)
        return `${name} had been deleted or scaled to 0`;
    }
    return undefined;
  }

  /** Under faults, more replicas may be ready than should be, such as two leaders. */
  #noteBaseline(workload: Workload): void {
    const known = this.#baselines.get(applicationId(workload));
    const pod = podsOf(this.#cluster.state(), workload).find(this.#history.hasStarted);
    const subject = known?.subject ?? (pod && this.#record.subjectOf(pod));
    let ready = known?.ready ?? 0;
    if (ready === 0 || this.#history.firstFaultMs === Infinity)
      ready = Math.max(ready, countReplicas(this.#cluster, workload).reported);
    this.#baselines.set(applicationId(workload), { workload, ready, subject });
  }

  /**
   * A service that is known to fail by itself needs no second finding. A template's last command needs its services
   * back, so it waits even for those whose recovery is waived.
   */
  #watched(): Baseline[] {
    const isTemplate = this.#cluster.spec.testTemplate !== undefined;
    return [...this.#baselines.values()].filter(({ subject, ready }) => {
      if (subject === undefined || this.#record.hasViolated(subject, ['exits'])) return false;
      return isTemplate || (ready > 0 && !this.#record.isWaived('recovery', subject));
    });
  }

  /** A template's services must all run, even those that have never been healthy. */
  #wanted({ workload, ready }: Baseline): { running: number; healthy: number } {
    const { desired } = countReplicas(this.#cluster, workload);
    const healthy = Math.min(ready, desired);
    return { running: this.#cluster.spec.testTemplate === undefined ? healthy : desired, healthy };
  }

  #podsOf({ workload }: Baseline): Pod[] {
    const current = currentVersion(this.#cluster.state(), workload) ?? workload;
    return podsOf(this.#cluster.state(), current).filter((pod) => isActive(pod) || pod.status?.phase === 'Succeeded');
  }

  #hasRecovered(baseline: Baseline): boolean {
    const pods = this.#podsOf(baseline);
    const { running, healthy } = this.#wanted(baseline);
    return (
      pods.filter(this.#health.isRunning).length >= running && pods.filter(this.#health.isHealthy).length >= healthy
    );
  }

  #ailingPods(baseline: Baseline): Pod[] {
    return this.#podsOf(baseline).filter((pod) => this.#history.hasStarted(pod) && !this.#health.isHealthy(pod));
  }

  /** Nothing replaces a bare pod. */
  #isGone(workload: Workload): boolean {
    const current = currentVersion(this.#cluster.state(), workload);
    return workload.kind === 'Pod' && (current === null || !isActive(current as Pod));
  }

  /** Its pods are missing or can't start, which is no program's fault, and may be what the others are waiting for. */
  #lacksPods(baseline: Baseline): boolean {
    const pods = this.#podsOf(baseline);
    const started = pods.filter((pod) => this.#history.hasStarted(pod) || pod.status?.phase === 'Running');
    if (started.length >= this.#wanted(baseline).healthy) return false;
    // A StatefulSet creates no further pod while one of its own is ailing.
    const isHeldUp = baseline.workload.kind === 'StatefulSet' && this.#ailingPods(baseline).length > 0;
    return !isHeldUp || started.length < pods.length;
  }
}
