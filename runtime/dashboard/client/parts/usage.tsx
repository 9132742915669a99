// CPU, memory and disk use, as facts of a page and as meters on the map.

import type { VNode } from 'preact';
import { bytesText } from '../../../../cluster/objects/values/amounts.ts';
import type { UsageView, Use } from '../../../../cluster/protocol/dashboard.ts';
import { dashboardPath, getJson } from '../data/api.ts';
import { cores } from '../data/format.ts';
import { usePoll } from '../data/poll.ts';
import { sharesOf } from '../data/shares.ts';
import type { Share, Sized } from '../data/shares.ts';

/** Polls the resource usage. Null while it loads, or if the user may not read metrics. */
export function useUsage(query: Record<string, string> = {}): UsageView | null {
  return usePoll(dashboardPath('usage', query), getJson<UsageView>).data;
}

const percentOf = ({ used, total }: Pick<Share, 'used' | 'total'>): number =>
  Math.min(100, Math.round((used / total) * 100));

export function Meter({ share }: { share: Omit<Share, 'format'> }): VNode {
  return (
    <progress
      class={percentOf(share) >= 85 ? 'high' : ''}
      aria-label={share.label}
      value={percentOf(share)}
      max={100}
    />
  );
}

export function nodeUsageFacts(nodes: readonly Sized[], usage: UsageView | null): Record<string, VNode> {
  return Object.fromEntries(
    sharesOf(nodes, usage).map((share) => [
      `${share.label} used`,
      <>
        {share.format(share.used)} <small>of {share.format(share.total)}</small>
        <Meter share={share} />
      </>,
    ]),
  );
}

export function NodeMeters({ node, usage }: { node: Sized; usage: UsageView | null }): VNode {
  return (
    <div class="meters">
      {sharesOf([node], usage).map((share) => (
        <small key={share.label}>
          {share.label} {percentOf(share)}%<Meter share={share} />
        </small>
      ))}
    </div>
  );
}

/** A dash stands for what has not been measured. */
export function useTexts(use: Use | undefined): Record<'CPU' | 'Memory' | 'Scratch disk', string> {
  const text = (value: number | null | undefined, format: Share['format']): string =>
    typeof value === 'number' ? format(value) : '–';
  return {
    CPU: text(use?.cpuMilli, cores),
    Memory: text(use?.memoryBytes, bytesText),
    'Scratch disk': text(use?.diskBytes, bytesText),
  };
}
