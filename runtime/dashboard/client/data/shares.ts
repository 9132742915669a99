// How much of their CPU, memory and disk some nodes use together.

import { bytesText } from '../../../../cluster/objects/values/amounts.ts';
import type { NodeUse, NodeView, UsageView, Use } from '../../../../cluster/protocol/dashboard.ts';
import { cores } from './format.ts';

export type Sized = Pick<NodeView, 'name' | 'capacity' | 'bootId'>;
export interface Share {
  readonly label: string;
  readonly used: number;
  readonly total: number;
  readonly format: typeof bytesText;
}

/** Sums over the nodes that have reported, so that a silent node doesn't look like free room. Each computer counts once. */
export function sharesOf(nodes: readonly Sized[], usage: UsageView | null): Share[] {
  const byName = new Map(usage?.nodes.map((use) => [use.name, use]));
  function share(
    label: string,
    key: keyof Use,
    format: Share['format'],
    totalOf: (node: Sized, use: NodeUse) => number,
  ): Share {
    const computers = new Set<string>();
    let used = 0;
    let total = 0;
    for (const node of nodes) {
      const use = byName.get(node.name);
      const computer = node.bootId ?? node.name;
      if (use === undefined || use[key] === null || computers.has(computer)) continue;
      computers.add(computer);
      used += use[key];
      total += totalOf(node, use);
    }
    return { label, used, total, format };
  }
  return [
    share('CPU', 'cpuMilli', cores, ({ capacity }) => capacity?.cpuMilli ?? 0),
    share('Memory', 'memoryBytes', bytesText, ({ capacity }, use) =>
      Math.max(capacity?.memoryBytes ?? 0, use.memoryCapacityBytes ?? 0),
    ),
    share('Disk', 'diskBytes', bytesText, (_, use) => use.diskCapacityBytes ?? 0),
  ].filter(({ total }) => total > 0);
}
