// The scheduler's filters and decisive preferences, worked out by brute force (docs/guides/scheduling.md).
//
// The scheduler also counts bindings that aren't committed yet. So a decision is judged only if its pod was the only
// one of its namespace without a node, and no pod of that namespace and no node changed meanwhile.

import { resources } from '../../../../cluster/objects/objects.ts';
import type { PodAffinityTerm, TopologySpreadConstraint } from '../../../../cluster/objects/placement-types.ts';
import type { KubeObject, Node, Pod } from '../../../../cluster/objects/types.ts';
import { isOver, isReady, isReplaced } from '../facts/phases.ts';
import { bears, closedTo } from '../scheduling/feasible.ts';
import { portsClash } from '../scheduling/hostports.ts';
import type { Audit, AuditContext, Commit } from './audit.ts';
import {
  conditionOf,
  isDeleting,
  meetsTerm,
  milliOf,
  nameOf,
  requestOf,
  selects,
  selectsNode,
  sum,
} from '../facts/objects.ts';
import type { View } from '../facts/view.ts';

/** The only namespace whose pods ask for devices and host ports in the 7000s, or have terms that select its pods. */
export const placementNamespace = 'placement';
export const deviceResource = 'nvidia.com/gpu';
/** The `custom` scheduling policy rejects nodes with this label. */
export const spotLabel = 'example.com/spot';

const oracle = 'placement-constraints';
const required = 'requiredDuringSchedulingIgnoredDuringExecution',
  preferred = 'preferredDuringSchedulingIgnoredDuringExecution';
/** Fewer pods than a node holds, by more than the scheduler binds at once. */
const roomyPods = 20;

interface Cluster {
  readonly view: View;
  readonly nodes: readonly Node[];
  readonly placed: readonly Pod[];
}

export function auditPlacement({ report, plan }: AuditContext): Audit {
  const objection = (cluster: Cluster, pod: Pod, node: Node): string | null =>
    plan.setup?.scheduler === 'custom' && node.metadata.labels?.[spotLabel] !== undefined
      ? 'is rejected by the policy'
      : unfit(cluster, pod, node);

  function judge(cluster: Cluster, pod: Pod): void {
    const chosen = cluster.nodes.find((node) => nameOf(node) === pod.spec.nodeName);
    const feasible = cluster.nodes.filter(
      (node) =>
        objection(cluster, pod, node) === null &&
        cluster.view.list<Pod>(resources.pods).filter(({ spec }) => spec.nodeName === nameOf(node)).length < roomyPods,
    );
    if (chosen === undefined) {
      if (feasible[0] !== undefined) {
        report('feasible-is-bound', `${nameOf(pod)} was marked unschedulable, but it fits on ${nameOf(feasible[0])}`);
      }
      return;
    }
    const why = objection(cluster, pod, chosen);
    if (why !== null) return report(oracle, `${nameOf(pod)} was bound to ${nameOf(chosen)}, which ${why}`);
    const better = plan.setup?.scheduler === undefined ? clearlyBetter(cluster, pod, chosen, feasible) : undefined;
    if (better !== undefined) {
      report(
        'preferences-count',
        `${nameOf(pod)} was bound to ${nameOf(chosen)}, although it fits on ${nameOf(better)} and prefers it`,
      );
    }
  }

  return {
    committed(commit) {
      if (!commit.byLeader) return;
      for (const { type, object: pod, before } of commit.of<Pod>(resources.pods)) {
        if (
          type !== 'MODIFIED' ||
          pod.metadata.namespace !== placementNamespace ||
          before?.spec.nodeName !== undefined
        ) {
          continue;
        }
        const isRefused = conditionOf(pod, 'PodScheduled')?.reason === 'Unschedulable' && !isDeleting(pod);
        if ((pod.spec.nodeName !== undefined || isRefused) && isUndisturbed(commit, pod)) {
          judge(clusterOf(commit.view, pod), pod);
        }
      }
    },
  };
}

function clusterOf(view: View, pod: Pod): Cluster {
  const placed = view
    .list<Pod>(resources.pods, placementNamespace)
    .filter((each) => nameOf(each) !== nameOf(pod) && !isOver(each));
  return { view, placed, nodes: view.list<Node>(resources.nodes) };
}

