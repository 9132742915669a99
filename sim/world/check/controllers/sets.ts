// What StatefulSets and DaemonSets must have reached once faults are over.

import { isDeleting } from '../../../../cluster/objects/finalizers.ts';
import { resources } from '../../../../cluster/objects/objects.ts';
import { matchesSelector } from '../../../../cluster/objects/selector.ts';
import type { Node, Pod } from '../../../../cluster/objects/types.ts';
import { workloads } from '../../../../cluster/objects/kinds/workloads.ts';
import type { DaemonSet, Revisioned, StatefulSet } from '../../../../cluster/objects/kinds/workloads.ts';
import { list } from '../../../../cluster/state/query.ts';
import type { State } from '../../../../cluster/state/state.ts';
import { isAvailable } from '../facts/objects.ts';
import { isWell } from '../facts/phases.ts';
import { closedTo } from '../scheduling/feasible.ts';

/** A pod that becomes available later than this is on a node whose clock is wrong. */
const clockAheadMs = 60_000;

/** The first thing that is missing, or null. `lost` names the nodes that never return; `wallMs` is the leader's clock. */
export function unsettledSet(state: State, lost: readonly string[], wallMs = Infinity): string | null {
  // As in Kubernetes, `minReadySeconds` counts from the time that the node wrote, even if its clock is far ahead.
  const isDue = (set: Revisioned): boolean =>
    podsOf(state, set).every(
      (pod) => !isWell(pod) || isAvailable(pod, set.spec.minReadySeconds, wallMs + clockAheadMs),
    );
  const problems = [
    ...list<StatefulSet>(state, workloads.statefulSets)
      .filter(isDue)
      .map((set) => statefulProblem(state, set, lost)),
    ...list<DaemonSet>(state, workloads.daemonSets)
      .filter(isDue)
      .map((set) => daemonProblem(state, set, lost)),
  ];
  return problems.find((problem) => problem !== null) ?? null;
}

const podsOf = (state: State, set: Revisioned): readonly Pod[] =>
  list<Pod>(state, resources.pods, set.metadata.namespace).filter(({ metadata }) =>
    matchesSelector(set.spec.selector, metadata.labels),
  );

const isUpdated = (set: Revisioned, pod: Pod): boolean =>
  pod.spec.containers[0]?.image === set.spec.template.spec.containers[0]?.image;

function statefulProblem(state: State, set: StatefulSet, lost: readonly string[]): string | null {
  const {
    metadata: { name },
    spec: { replicas = 1, updateStrategy, ordinals },
  } = set;
  const pods = podsOf(state, set);
  // A pod on a lost node rightly holds up the set. Whether a pod is right to stay unscheduled is checked elsewhere.
  if (isDeleting(set) || pods.some(({ spec }) => !spec.nodeName || lost.includes(spec.nodeName))) return null;
  const partition = updateStrategy?.type === 'OnDelete' ? replicas : (updateStrategy?.rollingUpdate?.partition ?? 0);
  for (let position = 0; position < replicas; position++) {
    const podName = `${name}-${(ordinals?.start ?? 0) + position}`;
    const pod = pods.find(({ metadata }) => metadata.name === podName);
    if (pod === undefined || !isWell(pod)) return `StatefulSet ${name} has no ready pod ${podName}`;
    if (position >= partition && !isUpdated(set, pod)) return `StatefulSet ${name} has not updated pod ${podName}`;
  }
  const ready = set.status?.readyReplicas ?? 0;
  if (pods.length === replicas && ready === replicas) return null;
  return `StatefulSet ${name} has ${pods.length} pods and reports ${ready} ready; expected ${replicas}`;
}

function daemonProblem(state: State, set: DaemonSet, lost: readonly string[]): string | null {
  const pods = podsOf(state, set);
  if (isDeleting(set) || pods.some(({ spec }) => !spec.nodeName)) return null;
  const mustUpdate = set.spec.updateStrategy?.type !== 'OnDelete';
  for (const node of list<Node>(state, resources.nodes)) {
    const { name } = node.metadata;
    if (lost.includes(name)) continue;
    const here = pods.filter(({ spec }) => spec.nodeName === name);
    const wanted = closedTo(node, { ...set, spec: set.spec.template.spec, status: {} }) === null ? 1 : 0;
    if (here.length === wanted && here.every((pod) => isWell(pod) && (!mustUpdate || isUpdated(set, pod)))) continue;
    return (
      `DaemonSet ${set.metadata.name} has ${here.length} pods on ${name}; expected ${wanted}, ready and up to ` + 'date'
    );
  }
  return null;
}
