// Counts how many pods of a gang would fit, now or after other pods have left. The queue asks this after every event,
// so it is arithmetic on free resources. It is an upper bound: the real scheduler still places each pod.

import { gpuRequestOf } from '../../../../actors/leader/scheduler/policies.ts';
import { policyPlugin } from '../../../../actors/leader/scheduler/profile.ts';
import type { ClusterView, NodeView } from '../../../../actors/leader/scheduler/view.ts';
import { memoize } from '../../../../cluster/memoize.ts';
import { requestOf } from '../../../../cluster/objects/kinds/requests.ts';
import type { PodRequest } from '../../../../cluster/objects/kinds/requests.ts';
import type { Template } from '../../model/types.ts';
import type { Binding, LabCluster } from '../cluster.ts';
import { adjusted, deviceOptions, perDevice, wholeGpu } from '../gpus.ts';

/** The count of a node that no departure would open to the pod. */
const closed = -1;
/** The kinds of pod whose counts are kept, at 20 bytes for each node. */
const kindsMax = 256;

export const podRequestOf = memoize((template: Template): PodRequest => requestOf(template));

/** Templates of the same kind fit on the same nodes, apart from what a policy says. */
export const kindOf = memoize((template: Template): string =>
  JSON.stringify([requestOf(template), template.spec.nodeSelector, podsPerNodeMax(template)]),
);

export const podsPerNodeMax = ({ layout }: Template): number => (layout === 'apart' ? 1 : Infinity);

export interface RoomQuery {
  readonly template: Template;
  /** A node label. All pods must go to nodes with the same value. */
  readonly within: string | undefined;
  /** That value, if some pods already have a node. */
  readonly domain: string | undefined;
  readonly usesSpares: boolean;
  /** The positions of nodes that the pods must not use. */
  readonly excluded?: readonly number[];
}

/** How a label divides the nodes. Domain 0 holds those without the label. */
interface Domains {
  readonly byPosition: Int32Array;
  readonly numbers: ReadonlyMap<string, number>;
}

/** How many pods of one kind fit on each node, the version of the node that was counted, and the sum. */
interface Counts {
  readonly counts: Int32Array;
  readonly versions: Float64Array;
  total: number;
  readonly count: (node: NodeView) => number;
}

export class RoomCounter {
  readonly #cluster: LabCluster;
  /** By the kind of pod. */
  readonly #known = new Map<string, Counts>();
  readonly #domains = new Map<string | undefined, Domains>();

  constructor(cluster: LabCluster) {
    this.#cluster = cluster;
  }

  /** The same as the `largest` of `count`, but faster where the pods may go anywhere. */
  largest(query: RoomQuery): number {
    const { spares, policy } = this.#cluster;
    if ((query.within ?? query.excluded ?? policy.filter) !== undefined) return this.count(query).largest;
    const { counts, total } = this.#refreshed(query.template);
    let held = 0;
    for (const position of query.usesSpares ? [] : spares) held += Math.max(0, counts[position] as number);
    return total - held;
  }

  /** How many pods fit, including on spares and whatever the policy says. `within` is as in a `RoomQuery`. */
  podsMax(template: Template, within: string | undefined): number {
    const { counts, total } = this.#refreshed(template);
    if (within === undefined) return total;
    const { byPosition, numbers } = this.#domainsOf(within);
    const sums = new Float64Array(numbers.size + 1);
    for (const [at, domain] of byPosition.entries()) {
      sums[domain] = (sums[domain] as number) + Math.max(0, counts[at] as number);
    }
    return sums.subarray(1).reduce((most, sum) => Math.max(most, sum), 0);
  }

