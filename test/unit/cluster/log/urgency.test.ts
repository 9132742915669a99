// Which voters get a new entry at once, and which may get it in a batch.

import { test } from 'uvu';
import * as assert from 'uvu/assert';
import { peerId } from '../../../../cluster/ids.ts';
import { canWait } from '../../../../cluster/log/urgency.ts';
import { addPeer, advance, createCluster, feed, leaderOf, member, settle } from './log-cluster.ts';

function startVoters(count: number) {
  const cluster = createCluster(1, {});
  const members = Array.from({ length: count }, (_, at) => member(`${at + 1}`, true));
  for (const { id } of members) addPeer(cluster, id, members);
  while (leaderOf(cluster) === null) {
    advance(cluster, 10);
    settle(cluster);
  }
  const leader = leaderOf(cluster) ?? assert.unreachable('no leader');
  const followers = members.map(({ id }) => id).filter((id) => id !== leader.id);
  const urgent = (): string[] => cluster.bag.filter((sent) => !canWait(leader.log, sent)).map(({ to }) => to);

  /** Commits an entry, and returns the voters that were sent it at once. */
  function write(): string[] {
    feed(cluster, leader, { type: 'propose', data: [new Uint8Array(1)] });
    const receivers = urgent();
    settle(cluster);
    return receivers;
  }
  return { cluster, leader, followers, urgent, write };
}

for (const [voters, needed] of [
  [2, 1],
  [3, 1],
  [4, 2],
  [5, 2],
] as const) {
  test(`of ${voters} voters, ${needed} besides the leader get an entry at once`, () => {
    const { followers, write } = startVoters(voters);
    for (const round of [1, 2]) assert.equal(write(), followers.slice(0, needed), `receivers of write ${round}`);
  });
}

test('a follower whose disk hangs is replaced after one write', () => {
  const { cluster, followers, write } = startVoters(3);
  cluster.hung.add(peerId(write()[0] ?? ''));
  write();
  assert.equal(write(), followers.slice(1), 'receivers once the other follower is ahead');
});

test('both followers get entries at once while the disk of the leader hangs', () => {
  const { cluster, leader, followers, write } = startVoters(3);
  cluster.hung.add(leader.id);
  write();
  assert.equal(write(), followers, 'receivers once the leader is behind');
});

test('a follower whose clients write is preferred', () => {
  const { cluster, leader, followers, write } = startVoters(3);
  feed(cluster, leader, { type: 'hurry', peer: peerId(followers[1] ?? '') });
  write();
  assert.equal(write(), followers.slice(1), 'receivers');
});

test('heartbeats never wait', () => {
  const { cluster, leader, followers, urgent } = startVoters(3);
  feed(cluster, leader, { type: 'timer', timer: 'heartbeat' });
  assert.equal(urgent(), followers, 'receivers of the heartbeat');
});

test.run();
