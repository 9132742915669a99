// `shoal volume repair` has e2fsck make the repairs that may lose files, and keeps the volume as it was. With
// `--accept-loss`, it gives up the sectors that no copy can read.

import { leftoverName } from '../../../cluster/state/volumes/leftovers.ts';
import { volumesPath } from '../../../cluster/state/volumes/volume-listing.ts';
import { openClient } from '../../client/requests.ts';
import type { ClientFlags } from '../../client/requests.ts';
import { listVolumes, watchVolumes } from '../../client/volume-tasks.ts';
import { agreed } from '../../client/ask.ts';
import { volumeOf } from './volume.ts';

export interface RepairFlags extends ClientFlags {
  readonly namespace: string;
  readonly yes?: boolean;
  readonly acceptLoss?: boolean;
}

export async function repair(given: string, flags: RepairFlags): Promise<void> {
  if (flags.acceptLoss === true) return acceptLoss(given, flags);
  const client = openClient(flags);
  const { name, claim, health, cause, attachedTo, lostBlocks } = volumeOf(await listVolumes(client), given, flags);
  if (lostBlocks !== undefined)
    throw new Error(`${given} has sectors that no copy can read; to replace them with zeros, pass --accept-loss`);
  if (health !== 'Damaged') throw new Error(`${given} is ${health}, and only a Damaged volume can be repaired`);
  if (attachedTo === null) throw new Error(`${given} is repaired on the node of its pod; start a pod that uses it`);
  console.log(
    `${given} is damaged: ${cause}\nThe repair may delete or truncate files. The volume is first saved on ${attachedTo}.`,
  );
  if (flags.yes !== true) await agreed(given);
  const { id } = await client.json<{ id: string }>('POST', `${volumesPath}/repair`, { volume: name });
  console.log('Repairing. This goes on if you interrupt the command.');
  const node = await watchVolumes(client, (found) => {
    const volume = volumeOf(found, name, flags);
    if (volume.cause?.includes(id)) throw new Error(volume.cause);
    if (volume.attachedTo === null && volume.health === 'Damaged')
      throw new Error('its pod has gone, so the repair waits for the next one');
    const saved = found.leftovers?.find((file) => file.id === id);
    return ['Healthy', 'Degraded'].includes(volume.health)
      ? (saved?.node ?? volume.attachedTo ?? attachedTo)
      : undefined;
  });
  const saved = leftoverName({ node, volume: name, id });
  console.log(
    `Repaired ${given}. Check its data; any files that lost their names are in its directory lost+found-${id}.\n\n` +
      `  To go back, stop its pods and run: shoal volume salvage ${claim ?? name} --from ${saved}\n` +
      `  To free the room: shoal volume prune ${saved}`,
  );
}

async function acceptLoss(given: string, flags: RepairFlags): Promise<void> {
  const client = openClient(flags);
  const { name, claim, lostBlocks: blocks, copies } = volumeOf(await listVolumes(client), given, flags);
  if (blocks === undefined) throw new Error(`${given} has no sectors that are known to be lost; see \`shoal volume\``);
  const places = blocks.length === 1 ? 'one place' : `${blocks.length} places`;
  console.log(`${given} has unreadable sectors in ${places}. They will hold zeros, so the files in them stay damaged.`);
  const stale = copies.filter(({ current }) => !current).map(({ node }) => node);
  if (stale.length > 0)
    console.log(
      `What ${stale.join(' and ')} may still have of them is overwritten too, unless it is known to be current.`,
    );
  if (flags.yes !== true) await agreed(given);
  await client.json('POST', `${volumesPath}/accept-loss`, { volume: name, blocks });
  console.log('Replacing them. This goes on if you interrupt the command.');
  const { doubt } = await watchVolumes(client, (found) => {
    const volume = volumeOf(found, name, flags);
    return volume.isAcceptingLoss === true ? undefined : volume;
  });
  console.log(`Replaced the lost sectors of ${given}. Check its data, and replace the disk.`);
  if (doubt !== undefined) console.log(`${doubt.message}\nThen run: shoal volume dismiss ${claim ?? name}`);
}
