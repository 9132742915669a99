// What a write and a join cost in a cluster with more members than voters.

import { test } from 'uvu';
import * as assert from 'uvu/assert';
import { sourcesOf } from '../../../cluster/gossip/tree.ts';
import { lastMembers } from '../../../cluster/log/record.ts';
import { decodeMembers, decodeMessage, isRefusal } from '../../../cluster/wire.ts';
import { accepted, calmPlan, configMap, configMapsPath, createScene } from '../world.ts';

const peers = 10,
  late = peers,
  valueBytes = 100_000;
const received = new Map(),
  chunks = [];
const ignore = () => undefined;
const witness = new Proxy(
  {
    sent(from, to, plane, frame) {
      received.set(to, (received.get(to) ?? 0) + frame.length);
      const { message } = plane === 'message' ? decodeMessage(frame) : {};
      if (message?.type === 'snapshot-chunk')
        chunks.push({ from, offset: message.offset, members: message.meta.members.length });
    },
  },
  { get: (own, name) => own[name] ?? ignore },
);
const scene = createScene(calmPlan(1, peers, { logBounds: { logEntriesBeforeSnapshot: 400, logEntriesKept: 10 } }), {
  witness,
});
const { world } = scene,
  running = () => world.machines.filter(({ life }) => life !== null);
const isVoter = ({ id }) => scene.leader().life.peer.log().voters.includes(id);
const write = (machine, name) =>
  accepted(scene.call(machine.number, 'POST', configMapsPath, configMap(name, { value: 'x'.repeat(valueBytes) })), 201);

test('every member receives each write once', () => {
  for (let number = 1; number < late; number += 1) world.start(number);
  scene.until(
    'five of nine vote',
    () => scene.leader()?.life.peer.log().members.length === 9 && scene.leader().life.peer.log().voters.length === 5,
    60_000,
  );
  scene.pass(5_000);
  received.clear();
  for (let n = 0; n < 24; n += 1) write(scene.leader(), `once-${n}`);
  scene.pass(200);
  for (const machine of running().filter((each) => each !== scene.leader())) {
    const copies = received.get(machine.id) / (24 * valueBytes);
    assert.ok(copies >= 1 && copies < 1.05, `${machine.name} received ${copies} copies`);
  }
});

test('a learner whose source is cut off pulls from another, and then stays with that', () => {
  const leader = scene.leader(),
    learner = running().find((each) => !isVoter(each));
  const [source] = sourcesOf(learner.id, leader.life.peer.log().members, leader.id);
  const { number } = world.machines.find(({ id }) => id === source);
  world.pause(number);
  write(learner, 'first');
  const fromMs = scene.nowMs();
  write(learner, 'second');
  assert.ok(scene.nowMs() - fromMs < 300);
  world.resume(number);
});

test('a late join takes one snapshot from one member, and the log holds only the newcomer', () => {
  for (let n = 0; n < 400; n += 1)
    accepted(scene.call(scene.leader().number, 'POST', configMapsPath, configMap(`small-${n}`)), 201);
  scene.pass(2_000);
  world.start(late);
  scene.settle();
  assert.is(new Set(chunks.map(({ from }) => from)).size, 1);
  assert.ok(chunks.length > 8);
  assert.equal(
    chunks.filter(({ members }) => members > 0).map(({ offset }) => offset),
    [0],
  );
  const { synced } = scene.leader().disk,
    { data } = synced.entries.findLast(({ kind }) => kind === 'config');
  assert.ok(isRefusal(decodeMembers(data)));
  assert.equal(
    decodeMembers(data, []).map(({ name }) => name),
    [`peer-${late}`],
  );
  assert.is(lastMembers(synced).length, peers);
});

test('members read such entries back after a restart', () => {
  for (const { number } of world.machines) world.crash(number);
  scene.form();
  for (const { life } of world.machines) assert.is(life.peer.log().members.length, peers);
});

test('in the tree of a thousand members, each serves four at most, and the leader none', () => {
  const members = Array.from({ length: 1_000 }, (_, n) => ({ id: `p${n}`, voter: n < 5 }));
  const sources = members.slice(5).map(({ id }) => sourcesOf(id, members, 'p0'));
  const served = Map.groupBy(sources, ([parent]) => parent);
  assert.equal([Math.max(...[...served.values()].map(({ length }) => length)), served.has('p0')], [4, false]);
  assert.is(Math.max(...sources.map(({ length }) => length)), 3 + 5);
});

test.run();
