// Which nodes a pod may go to. Each filter explains itself: what it says is what `kubectl describe pod`
// shows. Source: Kubernetes, "Scheduling Framework: Filter", and the plugins of the same names; the texts
// are theirs. What always holds: filters run in this order and the first that objects speaks for the node;
// a filter that is content answers with the one empty list.

import { tolerates } from '../node/eviction.ts';
import { sameContent } from '../../../cluster/canonical.ts';
import type { Node, Taint } from '../../../cluster/objects/types.ts';
import { csiVolumeFilter } from './csi-volumes.ts';
import { nodeAffinityFilter } from './node-affinity.ts';
import { nodeGpusFilter } from './node-gpus.ts';
import { nodeRuntimeFilter } from './node-runtime.ts';
import { content } from './plugin.ts';
import type { ClusterEvent, Filter } from './plugin.ts';
import { podAffinityFilter, podAntiAffinityFilter } from './pod-affinity.ts';
import { replicatedVolumeFilter } from './replicated-volumes.ts';
import { topologySpreadFilter } from './topology-spread.ts';
import { isPortTaken } from './view.ts';
import { volumeBindingFilter, volumeRestrictionsFilter } from './volume-binding.ts';
import { isReadyNode } from '../../../cluster/objects/conditions.ts';
import { isWitnessNode } from '../../../cluster/objects/records/nodes/witness.ts';

export type { Filter };

const onNodeUpdate = (helps: (node: Node, before: Node) => boolean) => (event: ClusterEvent): boolean =>
  event.type === 'nodeUpdated' && helps(event.node, event.before);

const hasTaint = ({ spec }: Node, taint: Taint): boolean =>
  (spec?.taints ?? []).some((one) => sameContent({ ...one, timeAdded: '' }, { ...taint, timeAdded: '' }));

const offers = ({ status }: Node): unknown => status?.allocatable ?? status?.capacity ?? {};

const unschedulableTaint = { key: 'node.kubernetes.io/unschedulable', effect: 'NoSchedule' } as const;

const nodeUnschedulable: Filter = {
  name: 'NodeUnschedulable',
  cacheKey: ({ tolerations }) => tolerations.some((toleration) => tolerates(toleration, unschedulableTaint)),
  helpedBy: onNodeUpdate((node, before) => (before.spec?.unschedulable === true && node.spec?.unschedulable !== true)
    || (isWitnessNode(before) && !isWitnessNode(node))),
  prepare: ({ tolerations }) => ({ node }) => {
    if (isWitnessNode(node)) return ['node(s) were witnesses'];
    if (node.spec?.unschedulable !== true) return content;
    const allowed = tolerations.some((toleration) => tolerates(toleration, unschedulableTaint));
    return allowed ? content : ['node(s) were unschedulable'];
  },
};

/** A pod that names its node is never queued, so this matters only to other callers of `placePod`. */
const nodeName: Filter = {
  name: 'NodeName',
  helpedBy: () => false,
  prepare: ({ pod }) => {
    const wanted = pod.spec.nodeName ?? '';
    if (wanted === '') return null;
    return ({ name }) => (wanted === name ? content : ["node(s) didn't match the requested node name"]);
  },
};

const taintToleration: Filter = {
  name: 'TaintToleration',
  cacheKey: ({ tolerations }) => tolerations,
  optional: true,
  helpedBy: onNodeUpdate((node, before) => (before.spec?.taints ?? []).some((taint) => !hasTaint(node, taint))),
  prepare: ({ tolerations }) => ({ taints }) => {
    for (const taint of taints) {
      if (tolerations.some((toleration) => tolerates(toleration, taint))) continue;
      return [`node(s) had untolerated taint {${taint.key}: ${taint.value ?? ''}}`];
    }
    return content;
  },
};

/** A node whose readiness is unknown for a moment has no taint yet. */
const nodeReady: Filter = {
  name: 'NodeReady',
  cacheKey: () => null,
  helpedBy: onNodeUpdate((node, before) => isReadyNode(node) && !isReadyNode(before)),
  prepare: () => ({ ready }) => (ready ? content : ['node(s) were not ready']),
};

const nodePorts: Filter = {
  name: 'NodePorts',
  cacheKey: ({ request }) => request.hostPorts,
  room: true,
  helpedBy: ({ type }) => type === 'roomFreed',
  prepare: ({ request: { hostPorts } }) => {
    if (hostPorts.length === 0) return null;
    const taken = ["node(s) didn't have free ports for the requested pod ports"];
    return (node) => (hostPorts.some((port) => isPortTaken(node, port)) ? taken : content);
  },
};

const nodeResourcesFit: Filter = {
  name: 'NodeResourcesFit',
  cacheKey: ({ request }) => [request.cpuMilli, request.memoryBytes, request.others],
  room: true,
  helpedBy: (event) => event.type === 'roomFreed'
    || (event.type === 'nodeUpdated' && !sameContent(offers(event.before), offers(event.node))),
  prepare: ({ request }) => {
    const others = request.others.map(([name, milli]) => ({ name, milli, reason: `Insufficient ${name}` }));
    // This runs once per pod and node, so a node that fits costs no allocation.
    return ({ allocatable, used }) => {
      let reasons: string[] | undefined;
      if (used.pods >= allocatable.pods) (reasons ??= []).push('Too many pods');
      if (lacks(request.cpuMilli, used.cpuMilli, allocatable.cpuMilli)) (reasons ??= []).push('Insufficient cpu');
      if (lacks(request.memoryBytes, used.memoryBytes, allocatable.memoryBytes)) {
        (reasons ??= []).push('Insufficient memory');
      }
      for (const { name, milli, reason } of others) {
        if (lacks(milli, used.others.get(name) ?? 0, allocatable.others.get(name) ?? 0)) (reasons ??= []).push(reason);
      }
      return reasons ?? content;
    };
  },
};

const lacks = (asked: number, taken: number, there: number): boolean => asked > 0 && taken + asked > there;

export const filters: readonly Filter[] = [
  nodeUnschedulable, nodeName, taintToleration, nodeAffinityFilter, nodeReady, nodeRuntimeFilter,
  nodePorts, nodeGpusFilter, nodeResourcesFit,
  volumeRestrictionsFilter,
  csiVolumeFilter,
  volumeBindingFilter,
  replicatedVolumeFilter,
  topologySpreadFilter,
  podAffinityFilter,
  podAntiAffinityFilter,
];
