// The GPUs of the cluster, a node or a project, with their load and who holds their memory.

import type { VNode } from 'preact';
import { dashboardLimits } from '../../../../cluster/limits/dashboard.ts';
import { cardTexts } from '../../../../cluster/protocol/gpu-use.ts';
import type { CardUse, GpuList } from '../../../../cluster/protocol/gpu-use.ts';
import { dashboardPath, getJson } from '../data/api.ts';
import { plural } from '../data/format.ts';
import { usePoll } from '../data/poll.ts';
import { href } from '../data/route.ts';
import { Card, Lines, Status } from './layout.tsx';
import { Meter } from './usage.tsx';

/** Without a `name`, those of all nodes. */
export function PolledGpus({ name }: { name?: string }): VNode | null {
  const path = dashboardPath('gpus', name === undefined ? {} : { name });
  return <Gpus list={usePoll(path, getJson<GpuList>, dashboardLimits.usageRefreshMs).data} />;
}

export function Gpus({ list }: { list: GpuList | null | undefined }): VNode | null {
  if (!list || list.cards.length === 0) return null;
  return (
    <Card title="GPUs">
      <ul class="gpus">
        {list.cards.map((card) => (
          <Gpu key={`${card.node}/${card.id}`} card={card} />
        ))}
      </ul>
      {list.omittedNodes > 0 && <small>The pages of {plural(list.omittedNodes, 'more node')} show theirs.</small>}
    </Card>
  );
}

function Gpu({ card }: { card: CardUse }): VNode {
  const { node, name, model, driver = 'ready', loadPercent, usedBytes, memoryBytes } = card;
  const { load, memory, users } = cardTexts(card, '–');
  return (
    <li>
      <strong>{model}</strong>
      <small>
        GPU {name} of <a href={href(['nodes', node])}>{node}</a>
      </small>
      {driver !== 'ready' && <Status tone="warn" status="Unavailable to new containers" />}
      <div>
        <small>Load</small> {load}
        {loadPercent !== undefined && <Meter share={{ label: 'GPU load', used: loadPercent, total: 100 }} />}
      </div>
      <div>
        <small>Memory</small> {memory}
        {usedBytes !== undefined && Boolean(memoryBytes) && (
          <Meter share={{ label: 'GPU memory', used: usedBytes, total: memoryBytes ?? 0 }} />
        )}
      </div>
      {users.length > 0 && <Lines lines={users} />}
    </li>
  );
}
