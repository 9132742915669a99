// Where a DaemonSet's pods belong, and how each is tied to its node.

import { conditionOf } from '../../../../cluster/objects/conditions.ts';
import type { NodeAffinity } from '../../../../cluster/objects/placement-types.ts';
import { compareRanks } from '../../../../cluster/objects/kinds/pod-state.ts';
import type { Node, Pod, PodSpec, Taint, Toleration } from '../../../../cluster/objects/types.ts';
import { revisionLabel } from '../../../../cluster/objects/kinds/workloads.ts';
import type { DaemonSet } from '../../../../cluster/objects/kinds/workloads.ts';
import type { ReconcileContext } from '../controller.ts';
import { podFromTemplate } from '../pod-template.ts';
import { fitTraits, misfitsOf } from '../../../agents/pod/node-fit.ts';

/** A node and the set's pods on it, oldest first. */
export interface Slot {
  readonly node: string;
  /** The node should get a pod if it has none. */
  readonly wanted: boolean;
  /** A pod that is already there may stay. NoSchedule taints only keep new pods away. */
  readonly allowed: boolean;
  /** The node is unreachable or not ready, so an update doesn't wait for it. */
  readonly down?: boolean;
  readonly pods: readonly Pod[];
}

export function slotsOf(set: DaemonSet, nodes: readonly Node[], pods: readonly Pod[]): readonly Slot[] {
  const { metadata, spec } = set.spec.template;
  const daemon = { metadata, spec: { ...spec, tolerations: daemonTolerations(spec) } };
  const podsByNode = new Map<string, Pod[]>();
  const age = ({ metadata }: Pod): string[] => [metadata.creationTimestamp, metadata.name];
  for (const pod of pods.toSorted((a, b) => compareRanks(age(a), age(b)))) {
    podsByNode.set(targetNode(pod), [...(podsByNode.get(targetNode(pod)) ?? []), pod]);
  }
  const slots = nodes.map((node): Slot => {
    const { name } = node.metadata;
    const misfits = misfitsOf(daemon, node);
    const allowed = (spec.nodeName || name) === name && !misfits.some(({ evicts }) => evicts);
    const here = podsByNode.get(name) ?? [];
    podsByNode.delete(name);
    const ready = conditionOf(node.status?.conditions, 'Ready')?.status ?? 'True';
    // Whatever the pods tolerate, an unreachable node can neither start nor stop one.
    const wanted = allowed && misfits.length === 0 && ready !== 'Unknown';
    return { node: name, allowed, wanted, down: ready !== 'True', pods: here };
  });
  const ofDeletedNodes = [...podsByNode].map(([node, left]) => ({ node, wanted: false, allowed: false, pods: left }));
  return [...slots, ...ofDeletedNodes];
}

/** All that `slotsOf` reads of a node. */
export const traits = (node: Node): unknown => [
  ...fitTraits(node),
  conditionOf(node.status?.conditions, 'Ready')?.status ?? 'True',
];

export function targetNode({ spec }: Pod): string {
  const terms = spec.affinity?.nodeAffinity?.requiredDuringSchedulingIgnoredDuringExecution?.nodeSelectorTerms;
  return spec.nodeName || (terms?.[0]?.matchFields?.[0]?.values?.[0] ?? '');
}

/** Daemons stay through outages, pressure and cordons. These replace the template's tolerations of the same taints. */
function daemonTolerations(spec: PodSpec): readonly Toleration[] {
  const tolerate = (effect: Taint['effect'], names: readonly string[]): Toleration[] =>
    names.map((name) => ({ key: `node.kubernetes.io/${name}`, operator: 'Exists', effect }));
  const added = [
    ...tolerate('NoExecute', ['not-ready', 'unreachable']),
    ...tolerate('NoSchedule', ['disk-pressure', 'memory-pressure', 'pid-pressure', 'unschedulable']),
    ...tolerate('NoSchedule', spec.hostNetwork === true ? ['network-unavailable'] : []),
  ];
  const own = (spec.tolerations ?? []).filter(
    ({ key, effect }) => !added.some((one) => one.key === key && one.effect === effect),
  );
  return [...own, ...added];
}

/** The pod is pinned by affinity, not `nodeName`, so that the scheduler checks resources and can preempt for it. */
export function newDaemonPod(set: DaemonSet, node: string, hash: string, context: ReconcileContext): Pod {
  const { metadata, spec } = set.spec.template;
  const nodeAffinity: NodeAffinity = {
    ...spec.affinity?.nodeAffinity,
    requiredDuringSchedulingIgnoredDuringExecution: {
      nodeSelectorTerms: [{ matchFields: [{ key: 'metadata.name', operator: 'In', values: [node] }] }],
    },
  };
  return podFromTemplate(
    set,
    {
      metadata: { ...metadata, labels: { ...metadata?.labels, [revisionLabel]: hash } },
      spec: { ...spec, tolerations: daemonTolerations(spec), affinity: { ...spec.affinity, nodeAffinity } },
    },
    context,
  );
}
