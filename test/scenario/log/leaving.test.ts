// `shoal leave`: a peer is taken out and hears of it, whoever it is; its Node and its pods are gone, and what
// is left goes on. It once did not hear of it: the leader had hung up before the news were committed, and the
// peer went on alone, with its pods, under a Node that stayed Ready.

import { test } from 'uvu';
import * as assert from 'uvu/assert';
import { nodeName } from '../../../cluster/ids.ts';
import { podsOnNode } from '../../../cluster/state/query.ts';
import {
  accepted, calmPlan, configMap, configMapsPath, createScene, deployment, deploymentsPath, isReady,
} from '../world.ts';
import type { Scene } from '../world.ts';
import { bringBack } from '../../../sim/world/leaving.ts';

const leavePath = '/shoal/v1/leave', nodesPath = '/api/v1/nodes';

const names = (scene: Scene): string[] =>
  (scene.leader()?.life?.peer.log().members ?? []).map(({ name }) => name).sort();

function untilLeft(scene: Scene, number: number): void {
  const machine = scene.world.machine(number);
  scene.until(`peer-${number} has left`, () => machine.life === null, 10_000);
  scene.until('its Node is gone',
    () => scene.call(other(scene, number), 'GET', `${nodesPath}/peer-${number}`)?.status === 404, 10_000);
}

const other = (scene: Scene, number: number): number =>
  scene.world.machines.find((each) => each.number !== number && each.life !== null)?.number ?? 0;

for (const peers of [2, 3, 4]) {
  for (const who of ['leader', 'follower'] as const) {
    test(`${who} of ${peers}`, () => {
      const scene = createScene(calmPlan(peers, peers));
      scene.form();
      accepted(scene.call(1, 'POST', deploymentsPath, deployment('web', 4)), 201);
      scene.settle();
      const leader = scene.leader()?.number ?? 0;
      const number = who === 'leader' ? leader : other(scene, leader);
      scene.world.machine(number).leaves = true;
      accepted(scene.call(other(scene, number), 'POST', leavePath, { name: `peer-${number}` }), 202);
      untilLeft(scene, number);
      const asked = other(scene, number);
      scene.until('four ready on the others',
        () => 4 === scene.pods()
          .filter((pod) => isReady(pod) && pod.spec.nodeName !== `peer-${number}`).length, 20_000);
      assert.is(podsOnNode(scene.world.checker.history.state, nodeName(`peer-${number}`)).length, 0);
      accepted(scene.call(asked, 'POST', configMapsPath, configMap('after')), 201);
      assert.not(names(scene).includes(`peer-${number}`));
    });
  }
}

// It once took the deletion of its former Node, as its log told it, for somebody's wish, and made no other.
test('who has left comes in again, under a Node of its own', () => {
  const scene = createScene(calmPlan(5, 3));
  scene.form();
  const { number } = scene.world.machines.find((each) => each !== scene.leader() && each.number !== 1)
    ?? scene.world.machine(1);
  const machine = scene.world.machine(number);
  machine.leaves = true;
  accepted(scene.call(other(scene, number), 'POST', leavePath, { name: `peer-${number}` }), 202);
  untilLeft(scene, number);
  bringBack(scene.world, number);
  scene.until('its Node is there',
    () => scene.call(other(scene, number), 'GET', `${nodesPath}/peer-${number}`)?.status === 200, 20_000);
  scene.settle();
  assert.equal(names(scene), ['peer-1', 'peer-2', 'peer-3']);
});

// A door that had not heard of the removal yet took the newcomer for the member of before, and told it that
// it was in: nobody else let it in, and it stopped. Found by `no-crash`, seed 59 of 5 peers × 10 minutes.
test('who has left is not told that it is in by a member that lags behind', () => {
  const scene = createScene(calmPlan(6, 7));
  scene.form();
  // All join through peer-1, which founded the cluster: somebody else is to lead it.
  const { world } = scene, door = 1;
  scene.strike({ kind: 'crash', peers: [door], forMs: 3_000 });
  scene.pass(3_000);
  scene.settle();
  const log = scene.leader()?.life?.peer.log(), leader = scene.leader()?.number ?? 0;
  assert.is.not(leader, door);
  const learner = log?.members.find(({ voter, name }) => !voter && name !== `peer-${door}`)?.name;
  const gone = world.machines.find(({ name }) => name === learner)?.number ?? 0;
  const rest = world.machines.map(({ number }) => number).filter((number) => ![door, gone].includes(number));
  const machine = world.machine(gone);
  machine.leaves = true;
  scene.strike({ kind: 'partition', a: [door], b: rest, direction: 'both', forMs: 20_000 });
  accepted(scene.call(leader, 'POST', leavePath, { name: machine.name }), 202);
  scene.until('it is out', () => !names(scene).includes(machine.name), 400);
  bringBack(world, gone);
  scene.settle();
  assert.equal(names(scene).length, 7);
});