  /** The result is the caller's own, and holds until the cluster changes. */
  count({ template, within, domain, usesSpares, excluded = [] }: RoomQuery): Room {
    const { view, spares } = this.#cluster;
    const checks = this.#cluster.policy.filter === undefined ? [] : this.#cluster.checksFor(template);
    const counts = this.#refreshed(template).counts.slice();
    for (const position of usesSpares ? [] : spares) counts[position] = closed;
    for (const position of excluded) counts[position] = closed;
    const { byPosition, numbers } = this.#domainsOf(within);
    const only = domain === undefined ? undefined : numbers.get(domain);
    const policyCheck = checks.find(({ filter }) => filter.name === policyPlugin)?.check;
    const sums = new Float64Array(numbers.size + 1);
    for (let at = 0; at < counts.length; at++) {
      const own = byPosition[at] as number;
      if (own === 0 || (only !== undefined && own !== only)) counts[at] = closed;
      if ((counts[at] as number) <= 0) continue;
      if (policyCheck?.(view.ordered[at] as NodeView).length) counts[at] = closed;
      else sums[own] = (sums[own] as number) + (counts[at] as number);
    }
    return new Room(view, template, counts, byPosition, sums);
  }

  #refreshed(template: Template): Counts {
    const { ordered, versions } = this.#cluster.view;
    const kind = kindOf(template);
    let known = this.#known.get(kind);
    if (known === undefined) {
      if (this.#known.size >= kindsMax) this.#known.clear();
      known = {
        counts: new Int32Array(ordered.length),
        versions: new Float64Array(ordered.length),
        total: 0,
        count: this.#counterFor(template),
      };
      this.#known.set(kind, known);
    }
    const { counts, versions: counted, count } = known;
    for (let at = 0; at < counts.length; at++) {
      if (counted[at] === versions[at]) continue;
      known.total -= Math.max(0, counts[at] as number);
      counted[at] = versions[at] as number;
      counts[at] = count(ordered[at] as NodeView);
      known.total += Math.max(0, counts[at] as number);
    }
    return known;
  }

  #counterFor(template: Template): (node: NodeView) => number {
    const request = podRequestOf(template);
    const fixed = this.#cluster.checksFor(template).filter(({ filter }) => !filter.room && filter.cacheKey);
    // These checks depend on the Node object, and not on its pods.
    const passed = this.#cluster.view.ordered.map((): object | null => null);
    return (node) => {
      if (passed[node.position] !== node.node && fixed.some(({ check }) => check(node).length > 0)) return closed;
      passed[node.position] = node.node;
      return podsFitting(request, freeOn(node), podsPerNodeMax(template));
    };
  }

  #domainsOf(label: string | undefined): Domains {
    const known = this.#domains.get(label);
    if (known !== undefined) return known;
    const numbers = new Map<string, number>();
    const byPosition = Int32Array.from(this.#cluster.view.ordered, ({ labels }) => {
      const value = label === undefined ? '' : labels.get(label);
      if (value === undefined) return 0;
      if (!numbers.has(value)) numbers.set(value, numbers.size + 1);
      return numbers.get(value) as number;
    });
    this.#domains.set(label, { byPosition, numbers });
    return { byPosition, numbers };
  }
}

export class Room {
  readonly #view: ClusterView;
  readonly #request: PodRequest;
  readonly #podsPerNodeMax: number;
  /** Each node's count and domain by its position, and each domain's sum. */
  readonly #counts: Int32Array;
  readonly #domains: Int32Array;
  readonly #sums: Float64Array;
  /** What would be free on the nodes that `suppose` has touched, by position. */
  readonly #supposed: (Free | undefined)[] = [];

  constructor(view: ClusterView, template: Template, counts: Int32Array, domains: Int32Array, sums: Float64Array) {
    this.#view = view;
    this.#request = podRequestOf(template);
    this.#podsPerNodeMax = podsPerNodeMax(template);
    this.#counts = counts;
    this.#domains = domains;
    this.#sums = sums;
    this.#supposed.length = counts.length;
  }

  /** The most pods that fit in one domain. */
  get largest(): number {
    return this.#sums.reduce((most, sum) => Math.max(most, sum), 0);
  }

  get total(): number {
    return this.#sums.reduce((all, sum) => all + sum, 0);
  }

