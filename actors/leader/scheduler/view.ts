// The scheduler's picture of the nodes: what they offer, what is taken, by whom. Kept up change by change,
// for a thousand nodes are too many to count anew for every pod.
//
// Taken is what every placed pod that is not over asks for: pods that are on their way out, and pods that
// were assumed: bound by a command that is still under way. What always holds: without assumed pods the
// view equals one that is made of the state alone; a pod is counted on one node at most.

import { isReadyNode } from '../../../cluster/objects/conditions.ts';
import { cpuMilli, memoryBytes, quantityValue } from '../../../cluster/objects/quantity.ts';
import { keyOf, resources } from '../../../cluster/objects/objects.ts';
import { controllerOf } from '../../../cluster/objects/objects.ts';
import type { Node, Pod, Taint } from '../../../cluster/objects/types.ts';
import { splitKey } from '../../../cluster/ids.ts';
import type { ObjectKey } from '../../../cluster/ids.ts';
import { limits } from '../../../cluster/limits.ts';
import type { Change } from '../../../cluster/state/types.ts';
import { sameContent } from '../../../cluster/canonical.ts';
import { isEnded, isTerminating } from '../../../cluster/objects/kinds/pod-state.ts';
import { runtimeOf } from '../../agents/pod/runtime-fit.ts';
import { isForScheduler } from './bind.ts';
import { anyAddress, isResized, othersOf, requestOf } from '../../../cluster/objects/kinds/requests.ts';
import type { Candidate, HostPort, PodRequest } from '../../../cluster/objects/kinds/requests.ts';
import type { Labels } from '../../../cluster/objects/selector.ts';
import { nodeMemories, workloadMemories } from '../../../cluster/objects/records/memory/memory-estimates.ts';
import type { PolicyNodeMemory, PolicyPlacedPod } from '../../../cluster/objects/records/applications/scheduling-policy.ts';
import { createMemoryView, updateMemoryView } from './memory.ts';
import type { MemoryView } from './memory.ts';
import { nodePrototype, viewOfNode } from './node-pods.ts';
import { sameLabels } from './plugin.ts';
import { PodIndex, isLeaving } from './pod-index.ts';
import type { PodGroup } from './pod-index.ts';
import { countUser, createStorageView, updateStorageView } from './storage-view.ts';
import type { StorageView } from './storage-view.ts';
import { tally } from './tally.ts';
import { TopologyIndex } from './topology.ts';

export interface NodeView {
  readonly name: string;
  /** Its index in the view's `ordered`. */
  position: number;
  node: Node;
  labels: ReadonlyMap<string, string>;
  ready: boolean;
  /** NoSchedule and NoExecute; the others only lower the score. */
  taints: readonly Taint[];
  softTaints: readonly Taint[];
  allocatable: { readonly cpuMilli: number; readonly memoryBytes: number; readonly pods: number;
    readonly others: ReadonlyMap<string, number> };
  readonly used: { cpuMilli: number; memoryBytes: number; pods: number; scoredCpuMilli: number;
    scoredMemoryBytes: number; readonly others: Map<string, number> };
  /** By protocol and port: how many pods hold it, by address. */
  readonly hostPorts: Map<string, Map<string, number>>;
  /** Pods by the uid of their controller. */
  readonly owners: Map<string, number>;
  /** Pods by their priority. */
  readonly priorities: Map<number, number>;
  /** In a trial copy: the pods added (1) or removed (-1), which the cluster-wide indexes don't know about. */
  readonly trial: Map<Pod, number> | null;
  /** Free thousandths of each GPU, if the owner of the view accounts for single devices. */
  gpus: readonly number[] | null;
  /** Computed when it is read; see node-pods.ts. */
  readonly pods: readonly PolicyPlacedPod[];
  readonly memory: PolicyNodeMemory | null;
  readonly [viewOfNode]: ClusterView;
}

