// What an application's manifests ask for, and whether that holds now. Each rule looks at one moment; applications.ts decides
// whether a broken requirement has lasted too long.

import { conditionOf } from '../../../../cluster/objects/conditions.ts';
import { resources } from '../../../../cluster/objects/objects.ts';
import { isActive } from '../../../../cluster/objects/kinds/pod-state.ts';
import { matchesSelector } from '../../../../cluster/objects/selector.ts';
import { isLone } from '../../../../cluster/objects/records/applications/lone-workers.ts';
import type { Condition, Deployment, KubeObject, LabelSelector, Node, Pod } from '../../../../cluster/objects/types.ts';
import { list } from '../../../../cluster/state/query.ts';
import { matchesNodeAffinity } from '../../../../cluster/objects/kinds/node-affinity.ts';
import { countReplicas, currentVersion, isAvailable, isReplica, isWorkload, missingReason } from '../applications.ts';
import type { Workload } from '../applications.ts';
import { causeAt } from '../cause.ts';
import type { Cause } from '../cause.ts';
import type { AnyCluster } from '../any-cluster.ts';
import { blamesSpreading, causeOfComplaint, obstacleOf } from '../manifests/obstacles.ts';
import { budgetsOf } from '../judging/measure.ts';
import type { SymptomKind } from '../result.ts';
import { selectObjects } from '../select.ts';
import { at, numberAt, textAt } from '../../../../cluster/objects/fields.ts';
import { rollingKinds } from '../../file/surroundings/objects.ts';
import type { Identity } from '../../file/surroundings/objects.ts';

export interface Broken {
  readonly kind: SymptomKind;
  /** Follows the application's name. */
  readonly text: string;
  readonly cause?: Cause | undefined;
  /** The pods and objects whose history explains it. */
  readonly pods: readonly Pod[];
  readonly objects?: readonly KubeObject[];
  /** A fault that is still in force doesn't excuse it. */
  readonly despiteFaults?: boolean;
  readonly minor?: boolean;
}

type Rule = (cluster: AnyCluster, workload: Workload, pods: readonly Pod[]) => Broken | undefined;

export const brokenRequirements = (cluster: AnyCluster, workload: Workload, pods: readonly Pod[]): Broken[] =>
  [progress, drain, spread, affinity, autoscaling].flatMap(
    (rule) => rule(cluster, workload, pods.filter(isReplica)) ?? [],
  );

interface Rolling {
  readonly spec: {
    readonly paused?: boolean;
    readonly updateStrategy?: { readonly type?: string; readonly rollingUpdate?: { readonly partition?: number } };
  };
  readonly status?: { readonly updatedReplicas?: number; readonly updatedNumberScheduled?: number };
}

/** Further pods would fill the story with the same lines. */
const examplesMax = 3;

const progress: Rule = (cluster, workload, pods) => {
  const { ready, desired: counted } = countReplicas(cluster, workload);
  // A DaemonSet is counted by its pods, which misses those that it may not create.
  const isLive = currentVersion(cluster.state(), workload) !== null;
  const scheduled = isLive && cluster.offline.size === 0 ? numberAt(workload, 'status.desiredNumberScheduled') : 0;
  const desired = scheduled || counted;
  const unready = pods.filter((pod) => !isAvailable(cluster, pod)),
    examples = unready.slice(0, examplesMax);
  const { spec, status } = workload as Rolling;
  const updated =
    status?.updatedReplicas ??
    status?.updatedNumberScheduled ??
    (isWorkload(workload) && rollingKinds.includes(workload.kind) ? 0 : pods.length);
  const isHeld = spec.paused === true || spec.updateStrategy?.type === 'OnDelete';
  const isRolling = !isHeld && updated < pods.length - (spec.updateStrategy?.rollingUpdate?.partition ?? 0);
  if (ready >= desired && !isRolling) return undefined;
  const why = `${ready} of ${desired} replicas ready: ${missingReason(cluster, workload)}`;
  const cause = obstacleOf(cluster, workload);
  if (isRolling)
    return {
      kind: 'rollout',
      text: `is stuck in a rollout${strategyOf(workload)}, with ${why}`,
      cause,
      pods: examples,
    };
  const isPending = unready.some(({ spec: { nodeName } }) => nodeName === undefined);
  const despiteFaults = unready.some(isHeldBySpreading);
  return { kind: isPending ? 'pending' : 'replicas', text: `stays at ${why}`, cause, pods: examples, despiteFaults };
};

