// Witnesses in the log: who votes, who leads, and whom a commit waits for.

import { test } from 'uvu';
import * as assert from 'uvu/assert';
import { describe } from '../../../../cluster/log/log.ts';
import { canWait } from '../../../../cluster/log/urgency.ts';
import { hasServerVote, nextChange, votersFor } from '../../../../cluster/log/voters.ts';
import { createRandom } from '../../../../cluster/random.ts';
import { addPeer, advance, createCluster, feed, leaderOf, member, settle } from './log-cluster.ts';

const witness = (name, voter) => ({ ...member(name, voter), witness: true });

function run(cluster, ms) {
  for (let left = ms; left > 0; left -= 10) {
    advance(cluster, 10);
    settle(cluster);
  }
}

/** The witness has the lowest id, which would otherwise put it first everywhere. */
function start(seed = 1) {
  const cluster = createCluster(seed, {});
  const members = [witness('1', true), member('2', true), member('3', true)];
  const peers = members.map(({ id }) => addPeer(cluster, id, members));
  run(cluster, 3_000);
  const leader = leaderOf(cluster);
  return { cluster, members, leader, pi: peers[0], server: peers.slice(1).find((peer) => peer !== leader) };
}

test('the voters settle on servers first, and on one witness at most', () => {
  for (let seed = 1; seed <= 300; seed++) {
    const random = createRandom(seed);
    const [servers, witnesses] = [random.between(1, 6), random.between(0, 3)];
    let members = [
      ...Array.from({ length: servers }, (_, at) => member(`s${at}`, at === 0 || random.chance(1, 3))),
      ...Array.from({ length: witnesses }, (_, at) => witness(`${at}`, at === 0 && random.chance(1, 2))),
    ];
    const live = new Set(members.map(({ id }) => id));
    const caughtUp = new Map(members.map(({ id, witness: isWitness }) => [id, isWitness ? 9 : 8]));
    const leader = members[0].id;
    for (let steps = 0, next = members; next !== null; next = nextChange(members, live, caughtUp, leader)) {
      members = next;
      assert.ok(hasServerVote(members) && ++steps < 20, `seed ${seed}`);
    }
    const wanted = votersFor(servers + Math.min(witnesses, 1));
    const voters = members.filter(({ voter }) => voter);
    const counts = [voters.length, voters.filter((each) => each.witness).length];
    assert.equal(counts, [wanted, Math.max(0, wanted - servers)], `seed ${seed}`);
  }
});

test('a second witness does not take the vote of a lost server', () => {
  const members = [member('a', true), member('b', true), witness('v', true), witness('w', false)];
  const live = new Set([members[0].id, members[2].id, members[3].id]);
  assert.is(nextChange(members, live, new Map(members.map(({ id }) => [id, 9])), members[0].id), null);
});

test('a witness that leads does not demote the last server, and the log refuses such a change', () => {
  const two = [member('a', true), witness('w', true)];
  assert.is(nextChange(two, new Set(two.map(({ id }) => id)), new Map(), two[1].id), null);
  const { cluster, members, leader } = start();
  feed(cluster, leader, { type: 'propose-config', members: members.map((each) => ({ ...each, witness: true })) });
  assert.equal(describe(leader.log).members, members);
});

test('a server ends up leading, whoever wins the first election', () => {
  for (let seed = 1; seed <= 20; seed++) {
    const { leader, pi } = start(seed);
    assert.ok(leader !== null && leader !== pi, `seed ${seed}`);
  }
});

test('a leader hands over to the other server, although the witness is further ahead', () => {
  const { cluster, leader, server } = start();
  cluster.hung.add(server.id);
  feed(cluster, leader, { type: 'propose', data: [new Uint8Array(1)] });
  settle(cluster);
  feed(cluster, leader, { type: 'transfer' });
  assert.is(leader.log.leading.transfer.to, server.id);
});

test("a server gets each entry at once, and the witness's can wait", () => {
  const { cluster, leader, server } = start();
  const urgentReceivers = () => {
    feed(cluster, leader, { type: 'propose', data: [new Uint8Array(1)] });
    const receivers = cluster.bag.filter((sent) => !canWait(leader.log, sent)).map(({ to }) => to);
    settle(cluster);
    return receivers;
  };
  assert.equal(urgentReceivers(), [server.id]);
  cluster.hung.add(server.id);
  urgentReceivers();
  assert.ok(urgentReceivers().includes(server.id), 'also when the witness is ahead');
});

test('a recovery through the witness gives a server a vote, and then the lead', () => {
  const cluster = createCluster(1, {});
  const members = [witness('1', true), ...['2', '3', '4', '5'].map((name) => member(name, true))];
  const [pi, server] = members.slice(0, 2).map(({ id }) => addPeer(cluster, id, members));
  run(cluster, 2_000);
  feed(cluster, pi, { type: 'recover', members: members.slice(0, 1) });
  assert.is(describe(pi.log).voters.length, 5);
  feed(cluster, pi, { type: 'recover', members: members.slice(0, 2) });
  run(cluster, 3_000);
  assert.equal([leaderOf(cluster)?.id, describe(server.log).voters], [server.id, [pi.id, server.id]]);
});

test.run();