/** What a pod counts for on its node. */
export interface Weight {
  readonly pod: Pod; readonly request: PodRequest; readonly owner: string | null; readonly priority: number;
}

interface Placed extends Weight {
  readonly uid: string; readonly node: string; readonly group: PodGroup; pod: Pod; assumed: boolean;
}

interface Nominated extends Weight { readonly node: string }

export interface ClusterView {
  readonly nodes: Map<string, NodeView>;
  /** Sorted by name; the order in which nodes are looked at. */
  ordered: NodeView[];
  /** By position. A node gets a version that was never used before whenever it or the pods on it change. */
  readonly versions: number[];
  lastVersion: number;
  /** Changes whenever a Node object is added, changed or removed. */
  nodesVersion: number;
  /** Each node's `used.pods`, by position. */
  readonly podCounts: number[];
  /** Nodes by container runtime. */
  readonly runtimes: Map<string | undefined, number>;
  /** The number of PreferNoSchedule taints on all nodes. */
  softTaints: number;
  readonly pods: Map<ObjectKey, Placed>;
  /** Also of nodes that are not there (yet). */
  readonly podsByNode: Map<string, Set<ObjectKey>>;
  /** Pods that wait until there is room for them on a node, where it is being made. */
  readonly nominated: Map<ObjectKey, Nominated>;
  /** How often a pod has been added. It moves the sample of nodes that a large cluster's search visits. */
  podsCounted: number;
  /** Pods by the uid of their controller, then by node. */
  readonly owners: Map<string, Map<string, number>>;
  readonly index: PodIndex;
  readonly namespaces: Map<string, Labels>;
  readonly storage: StorageView;
  readonly memory: MemoryView;
  readonly topologies: TopologyIndex;
  /** The node that the scheduler runs on. Unset in a view that no leader owns. */
  leader?: string;
}

export const createView = (): ClusterView => ({
  nodes: new Map(), ordered: [], pods: new Map(), podsByNode: new Map(), nominated: new Map(),
  index: new PodIndex(), namespaces: new Map(), storage: createStorageView(), topologies: new TopologyIndex(),
  owners: new Map(), podsCounted: 0, versions: [], lastVersion: 0, podCounts: [], runtimes: new Map(), softTaints: 0,
  memory: createMemoryView(), nodesVersion: 0,
});

/** Takes in one applied change. */
export function updateView(view: ClusterView, { type, key, object }: Change): void {
  const { resource } = splitKey(key);
  if (resource === resources.nodes) {
    if (type === 'DELETED') dropNode(view, object.metadata.name);
    else seeNode(view, object as Node);
  } else if (resource === resources.pods) {
    if (type !== 'DELETED') return seePod(view, key, object as Pod);
    removePod(view, key);
    view.nominated.delete(key);
  } else if (resource === resources.namespaces) {
    if (type === 'DELETED') view.namespaces.delete(object.metadata.name);
    else view.namespaces.set(object.metadata.name, object.metadata.labels ?? {});
  } else if (resource === nodeMemories || resource === workloadMemories) {
    updateMemoryView(view, { type, key, object });
  } else updateStorageView(view.storage, key, type === 'DELETED' ? null : object);
}

/** Counts a pod on a node before the state shows it there. */
export function assumePod(view: ClusterView, key: ObjectKey, pod: Pod, node: string): void {
  addPod(view, key, pod, node, true);
}

/** Takes an assumed pod back; one that the state shows stays. */
export function forgetPod(view: ClusterView, key: ObjectKey): void {
  if (view.pods.get(key)?.assumed === true) removePod(view, key);
}

