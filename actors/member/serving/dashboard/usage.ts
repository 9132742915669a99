// The CPU, memory and disk use of nodes and pods, from the kubelets' summaries. Answers come from a cache and start
// its refresh, so a node that hangs delays no page, and nothing is measured while nobody looks.

import { dashboardLimits } from '../../../../cluster/limits/dashboard.ts';
import { listAt, numberAt, textAt } from '../../../../cluster/objects/fields.ts';
import type { NodeUse, PodUse, Use } from '../../../../cluster/protocol/dashboard.ts';
import type { Core } from '../../../core/core.ts';
import type { KubeletPages } from '../../../node-api/kubelet-pages.ts';

export interface Reading {
  readonly node: NodeUse;
  readonly pods: readonly PodUse[];
}

/** Returns what is known of these nodes so far. */
export type UsageCache = (nodes: readonly string[]) => readonly Reading[];

export function createUsageCache(core: Core, pages: Pick<KubeletPages, 'get'>): UsageCache {
  const entries = new Map<string, { askedMs: number; reading: Reading | null }>();
  const askedMs = (node: string): number => entries.get(node)?.askedMs ?? -dashboardLimits.usageKeptMs;
  let pending = 0;

  function refresh(node: string): void {
    const entry = { askedMs: core.now(), reading: entries.get(node)?.reading ?? null };
    entries.set(node, entry);
    core.arm(`dashboard/usage/${node}`, dashboardLimits.usageKeptMs, () => entries.delete(node));
    pending += 1;
    pages.get(node, '/stats/summary', ({ status, body }) => {
      pending -= 1;
      entry.reading = status === 200 ? readingOf(node, body) : null;
    });
  }

  return (nodes) => {
    const due = nodes.filter((node) => core.now() - askedMs(node) >= dashboardLimits.usageRefreshMs);
    due
      .sort((a, b) => askedMs(a) - askedMs(b))
      .slice(0, dashboardLimits.usageQueriesMax - pending)
      .forEach(refresh);
    return nodes.flatMap((node) => entries.get(node)?.reading ?? []);
  };
}

function readingOf(name: string, text: string): Reading | null {
  let summary: unknown;
  try {
    summary = JSON.parse(text);
  } catch {
    return null;
  }
  const use = useOf(summary, 'node.', 'fs');
  const availableBytes = numberAt(summary, 'node.memory.availableBytes') ?? null;
  return {
    node: {
      name,
      ...use,
      memoryCapacityBytes: availableBytes === null ? null : availableBytes + (use.memoryBytes ?? 0),
      diskCapacityBytes: numberAt(summary, 'node.fs.capacityBytes') ?? null,
    },
    pods: listAt(summary, 'pods').map((pod) => ({
      namespace: textAt(pod, 'podRef.namespace'),
      name: textAt(pod, 'podRef.name'),
      ...useOf(pod, '', 'ephemeral-storage'),
    })),
  };
}

function useOf(stats: unknown, prefix: string, disk: string): Use {
  const nanoCores = numberAt(stats, `${prefix}cpu.usageNanoCores`) ?? null;
  return {
    cpuMilli: nanoCores === null ? null : nanoCores / 1e6,
    memoryBytes: numberAt(stats, `${prefix}memory.workingSetBytes`) ?? null,
    diskBytes: numberAt(stats, `${prefix}${disk}.usedBytes`) ?? null,
  };
}
