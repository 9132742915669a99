// Ordinary mishaps of whole machines: restores, power cuts, new addresses, and a zone that fails.

import { test } from 'uvu';
import * as assert from 'uvu/assert';
import { move } from '../../sim/world/machine.ts';
import { accepted, calmPlan, configMap, configMapsPath, createScene, deployment, deploymentsPath } from './world.ts';

function formed(seed, peers, change = {}, options = {}) {
  const scene = createScene(calmPlan(seed, peers, change), options);
  scene.form();
  scene.pass(5_000);
  return scene;
}

function write(scene, prefix, count) {
  for (let n = 0; n < count; n += 1) {
    accepted(scene.call(scene.leader().number, 'POST', configMapsPath, configMap(`${prefix}-${n}`)), 201);
  }
}

const followers = (scene) => scene.world.machines.filter((machine) => machine !== scene.leader());
const statusOf = (machine) => machine.life.peer.status();
const reasonsOn = (machine) => statusOf(machine).problems.map(({ reason }) => reason);
const containersOn = (scene, { name }) =>
  scene.world.checker.containers
    .live()
    .filter(({ machine }) => machine === name)
    .map(({ container }) => container.id);
const slowDisk = (ms) => ({ syncMsMin: ms, syncMsMax: ms });

for (const [by, logBounds] of Object.entries({
  entries: {},
  snapshot: { logEntriesBeforeSnapshot: 20, logEntriesKept: 5 },
})) {
  test(`a voter restored from an old copy is refilled by ${by}, without a change of leader`, () => {
    const notes = [];
    const scene = formed(1, 3, { logBounds }, { onNote: ({ what }) => notes.push(what) });
    const [restored, other] = followers(scene);
    const { term } = statusOf(scene.leader());
    scene.strike({ kind: 'restore', peer: restored.number, forMs: 10_000 });
    write(scene, 'lost', 60);
    scene.pass(25_000);
    assert.ok(notes.includes('restored from a copy'));
    assert.is(statusOf(restored).applied, statusOf(scene.leader()).applied);
    assert.is(statusOf(other).survives, 1);
    scene.strike({ kind: 'power', peers: [other.number], forMs: 60_000 });
    write(scene, 'after', 1);
    assert.is(statusOf(scene.leader()).term, term);
  });
}

test('a restored voter that is slow to refill is a learner until it has caught up', () => {
  const scene = formed(2, 3);
  const [restored] = followers(scene);
  const votes = () => scene.leader().life.peer.log().voters.includes(restored.id);
  scene.strike({ kind: 'restore', peer: restored.number, forMs: 5_000 });
  write(scene, 'lost', 20);
  scene.pass(2_000);
  scene.strike({ kind: 'slow-disk', peer: restored.number, conditions: slowDisk(1_500), forMs: 15_000 });
  scene.until('it is demoted', () => !votes(), 15_000);
  assert.is(statusOf(scene.leader()).survives, 0);
  scene.until('it votes again', votes, 40_000);
});

test('no peer counts a voter that is alive but does not keep up', () => {
  const scene = formed(3, 3);
  const [slow] = followers(scene);
  assert.equal(
    scene.world.machines.map((machine) => statusOf(machine).survives),
    [1, 1, 1],
  );
  assert.equal(reasonsOn(slow), []);
  scene.strike({ kind: 'slow-disk', peer: slow.number, conditions: slowDisk(60_000), forMs: 60_000 });
  write(scene, 'unsynced', 5);
  scene.pass(14_000);
  for (const machine of scene.world.machines) {
    assert.is(statusOf(machine).survives, 0);
    assert.equal(reasonsOn(machine), ['Behind']);
  }
});

test('a killed voter stops counting at once, and status says how to remove it', () => {
  const scene = formed(4, 3);
  const [killed, other] = followers(scene);
  scene.strike({ kind: 'crash', peers: [killed.number], forMs: 600_000 });
  for (let step = 0; step < 100; step += 1) {
    scene.pass(100);
    assert.is(statusOf(other).survives, 0);
  }
  assert.equal(reasonsOn(other), ['Unreachable']);
  const deleted = scene.call(other.number, 'DELETE', `/api/v1/nodes/${killed.name}`);
  assert.match(deleted.warning, `shoal leave ${killed.name}`);
  assert.equal(reasonsOn(other), ['NodeDeleted']);
});

