// The rounds of faults of the consistency trial. Each begins with a healthy cluster, and ends its own faults.

import { randomInt } from 'node:crypto';
import { setTimeout as sleep } from 'node:timers/promises';
import type { Rig, RigHost } from '../../../runtime/rig/types.ts';

const seconds = (least: number, most: number) => () => sleep(randomInt(1000 * least, 1000 * most));
const after = (least: number, most: number, fault) => seconds(least, most)().then(fault);
const anyWay = () => (randomInt(2) === 0 ? 'inbound' : 'outbound');

/** Each takes the faults, and the hosts by their roles. `database` runs the database on the replicated claim. */
export const rounds = {
  'all-off': ({ off }, { all }) => off(all, seconds(1, 4)),
  // A flush empties the whole disk's cache, so busy neighbours would hide a volume that never flushes.
  'all-off-quietly': ({ off }, { all, withoutLocalWrites }) =>
    withoutLocalWrites(async () => {
      await Promise.all(all.map((host) => host.pausePeer()));
      // Not much longer, because ext4 flushes by itself after five seconds.
      await after(0.5, 1, () => off(all, seconds(1, 4)));
    }),
  'new-voter': ({ crash }, { follower, untilLearnerVotes }) => crash(follower, untilLearnerVotes),
  'leader-paused': ({ pause }, { leader }) => pause(leader, seconds(3, 8)),
  'database-off': ({ off }, { database }) => off([database], seconds(12, 30)),
  'leader-one-way': ({ isolate }, { leader }) => isolate(leader, seconds(8, 20), anyWay()),
  'database-disk-full': ({ fill, crash }, { database }) =>
    Promise.all([fill(database, seconds(20, 30)), after(6, 12, () => crash(database, seconds(1, 2)))]),
  'follower-isolated': ({ isolate }, { follower }) => isolate(follower, seconds(20, 30)),
  'off-in-turn': ({ off }, { all }) =>
    Promise.all(all.map((host, i) => after(4 * i, 4 * i + 3, () => off([host], seconds(12, 20))))),
  'database-paused': ({ pause }, { database }) => pause(database, seconds(6, 20)),
  'leader-crashed': ({ crash }, { leader }) => crash(leader, seconds(1, 4)),
  'database-one-way': ({ isolate }, { database }) => isolate(database, seconds(8, 25), anyWay()),
  'no-quorum': ({ pause, isolate }, { leader, follower }) =>
    Promise.all([pause(follower, seconds(5, 8)), isolate(leader, seconds(10, 14))]),
  'all-off-twice': ({ off }, { all }) =>
    off(all, seconds(1, 2)).then(() => after(0, 12, () => off(all, seconds(1, 2)))),
  'one-link': ({ isolate }, { database, leader, follower }) =>
    isolate(database, seconds(25, 35), anyWay(), [database === leader ? follower : leader]),
  'full-then-failover': ({ fill, off }, { all, database }) =>
    Promise.all(
      all.map((host) =>
        host === database ? after(5, 9, () => off([host], seconds(5, 18))) : fill(host, seconds(30, 35)),
      ),
    ),
  'all-disks-full': ({ fill }, { all }) => Promise.all(all.map((host) => fill(host, seconds(20, 25)))),
};

/** Each fault lasts until `meanwhile` resolves. The clients still reach an isolated member. */
export function faultsOn(rig: Rig, members: readonly RigHost[]) {
  let count = 0;
  async function lasting(begun, meanwhile, end = undefined): Promise<void> {
    const undo = await begun;
    count += 1;
    await meanwhile();
    await (end ?? undo)();
  }
  return {
    count: () => count,
    off: (hosts, meanwhile) =>
      lasting(rig.cutPower(hosts), meanwhile, () => Promise.all(hosts.map((host) => host.powerOn()))),
    crash: (host, meanwhile) => lasting(host.killPeer(), meanwhile, host.startPeer),
    pause: (host, meanwhile) => lasting(host.pausePeer(), meanwhile, host.resumePeer),
    fill: (host, meanwhile) => lasting(host.fillDisk(), meanwhile),
    isolate: (host, meanwhile, way = 'both', from = members.filter((other) => other !== host)) =>
      lasting(rig.cut([host], from, way), meanwhile),
  };
}