// It had been let in again, had not yet got the state, and asked a member that had heard of its removal only:
// that took its own state for the newer one, and the newcomer stopped. Found by `no-crash`, seed 593 of 5
// peers × 10 minutes.
test('who was let in again is not sent away by a member that knows of its removal only', () => {
  const scene = createScene(calmPlan(7, 7));
  scene.form();
  const { world } = scene, leader = scene.leader()?.number ?? 0;
  const followers = world.machines.map(({ number }) => number).filter((number) => number !== leader);
  const gone = followers[0] ?? 0, lags = followers.at(-1) ?? 0;
  const rest = world.machines.map(({ number }) => number).filter((number) => ![gone, lags].includes(number));
  const machine = world.machine(gone);
  machine.leaves = true;
  accepted(scene.call(leader, 'POST', leavePath, { name: machine.name }), 202);
  untilLeft(scene, gone);
  scene.pass(3_000);
  scene.strike({ kind: 'partition', a: [lags], b: rest, direction: 'both', forMs: 150_000 });
  bringBack(world, gone);
  scene.until('it is let in', () => machine.life?.peer.status().phase === 'following', 10_000);
  scene.strike({ kind: 'partition', a: [gone], b: rest, direction: 'both', forMs: 140_000 });
  const revision = machine.life?.peer.state().revision ?? 0;
  assert.ok(revision < (world.machine(lags).life?.peer.state().revision ?? 0), `it has got ${revision}`);
  scene.pass(130_000);
  assert.is.not(machine.life, null, 'it stays');
  scene.settle();
  assert.equal(names(scene).length, 7);
});

// Nobody was looking any more when the door let it in, a moment after its machine had gone: the cluster had a
// member too many for ever, and the machine that was to take its place and name waited for it. Found by
// `convergence`, seed 676 of 5 peers × 10 minutes.
test('a machine that died at the door, and was let in after that, is taken out', () => {
  const links = { ...calmPlan(8, 4).links, delay: 'constant', delayMsMin: 40, delayMsMax: 40 } as const;
  const scene = createScene(calmPlan(8, 4, { links }));
  const { world } = scene, gone = world.machine(4);
  const isMember = (id: string): boolean =>
    scene.leader()?.life?.peer.log().members.some((member) => member.id === id) === true;
  for (const number of [1, 2, 3]) world.start(number);
  scene.until('three are a cluster', () => names(scene).length === 3, 20_000);
  scene.pass(5_000);
  world.start(gone.number);
  // Its proof is on the way by then: two round trips for the connection, one for the greeting.
  scene.pass(190);
  assert.not(isMember(gone.id));
  scene.strike({ kind: 'replace', peer: gone.number, name: 'same', forMs: 1_000 });
  scene.until('it is let in', () => isMember(gone.id), 1_000);
  scene.until('it is out', () => !isMember(gone.id), 30_000);
  scene.until('its successor is in', () => isMember(world.machine(4).id), 30_000);
  scene.settle();
  assert.equal(names(scene), ['peer-1', 'peer-2', 'peer-3', 'peer-4']);
});

// Whoever had it taken out was content with that, and then waited for ever for it to be out, to bring it
// back. Found by `converges`, seed 8188 of 5 peers × 10 minutes.
test('a machine that came in again, emptied, before it was brought back, is taken out again', () => {
  const scene = createScene(calmPlan(9, 4));
  scene.form();
  const gone = other(scene, scene.leader()?.number ?? 0), machine = scene.world.machine(gone);
  const isMember = (): boolean => names(scene).includes(machine.name);
  scene.strike({ kind: 'crash', peers: [gone], forMs: 10_000 });
  scene.strike({ kind: 'leave', peer: gone, forMs: 40_000 });
  scene.until('it is out', () => !isMember(), 10_000);
  scene.strike({ kind: 'wipe', peer: gone, power: false, forMs: 10_000 });
  scene.until('it is let in as a newcomer', isMember, 20_000);
  scene.until('it is out again', () => !isMember(), 10_000);
  scene.until('it is brought back', () => !machine.leaves, 40_000);
  scene.settle();
  assert.ok(isMember());
});

for (const restarts of [false, true]) {
  test(`who is taken out while it is ${restarts ? 'down' : 'cut off'} hears of it later`, () => {
    const scene = createScene(calmPlan(3, 3));
    scene.form();
    const leader = scene.leader()?.number ?? 0, gone = other(scene, leader);
    const rest = [1, 2, 3].filter((number) => number !== gone);
    const machine = scene.world.machine(gone);
    if (restarts) scene.strike({ kind: 'crash', peers: [gone], forMs: 30_000 });
    else scene.strike({ kind: 'partition', a: [gone], b: rest, direction: 'both', forMs: 30_000 });
    scene.pass(10_000);
    machine.leaves = true;
    accepted(scene.call(leader, 'POST', leavePath, { name: `peer-${gone}` }), 202);
    scene.until('it is out', () => names(scene).length === 2, 5_000);
    scene.pass(20_000);
    scene.until('it is gone', () => machine.life === null && machine.holds > 0, 40_000);
  });
}

test('the last member stays, an unknown one is not found', () => {
  const scene = createScene(calmPlan(1, 1));
  scene.form();
  accepted(scene.call(1, 'POST', leavePath, {}), 409);
  accepted(scene.call(1, 'POST', leavePath, { name: 'peer-7' }), 404);
});

test('a live voter stays while the others are no quorum; the dead one goes first', () => {
  const scene = createScene(calmPlan(3, 3));
  scene.form();
  const leader = scene.leader()?.number ?? 0;
  const [dead = 0, live = 0] = [1, 2, 3].filter((number) => number !== leader);
  scene.strike({ kind: 'crash', peers: [dead], forMs: 600_000 });
  scene.pass(5_000);
  accepted(scene.call(leader, 'POST', leavePath, { name: `peer-${live}` }), 409);
  accepted(scene.call(live, 'POST', leavePath, { name: `peer-${dead}` }), 202);
  scene.until('the dead one is out', () => names(scene).length === 2, 5_000);
  scene.pass(3_000);
  scene.world.machine(live).leaves = true;
  accepted(scene.call(leader, 'POST', leavePath, { name: `peer-${live}` }), 202);
  untilLeft(scene, live);
  accepted(scene.call(leader, 'POST', configMapsPath, configMap('alone')), 201);
});

test.run();
