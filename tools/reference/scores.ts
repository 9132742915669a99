// The table of scheduler scores in the manual's guide to scheduling. Their names and weights come from the code.

import { scoresWithEstimates } from '../../actors/leader/scheduler/memory-fit.ts';
import { scores } from '../../actors/leader/scheduler/scores.ts';

const preferences: Readonly<Record<string, string>> = {
  LeastAllocated: 'more free CPU and memory, by requests',
  BalancedAllocation: 'equal shares of CPU and memory in use',
  Spread: 'fewer pods of the same controller, unless the pod has spread constraints',
  DomainSpread: 'the same as `Spread`, by region, zone and rack; off with `Spread`',
  TaintToleration: 'fewer `PreferNoSchedule` taints',
  NodeAffinity: 'preferred node affinity',
  InterPodAffinity: 'preferred pod affinity and anti-affinity, in both directions',
  PodTopologySpread: '`ScheduleAnyway` constraints',
  ReplicaLocality: "an in-sync copy of the pod's replicated volumes",
  ProjectVolumes:
    "for a compose project's new local volume, the node of its others. With three nodes or more, not for volumes that ask to be `local`.",
  SoleVoter: 'on two machines, the voter, for a pod with a replicated volume and no preferences of its own',
  SpareImage: "[spares](images.md#spare-images) of the pod's images",
  LeastUsed: 'more free CPU and memory, by measured use; it replaces `LeastAllocated` once there are estimates',
  MemoryFit: "nodes with room for the pod's [measured peak](../reference/memory-estimates.md#placement)",
};

/** Replaces the table in the page. Throws if a score has no description. */
export function withScoresTable(page: string): string {
  const weights = new Map([...scores, ...scoresWithEstimates(scores)].map(({ name, weight }) => [name, weight]));
  const rows = [...weights]
    .toSorted(([, a], [, b]) => b - a)
    .map(([name, weight]) => {
      if (preferences[name] === undefined) throw new Error(`describe the score ${name} in tools/reference/scores.ts`);
      return `| \`${name}\` | ${weight} | ${preferences[name]} |\n`;
    });
  return page.replace(/(?<=\| Score \| Weight \| Prefers \|\n.*\n)(\|.*\n)+/, () => rows.join(''));
}