function strategyOf(workload: Workload): string {
  const bounds = at(workload, 'spec.strategy.rollingUpdate') ?? at(workload, 'spec.updateStrategy.rollingUpdate');
  const given = ['maxSurge', 'maxUnavailable'].filter((name) => at(bounds, name) !== undefined);
  return given.length === 0 ? '' : ` (${given.map((name) => `${name} ${String(at(bounds, name))}`).join(', ')})`;
}

/** Spreading is meant to survive a fault, and the scheduler blames it only on nodes that work and have room. */
const isHeldBySpreading = ({ status }: Pod): boolean =>
  blamesSpreading(conditionOf(status?.conditions, 'PodScheduled')?.message ?? '');

/** Whether a workload is lone, or has the strategy Recreate. Its owner accepts that a rollout takes it down. */
export const isRecreated = (workload: Workload): boolean =>
  at(workload, 'spec.strategy.type') === 'Recreate' ||
  (workload.kind === 'Deployment' && isLone(workload as Deployment));

/** A budget that allows no eviction although every replica is ready will never allow one. */
const drain: Rule = (cluster, workload, pods) => {
  const stuck = pods.filter((pod) => cluster.draining.has(pod.spec.nodeName ?? ''));
  if (stuck.length === 0 || !pods.every((pod) => isAvailable(cluster, pod)) || workload.kind === 'DaemonSet')
    return undefined;
  const objects = budgetsOf(cluster.state(), workload),
    names = objects.map(({ metadata }) => metadata.name).join(' and ');
  const why =
    objects.length === 1
      ? `the budget ${names} allows no eviction`
      : `the budgets ${names} overlap, and a pod with several can't be evicted`;
  const text = `blocks the drain of ${stuck[0]?.spec.nodeName}: ${why}`;
  const cause = causeAt('budget-blocks', workload);
  return objects.length === 0 ? undefined : { kind: 'drain', text, cause, pods: stuck, objects, despiteFaults: true };
};

/** For each domain that the pod could use, the pods there that the selector matches. */
function byDomain(cluster: AnyCluster, pod: Pod, key: string, selector: LabelSelector | undefined): Map<string, Pod[]> {
  const nodes = list<Node>(cluster.state(), resources.nodes).filter(
    (node) => !cluster.offline.has(node.metadata.name) && matchesNodeAffinity(pod.spec, node),
  );
  const matching = list<Pod>(cluster.state(), resources.pods, pod.metadata.namespace).filter(
    (each) => isActive(each) && matchesSelector(selector, each.metadata.labels),
  );
  const onNode = Map.groupBy(matching, ({ spec }) => spec.nodeName);
  const domains = new Map<string, Pod[]>();
  for (const { metadata, spec } of nodes) {
    const domain = metadata.labels?.[key],
      here = onNode.get(metadata.name) ?? [];
    const isOpen = here.length > 0 || (spec?.taints ?? []).length === 0;
    if (domain !== undefined && isOpen) domains.set(domain, [...(domains.get(domain) ?? []), ...here]);
  }
  return domains;
}

