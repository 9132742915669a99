// DaemonSets: one pod on each eligible node, and updates within maxUnavailable and maxSurge (docs/guides/workloads.md).

import { resources } from '../../../../cluster/objects/objects.ts';
import type { Node, Pod, Taint } from '../../../../cluster/objects/types.ts';
import { workloads } from '../../../../cluster/objects/kinds/workloads.ts';
import type { DaemonSet } from '../../../../cluster/objects/kinds/workloads.ts';
import { isActive, isOver, isReady } from '../facts/phases.ts';
import { bears, lacksGpus } from '../scheduling/feasible.ts';
import { firstFinding, mismatch } from './audit.ts';
import type { Audit } from './audit.ts';
import {
  isAvailable,
  isLeaving,
  nameOf,
  podsOwnedBy,
  selects,
  selectsNode,
  shareOf,
  isWitness,
} from '../facts/objects.ts';
import { judgePods } from './owned-pods.ts';
import { historyOf, revisionOf, surplusHistory } from './stateful-sets.ts';
import type { View } from '../facts/view.ts';

const oracle = 'daemons-as-told';

export function auditDaemonSets(): Audit {
  return {
    committed: (commit) =>
      judgePods(commit, { oracle, kind: 'DaemonSet', resource: workloads.daemonSets, creation, deletion }),
    unsettled: (view) =>
      firstFinding(oracle, view.list<DaemonSet>(workloads.daemonSets), (set) =>
        isLeaving(view, set) ? null : (wrongStatus(view, set) ?? surplusHistory(view, set)),
      ),
  };
}

const builtInTolerations = new Set(
  [
    'not-ready:NoExecute',
    'unreachable:NoExecute',
    'unschedulable:NoSchedule',
    'disk-pressure:NoSchedule',
    'memory-pressure:NoSchedule',
    'pid-pressure:NoSchedule',
  ].map((taint) => `node.kubernetes.io/${taint}`),
);

/**
 * Whether the template selects the node and tolerates its taints of these effects.
 *
 * Repeat here any scheduler filter that applies to DaemonSets. If running pods may stay on a node that the filter
 * rejects, apply it only to new pods (when `effects` includes `NoSchedule`), or the audit would accept their deletion.
 * In that case also change `../controllers/sets.ts`, which expects no DaemonSet pod on such a node when a run ends.
 */
function suits({ spec: { template } }: DaemonSet, node: Node | null, effects: readonly Taint['effect'][]): boolean {
  const { spec } = template;
  const repels = (taint: Taint): boolean =>
    effects.includes(taint.effect) &&
    !builtInTolerations.has(`${taint.key}:${taint.effect}`) &&
    !spec.tolerations?.some((each) => bears(each, taint));
  return (
    node !== null &&
    !isWitness(node) &&
    !(effects.includes('NoSchedule') && lacksGpus(node, template)) &&
    !node.spec?.taints?.some(repels) &&
    selects({ matchLabels: spec.nodeSelector ?? {} }, node) &&
    selectsNode(spec.affinity?.nodeAffinity?.requiredDuringSchedulingIgnoredDuringExecution, node)
  );
}

function targetOf({ spec }: Pod): string | undefined {
  const terms = spec.affinity?.nodeAffinity?.requiredDuringSchedulingIgnoredDuringExecution?.nodeSelectorTerms;
  return terms?.[0]?.matchFields?.[0]?.values?.[0];
}

/** The set's pods on each node that should have one, by the node's name. */
function podsByNode(view: View, set: DaemonSet): ReadonlyMap<string | undefined, readonly Pod[]> {
  const pods = podsOwnedBy(view, set);
  return new Map(
    view
      .list<Node>(resources.nodes)
      .filter((node) => suits(set, node, ['NoSchedule', 'NoExecute']))
      .map((node) => [nameOf(node), pods.filter((pod) => targetOf(pod) === nameOf(node))]),
  );
}

