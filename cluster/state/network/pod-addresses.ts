// Maps addresses to pods, for each node. A member derives the mapping from the Pod objects. A worker sees few of those,
// so it receives the mapping from a member, as one record per node (`cluster/workers/address-records.ts`).

import { objectKey, splitKey } from '../../ids.ts';
import type { ObjectKey } from '../../ids.ts';
import { memoize, memoizeLong } from '../../memoize.ts';
import { conditionOf } from '../../objects/conditions.ts';
import { isEnded, isTerminating } from '../../objects/kinds/pod-state.ts';
import { owningPeer, podSubnet } from '../../objects/network/node-network.ts';
import { resources } from '../../objects/objects.ts';
import { recordResource } from '../../objects/record-kinds.ts';
import type { KubeObject, Node, Pod } from '../../objects/types.ts';
import { contains } from '../../objects/values/ipv4.ts';
import type { Subnet } from '../../objects/values/ipv4.ts';
import { hashText } from '../../random.ts';
import { leaseTermsOf } from '../nodes/fencing.ts';
import { get, podsOnNode } from '../query.ts';
import { contentsOf } from '../state.ts';
import type { State } from '../state.ts';
import type { Tree } from '../tree.ts';
import type { Change } from '../types.ts';

export interface NodeAddresses {
  readonly subnet: Subnet;
  /** The leader has stopped hearing from the node. */
  readonly isSilent: boolean;
  /** The pods that have an address in the subnet, and have not ended. */
  readonly holders: readonly Holder[];
  /** The `holders` that are being deleted. Empty unless the node is silent. */
  readonly abandoned: readonly Holder[];
  /**
   * False while some pod on the node hasn't reported its address, and so could be using any address that looks free.
   */
  readonly isComplete: boolean;
  /** Only in a worker's record of a live node: `holders` is left empty, and the member reports each loss instead. */
  readonly isUnlisted?: true;
}

/** A pod's address and a hash of its uid. The hash distinguishes two pods with one address, and reveals nothing else. */
export type Holder = readonly [ip: string, uidHash: number];

/** `unknown`: a worker has no record of the node. Null: the node doesn't exist, or is not on the pod network. */
export type KnownAddresses = NodeAddresses | 'unknown' | null;

/** One node's pod addresses, as sent to workers. This record is never stored in the cluster's state. */
export interface AddressRecord extends KubeObject {
  readonly addresses: NodeAddresses;
  /** The result of `strandedAddresses`. */
  readonly stranded: readonly string[];
}

export const addressRecords = recordResource('podaddresses');
export const addressRecordKey = (node: string): ObjectKey => objectKey(addressRecords, '', node);

/** The parts of a state version from which addresses are derived. Holding only these lets the rest be garbage-collected. */
export interface AddressBook {
  readonly nodes: Tree<KubeObject>;
  readonly podsByNode: Tree<Tree<Pod>>;
  /** The address records that a worker has received. Null on a member. */
  readonly records: Tree<KubeObject> | null;
}

export function addressBookOf(state: State, isWorker = false): AddressBook {
  const { objects, podsByNode } = contentsOf(state);
  return { nodes: objects.tree(resources.nodes), podsByNode, records: isWorker ? objects.tree(addressRecords) : null };
}

export const isSameBook = (a: AddressBook, b: AddressBook): boolean =>
  a.nodes === b.nodes && a.podsByNode === b.podsByNode && a.records === b.records;

export function addressesOf({ nodes, podsByNode, records }: AddressBook, name: string): KnownAddresses {
  const node = nodes.get(objectKey(resources.nodes, '', name)) as Node | undefined;
  const subnet = node === undefined ? null : routedSubnet(node);
  if (node === undefined || subnet === null) return null;
  if (records !== null) return (records.get(addressRecordKey(name)) as AddressRecord)?.addresses ?? 'unknown';
  const pods = podsByNode.get(name)?.values() ?? noPods;
  const known = derived(node);
  const addresses = known.get(pods) ?? derive(subnet, isSilentNode(node), pods);
  known.set(pods, addresses);
  return addresses;
}

const noPods: readonly Pod[] = [];

/** Caches addresses by Node object, then by pod list. Simulated peers share those objects, so they share the result too. */
const derived = memoize((_: Node) => new WeakMap<readonly Pod[], NodeAddresses>());