function isUndisturbed(commit: Commit, pod: Pod): boolean {
  const digest = (view: View): string => {
    const { nodes, placed } = clusterOf(view, pod);
    return [
      ...nodes.map((node) => node.metadata.resourceVersion),
      ...placed.map((each) => `${nameOf(each)} ${each.spec.nodeName} ${isDeleting(each) || isReplaced(each)}`),
    ]
      .sort()
      .join();
  };
  const now = digest(commit.view);
  for (const view of commit.bases()) if (digest(view) !== now) return false;
  return clusterOf(commit.view, pod).placed.every(({ spec }) => spec.nodeName !== undefined);
}

const labelOf = (object: KubeObject | undefined, key: string): string | undefined => object?.metadata.labels?.[key];
const nodeOf = ({ nodes }: Cluster, { spec }: Pod): Node | undefined =>
  nodes.find((node) => nameOf(node) === spec.nodeName);

/** Whether `owner`'s term selects `other`. */
function matches({ view }: Cluster, term: PodAffinityTerm, owner: Pod, other: Pod): boolean {
  const { namespaces = [], namespaceSelector, matchLabelKeys = [], mismatchLabelKeys = [] } = term;
  const home = view.get(resources.namespaces, '', placementNamespace);
  const inScope =
    (namespaces.length === 0 && namespaceSelector === undefined) ||
    namespaces.includes(placementNamespace) ||
    (home !== null && selects(namespaceSelector, home));
  const same = (key: string): boolean => labelOf(owner, key) === labelOf(other, key);
  const has = (key: string): boolean => labelOf(owner, key) !== undefined;
  return (
    inScope &&
    selects(term.labelSelector, other) &&
    matchLabelKeys.filter(has).every(same) &&
    !mismatchLabelKeys.filter(has).some(same)
  );
}

const isNear = (cluster: Cluster, key: string, node: Node, other: Pod): boolean =>
  labelOf(node, key) !== undefined && labelOf(node, key) === labelOf(nodeOf(cluster, other), key);

function unfit(cluster: Cluster, pod: Pod, node: Node): string | null {
  const closed = isReady(node) ? closedTo(node, pod) : 'is not ready';
  if (closed !== null) return closed;
  const { placed } = cluster,
    { affinity, topologySpreadConstraints = [] } = pod.spec;
  const here = placed.filter(({ spec }) => spec.nodeName === nameOf(node));
  for (const resource of [deviceResource, 'ephemeral-storage']) {
    const asked = sum([pod, ...here].map((each) => requestOf(each, resource)));
    if (requestOf(pod, resource) > 0 && asked > milliOf(node.status?.allocatable?.[resource])) {
      return `lacks ${resource}`;
    }
  }
  if (here.some((other) => portsClash(pod, other))) return 'has the host port in use';
  const repels = (owner: Pod, target: Pod, other: Pod): boolean =>
    (owner.spec.affinity?.podAntiAffinity?.[required] ?? []).some(
      (term) => matches(cluster, term, owner, target) && isNear(cluster, term.topologyKey, node, other),
    );
  const rival = placed.find((other) => repels(pod, other, other) || repels(other, pod, other));
  if (rival !== undefined) return `breaks the anti-affinity with ${nameOf(rival)}`;
  for (const term of affinity?.podAffinity?.[required] ?? []) {
    const partners = placed.filter(
      (other) => matches(cluster, term, pod, other) && labelOf(nodeOf(cluster, other), term.topologyKey) !== undefined,
    );
    // The first pod of a group that attracts itself may go anywhere.
    const isFirst =
      partners.length === 0 && matches(cluster, term, pod, pod) && labelOf(node, term.topologyKey) !== undefined;
    if (!isFirst && !partners.some((other) => isNear(cluster, term.topologyKey, node, other))) {
      return 'has no pod nearby that the pod affinity requires';
    }
  }
  const hard = topologySpreadConstraints.filter(({ whenUnsatisfiable }) => whenUnsatisfiable === 'DoNotSchedule');
  for (const constraint of hard) {
    const counts = countsByDomain(cluster, pod, constraint),
      domain = labelOf(node, constraint.topologyKey);
    if (domain === undefined) return `lacks the label ${constraint.topologyKey}`;
    const fewest = counts.size < (constraint.minDomains ?? 1) ? 0 : Math.min(...counts.values());
    const skew = (counts.get(domain) ?? 0) + Number(selects(constraint.labelSelector, pod)) - fewest;
    if (skew > constraint.maxSkew) return `gives a skew of ${skew}, above the maxSkew of ${constraint.maxSkew}`;
  }
  return null;
}