/** Runs `look` on the view as it would be without these pods. Unlike a trial, that also frees their claims and domains. */
export function whileAbsent<T>(view: ClusterView, pods: readonly Pod[], look: () => T): T {
  const absent = pods.flatMap((pod) => view.pods.get(keyOf(resources.pods, pod)) ?? []);
  const { podsCounted } = view;
  for (const { pod } of absent) removePod(view, keyOf(resources.pods, pod));
  try {
    return look();
  } finally {
    for (const { pod, node, assumed } of absent) addPod(view, keyOf(resources.pods, pod), pod, node, assumed);
    view.podsCounted = podsCounted;
  }
}

// ── nodes ────────────────────────────────────────────────────────────────────────────────────────────────

function seeNode(view: ClusterView, node: Node): void {
  const { name } = node.metadata;
  const known = view.nodes.get(name);
  if (known === undefined) return addNodes(view, [node]);
  const before = known.node;
  countNode(view, known, -1);
  Object.assign(known, factsOf(node));
  countNode(view, known, 1);
  if (!sameLabels(before, node)) view.topologies.clear();
  else if (!sameTopology(before, node)) view.topologies.rescope(known);
}

/** Adds distinct nodes that the view lacks. The list of nodes is copied once, however many they are. */
export function addNodes(view: ClusterView, nodes: readonly Node[]): void {
  if (nodes.length === 0) return;
  view.topologies.clear();
  const added = nodes.toSorted((a, b) => (a.metadata.name < b.metadata.name ? -1 : 1)).map((node) => emptyNode(view, node));
  const { versions, podCounts } = view;
  const ordered = view.ordered.concat(added);
  let from = view.ordered.length - 1;
  let to = ordered.length - 1;
  while (versions.length < ordered.length) {
    versions.push(0);
    podCounts.push(0);
  }
  // Merge from the end, so that the nodes before the first new one stay where they are.
  for (const fresh of added.toReversed()) {
    for (; from >= 0 && (ordered[from] as NodeView).name > fresh.name; from--, to--) {
      ordered[to] = ordered[from] as NodeView;
      versions[to] = versions[from] as number;
      podCounts[to] = podCounts[from] as number;
    }
    podCounts[to] = 0;
    ordered[to--] = fresh;
  }
  view.ordered = ordered;
  renumber(view, to + 1);
  for (const fresh of added) {
    view.nodes.set(fresh.name, fresh);
    countNode(view, fresh, 1);
    for (const key of view.podsByNode.get(fresh.name) ?? []) {
      const placed = view.pods.get(key);
      if (placed !== undefined) countOnNode(view, fresh, placed, 1);
    }
  }
}

function emptyNode(view: ClusterView, node: Node): NodeView {
  return nodeView({
    [viewOfNode]: view,
    name: node.metadata.name,
    position: 0,
    ...factsOf(node),
    hostPorts: new Map(),
    owners: new Map(),
    priorities: new Map(),
    trial: null,
    gpus: null,
    used: {
      cpuMilli: 0,
      memoryBytes: 0,
      pods: 0,
      scoredCpuMilli: 0,
      scoredMemoryBytes: 0,
      others: new Map(),
    },
  });
}

const nodeView = (fields: Omit<NodeView, 'pods' | 'memory'>): NodeView => Object.setPrototypeOf(fields, nodePrototype);

export const sameTopology = (a: Node, b: Node): boolean =>
  sameLabels(a, b) && sameContent(a.spec?.taints ?? [], b.spec?.taints ?? []);

function factsOf(node: Node): Pick<NodeView, 'node' | 'labels' | 'ready' | 'taints' | 'softTaints' | 'allocatable'> {
  const taints = node.spec?.taints ?? [];
  const list = node.status?.allocatable ?? node.status?.capacity;
  return {
    node,
    labels: new Map(Object.entries(node.metadata.labels ?? {})),
    ready: isReadyNode(node),
    taints: taints.filter(({ effect }) => effect !== 'PreferNoSchedule'),
    softTaints: taints.filter(({ effect }) => effect === 'PreferNoSchedule'),
    allocatable: {
      cpuMilli: cpuMilli(list),
      memoryBytes: memoryBytes(list),
      pods: quantityValue(String(list?.['pods'] ?? limits.podsPerNodeMax)) ?? 0,
      others: new Map(othersOf(list)),
    },
  };
}

