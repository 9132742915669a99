// The public interface of scheduling policies. A policy's functions must be pure and synchronous: they run inside
// the leader's event loop, and the simulator relies on equal answers to equal questions.

import type { Candidate, PodRequest } from '../kinds/requests.ts';
import type { Labels } from '../selector.ts';
import type { Node, Pod } from '../types.ts';

export interface SchedulingPolicy {
  /** Weights of scores by name; 0 turns one off. The policy's own score is called `Policy`. */
  readonly weights?: Readonly<Record<string, number>>;
  readonly disabledFilters?: readonly string[];
  /** Whether measured memory steers placement. By default it does unless the policy has a filter, a score or weights. */
  readonly memoryEstimates?: boolean;
  /** Among nodes with equal scores: the one with the fewest pods (the default), the first by name, or any. */
  readonly ties?: 'fewest-pods' | 'name' | 'random';
  /** Stop searching once this share of all nodes has been found feasible. */
  readonly percentageOfNodesToScore?: number;
  /** Returns a reason to keep the pod off a node that passed the built-in filters. */
  readonly filter?: (pod: PolicyPod, node: PolicyNode, cluster: PolicyCluster) => string | null | undefined;
  /** Higher is better. Built-in scores range from 0 to 100. */
  readonly score?: (pod: PolicyPod, node: PolicyNode, cluster: PolicyCluster) => number;
  /** Instead of `score`: judges all feasible nodes at once, with a score or a reason to reject for each. */
  readonly evaluate?: (pod: PolicyPod, nodes: readonly PolicyNode[], cluster: PolicyCluster) => readonly Verdict[];
  /** Proposes moves of running pods, in place of the planner's own search. Moves that break its rules are skipped. */
  readonly plan?: (cluster: PolicyPlanCluster) => readonly PolicyMove[];
  /** Whether the planner runs, unless the timings say. By default it does with `plan`, and for the default policy. */
  readonly repair?: boolean;
  /** With `kubernetes`, pods are spread, queued, preempted and held on failed nodes by Kubernetes' rules alone. */
  readonly rules?: 'shoal' | 'kubernetes';
  /** Called when one of the functions above throws or returns nonsense. The pod stays Pending. */
  readonly onError?: (message: string) => void;
}

export type Verdict = number | string;

export interface PolicyPod extends Candidate {
  /** Set once the cluster has estimates. */
  readonly memory?: PolicyPodMemory;
}

interface MemoryAmounts {
  /** The larger of request and measured peak. */
  readonly peakBytes: number;
  /** The same with a margin on the peak. A container with neither counts as 200 MiB. */
  readonly estimatedBytes: number;
  /** The peak alone, as full members or the pod's own node measured it. Before any measurement, the request. */
  readonly confirmedBytes: number;
}

export interface PolicyPodMemory extends MemoryAmounts {
  readonly isMeasured: boolean;
}

/** The amounts are sums over the node's pods. */
export interface PolicyNodeMemory extends MemoryAmounts {
  /** What pods can use together before the node evicts one. */
  readonly roomBytes: number;
  /** The figures are a worker's own word. */
  readonly isWorker: boolean;
}

export interface PolicyNode {
  readonly name: string;
  readonly node: Node;
  readonly labels: ReadonlyMap<string, string>;
  readonly allocatable: PolicyResources;
  /** The requests of the pods on the node, without the pod being placed. */
  readonly used: PolicyResources;
  /** Null until the node has been measured. */
  readonly memory?: PolicyNodeMemory | null;
  /** Pods on the node by the uid of their controller. */
  readonly owners: ReadonlyMap<string, number>;
  /** Free thousandths of each GPU. Only `shoal lab` accounts for single devices; elsewhere this is null. */
  readonly gpus: readonly number[] | null;
  /** The pods that `used` counts, sorted by namespace and name. */
  readonly pods: readonly PolicyPlacedPod[];
}

export interface PolicyPlacedPod {
  readonly name: string;
  readonly namespace: string;
  readonly labels: Labels;
  readonly request: PodRequest;
  readonly priority: number;
  /** The uid of its controller. */
  readonly owner: string | null;
  /** It is being deleted, and holds its requests until it has stopped. */
  readonly terminating: boolean;
  readonly pod: Pod;
}

export interface PolicyResources {
  readonly cpuMilli: number;
  readonly memoryBytes: number;
  readonly pods: number;
  /** All other resources, in thousandths. */
  readonly others: ReadonlyMap<string, number>;
}

/** `nodes` holds every node, feasible or not, sorted by name. */
export interface PolicyCluster {
  readonly nodes: readonly PolicyNode[];
}

export interface PolicyPlanCluster extends PolicyCluster {
  readonly applications: readonly PolicyApplication[];
}

/** The pods of one controller. */
export interface PolicyApplication {
  /** The controller's uid. */
  readonly owner: string;
  readonly wanted: number;
  /** Ready replicas beyond this number are spares. */
  readonly needed: number;
  /** It was serving until a failure took its pods. */
  readonly ranBefore: boolean;
  readonly ready: readonly PolicyReplica[];
  /** Its pods that fit nowhere. */
  readonly waiting: readonly PolicyReplica[];
}

export interface PolicyReplica {
  /** `namespace/name`. */
  readonly pod: string;
  readonly node: string | null;
  readonly labels: Labels;
  readonly request: PodRequest;
  readonly priority: number;
  readonly movable: boolean;
  /** It may give way while it is a spare. */
  readonly stoppable: boolean;
}

export interface PolicyMove {
  /** `namespace/name`. */
  readonly pod: string;
  /** A node, or null to stop a spare. */
  readonly to: string | null;
  /** The waiting pod that gets the room. */
  readonly for?: string | null;
}
