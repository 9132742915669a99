// Gives each node a subnet of the cluster's pod range, as Node.spec.podCIDR.
//
// All nodes share one key, so one command is in flight at a time. A command that timed out may still be applied,
// but its retry starts with the same node at the same version, so only one of the two can succeed.

import { splitKey } from '../../../../cluster/ids.ts';
import { podNetworkLimits } from '../../../../cluster/limits/pod-network.ts';
import { formatSubnet, overlaps, subnetAround } from '../../../../cluster/objects/ipv4.ts';
import type { Subnet } from '../../../../cluster/objects/ipv4.ts';
import {
  defaultNetworkConfig, networkConfigKey, networkConfigObject, parseClusterCidr, parseNetworkConfig,
} from '../../../../cluster/objects/network-config.ts';
import { owningPeer, podSubnet } from '../../../../cluster/objects/node-network.ts';
import { createOp, newborn, resources, updateOp } from '../../../../cluster/objects/objects.ts';
import type { ConfigMap, Node } from '../../../../cluster/objects/types.ts';
import { get, list } from '../../../../cluster/state/query.ts';
import { contentsOf } from '../../../../cluster/state/state.ts';
import type { State } from '../../../../cluster/state/state.ts';
import { nothing } from '../controller.ts';
import type { ControllerDefinition, ReconcileContext, Reconciliation } from '../controller.ts';

const theKey = 'node-subnets/cluster';

export const nodeSubnetsController: ControllerDefinition = {
  name: 'node-subnets',
  component: 'node-ipam-controller',
  keysOf(_, { type, key, object }) {
    const isNode = splitKey(key).resource === resources.nodes;
    const matters = isNode ? type === 'DELETED' || needsSubnet(object as Node) : key === networkConfigKey;
    return matters ? [theKey] : [];
  },
  allKeys: () => [theKey],
  reconcile: assignSubnets,
};

function needsSubnet(node: Node): boolean {
  return !node.spec?.podCIDR && owningPeer(node) !== null;
}

function assignSubnets(state: State, _: string, context: ReconcileContext): Reconciliation {
  const config = parseNetworkConfig(get<ConfigMap>(state, networkConfigKey));
  const nodes = list<Node>(state, resources.nodes);
  const taken = nodes.flatMap((node) => podSubnet(node) ?? []);
  if (config === null) return restoreConfig(nodes, context);
  const range = parseClusterCidr(config.clusterCIDR, contentsOf(state).serviceCidr);
  // A node without a subnet reports it in the events of its pods.
  if (typeof range === 'string') return nothing;
  const waiting = nodes.filter(needsSubnet)
    .sort((a, b) => Number(a.metadata.resourceVersion) - Number(b.metadata.resourceVersion))
    .slice(0, podNetworkLimits.subnetsPerCommandMax);
  const free = freeSubnets(range, taken);
  const ops = waiting.flatMap((node) => {
    const { value: subnet } = free.next();
    if (subnet === undefined) return [];
    const podCIDR = formatSubnet(subnet);
    const spec = { ...node.spec, podCIDR, podCIDRs: [podCIDR] };
    return [updateOp(resources.nodes, node, { ...node, spec })];
  });
  return ops.length === 0 ? nothing : { steps: [{ ops }] };
}

/** Someone deleted the settings of a working pod network. Without them, new nodes would get no subnet. */
function restoreConfig(nodes: readonly Node[], { newUid, nowWallMs }: ReconcileContext): Reconciliation {
  const [subnet] = nodes.filter((node) => owningPeer(node) !== null).flatMap((node) => podSubnet(node) ?? []);
  if (subnet === undefined) return nothing;
  const clusterCIDR = formatSubnet(subnetAround(subnet.base, 16));
  const { resource, object } = networkConfigObject({ ...defaultNetworkConfig, clusterCIDR });
  return { steps: [{ ops: [createOp(resource, newborn(object, { uid: newUid(), nowWallMs }))] }] };
}

/** Starts after the highest subnet in use and wraps around, so that gaps left by removed nodes are filled last. */
function* freeSubnets(range: Subnet, all: readonly Subnet[]): Generator<Subnet, undefined> {
  const { prefix, size } = subnetAround(0, podNetworkLimits.nodeSubnetPrefix);
  const taken = all.filter((subnet) => overlaps(subnet, range));
  const start = Math.max(0, ...taken.map(({ base }) => base - range.base));
  for (let offset = 0; offset < range.size; offset += size) {
    const candidate = subnetAround(range.base + ((start + offset) % range.size), prefix);
    if (!taken.some((subnet) => overlaps(subnet, candidate))) yield candidate;
  }
}
