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

/** Reads a node's failure domains from its labels. Nodes that lack a label share one domain at that level. */
export function domainsOf({ metadata: { name, labels } }: KubeObject): NodeDomains {
  const [region = '', zone = '', rack = ''] = domainLabels.map((label) => labels?.[label]);
  return { region, zone: `${region}/${zone}`, rack: `${region}/${zone}/${rack}`, node: name };
}

/** An administrator sets this to `true` to trust a worker's own labels and measurements. No node can set it itself. */
export const vouchedLabel = 'node-restriction.kubernetes.io/shoal-vouched';

/**
 * Whether the node's labels and measurements are trusted. An untrusted worker could attract pods, with their Secrets
 * and volumes, by claiming a new zone or free memory.
 */
export const isVouchedFor = (node: KubeObject): boolean =>
  node.metadata.labels?.[shoalKey('worker')] !== 'true' || node.metadata.labels?.[vouchedLabel] === 'true';

/** Measures uneven spread. Exposure is the fullest domain's replica count, minus its count under an even spread. */
export class Exposure {
  readonly #levels;

  /**
   * Counts the replicas in each failure domain. `held` lists the domains of each replica's node, and `open` those of
   * each node that could take a replica.
   */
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

  /**
   * The levels, widest first, at which this node's domain is the fullest and holds more than an even spread would give
   * it.
   */
  crowdedLevels(node: NodeDomains): DomainLevel[] {
    return this.#levels
      .filter(({ most, isExposed, countAt }) => isExposed && countAt(node) === most)
      .map(({ level }) => level);
  }

  /** Whether the move would make the spread less even at any level. */
  isRaisedBy(from: NodeDomains, to: NodeDomains): boolean {
    return this.#levels.some(({ level, countAt }) => from[level] !== to[level] && countAt(to) >= countAt(from));
  }

  /** Whether the move lowers this level's exposure or its number of fullest domains, without making any level less even. */
  isLoweredBy(from: NodeDomains, to: NodeDomains, level: DomainLevel): boolean {
    const hasGap = this.#levels.some((each) => each.level === level && each.countAt(to) <= each.most - 2);
    return hasGap && this.crowdedLevels(from).includes(level) && !this.isRaisedBy(from, to);
  }
}
