// Follows each application, and reports the requirements that stay broken and the losses that no fault accounts for.

import { isActive } from '../../../../cluster/objects/kinds/pod-state.ts';
import { needsOf, replicasToServe } from '../../../../cluster/objects/kinds/needs.ts';
import { matchesSelector } from '../../../../cluster/objects/selector.ts';
import { resources } from '../../../../cluster/objects/objects.ts';
import type { Pod } from '../../../../cluster/objects/types.ts';
import { list } from '../../../../cluster/state/query.ts';
import { timingsOf } from '../../../../cluster/state/nodes/timings.ts';
import { applicationId, measuredWorkloadOf, countReplicas, currentVersion } from '../applications.ts';
import { isAvailable, listApplications, podsOf } from '../applications.ts';
import type { Workload } from '../applications.ts';
import type { AnyCluster } from '../any-cluster.ts';
import { causeAt } from '../cause.ts';
import type { Cause } from '../cause.ts';
import { budgetsOf } from '../judging/measure.ts';
import { displayName } from '../result.ts';
import type { Symptom, SymptomKind } from '../result.ts';
import type { Causes, PodHistory } from './causes.ts';
import { ancestry, lossCauseOf } from './story.ts';
import type { Happening } from './story.ts';
import { brokenRequirements, isRecreated } from './requirements.ts';
import type { Broken } from './requirements.ts';

/** A later report of the same kind and subject replaces the earlier one only if it is `worse`. */
export type Report = (
  found: Pick<Symptom, 'kind' | 'subject' | 'object' | 'field' | 'cause' | 'neededReplicas' | 'isGuess'> & {
    /** Distinguishes this symptom from others with the same kind and subject. */
    variant?: string;
    text: string;
    atMs: number;
    isFromSetUp?: boolean;
    worse?: number;
    minor?: boolean;
  },
  ends: readonly (Happening | undefined)[],
) => void;

export interface ApplicationWatch {
  /** The longest time that any application may take to replace a pod. */
  repairMs(): number;
  isDecided(): boolean;
  /** Why replicas of this application were missing when it had the fewest. */
  atWorst(id: string): readonly Happening[];
}

interface Tracked {
  workload: Workload;
  available: Map<string, Pod>;
  /** Replicas that were ready and haven't been made up for. */
  losses: { readonly history: PodHistory | undefined; readonly fault: Happening | undefined }[];
  requirements: Map<SymptomKind, Broken & { sinceMs: number }>;
  progressMs: number;
  worst: { ready: number; ends: readonly Happening[] };
}

const tickMs = 1_000;
/** Noticing a dead node, a controller's back-off, and a period of the autoscaler. */
const slackMs = 45_000;
/** Fewer losses in one chain are the ordinary cost of a preemption or a restart. */
const cascadeLossesMin = 3;

const podSpecOf = ({ spec }: Workload): Pod['spec'] => spec.template?.spec ?? (spec as Pod['spec']);
const dependsOnOthers = (workload: Workload): boolean =>
  (podSpecOf(workload).affinity ?? podSpecOf(workload).topologySpreadConstraints) !== undefined;

function causeOfLoss(workload: Workload, ends: readonly (Happening | undefined)[]): Cause {
  const kind = lossCauseOf(ends) ?? 'unknown';
  return causeAt(kind, workload, kind === 'hook-recreated' ? ['metadata', 'annotations'] : undefined);
}

