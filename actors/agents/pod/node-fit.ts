// Whether a node could ever run a pod, whatever else runs there. DaemonSets, volumes and `shoal deploy` ask this,
// since they choose nodes without the scheduler.

import { gpuLackFor } from '../../../cluster/objects/records/nodes/gpu-fit.ts';
import type { GpuPod } from '../../../cluster/objects/kinds/gpu-requests.ts';
import { matchesNodeAffinity } from '../../../cluster/objects/kinds/node-affinity.ts';
import { othersOf, requestOf } from '../../../cluster/objects/kinds/requests.ts';
import { tolerates } from '../../../cluster/objects/kinds/taints.ts';
import { cpuMilli, memoryBytes } from '../../../cluster/objects/quantity.ts';
import type { Node, Taint } from '../../../cluster/objects/types.ts';
import { featureMismatch, featuresOfNode, runtimeMismatch, runtimeOf } from './runtime-fit.ts';
import { gpusOn } from '../../../cluster/objects/records/nodes/gpus.ts';
import { isWitnessNode } from '../../../cluster/objects/records/nodes/witness.ts';
import { memoize } from '../../../cluster/memoize.ts';

/** A pod or a template. Its `nodeName` is ignored, so a running pod stands for its replacement. */
type PodLike = GpuPod;
type Labels = Readonly<Record<string, string>>;

export interface Misfit {
  /** Follows the node's name in a sentence. */
  readonly why: string;
  /** A DaemonSet also removes the pod that is already there. */
  readonly evicts?: boolean;
  /** It ends with a cordon, an outage or pressure. */
  readonly isPassing?: boolean;
}

/** Why the node can never run the pod. Null if the node could run the pod once it is healthy, uncordoned and empty. */
export function whyNeverRuns(pod: PodLike, node: Node, namespaceLabels?: Labels): string | null {
  const lasting = misfitsOf(pod, node, namespaceLabels).find(({ isPassing }) => isPassing !== true);
  return lasting?.why ?? shortageFor([pod], node);
}

/** What keeps the pod off the node now, apart from room. */
export const misfitsOf = (pod: PodLike, node: Node, namespaceLabels?: Labels): Misfit[] =>
  rules.flatMap(({ misfits }) => misfits(pod, node, namespaceLabels));

/** All that `misfitsOf` reads of a node. */
export const fitTraits = (node: Node): unknown[] => rules.map(({ reads }) => reads(node) ?? null);

const knownRequestOf = memoize((pod: PodLike) => requestOf(pod));

/** What the node lacks for these pods together, or null. */
export function shortageFor(pods: readonly PodLike[], { status }: Node): string | null {
  const offered = status?.allocatable ?? status?.capacity;
  if (offered === undefined) return null;
  const left = new Map([['cpu', cpuMilli(offered)], ['memory', memoryBytes(offered)], ...othersOf(offered)]);
  for (const request of pods.map(knownRequestOf)) {
    const amounts = [['cpu', request.cpuMilli], ['memory', request.memoryBytes], ...request.others] as const;
    for (const [name, amount] of amounts) left.set(name, (left.get(name) ?? 0) - amount);
  }
  const [lacking] = [...left].find(([, amount]) => amount < 0) ?? [];
  return lacking === undefined ? null : `has too little ${lacking}`;
}

interface Rule {
  reads(node: Node): unknown;
  misfits(pod: PodLike, node: Node, namespaceLabels: Labels | undefined): readonly Misfit[];
}

const isPassing = ({ key }: Taint): boolean => key.startsWith('node.kubernetes.io/');

/**
 * For each of the scheduler's filters, the part of it that the node and the pod decide alone. Null if there is none,
 * because it looks at other pods, volumes or the node's health. A test fails on a filter that is missing here.
 */
export const rulesByFilter: Readonly<Record<string, Rule | null>> = {
  NodeUnschedulable: {
    reads: isWitnessNode,
    misfits: (_, node) => (isWitnessNode(node) ? [{ why: 'is a witness', evicts: true }] : []),
  },
  NodeAffinity: {
    reads: ({ metadata }) => metadata.labels ?? {},
    misfits: ({ spec }, node) =>
      matchesNodeAffinity(spec, node) ? [] : [{ why: "doesn't match its node selector or affinity", evicts: true }],
  },
  TaintToleration: {
    reads: ({ spec }) => spec?.taints ?? [],
    misfits: ({ spec: { tolerations = [] } }, node) =>
      (node.spec?.taints ?? [])
        .filter((taint) => taint.effect !== 'PreferNoSchedule' && !tolerations.some((each) => tolerates(each, taint)))
        .map((taint) => ({
          why: `has the taint ${taint.key}`,
          evicts: taint.effect === 'NoExecute',
          isPassing: isPassing(taint),
        })),
  },
  NodeRuntime: {
    reads: (node) => [runtimeOf(node.status?.nodeInfo) ?? '', featuresOfNode(node) ?? null],
    misfits(pod, node, namespaceLabels) {
      const runtime = runtimeOf(node.status?.nodeInfo);
      const mismatch = runtimeMismatch(runtime, pod, namespaceLabels) ?? featureMismatch(featuresOfNode(node), pod);
      return mismatch === null ? [] : [{ why: `uses the ${runtime} runtime, which ${mismatch}` }];
    },
  },
  NodeGpus: {
    reads: gpusOn,
    misfits(pod, node) {
      const lack = gpuLackFor(pod, node);
      return lack === null ? [] : [{ why: `has ${lack.what}`, isPassing: lack.isPassing }];
    },
  },
  NodeName: null,
  NodeReady: null,
  NodePorts: null,
  NodeResourcesFit: null,
  VolumeRestrictions: null,
  NodeVolumeLimits: null,
  VolumeBinding: null,
  ReplicatedVolume: null,
  PodTopologySpread: null,
  PodAffinity: null,
  PodAntiAffinity: null,
};

const rules = Object.values(rulesByFilter).filter((rule) => rule !== null);
