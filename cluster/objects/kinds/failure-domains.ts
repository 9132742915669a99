// The failure domains of a node, and how exposed replicas or copies are to the loss of one.

import { shoalKey } from '../keys.ts';
import type { KubeObject } from '../types.ts';

/** The node labels that name a failure domain, widest first. */
export const domainLabels = [
  'topology.kubernetes.io/region',
  'topology.kubernetes.io/zone',
  'topology.kubernetes.io/rack',
] as const;

export const domainLevels = ['region', 'zone', 'rack', 'node'] as const;
export type DomainLevel = (typeof domainLevels)[number];

/** A node's domain at each level. A name includes the wider domains, since two zones may each have a `rack-1`. */
export type NodeDomains = Readonly<Record<DomainLevel, string>>;

/** Nodes without a label share one domain. */
export function domainsOf({ metadata: { name, labels } }: KubeObject): NodeDomains {
  const [region = '', zone = '', rack = ''] = domainLabels.map((label) => labels?.[label]);
  return { region, zone: `${region}/${zone}`, rack: `${region}/${zone}/${rack}`, node: name };
}

/** With the value `true`, an administrator vouches for a worker's labels and figures. No node can set it itself. */
export const vouchedLabel = 'node-restriction.kubernetes.io/shoal-vouched';

/** A worker could otherwise draw pods, their Secrets and volumes to itself by claiming a new zone or free memory. */
export const isVouchedFor = (node: KubeObject): boolean =>
  node.metadata.labels?.[shoalKey('worker')] !== 'true' || node.metadata.labels?.[vouchedLabel] === 'true';

/** Exposure is the most replicas that one domain holds, less the fewest that it could hold. */
export class Exposure {
  readonly #levels;

  /** `held` has an entry for each replica, and `open` one for each node that could take a replica. */
  constructor(held: readonly NodeDomains[], open: readonly NodeDomains[]) {
    this.#levels = domainLevels.map((level) => {
      const counts = new Map(open.map((domains) => [domains[level], 0]));
      for (const domains of held) counts.set(domains[level], (counts.get(domains[level]) ?? 0) + 1);
      const most = counts.values().reduce((a, b) => Math.max(a, b), 0);
      const isExposed = most > Math.ceil(held.length / counts.size);
      const countAt = (domains: NodeDomains): number => counts.get(domains[level]) ?? 0;
      return { level, most, isExposed, countAt };
    });
  }

  /** The levels, widest first, at which this node's domain is the fullest and holds more than it must. */
  crowdedLevels(node: NodeDomains): DomainLevel[] {
    return this.#levels
      .filter(({ most, isExposed, countAt }) => isExposed && countAt(node) === most)
      .map(({ level }) => level);
  }

  /** Whether the move would make the spread less even at any level. */
  isRaisedBy(from: NodeDomains, to: NodeDomains): boolean {
    return this.#levels.some(({ level, countAt }) => from[level] !== to[level] && countAt(to) >= countAt(from));
  }

  /** Whether the move lowers the exposure at this level, or the number of domains that have it, and raises none. */
  isLoweredBy(from: NodeDomains, to: NodeDomains, level: DomainLevel): boolean {
    const hasGap = this.#levels.some((each) => each.level === level && each.countAt(to) <= each.most - 2);
    return hasGap && this.crowdedLevels(from).includes(level) && !this.isRaisedBy(from, to);
  }
}