function dropNode(view: ClusterView, name: string): void {
  const node = view.nodes.get(name);
  if (node === undefined) return;
  countNode(view, node, -1);
  view.nodes.delete(name);
  view.topologies.clear();
  view.ordered = view.ordered.toSpliced(node.position, 1);
  view.versions.splice(node.position, 1);
  view.podCounts.splice(node.position, 1);
  renumber(view, node.position);
}

function renumber({ ordered }: ClusterView, from: number): void {
  for (let at = from; at < ordered.length; at++) (ordered[at] as NodeView).position = at;
}

function countNode(view: ClusterView, { node, softTaints, position }: NodeView, sign: 1 | -1): void {
  tally(view.runtimes, runtimeOf(node.status?.nodeInfo), sign);
  view.nodesVersion += 1;
  view.softTaints += sign * softTaints.length;
  view.versions[position] = ++view.lastVersion;
}

/** A copy to try things on: what is counted there changes nothing else. */
export function trialOf(node: NodeView): NodeView {
  return nodeView({
    ...node, used: { ...node.used, others: new Map(node.used.others) }, owners: new Map(node.owners),
    priorities: new Map(node.priorities), trial: new Map(node.trial),
    hostPorts: new Map([...node.hostPorts].map(([port, ips]) => [port, new Map(ips)])),
  });
}

/**
 * Nodes where room is being made for pods that this one has to stand back behind, by name, with those
 * counted as if they were there.
 */
export function nodesPromised(
  view: ClusterView, { pod, priority }: Candidate,
): ReadonlyMap<string, NodeView> {
  const promised = new Map<string, NodeView>();
  if (view.nominated.size === 0) return promised;
  const own = keyOf(resources.pods, pod);
  for (const [key, nominated] of view.nominated) {
    // One that was assumed is counted already, wherever that is.
    if (key === own || nominated.priority < priority || view.pods.has(key)) continue;
    const node = promised.get(nominated.node) ?? view.nodes.get(nominated.node);
    if (node === undefined) continue;
    const trial = promised.has(nominated.node) ? node : trialOf(node);
    countPod(trial, nominated, 1);
    promised.set(nominated.node, trial);
  }
  return promised;
}

// ── pods ─────────────────────────────────────────────────────────────────────────────────────────────────

export const weightOf = (pod: Pod): Weight =>
  ({ pod, request: requestOf(pod), owner: controllerOf(pod)?.uid ?? null, priority: pod.spec.priority ?? 0 });

function nominate(view: ClusterView, key: ObjectKey, pod: Pod): void {
  const { nominatedNodeName: node = '' } = pod.status ?? {};
  if (node !== '' && isForScheduler(pod)) view.nominated.set(key, { node, ...weightOf(pod) });
  else view.nominated.delete(key);
}

function seePod(view: ClusterView, key: ObjectKey, pod: Pod): void {
  const known = view.pods.get(key);
  const node = pod.spec.nodeName ?? '';
  nominate(view, key, pod);
  if (node === '') {
    // A binding of it may be under way; but not of a namesake that came later, nor of one that is to go.
    const open = known?.assumed === true && known.uid === pod.metadata.uid;
    if (!open || pod.metadata.deletionTimestamp !== undefined) removePod(view, key);
    return;
  }
  if (isEnded(pod)) {
    if (known !== undefined) removePod(view, key);
    return;
  }
  if (known?.assumed === true && isAsAssumed(known, pod)) {
    known.assumed = false;
    known.pod = pod;
    view.podsCounted += 1;
    return;
  }
  const counted = known?.uid === pod.metadata.uid && known.node === node && !known.assumed && !isResized(known.pod, pod);
  if (counted && sameLabels(known.pod, pod) && known.group.terminating === isLeaving(pod)) known.pod = pod;
  else addPod(view, key, pod, node, false);
}