function derive(subnet: Subnet, isSilent: boolean, pods: readonly Pod[]): NodeAddresses {
  const live = pods.filter(isOnPodNetwork);
  // Ignore pod addresses outside the node's subnet. They are the host's own, or were written into the status by a user.
  const addressed = live.filter((pod) => contains(subnet, addressOf(pod)));
  const isAbandoned = (pod: Pod): boolean => isSilent && isTerminating(pod);
  return {
    subnet,
    isSilent,
    holders: addressed.map(holderOf),
    abandoned: addressed.filter(isAbandoned).map(holderOf),
    isComplete:
      addressed.length === live.length || live.every((pod) => contains(subnet, addressOf(pod)) || isAbandoned(pod)),
  };
}

const addressOf = (pod: Pod): string => pod.status?.podIP ?? '';
/** The address that a pod holds. Empty unless the pod uses an address of the pod network. */
export const heldAddressOf = (pod: Pod): string => (isOnPodNetwork(pod) ? addressOf(pod) : '');
const isOnPodNetwork = (pod: Pod): boolean => pod.spec.hostNetwork !== true && !isEnded(pod);
const holderOf = (pod: Pod): Holder => [addressOf(pod), hashText(pod.metadata.uid)];
export const routedSubnet = (node: Node): Subnet | null => (owningPeer(node) === null ? null : podSubnet(node));
export const isSilentNode = (node: Node): boolean =>
  conditionOf(node.status?.conditions, 'Ready')?.status === 'Unknown';

/**
 * The addresses of an unreachable node's fenced pods, as `namespace/ip`. Those pods are stopped unless the node
 * reconnects before their lease expires. `hostNetwork` pods share an address, which is listed only if all such pods in
 * the namespace are fenced.
 */
export function strandedAddresses(state: State, name: string, isWorker = false): readonly string[] {
  if (isWorker) return get<AddressRecord>(state, addressRecordKey(name))?.stranded ?? [];
  const node = get<Node>(state, objectKey(resources.nodes, '', name));
  if (node === null || !isSilentNode(node)) return [];
  const pods = podsOnNode(state, name).filter((pod) => addressOf(pod) !== '' && !isEnded(pod));
  return [...Map.groupBy(pods, (pod) => `${pod.metadata.namespace}/${addressOf(pod)}`)]
    .filter(([, sharing]) => sharing.every((pod) => leaseTermsOf(state, pod) !== null))
    .map(([address]) => address);
}

/** The nodes whose addresses these changes may affect. Most changes of a pod or a Node affect none. */
export const nodesWithChangedAddresses = memoizeLong((changes: readonly Change[]): readonly string[] => {
  const names = new Set<string>();
  for (const change of changes) {
    const { resource, name } = splitKey(change.key);
    if (resource === addressRecords) names.add(name);
    if (resource === resources.nodes && changesPart(change, nodePart)) names.add(name);
    if (resource !== resources.pods || !changesPart(change, podPart)) continue;
    for (const pod of [change.previous, change.object]) names.add((pod as Partial<Pod> | null)?.spec?.nodeName ?? '');
  }
  names.delete('');
  return [...names];
});

/** Whether any node's Ready condition has changed to or from Unknown. Deleting such a node counts too. */
export const changesSilence = memoizeLong((changes: readonly Change[]): boolean =>
  changes.some(({ type, key, object, previous }) => {
    if (splitKey(key).resource !== resources.nodes) return false;
    const wasSilent = previous !== null && isSilentNode(previous as Node);
    return wasSilent !== (type !== 'DELETED' && isSilentNode(object as Node));
  }),
);

function changesPart<T extends KubeObject>({ type, object, previous }: Change, part: (of: T) => string): boolean {
  return type === 'DELETED' || previous === null || part(previous as T) !== part(object as T);
}

const nodePart = (node: Node): string => `${node.spec?.podCIDR} ${owningPeer(node)} ${isSilentNode(node)}`;

const podPart = (pod: Pod): string =>
  `${pod.metadata.uid} ${pod.spec?.nodeName} ${addressOf(pod)} ${isEnded(pod)} ${isTerminating(pod)}`;