const isLatest = (view: View, set: DaemonSet, pod: Pod): boolean =>
  revisionOf(pod) === historyOf(view, set).at(-1)?.metadata.labels?.['controller-revision-hash'];

function limitsOf({ spec: { updateStrategy } }: DaemonSet, nodes: number): { surge: number; unavailable: number } {
  if (updateStrategy?.type === 'OnDelete') return { surge: 0, unavailable: 0 };
  const { maxSurge = 0, maxUnavailable = 1 } = updateStrategy?.rollingUpdate ?? {};
  const surge = shareOf(maxSurge, nodes, Math.ceil);
  return { surge, unavailable: surge > 0 ? 0 : Math.max(1, shareOf(maxUnavailable, nodes, Math.ceil)) };
}

function creation(view: View, set: DaemonSet, pod: Pod, wallMs: number): string | null {
  const byNode = podsByNode(view, set),
    here = byNode.get(targetOf(pod));
  if (here === undefined) return `node ${targetOf(pod)} is not eligible`;
  if (pod.spec.containers[0]?.image !== set.spec.template.spec.containers[0]?.image) {
    return 'the pod has an old template';
  }
  const [old] = here,
    { surge } = limitsOf(set, byNode.size);
  if (old === undefined) return null;
  if (surge === 0 || here.length > 1 || isLatest(view, set, old)) return `the node already has pod ${nameOf(old)}`;
  if (!isAvailable(old, set.spec.minReadySeconds, wallMs - 1_000)) return null;
  const surging = [...byNode.values()].filter(
    (pods) =>
      pods.filter((each) => isActive(each)).length > 1 &&
      pods.every((each) => isLatest(view, set, each) !== isAvailable(each, set.spec.minReadySeconds, wallMs)),
  ).length;
  return surging < surge ? null : `${surging} nodes already have an extra pod, and maxSurge is ${surge}`;
}

function deletion(view: View, set: DaemonSet, pod: Pod, wallMs: number): string | null {
  if (isOver(pod) || !suits(set, view.get<Node>(resources.nodes, '', targetOf(pod)), ['NoExecute'])) return null;
  const byNode = podsByNode(view, set),
    { surge, unavailable } = limitsOf(set, byNode.size);
  const isUp = (each: Pod): boolean => isAvailable(each, set.spec.minReadySeconds, wallMs);
  const others = podsOwnedBy(view, set).filter(
    (each) => targetOf(each) === targetOf(pod) && isActive(each) && nameOf(each) !== nameOf(pod),
  );
  if (others.some((other) => surge === 0 || isLatest(view, set, other) === isLatest(view, set, pod))) return null;
  if (isLatest(view, set, pod)) return 'the pod is up to date';
  if (surge > 0) {
    return others.some((other) => isUp(other) || !isReady(pod)) ? null : 'its replacement is not available';
  }
  if (unavailable === 0) return 'its strategy is OnDelete';
  if (!isAvailable(pod, set.spec.minReadySeconds, wallMs - 1_000)) return null;
  const down = [...byNode.values()].filter((pods) => !pods.some(isUp)).length;
  return down < unavailable
    ? null
    : `${down} nodes already have no available pod, and maxUnavailable is ${unavailable}`;
}

function wrongStatus(view: View, set: DaemonSet): string | null {
  const { status, metadata } = set,
    byNode = [...podsByNode(view, set).values()];
  if (byNode.some((pods) => pods.length > 1)) return null;
  const pods = byNode.flat();
  return mismatch(`DaemonSet ${metadata.name}`, {
    observedGeneration: [status?.observedGeneration, metadata.generation],
    desiredNumberScheduled: [status?.desiredNumberScheduled, byNode.length],
    currentNumberScheduled: [status?.currentNumberScheduled, byNode.length],
    numberReady: [status?.numberReady, pods.filter(isReady).length],
    updatedNumberScheduled: [
      status?.updatedNumberScheduled ?? 0,
      pods.filter((pod) => isLatest(view, set, pod)).length,
    ],
  });
}