export function watchApplications(cluster: AnyCluster, causes: Causes, report: Report): ApplicationWatch {
  const { events, nowMs } = cluster;
  const all = new Map<string, Tracked>(),
    changed = new Set<Tracked>();
  /** A pod that is deleted at once has lost its history by the time it is missed. */
  const histories = new WeakMap<Pod, PodHistory | undefined>();
  /** Faults that will end excuse what they break until then. */
  let passingFaults = 0,
    calmSinceMs = -Infinity;
  let faultSinceMs = 0;
  let longestFaultMs = 0;
  let isDecided = true;

  const endsOf = ({ losses }: Tracked): Happening[] =>
    losses.flatMap(({ history, fault }) => fault ?? history?.last ?? []);
  const nameOf = ({ workload }: Tracked): string => displayName(workload.metadata);

  /** Set if a fault makes the pod unreachable. */
  function blowTo(pod: Pod): Happening | undefined {
    const { nodeName = '' } = pod.spec;
    const name = displayName(pod.metadata);
    if (cluster.offline.has(nodeName))
      return causes.note(`${name} is lost with ${nodeName}`, [causes.faultOn(nodeName)], 'victim', 'node-lost');
    if (!cluster.silentPods.has(pod.metadata.uid)) return undefined;
    return causes.note(`${name} stops answering`, [causes.faultOnPod(pod)], 'victim');
  }

  function follow(workload: Workload): void {
    const tracked: Tracked = all.get(applicationId(workload)) ?? {
      workload,
      available: new Map(),
      losses: [],
      requirements: new Map(),
      progressMs: -Infinity,
      worst: { ready: Infinity, ends: [] },
    };
    all.set(applicationId(workload), tracked);
    changed.add(tracked);
    tracked.workload = currentVersion(cluster.state(), workload) ?? workload;
    const before = tracked.available;
    const ready = podsOf(cluster.state(), workload).filter((pod) => isAvailable(cluster, pod));
    tracked.available = new Map(ready.map((pod) => [pod.metadata.uid, pod]));
    const lost = [...before].flatMap(([uid, pod]) => (tracked.available.has(uid) ? [] : pod));
    const gained = ready.length - before.size + lost.length;
    if (gained > 0 && tracked.requirements.size > 0) tracked.progressMs = nowMs();
    tracked.losses.splice(0, gained);
    for (const pod of lost) tracked.losses.push({ history: histories.get(pod), fault: blowTo(pod) });
    for (const pod of ready) histories.set(pod, causes.of(pod));
    const { desired } = countReplicas(cluster, workload);
    if (ready.length >= desired) tracked.losses = [];
    // Pods that only wait for a Service share its outage.
    else if (lost.some((pod) => cluster.programs.waitOf(pod) === undefined)) judgeLoss(tracked, desired);
  }

  function judgeLoss(tracked: Tracked, desired: number): void {
    const { workload, available } = tracked;
    const ends = endsOf(tracked),
      story = ancestry(ends);
    const cause = causeOfLoss(workload, ends);
    const found = {
      subject: nameOf(tracked),
      object: applicationId(workload),
      atMs: nowMs(),
      worse: -available.size,
      cause,
    };
    if (available.size < tracked.worst.ready) tracked.worst = { ready: available.size, ends };
    const victims = ends.filter(({ kind }) => kind === 'victim').length;
    const faults = story.filter(({ kind }) => kind === 'fault').length;
    // As many faults as replicas, the loss of most nodes, and the strategy Recreate leave no doubt about the result.
    const { kind, spec } = workload;
    // Disruption budgets are left out, because they are checked separately below.
    const needs = needsOf({ kind, object: workload, pods: spec.template ? [spec.template] : [], replicas: desired });
    const needed = cluster.spec.standIns ? needs.replicas : replicasToServe(needs);
    const isBound =
      (victims === ends.length &&
        (faults > Math.max(1, desired - needed) || cluster.offline.size * 2 > cluster.nodes.size)) ||
      (faults === 0 && isRecreated(workload));
    if (available.size < needed && desired > 1 && !isBound) {
      const text = `has ${available.size || 'none'} of its ${desired} replicas ready${needed > 1 ? `, and needs ${needed}` : ''}`;
      const isGuess = available.size >= replicasToServe(needs);
      report({ ...found, kind: 'outage', text, neededReplicas: needed, ...(isGuess && { isGuess }) }, ends);
    }
    for (const budget of victims === ends.length ? [] : budgetsOf(cluster.state(), workload)) {
      const healthy = list<Pod>(cluster.state(), resources.pods, workload.metadata.namespace).filter(
        (pod) => matchesSelector(budget.spec.selector, pod.metadata.labels) && isAvailable(cluster, pod),
      ).length;
      const wanted = budget.status?.desiredHealthy ?? 0;
      // A budget can't protect against a fault, so what a fault took directly counts as if it were still there.
      if (healthy + victims >= wanted || ends.at(-1)?.kind === 'victim') continue;
      report({ ...found, kind: 'budget', text: `falls to ${healthy} ready pods; its budget asks for ${wanted}` }, ends);
    }
    const turns = ancestry(ends.slice(-1)).filter(({ kind }) => kind === 'loss').length;
    if (turns >= cascadeLossesMin)
      report({ ...found, worse: 0, kind: 'cascade', text: 'loses replicas again and again' }, ends);
  }

  function repairMs(workload: Workload, failoverMsMax = Infinity): number {
    const { spec } = workload,
      pod = podSpecOf(workload);
    const { nodeGraceSeconds, tolerationSeconds, evictionIntervalSeconds } = timingsOf(cluster.state());
    // Allow time for the other failed nodes to go first, because Kubernetes evicts pods from one node of a zone at a
    // time.
    const nodesAhead = cluster.spec.platform === 'kubernetes' ? Math.max(0, cluster.offline.size - 1) : 0;
    const containers = [...(pod.initContainers ?? []), ...pod.containers];
    const probeSeconds = containers
      .flatMap(({ startupProbe, readinessProbe }) => [startupProbe ?? {}, readinessProbe ?? {}])
      .map(
        ({ initialDelaySeconds = 0, periodSeconds = 0, successThreshold = 1 }) =>
          initialDelaySeconds + periodSeconds * successThreshold,
      );
    const seconds = [
      Math.min(nodeGraceSeconds + tolerationSeconds, failoverMsMax / 1000),
      nodesAhead * evictionIntervalSeconds,
      spec.minReadySeconds,
      pod.terminationGracePeriodSeconds,
    ];
    const sum = (numbers: readonly (number | undefined)[]): number => numbers.reduce<number>((a, b) => a + (b ?? 0), 0);
    return (
      slackMs +
      sum([...seconds, ...probeSeconds]) * 1000 +
      sum(containers.map(({ image }) => cluster.programs.startMs(image)))
    );
  }

  function judgeRequirements(sinceMs: number): void {
    // The set-up doesn't wait for an autoscaler's first reading.
    const startOf = ({ kind }: Broken): number => (kind === 'autoscaler' ? nowMs() : sinceMs);
    for (const tracked of changed) {
      const before = tracked.requirements;
      const broken = brokenRequirements(cluster, tracked.workload, podsOf(cluster.state(), tracked.workload));
      tracked.requirements = new Map(
        broken.map((each) => [each.kind, { ...each, sinceMs: before.get(each.kind)?.sinceMs ?? startOf(each) }]),
      );
    }
    changed.clear();
    // Kubernetes' long failover matters only while a node is down. After that, back-offs are about as long as the fault was.
    const failoverMsMax =
      cluster.spec.platform === 'kubernetes' && cluster.offline.size === 0 ? longestFaultMs : Infinity;
    isDecided = true;
    for (const tracked of all.values()) {
      for (const broken of tracked.requirements.values()) {
        const { kind, text, pods, objects = [], minor = false, sinceMs: brokenMs } = broken;
        if (passingFaults > 0 && !broken.despiteFaults) continue;
        if (nowMs() - Math.max(brokenMs, calmSinceMs, tracked.progressMs) < repairMs(tracked.workload, failoverMsMax)) {
          isDecided &&= minor;
          continue;
        }
        const ends = [
          ...endsOf(tracked),
          ...pods.flatMap((pod) => [causes.of(pod)?.last, causes.faultOn(pod.spec.nodeName)]),
          ...objects.map(causes.lastWrite),
        ];
        // Infer `probe-kills` from the pods' earlier events, because a container that its probe keeps killing leaves no
        // error message.
        const isKilled = broken.cause?.kind === 'unknown' && ends.some((each) => each?.cause === 'probe-kills');
        const cause = isKilled ? causeAt('probe-kills', tracked.workload) : broken.cause;
        report(
          {
            kind,
            text,
            ...(cause && { cause }),
            subject: nameOf(tracked),
            object: applicationId(tracked.workload),
            atMs: brokenMs,
            minor,
            worse: Number(!minor),
          },
          pods.length > 0 ? ends : [...ends, causes.lastWrite(tracked.workload)],
        );
      }
    }
    cluster.after(tickMs, () => judgeRequirements(nowMs()));
  }

  const followAll = (): void => all.forEach(({ workload }) => follow(workload));
  events.on('commit', (changes) => {
    // Affinity and spreading also depend on other applications' pods, and on the nodes.
    if (changes.some(({ object }) => object.kind === 'Pod' || object.kind === 'Node'))
      for (const tracked of all.values()) if (dependsOnOthers(tracked.workload)) changed.add(tracked);
    for (const workload of new Set(changes.map(({ object }) => measuredWorkloadOf(cluster.state(), object))))
      if (workload !== null) follow(workload);
    if (changes.some(({ object }) => object.kind === 'HorizontalPodAutoscaler')) followAll();
  });
  events.on('containers', (pod) => {
    const workload = measuredWorkloadOf(cluster.state(), pod);
    if (workload !== null) follow(workload);
  });
  events.on('containerEnded', (pod, { oomKilled, exitCode }) => {
    const subject = displayName((measuredWorkloadOf(cluster.state(), pod) ?? pod).metadata);
    const wait = exitCode > 128 && isActive(pod) && !causes.faultOn(pod.spec.nodeName) && cluster.programs.waitOf(pod);
    if (wait) {
      const application = measuredWorkloadOf(cluster.state(), pod) ?? pod;
      const cause = { ...causeAt(wait.kind, application), detail: wait.service };
      report(
        { kind: 'cascade', subject, object: cause.object, cause, text: `is restarted: ${wait.text}`, atMs: nowMs() },
        [causes.triggers.last(), causes.of(pod)?.last],
      );
    }
    const isEvicted =
      exitCode > 128 && cluster.hosts.shortageAt(pod) === 'memory' && !causes.faultOn(pod.spec.nodeName);
    if ((oomKilled || isEvicted) && isActive(pod))
      report(
        { kind: 'memory', subject, text: `is ${oomKilled ? 'killed' : 'evicted'} for lack of memory`, atMs: nowMs() },
        [causes.of(pod)?.last],
      );
  });
  events.on('reachability', followAll);
  events.on('fault', (_nodes, phase, _action, willEnd) => {
    if (willEnd) passingFaults += phase === 'begin' ? 1 : -1;
    if (phase === 'end') longestFaultMs = Math.max(longestFaultMs, nowMs() - faultSinceMs);
    else if (passingFaults <= 1) faultSinceMs = nowMs();
    calmSinceMs = nowMs();
    all.forEach((tracked) => changed.add(tracked));
  });
  listApplications(cluster.state()).forEach(follow);
  // The set-up has already waited for what is broken now.
  judgeRequirements(-Infinity);
  return {
    repairMs: () => Math.max(slackMs, ...[...all.values()].map(({ workload }) => repairMs(workload))),
    isDecided: () => isDecided,
    atWorst: (id) => all.get(id)?.worst.ends ?? [],
  };
}
