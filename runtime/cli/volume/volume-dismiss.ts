// `shoal volume dismiss` ends a volume's doubt, once the owner has checked the claim's data.

import { volumesPath } from '../../../cluster/state/volumes/volume-listing.ts';
import { computer } from '../../client/computer.ts';
import { openClient } from '../../client/requests.ts';
import type { ClientFlags } from '../../client/requests.ts';
import { listVolumes } from '../../client/volume-tasks.ts';
import { volumeOf } from './volume.ts';

export interface DismissFlags extends ClientFlags {
  readonly namespace: string;
}

export async function dismiss(given: string, flags: DismissFlags): Promise<void> {
  const client = openClient(flags);
  const { name, doubt } = volumeOf(await listVolumes(client), given, flags);
  if (doubt === undefined) return computer().console.log(`None of the data of ${given} is in doubt.`);
  await client.json('POST', `${volumesPath}/dismiss`, { volume: name, id: doubt.id });
  computer().console.log(`Dismissed the doubt about ${given}: ${doubt.message}`);
  const saved = doubt.saved.filter(({ blocks }) => blocks > 0);
  for (const { node, directory } of saved.filter(({ isRetired }) => isRetired))
    computer().console.log(`${node} no longer has that copy, so it now deletes ${directory}.`);
  if (saved.some(({ isRetired }) => !isRetired))
    computer().console.log('Delete the saved blocks when you no longer need them. Shoal may now do so too.');
}
