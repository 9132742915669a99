// `shoal leave`: takes the peer that is asked, or the one that is named, out of the cluster.
// What always holds: a peer that may be alive leaves only where somebody typed its name, or said --yes.

import type { PeerStatus } from '../../actors/replication/status.ts';
import { agreed } from './ask.ts';
import { openClient } from './client.ts';
import type { ClientFlags } from './client.ts';

export async function leave(
  name: string | undefined, flags: ClientFlags & { readonly yes?: boolean },
): Promise<void> {
  const client = openClient(flags);
  if (flags.yes !== true) {
    const status = await client.json<PeerStatus>('GET', '/shoal/v1/status'), wanted = name ?? status.name;
    const member = status.members.find((each) => each.name === wanted);
    if (member !== undefined && member.liveness !== 'dead') {
      await agreed(wanted, `${wanted} will leave the cluster for good, and its pods with it. `);
    }
  }
  const answer = await client.json<{ message: string }>('POST', '/shoal/v1/leave',
    name === undefined ? {} : { name });
  console.log(answer.message);
}
