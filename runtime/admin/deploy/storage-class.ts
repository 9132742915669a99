// Decides whether new volumes can be replicated.

import { replicatedLimits } from '../../../cluster/limits/replicated-volumes.ts';
import { replicatedClassName } from '../../../cluster/objects/replicated-class.ts';
import { volumesPath } from '../../../cluster/state/volume-listing.ts';
import type { VolumeList } from '../../../cluster/state/volume-listing.ts';
import type { Client } from '../../../sdk/client.ts';

export type ClassChoice = { readonly className: string } | { readonly className?: undefined; readonly whyNot: string };

/** With fewer nodes than copies, a replicated volume would stop with either of two nodes, and always be degraded. */
export async function chooseClass(client: Client): Promise<ClassChoice> {
  const nodes = await client.request<VolumeList>('GET', volumesPath).then(
    (list) => list.nodes ?? 'this peer is too old to say which nodes can hold copies',
    (error: Error) => error.message,
  );
  if (typeof nodes === 'string') return { whyNot: nodes };
  const { copiesDefault } = replicatedLimits,
    able = nodes.filter(({ problem }) => problem === null).length;
  if (able >= copiesDefault) return { className: replicatedClassName };
  const unable = nodes.find(({ problem }) => problem !== null);
  const example = unable === undefined ? '' : ` (${unable.name}: ${unable.problem})`;
  return { whyNot: `that takes ${copiesDefault} nodes that can hold copies, and the cluster has ${able}${example}` };
}