/** The pod was bound where it was assumed, and nothing else changed that the view counts. */
function isAsAssumed({ uid, node, owner, pod: assumed }: Placed, pod: Pod): boolean {
  return pod.metadata.uid === uid && !isTerminating(pod) && sameLabels(assumed, pod)
    && (controllerOf(pod)?.uid ?? null) === owner && sameContent({ ...assumed.spec, nodeName: node }, pod.spec);
}

function addPod(view: ClusterView, key: ObjectKey, pod: Pod, name: string, assumed: boolean): void {
  removePod(view, key);
  const placed = { uid: pod.metadata.uid, node: name, group: view.index.add(pod, name), assumed, ...weightOf(pod) };
  countInCluster(view, placed, 1);
  view.podsCounted += 1;
  view.pods.set(key, placed);
  const there = view.podsByNode.get(placed.node) ?? new Set();
  view.podsByNode.set(placed.node, there.add(key));
  const node = view.nodes.get(placed.node);
  if (node !== undefined) countOnNode(view, node, placed, 1);
}

function removePod(view: ClusterView, key: ObjectKey): void {
  const placed = view.pods.get(key);
  if (placed === undefined) return;
  view.pods.delete(key);
  view.index.remove(placed.group, placed.node);
  countInCluster(view, placed, -1);
  const there = view.podsByNode.get(placed.node);
  there?.delete(key);
  if (there?.size === 0) view.podsByNode.delete(placed.node);
  const node = view.nodes.get(placed.node);
  if (node !== undefined) countOnNode(view, node, placed, -1);
}

function countOnNode(view: ClusterView, node: NodeView, placed: Placed, sign: 1 | -1): void {
  countPod(node, placed, sign);
  view.podCounts[node.position] = node.used.pods;
  view.topologies.update(placed.group, node, sign);
  const siblings = view.owners.get(placed.owner ?? '');
  if (siblings !== undefined) view.topologies.update({ nodes: siblings }, node, sign);
  view.versions[node.position] = ++view.lastVersion;
}

function countInCluster(view: ClusterView, { pod, owner, node }: Placed, sign: 1 | -1): void {
  countUser(view.storage, pod, node, sign);
  if (owner === null) return;
  const nodes = view.owners.get(owner) ?? new Map<string, number>();
  tally(nodes, node, sign);
  if (nodes.size === 0) view.owners.delete(owner);
  else view.owners.set(owner, nodes);
}

export function countPod(node: NodeView, { pod, request, owner, priority }: Weight, sign: 1 | -1): void {
  if (node.trial !== null) tally(node.trial, pod, sign);
  const { used } = node;
  used.pods += sign;
  used.cpuMilli += sign * request.cpuMilli;
  used.memoryBytes += sign * request.memoryBytes;
  used.scoredCpuMilli += sign * request.scoredCpuMilli;
  used.scoredMemoryBytes += sign * request.scoredMemoryBytes;
  for (const [name, milli] of request.others) tally(used.others, name, sign * milli);
  if (owner !== null) tally(node.owners, owner, sign);
  tally(node.priorities, priority, sign);
  for (const { protocolPort, ip } of request.hostPorts) {
    const ips = node.hostPorts.get(protocolPort) ?? new Map<string, number>();
    node.hostPorts.set(protocolPort, ips);
    tally(ips, ip, sign);
    if (ips.size === 0) node.hostPorts.delete(protocolPort);
  }
}

/** Whether a pod that is placed there holds this port on an address that overlaps. */
export function isPortTaken(node: NodeView, { protocolPort, ip }: HostPort): boolean {
  const ips = node.hostPorts.get(protocolPort);
  if (ips === undefined) return false;
  return ip === anyAddress || ips.has(anyAddress) || ips.has(ip);
}
