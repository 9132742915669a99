// Asks the leader for `shoal status` now and then, as an administrator would.

import type { PeerStatus } from '../../../actors/peer/status.ts';
import { leaderOf } from '../../world/losing.ts';
import type { World } from '../../world/world.ts';
import type { UserClient } from './client.ts';

const everyMs = 5_000;

export function followProblems(
  client: UserClient,
  world: World,
  hear: (problems: PeerStatus['problems']) => void,
): void {
  client.later(everyMs, () => followProblems(client, world, hear));
  const through = leaderOf(world)?.number;
  if (through === undefined) return;
  client.call({ method: 'GET', path: '/shoal/v1/status', through }, (result) => {
    if (result?.status === 200) hear((result.object as unknown as PeerStatus).problems);
  });
}