/** A mere preference counts as broken only if it has had no effect at all. */
const spread: Rule = (cluster, _, [pod]) => {
  if (pod === undefined) return undefined;
  const { topologySpreadConstraints = [], affinity: { podAntiAffinity: apart } = {} } = pod.spec;
  const requirements = [
    ...topologySpreadConstraints.map((each) => ({ ...each, isFirm: each.whenUnsatisfiable === 'DoNotSchedule' })),
    ...(apart?.preferredDuringSchedulingIgnoredDuringExecution ?? [])
      .flatMap(({ podAffinityTerm }) => podAffinityTerm ?? [])
      .filter(({ labelSelector }) => matchesSelector(labelSelector, pod.metadata.labels))
      .map((term) => ({ ...term, maxSkew: 1, isFirm: false })),
  ];
  for (const { topologyKey, labelSelector, maxSkew, isFirm } of requirements) {
    const domains = [...byDomain(cluster, pod, topologyKey, labelSelector)].sort(([, a], [, b]) => b.length - a.length);
    const [most = 0, second = 0, ...rest] = domains.map(([, here]) => here.length);
    if (domains.length < 2 || most - Math.min(second, ...rest) <= maxSkew || (!isFirm && second > 0)) continue;
    const counts = domains.map(([domain, here]) => `${here.length} in ${domain}`).slice(0, 5);
    return {
      kind: 'spread',
      text: `is not spread over ${topologyKey}: ${counts.join(', ')}`,
      pods: domains[0]?.[1] ?? [],
      minor: second > 0,
    };
  }
  return undefined;
};

/** The scheduler checks these only when it places a pod, and its partner may move later. */
const affinity: Rule = (cluster, _, pods) => {
  for (const pod of pods.filter(({ spec }) => spec.nodeName !== undefined)) {
    for (const term of pod.spec.affinity?.podAffinity?.requiredDuringSchedulingIgnoredDuringExecution ?? []) {
      if (term.namespaces !== undefined || term.namespaceSelector !== undefined) continue;
      const domains = byDomain(cluster, pod, term.topologyKey, term.labelSelector);
      const own = cluster.nodes.get(pod.spec.nodeName ?? '')?.labels[term.topologyKey] ?? '';
      if (domains.get(own)?.length !== 0) continue;
      const text = `runs in ${own} without the pods that its affinity requires there`;
      return { kind: 'affinity', text, pods: [pod, ...[...domains.values()].flat()] };
    }
  }
  return undefined;
};

interface Utilization {
  readonly averageUtilization?: number;
}

export interface Autoscaler extends KubeObject {
  readonly spec: {
    readonly scaleTargetRef: { readonly kind: string; readonly name: string };
    readonly minReplicas?: number;
    readonly maxReplicas: number;
    readonly metrics?: readonly { readonly resource?: { readonly target: Utilization } }[];
  };
  readonly status?: {
    readonly conditions?: readonly Condition[];
    readonly currentReplicas?: number;
    readonly currentMetrics?: readonly { readonly resource?: { readonly current: Utilization } }[];
  };
}

export function autoscalersOf(cluster: AnyCluster, { kind, metadata: { namespace, name } }: Identity): Autoscaler[] {
  const query = { apiVersion: 'autoscaling/v2', kind: 'HorizontalPodAutoscaler', namespace };
  return (selectObjects<Autoscaler>(cluster.state(), query) ?? []).filter(
    ({ spec: { scaleTargetRef: target } }) => target.kind === kind && target.name === name,
  );
}

const autoscaling: Rule = (cluster, workload) => {
  for (const scaler of autoscalersOf(cluster, workload)) {
    const [active, limited] = ['ScalingActive', 'ScalingLimited'].map((type) =>
      conditionOf(scaler.status?.conditions, type),
    );
    // An adapter is assumed to serve these metrics.
    if (cluster.spec.standIns && /^FailedGet(External|Pods|Object)Metric/.test(textAt(active, 'reason'))) continue;
    const text =
      active?.status === 'False' && active.reason !== 'ScalingDisabled'
        ? `is not scaled by its autoscaler: ${active.message}`
        : limited?.status === 'True' && limited.reason === 'TooManyReplicas'
          ? "has reached its autoscaler's maximum, and is still above the target"
          : null;
    if (text === null) continue;
    return {
      kind: 'autoscaler',
      text,
      cause: causeOfComplaint(cluster, active?.message ?? '', workload),
      pods: [],
      objects: [scaler],
    };
  }
  return undefined;
};