function countsByDomain(cluster: Cluster, pod: Pod, constraint: TopologySpreadConstraint): ReadonlyMap<string, number> {
  const { affinity, nodeSelector = {}, tolerations = [] } = pod.spec,
    counts = new Map<string, number>();
  for (const node of cluster.nodes) {
    const domain = labelOf(node, constraint.topologyKey);
    const isSelected =
      selects({ matchLabels: nodeSelector }, node) && selectsNode(affinity?.nodeAffinity?.[required], node);
    const isTolerated = (node.spec?.taints ?? []).every(
      (taint) => taint.effect === 'PreferNoSchedule' || tolerations.some((each) => bears(each, taint)),
    );
    if (
      domain === undefined ||
      (constraint.nodeAffinityPolicy !== 'Ignore' && !isSelected) ||
      (constraint.nodeTaintsPolicy === 'Honor' && !isTolerated)
    ) {
      continue;
    }
    const here = cluster.placed.filter(
      (other) =>
        other.spec.nodeName === nameOf(node) &&
        !isDeleting(other) &&
        !isReplaced(other) &&
        matches(cluster, constraint, pod, other),
    );
    counts.set(domain, (counts.get(domain) ?? 0) + here.length);
  }
  return counts;
}

/**
 * A single preference that is met in full on one node and not at all on another is worth 200 points or more. That
 * outweighs the resource scores, of which an idle node gains less than 200 on a busy one.
 */
function clearlyBetter(cluster: Cluster, pod: Pod, chosen: Node, feasible: readonly Node[]): Node | undefined {
  const { affinity = {}, topologySpreadConstraints = [], tolerations = [] } = pod.spec;
  const countNear = (term: PodAffinityTerm, node: Node): number =>
    cluster.placed.filter(
      (other) => matches(cluster, term, pod, other) && isNear(cluster, term.topologyKey, node, other),
    ).length;
  const isSoftTainted = (node: Node): boolean =>
    node.spec?.taints?.some(
      (taint) => taint.effect === 'PreferNoSchedule' && !tolerations.some((each) => bears(each, taint)),
    ) === true;
  const scores: ((node: Node) => number)[] = [
    ...(affinity.nodeAffinity?.[preferred] ?? []).map(
      ({ preference = {} }) =>
        (node: Node) =>
          Number(meetsTerm(preference, node)),
    ),
    ...(affinity.podAffinity?.[preferred] ?? []).map(
      ({ podAffinityTerm }) =>
        (node: Node) =>
          countNear(podAffinityTerm, node),
    ),
    ...(affinity.podAntiAffinity?.[preferred] ?? []).map(
      ({ podAffinityTerm }) =>
        (node: Node) =>
          -countNear(podAffinityTerm, node),
    ),
    ...topologySpreadConstraints
      .filter(({ whenUnsatisfiable, maxSkew }) => whenUnsatisfiable === 'ScheduleAnyway' && maxSkew === 1)
      .map(
        (constraint) => (node: Node) =>
          labelOf(node, constraint.topologyKey) === undefined ? 0 : Number(countNear(constraint, node) === 0),
      ),
    (node) => -Number(isSoftTainted(node)),
  ];
  const attractsOthers = cluster.placed.some((other) =>
    [
      ...(other.spec.affinity?.podAffinity?.[required] ?? []),
      ...[other.spec.affinity?.podAffinity, other.spec.affinity?.podAntiAffinity]
        .flatMap((each) => each?.[preferred] ?? [])
        .map((each) => each.podAffinityTerm),
    ].some((term) => matches(cluster, term, other, pod)),
  );
  const [score, second] = scores.filter((each) => new Set([chosen, ...feasible].map(each)).size > 1);
  const isSoftSpread = topologySpreadConstraints.some(
    ({ whenUnsatisfiable }) => whenUnsatisfiable === 'ScheduleAnyway',
  );
  if (score === undefined || second !== undefined || attractsOthers || (isSoftSpread && score === scores.at(-1))) {
    return undefined;
  }
  const values = [chosen, ...feasible].map(score);
  // A spread score is 0 only where the count is highest.
  const [spread] = topologySpreadConstraints;
  if (
    isSoftSpread &&
    spread !== undefined &&
    feasible.some((node) => countNear(spread, node) > countNear(spread, chosen))
  ) {
    return undefined;
  }
  return score(chosen) === Math.min(...values)
    ? feasible.find((node) => score(node) === Math.max(...values))
    : undefined;
}
