// Reads the deleted claims that release 0.10.0 recorded in a project's choices.

import { volumeKeepingLimits } from '../../../cluster/limits/kept-volumes.ts';
import { textAt } from '../../../cluster/objects/fields.ts';
import type { KeptVolume } from '../../../cluster/objects/kinds/kept-volumes.ts';
import type { Client } from '../../../sdk/client.ts';
import { computer } from '../../client/computer.ts';
import { readChoices, remember } from '../deploy/live/choices.ts';
import { kinds } from '../deploy/live/installed.ts';

export const volumeOf = (claim: object): string => textAt(claim, 'spec.volumeName');

/** Drops the volumes that are back, or their next deletion would be listed under the old time. */
export async function pruneRecord(client: Client, namespace: string): Promise<void> {
  const { deletions = [] } = await readChoices(client, namespace);
  if (deletions.length > 0) await record(client, namespace, await recordedVolumes(client, namespace));
}

async function record(
  client: Client,
  namespace: string,
  volumes: readonly Omit<KeptVolume, 'hoursLeft'>[],
): Promise<void> {
  const all = volumes.slice(-volumeKeepingLimits.perNamespaceMax);
  const deletions = [...Map.groupBy(all, (each) => each.at)].map(([when, group]) => ({
    at: when,
    claims: group.map((each) => ({ ...kinds.claim, ...each.claim })),
  }));
  await remember(client, namespace, { deletions });
}

/** Without those that are back. */
export async function recordedVolumes(client: Client, namespace: string): Promise<KeptVolume[]> {
  const { deletions = [] } = await readChoices(client, namespace);
  if (deletions.length === 0) return [];
  const inUse = (await client.list(kinds.claim, { namespace })).items.map(volumeOf);
  return deletions.flatMap((each) => {
    const hoursLeft = volumeKeepingLimits.hours - Math.floor((computer().wallMs() - Date.parse(each.at)) / 3_600_000);
    return each.claims
      .filter((claim) => !inUse.includes(volumeOf(claim)))
      .map((claim) => ({ at: each.at, hoursLeft, claim: claim as unknown as KeptVolume['claim'] }));
  });
}