test('two machines are reported as too few', () => {
  const { survives, problems } = statusOf(formed(5, 2).leader());
  assert.is(survives, 0);
  assert.match(problems[0].message, /takes three machines.*only the voter/);
});

test('after a power cut, one machine alone runs its pods, and keeps them when the others return', () => {
  const scene = formed(6, 3);
  accepted(scene.call(1, 'POST', deploymentsPath, deployment('web', 6)), 201);
  scene.settle();
  scene.pass(2_000);
  const alone = scene.world.machine(2);
  const count = containersOn(scene, alone).length;
  assert.ok(count > 0);
  scene.strike({ kind: 'power', peers: [1, 3], forMs: 40_000 });
  scene.strike({ kind: 'power', peers: [2], forMs: 1_000 });
  scene.until('its pods run', () => containersOn(scene, alone).length === count, 30_000);
  const running = containersOn(scene, alone);
  scene.pass(40_000);
  scene.settle();
  assert.equal(containersOn(scene, alone), running);
});

test('without a quorum, a peer leaves alone the containers that its stored state does not know', () => {
  const scene = formed(7, 3);
  const [machine] = followers(scene);
  const putBack = machine.disk.backUp();
  accepted(scene.call(1, 'POST', deploymentsPath, deployment('web', 6)), 201);
  scene.settle();
  const running = containersOn(scene, machine);
  assert.ok(running.length > 0);
  scene.strike({ kind: 'crash', peers: [1, 2, 3].filter((n) => n !== machine.number), forMs: 600_000 });
  scene.world.crash(machine.number);
  putBack();
  scene.world.checker.restored(machine.id);
  scene.world.start(machine.number);
  scene.pass(40_000);
  assert.equal(containersOn(scene, machine), running);
});

test('when every address has changed, the address of one member is enough', () => {
  const scene = formed(8, 5);
  const { world } = scene;
  function restartAll(change) {
    for (const { number } of world.machines) world.crash(number, true);
    world.machines.forEach(change);
    for (const { number } of world.machines) world.start(number);
  }
  restartAll((machine) => {
    move(machine);
    machine.peers = () => [];
  });
  scene.pass(30_000);
  assert.is(scene.leader(), null);
  restartAll((machine) => {
    machine.peers = () => [world.machine(3).address];
  });
  scene.until('a leader', () => scene.leader() !== null, 30_000);
  scene.settle();
  scene.pass(5_000);
  const logged = scene
    .leader()
    .life.peer.log()
    .members.map(({ addresses }) => addresses[0]);
  assert.equal(
    logged,
    world.machines.map(({ address }) => address),
  );
});

for (const kind of ['zone', 'rack']) {
  test(`voters spread over ${kind}s, and the cluster survives the loss of one`, () => {
    const scene = formed(9, 9);
    const voters = () => scene.leader().life.peer.log().voters;
    const first = scene.world.machines.filter(({ id }) => voters().includes(id));
    const rest = scene.world.machines.filter((machine) => !first.includes(machine));
    function label(machines, value) {
      const patch = { metadata: { labels: { [`topology.kubernetes.io/${kind}`]: value } } };
      for (const { name } of machines) accepted(scene.call(1, 'PATCH', `/api/v1/nodes/${name}`, patch), 200);
      scene.pass(8_000);
    }
    label(first, 'a');
    label(rest, 'b');
    assert.equal(reasonsOn(scene.leader()), ['QuorumInOneDomain']);
    label(rest.slice(2), 'c');
    assert.equal(reasonsOn(scene.leader()), []);
    const settled = voters();
    scene.pass(10_000);
    assert.is(voters(), settled);
    scene.strike({ kind: 'power', peers: first.map(({ number }) => number), forMs: 600_000 });
    scene.until('a leader', () => scene.leader() !== null, 10_000);
    write(scene, 'after', 1);
  });
}

test.run();
