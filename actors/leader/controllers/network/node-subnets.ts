// Gives each node a subnet of the cluster's pod ranges, as Node.spec.podCIDR, or taints it if none is left.
//
// All nodes share one key, so one command is in flight at a time. A command that timed out may still be applied,
// but its retry starts with the same node at the same version, so only one of the two can succeed.

import { splitKey } from '../../../../cluster/ids.ts';
import { podNetworkLimits } from '../../../../cluster/limits/pod-network.ts';
import { formatSubnet, subnetAround } from '../../../../cluster/objects/values/ipv4.ts';
import {
  defaultNetworkConfig,
  networkConfigKey,
  networkConfigObject,
  parseClusterCidrs,
  parseNetworkConfig,
} from '../../../../cluster/objects/network/network-config.ts';
import type { NetworkBackend } from '../../../../cluster/objects/network/network-config.ts';
import {
  lacksSubnetTaint,
  owningPeer,
  podSubnet,
  lacksEngine,
} from '../../../../cluster/objects/network/node-network.ts';
import { createOp, newborn, resources, updateOp } from '../../../../cluster/objects/objects.ts';
import type { ConfigMap, Node } from '../../../../cluster/objects/types.ts';
import { createSubset, orMalformed } from '../../../../cluster/state/grouping.ts';
import { backendOf, subnetShortage } from '../../../../cluster/state/network/network-settings.ts';
import { get, list } from '../../../../cluster/state/query.ts';
import { contentsOf } from '../../../../cluster/state/state.ts';
import type { State } from '../../../../cluster/state/state.ts';
import type { Op } from '../../../../cluster/state/types.ts';
import { nothing } from '../controller.ts';
import type { ControllerDefinition, Note, ReconcileContext, Reconciliation } from '../controller.ts';
import { unguarded } from '../culprits.ts';
import { freeSubnets } from './free-subnets.ts';

const theKey = 'node-subnets/cluster';

export const nodeSubnetsController: ControllerDefinition = {
  name: 'node-subnets',
  component: 'node-ipam-controller',
  isPaced: true,
  keysOf(_, { type, key, object }) {
    const isNode = splitKey(key).resource === resources.nodes;
    const matters = isNode
      ? type === 'DELETED' || needsSubnet(object as Node) || isTainted(object as Node)
      : key === networkConfigKey;
    return matters ? [theKey] : [];
  },
  allKeys: () => [theKey],
  reconcile: assignSubnets,
};

function needsSubnet(node: Node): boolean {
  return !node.spec?.podCIDR && owningPeer(node) !== null;
}

const isConcerned = (node: Node): boolean => isTainted(node) || needsSubnet(node);
const concernedNodes = createSubset<Node>(resources.nodes, orMalformed(isConcerned));

function assignSubnets(state: State, _: string, context: ReconcileContext): Reconciliation {
  const config = parseNetworkConfig(get<ConfigMap>(state, networkConfigKey));
  const { each = unguarded } = context;
  const concerned = concernedNodes(state)
    .values()
    .filter((node) => each.attempt(resources.nodes, node, () => isConcerned(node)));
  if (config === null) return restoreConfig(list<Node>(state, resources.nodes), backendOf(state), context);
  const ranges = parseClusterCidrs(config.clusterCIDR, contentsOf(state).serviceCidr);
  const free = freeSubnets(state, typeof ranges === 'string' ? [] : ranges);
  const waiting = concerned
    .filter(needsSubnet)
    .sort((a, b) => Number(a.metadata.resourceVersion) - Number(b.metadata.resourceVersion));
  const ops: Op[] = [],
    notes: Note[] = [];
  const update = (node: Node, spec: NonNullable<Node['spec']>): unknown =>
    ops.push(updateOp(resources.nodes, node, { ...node, spec }));
  for (const node of waiting) {
    if (ops.length === podNetworkLimits.subnetsPerCommandMax) break;
    const { value: subnet } = free.next();
    if (subnet !== undefined) {
      const podCIDR = formatSubnet(subnet);
      const spec = { ...withoutTaint(node), podCIDR, podCIDRs: [podCIDR] };
      update(node, spec);
    } else if (needsTaint(node)) {
      update(node, {
        ...node.spec,
        taints: [...(node.spec?.taints ?? []), { key: lacksSubnetTaint, effect: 'NoSchedule' }],
      });
      notes.push({
        object: node,
        type: 'Warning',
        reason: 'CIDRNotAvailable',
        message: `No pod subnet is left for this node. ${subnetShortage(state)}`,
      });
    }
  }
  // Someone has given it a subnet by hand.
  if (ops.length === 0)
    for (const node of concerned.filter(hasStaleTaint).slice(0, podNetworkLimits.subnetsPerCommandMax))
      update(node, withoutTaint(node));
  return ops.length === 0 ? nothing : { steps: [{ ops, notes }] };
}

const isTainted = ({ spec }: Node): boolean => spec?.taints?.some(({ key }) => key === lacksSubnetTaint) === true;
const hasStaleTaint = (node: Node): boolean => isTainted(node) && !needsSubnet(node);

/** Host processes need no subnet. */
function needsTaint(node: Node): boolean {
  return !lacksEngine(node) && !isTainted(node);
}

function withoutTaint({ spec: { taints = [], ...spec } = {} }: Node): NonNullable<Node['spec']> {
  const others = taints.filter(({ key }) => key !== lacksSubnetTaint);
  return others.length === 0 ? spec : { ...spec, taints: others };
}

/** Someone deleted the settings of a working pod network. Without them, new nodes would get no subnet. */
function restoreConfig(
  nodes: readonly Node[],
  backend: NetworkBackend,
  { newUid, nowWallMs }: ReconcileContext,
): Reconciliation {
  const [subnet] = nodes.filter((node) => owningPeer(node) !== null).flatMap((node) => podSubnet(node) ?? []);
  if (subnet === undefined) return nothing;
  const clusterCIDR = formatSubnet(subnetAround(subnet.base, 16));
  const { resource, object } = networkConfigObject({ ...defaultNetworkConfig, clusterCIDR, backend });
  return { steps: [{ ops: [createOp(resource, newborn(object, { uid: newUid(), nowWallMs }))] }] };
}
