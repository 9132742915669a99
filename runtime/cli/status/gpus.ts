// The table of GPUs in `shoal status` and `shoal compose stats`.

import { cardTexts } from '../../../cluster/protocol/gpu-use.ts';
import type { GpuList } from '../../../cluster/protocol/gpu-use.ts';
import { table } from '../../client/table.ts';

/** Empty if there are no cards. */
export function gpuLines({ cards, omittedNodes }: GpuList): string[] {
  if (cards.length === 0) return [];
  const rows = cards.map((card) => {
    const { load, memory, users } = cardTexts(card, '-');
    return [card.node, card.name, card.model, load, memory, users.join(', ') || '-'];
  });
  const lines = [table(['NODE', 'GPU', 'MODEL', 'LOAD', 'MEMORY', 'USED BY'], rows)];
  if (omittedNodes > 0) lines.push(`The GPUs of ${omittedNodes} more nodes are in their metrics.`);
  return lines;
}
