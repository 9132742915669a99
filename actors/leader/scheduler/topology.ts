// Counts placed pods by topology domain, for affinity and spreading. Domains are numbered, and the counts of pod
// groups are updated as pods come and go, so a placement doesn't have to count them again.

import { schedulerLimits } from '../../../cluster/limits/scheduler.ts';
import type { ClusterView, NodeView } from './view.ts';

/** The pods of one pod group or one controller. The identity of the `nodes` map serves as their cache key. */
interface Pods {
  readonly nodes: ReadonlyMap<string, number>;
}

/** How one label divides the nodes. */
export interface Topology {
  /** Each node's domain, by the node's position. Domain 0 holds the nodes without the label. */
  readonly domains: Int32Array;
  /** The same, but also 0 for nodes that are out of scope. */
  readonly counted: Int32Array;
  /** The domains that have a node in scope. */
  readonly eligible: readonly number[];
  /** The number of domains, including domain 0. */
  readonly size: number;
}

interface ScopedTopology extends Topology {
  readonly scope: NodeScope | undefined;
  readonly eligible: number[];
  /** By domain, how many of its nodes are in scope. */
  readonly inScope: Int32Array;
}

/** Limits the nodes whose pods are counted. Scopes with the same id must include the same nodes. */
export interface NodeScope {
  readonly id: string;
  includes(node: NodeView): boolean;
  /** Computes a node's domain. If set, it is used instead of the topology label. */
  domainOf?(node: NodeView): string;
}

/** Read-only, and valid until the view changes. */
export interface DomainCounts {
  readonly topology: Topology;
  /** Pods by domain. Domain 0 has none. */
  readonly counts: Int32Array;
}

export const domainOf = ({ topology }: DomainCounts, node: NodeView): number => topology.domains[node.position] ?? 0;

export const countAt = (pods: DomainCounts, node: NodeView): number => pods.counts[domainOf(pods, node)] ?? 0;

export class TopologyIndex {
  readonly #topologies = new Map<string, ScopedTopology>();
  readonly #counts = new Map<Pods['nodes'], Map<Topology, Int32Array>>();
  #arrays = 0;

  /** The pods of these groups by the domains of the label `key`. A group that is listed twice counts twice. */
  count(view: ClusterView, groups: readonly Pods[], key: string, scope?: NodeScope): DomainCounts {
    if (this.#arrays >= schedulerLimits.domainCountsMax) this.clear();
    const topology = this.#topologyOf(view, key, scope),
      [first] = groups;
    if (first !== undefined && groups.length === 1) return { topology, counts: this.#countsOf(view, first, topology) };
    const counts = new Int32Array(topology.size);
    for (const group of groups) {
      if (group.nodes.size < schedulerLimits.cachedGroupNodesMin) addGroup(counts, view, group, topology);
      else this.#countsOf(view, group, topology).forEach((count, domain) => add(counts, domain, count));
    }
    return { topology, counts };
  }

  /** The number of domains, not counting domain 0, which holds the nodes that belong to none. */
  domainCount(view: ClusterView, key: string, scope?: NodeScope): number {
    return this.#topologyOf(view, key, scope).size - 1;
  }

  /** A pod of the group was added to the node (1) or removed from it (-1). */
  update(group: Pods, node: NodeView, sign: 1 | -1): void {
    for (const [{ counted }, counts] of this.#counts.get(group.nodes) ?? [])
      add(counts, counted[node.position] ?? 0, sign);
  }

  /** Call when a node's taints have changed, which may bring it into a scope or take it out. */
  rescope(node: NodeView): void {
    for (const topology of this.#topologies.values()) {
      const { scope, domains, counted, eligible, inScope } = topology;
      const domain = domains[node.position] ?? 0;
      const wanted = scope?.includes(node) === false ? 0 : domain;
      if (wanted === counted[node.position]) continue;
      const sign = wanted === 0 ? -1 : 1;
      counted[node.position] = wanted;
      if (inScope[domain] === 0) eligible.push(domain);
      add(inScope, domain, sign);
      if (inScope[domain] === 0) eligible.splice(eligible.indexOf(domain), 1);
      for (const [nodes, byTopology] of this.#counts) {
        const counts = byTopology.get(topology);
        if (counts !== undefined) add(counts, domain, sign * (nodes.get(node.name) ?? 0));
      }
    }
  }

  /** Call when the set of nodes or their labels change. */
  clear(): void {
    this.#topologies.clear();
    this.#counts.clear();
    this.#arrays = 0;
  }

  #topologyOf(view: ClusterView, key: string, scope: NodeScope | undefined): Topology {
    const id = scope === undefined ? key : `${key} ${scope.id}`;
    let topology = this.#topologies.get(id);
    if (topology === undefined) {
      topology = numberDomains(view.ordered, key, scope);
      this.#topologies.set(id, topology);
      this.#arrays += 1;
    }
    return topology;
  }

  #countsOf(view: ClusterView, group: Pods, topology: Topology): Int32Array {
    const byTopology = this.#counts.get(group.nodes) ?? new Map<Topology, Int32Array>();
    let counts = byTopology.get(topology);
    if (counts === undefined) {
      counts = new Int32Array(topology.size);
      addGroup(counts, view, group, topology);
      this.#counts.set(group.nodes, byTopology.set(topology, counts));
      this.#arrays += 1;
    }
    return counts;
  }
}

function numberDomains(nodes: readonly NodeView[], key: string, scope: NodeScope | undefined): ScopedTopology {
  const numbers = new Map<string | undefined, number>([[undefined, 0]]);
  const domains = new Int32Array(nodes.length);
  for (const node of nodes) {
    const value = scope?.domainOf?.(node) ?? node.labels.get(key),
      domain = numbers.get(value) ?? numbers.size;
    numbers.set(value, domain);
    domains[node.position] = domain;
  }
  const counted =
    scope === undefined
      ? domains
      : domains.map((domain, position) => (scope.includes(nodes[position] as NodeView) ? domain : 0));
  const inScope = new Int32Array(numbers.size);
  for (const domain of counted) add(inScope, domain, 1);
  const eligible = [...new Set(counted)].filter((domain) => domain !== 0);
  return { scope, domains, counted, eligible, inScope, size: numbers.size };
}

function addGroup(counts: Int32Array, view: ClusterView, group: Pods, { counted }: Topology): void {
  for (const [name, count] of group.nodes) {
    const node = view.nodes.get(name);
    if (node !== undefined) add(counts, counted[node.position] ?? 0, count);
  }
}

function add(counts: Int32Array, domain: number, count: number): void {
  if (domain !== 0) counts[domain] = (counts[domain] ?? 0) + count;
}