  on({ position }: NodeView): number {
    return Math.max(0, this.#counts[position] as number);
  }

  /** How many pods fit in the node's domain. */
  around({ position }: NodeView): number {
    return this.#sums[this.#domains[position] as number] as number;
  }

  /**
   * Finds nodes for `wanted` pods of the `other` room's kind, so that `kept` of this room's pods still fit in one domain.
   * The nodes where a pod costs the least room go first. Returns `Need.podsMax`, or null if too few pods fit.
   */
  podsMaxBeside(kept: number, other: Room, wanted: number): Map<number, number> | null {
    const domain = this.#sums.indexOf(this.largest);
    const offers = this.#view.ordered
      .filter(({ position }) => (other.#counts[position] as number) > 0)
      .map((node) => {
        const pods = Math.min(wanted, other.#counts[node.position] as number);
        const losses = this.#lossesOn(node, domain, other.#request, pods);
        return { node, losses, cost: (losses[pods] as number) / pods };
      });
    const podsMax = new Map<number, number>();
    let slack = this.largest - kept;
    let total = 0;
    for (const { node, losses } of offers.sort((a, b) => a.cost - b.cost)) {
      const pods = Math.max(
        0,
        losses.findLastIndex((loss) => loss <= slack),
      );
      slack -= losses[pods] as number;
      total += pods;
      podsMax.set(node.position, node.used.pods + pods);
    }
    return total < wanted ? null : podsMax;
  }

  /** How many fewer pods would fit in the domain if the node took 0, 1 and up to `pods` pods with this request. */
  #lossesOn(node: NodeView, domain: number, request: PodRequest, pods: number): number[] {
    const before = this.#domains[node.position] === domain ? (this.#counts[node.position] as number) : 0;
    const free = { ...(this.#supposed[node.position] ?? freeOn(node)) };
    const gpu = gpuRequestOf({ request });
    const losses = [0];
    while (losses.length <= pods) {
      adjust(free, request, gpu, deviceOptions(free.gpus, gpu)[0] ?? [], -1);
      losses.push(Math.max(0, before - podsFitting(this.#request, free, this.#podsPerNodeMax)));
    }
    return losses;
  }

  /** Counts as if these placed pods left, or came back. `came` is for pods that were placed after the count. */
  suppose(bindings: readonly Binding[], what: 'leave' | 'return' | 'came'): void {
    const sign = what === 'leave' ? 1 : -1;
    // A node that is read only now already counts the pods that came.
    const fresh = what === 'came' ? new Set(bindings.filter(({ position }) => !this.#supposed[position])) : null;
    for (const binding of bindings) {
      const { position, candidate, gpu, devices } = binding;
      const before = this.#counts[position] as number;
      if (before === closed) continue;
      const free = (this.#supposed[position] ??= freeOn(this.#view.ordered[position] as NodeView));
      if (!fresh?.has(binding)) adjust(free, candidate.request, gpu, devices, sign);
      const count = podsFitting(this.#request, free, this.#podsPerNodeMax);
      const domain = this.#domains[position] as number;
      this.#counts[position] = count;
      this.#sums[domain] = (this.#sums[domain] as number) + count - before;
    }
  }
}

interface Free {
  pods: number;
  cpuMilli: number;
  memoryBytes: number;
  gpus: readonly number[];
}

const freeOn = ({ allocatable, used, gpus }: NodeView): Free => ({
  pods: allocatable.pods - used.pods,
  cpuMilli: allocatable.cpuMilli - used.cpuMilli,
  memoryBytes: allocatable.memoryBytes - used.memoryBytes,
  gpus: gpus ?? [],
});

function adjust(free: Free, request: PodRequest, gpu: number, devices: readonly number[], sign: number): void {
  free.pods += sign;
  free.cpuMilli += sign * request.cpuMilli;
  free.memoryBytes += sign * request.memoryBytes;
  if (gpu > 0) free.gpus = adjusted(free.gpus, devices, sign * perDevice(gpu));
}

function podsFitting(request: PodRequest, free: Free, most: number): number {
  let count = Math.min(free.pods, most);
  if (request.cpuMilli > 0) count = Math.min(count, free.cpuMilli / request.cpuMilli);
  if (request.memoryBytes > 0) count = Math.min(count, free.memoryBytes / request.memoryBytes);
  const gpu = gpuRequestOf({ request });
  if (gpu > 0) {
    const shares = free.gpus.reduce((sum, left) => sum + Math.floor(left / perDevice(gpu)), 0);
    count = Math.min(count, shares / Math.ceil(gpu / wholeGpu));
  }
  return Math.max(0, Math.floor(count));
}
