// Names the workloads that are evicted again and again because their memory keeps growing.

import { controllerOf, resources } from '../../../../cluster/objects/objects.ts';
import type { WorkloadName } from '../../../../cluster/objects/kinds/applications.ts';
import { workloadMemories } from '../../../../cluster/objects/records/memory/memory-estimates.ts';
import type { WorkloadEstimate } from '../../../../cluster/objects/records/memory/memory-estimates.ts';
import { repeatedGrowthOf, wasEvictedForGrowth } from '../../../../cluster/objects/records/memory/memory-evictions.ts';
import type { Pod, ReplicaSet } from '../../../../cluster/objects/types.ts';
import { objectKey } from '../../../../cluster/ids.ts';
import { subjectOf, workloadOf } from '../../../../cluster/state/applications/applications.ts';
import { get, list } from '../../../../cluster/state/query.ts';
import type { State } from '../../../../cluster/state/state.ts';
import type { Problem } from '../../../peer/status.ts';
import { createSubset } from '../../../../cluster/state/grouping.ts';

export function leakProblems(state: State, nowMs: number): Problem[] {
  const recorded = list<WorkloadEstimate>(state, workloadMemories).flatMap(({ workload, leak }) =>
    leak?.isRepeated === true ? problemOf(workload, leak.node) : [],
  );
  return [...leakingReplicaSets(state, nowMs), ...recorded];
}

const evictedPods = createSubset<Pod>(
  resources.pods,
  (pod) => pod.status?.phase === 'Failed' && wasEvictedForGrowth(pod),
);

function leakingReplicaSets(state: State, nowMs: number): Problem[] {
  const evicted = evictedPods(state)
    .values()
    .filter((pod) => isOfRunningRevision(state, pod));
  return [...Map.groupBy(evicted, (pod) => controllerOf(pod)?.uid).values()].flatMap((pods): Problem[] => {
    const growth = repeatedGrowthOf(pods, nowMs);
    return growth === null ? [] : [problemOf(workloadOf(state, growth.last), growth.last.spec.nodeName ?? '')];
  });
}

function problemOf(workload: WorkloadName, node: string): Problem {
  const { kind, namespace, name } = workload;
  const message =
    `${kind} ${namespace}/${name} keeps growing until its node runs out of memory, and was evicted again from ` +
    `${node}. Fix the leak, or give it a memory limit (\`mem_limit\` in a compose file).`;
  return { reason: 'MemoryLeak', subject: subjectOf(workload), message, namespace };
}

/** Whether the pod's ReplicaSet is still in use. Old revisions are ignored, because a new one may have fixed the leak. */
function isOfRunningRevision(state: State, pod: Pod): boolean {
  const owner = controllerOf(pod);
  if (owner?.kind !== 'ReplicaSet') return false;
  const set = get<ReplicaSet>(state, objectKey(resources.replicaSets, pod.metadata.namespace ?? '', owner.name));
  return set !== null && set.spec.replicas !== 0;
}
