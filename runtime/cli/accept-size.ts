// `shoal accept-size`: ends the warning about a cluster of one or two machines, and no other.

import type { PeerStatus } from '../../actors/peer/status.ts';
import { acceptedSizeAnnotation, safeSize } from '../../cluster/objects/records/nodes/accepted-size.ts';
import { computer } from '../client/computer.ts';
import { openClient } from '../client/requests.ts';
import type { ClientFlags, RawClient } from '../client/requests.ts';

interface AcceptFlags extends ClientFlags {
  readonly undo?: boolean;
}

export async function acceptSize(flags: AcceptFlags): Promise<void> {
  computer().console.log(await recordAcceptance(openClient(flags), flags.undo === true));
}

/** Resolves to what the owner is told. */
export async function recordAcceptance(client: Pick<RawClient, 'json'>, isUndone: boolean): Promise<string> {
  const record = (value: string | null): Promise<unknown> =>
    client.json('PATCH', '/api/v1/namespaces/kube-system', {
      metadata: { annotations: { [acceptedSizeAnnotation]: value } },
    });
  if (isUndone) {
    await record(null);
    return 'Having fewer than three machines is reported as a problem again.';
  }
  const { members } = await client.json<PeerStatus>('GET', '/shoal/v1/status');
  if (members.length >= safeSize) return `The cluster has ${members.length} members, so there is nothing to accept.`;
  await record(String(members.length));
  const risk =
    members.length === 1
      ? 'One machine is accepted. While it is down, so is everything; if its disk is lost, only backups remain.'
      : 'Two machines are accepted. If the voter is lost, nothing moves until you run `shoal recover`.';
  return `${risk}\nEvery other problem is still reported. \`shoal accept-size --undo\` brings the warning back.`;
}
