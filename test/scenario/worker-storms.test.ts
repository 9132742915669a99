// Members whose handshakes are slow get all their workers back, and call none of them NotReady meanwhile.

import { test } from 'uvu';
import * as assert from 'uvu/assert';
import { workerLimits } from '../../cluster/limits/workers.ts';
import { list } from '../../cluster/state/query.ts';
import { decodeWorkerMessage } from '../../cluster/wire/workers.ts';
import { accepted, calmPlan, createScene, isReady } from './world.ts';

const members = [1, 2, 3];

/** The costs begin once the cluster has formed. */
function busyCluster(workers, costs) {
  const memberCosts = { handshakeMs: 0, messageMs: 0, kilobyteMs: 0 };
  let handshakes = 0;
  let fullSyncs = 0;
  const acceptedBy = [];
  const scene = createScene(calmPlan(1, 3 + workers, { workers, formed: true, memberCosts }), {
    onEvent({ event, peer }) {
      if (event.type === 'dialled' && event.peer !== null && !/^peer-[123]$/.test(peer)) handshakes += 1;
      const message = event.type === 'join-message' ? decodeWorkerMessage(event.frame) : {};
      if (message.type === 'attach' && !message.resumes) fullSyncs += 1;
      if (message.type === 'attached') acceptedBy.push(event.from);
    },
  });
  scene.form();
  scene.pass(1_000);
  Object.assign(memberCosts, costs);
  handshakes = 0;
  fullSyncs = 0;
  const servers = () => scene.world.machines.slice(3).map(({ life }) => life.peer.status().servedBy);
  const readiness = () =>
    list(scene.world.checker.history.state, 'core/nodes')
      .filter(({ metadata }) => metadata.labels['shoal.dev/worker'])
      .map(({ status }) => status.conditions.find(({ type }) => type === 'Ready'));
  const before = readiness();
  return {
    ...scene,
    servers,
    handshakes: () => handshakes,
    fullSyncs: () => fullSyncs,
    acceptedBy: () => acceptedBy,
    recover() {
      for (let seconds = 0; seconds < 60 && servers().includes(null); seconds += 1) scene.pass(1_000);
      scene.pass(5_000);
      assert.not.ok(servers().includes(null));
      assert.equal(readiness(), before);
    },
  };
}

const slow = { handshakeMs: 400, messageMs: 4, kilobyteMs: 0.4 };

test('reconnecting ends by itself after all members restart, and after the leader dies', () => {
  const scene = busyCluster(20, slow);
  scene.strike({ kind: 'crash', peers: members, forMs: 2_000 });
  scene.pass(3_000);
  scene.recover();
  assert.ok(scene.handshakes() <= 3 * 20);
  scene.strike({ kind: 'crash', peers: [scene.leader().number], forMs: 100_000 });
  scene.pass(1_000);
  scene.recover();
});

test('a member without a quorum serves no worker, but keeps their connections', () => {
  const scene = busyCluster(3, {});
  scene.strike({ kind: 'partition', a: [1], b: [2, 3], direction: 'both', forMs: 40_000 });
  scene.strike({ kind: 'partition', a: [2], b: [3], direction: 'both', forMs: 40_000 });
  scene.pass(39_000);
  assert.equal(scene.servers(), [null, null, null]);
  scene.recover();
  assert.ok(scene.handshakes() <= 2 * 3);
});

test('a worker that finds no other member returns to its session', () => {
  const scene = busyCluster(1, {}),
    before = scene.servers();
  for (const member of members) scene.world.network.clog(scene.world.machine(member).id, scene.world.machine(4).id);
  scene.pass(20_000);
  assert.equal(scene.servers(), [null]);
  scene.world.network.heal();
  scene.recover();
  assert.equal([scene.servers(), scene.handshakes()], [before, 0]);
  assert.ok(
    scene.world
      .machine(4)
      .life.peer.status()
      .members.every(({ liveness }) => liveness === 'alive'),
  );
});

test('an absent worker is not given up while callers wait for handshakes, but soon afterwards', () => {
  const scene = busyCluster(1, { handshakeMs: 100 }),
    { world } = scene;
  const liveness = () => scene.leader().life.peer.status().workers[0].liveness;
  for (let n = 0; n < 150; n += 1)
    world.network.attach(`caller-${n}`, [], () => {}).workers.dial(scene.leader().address);
  world.crash(4);
  scene.pass(14_000);
  assert.is(liveness(), 'alive');
  scene.pass(14_000);
  assert.is(liveness(), 'dead');
});

/** Runs `body` in a cluster that counts as large, with the numbers of the workers that its leader serves. */
function withLargeCluster(prepare, body) {
  const scene = busyCluster(15, {});
  const leader = scene.leader();
  const atLeader = () => scene.servers().flatMap((name, at) => (name === leader.name ? at + 4 : []));
  const followers = members.filter((number) => number !== leader.number);
  const large = { scene, leader, followers, atLeader, first: atLeader()[0] };
  assert.ok(atLeader().length > 1);
  prepare(large);
  const { shedWorkersMin } = workerLimits;
  workerLimits.shedWorkersMin = 15;
  try {
    body(large);
  } finally {
    workerLimits.shedWorkersMin = shedWorkersMin;
  }
}

test('the leader of a large cluster sheds its workers, and one that reaches no other member never loses it', () =>
  withLargeCluster(
    ({ scene, first, followers }) =>
      scene.strike({ kind: 'partition', a: [first], b: followers, direction: 'both', forMs: 200_000 }),
    ({ scene, leader, first, atLeader }) => {
      for (let step = 0; step < 300; step += 1) {
        scene.pass(250);
        assert.is(scene.world.machine(first).life.peer.status().servedBy, leader.name);
      }
      scene.recover();
      assert.equal(atLeader(), [first]);
    },
  ));

test('a worker stays with the leader while a log is being followed, and moves afterwards', () => {
  let isEnded = false;
  const path = '/api/v1/namespaces/default/pods';
  withLargeCluster(
    ({ scene, leader, first }) => {
      const spec = { nodeName: scene.world.machine(first).name, containers: [{ name: 'app', image: 'shoal/app:1' }] };
      accepted(scene.call(leader.number, 'POST', path, { metadata: { name: 'app' }, spec }), 201);
      scene.until('the pod', () => scene.pods().some(isReady), 30_000);
      const request = { method: 'GET', path: `${path}/app/log`, query: 'follow=true', headers: {}, body: null };
      const end = () => (isEnded = true);
      scene.world.request(leader.number, request, { answer: () => {}, chunk: () => {}, end, broken: end });
      scene.pass(1_000);
    },
    ({ scene, leader, first, atLeader }) => {
      scene.pass(10_000);
      assert.equal([atLeader(), isEnded], [[first], false]);
      accepted(scene.call(leader.number, 'DELETE', `${path}/app`), 200);
      scene.until('the move', () => atLeader().length === 0, 2 * workerLimits.shedRetryMs);
      assert.ok(isEnded);
    },
  );
});

test('a worker that cannot reach one member is sent to another', () =>
  withLargeCluster(
    ({ scene, followers }) => {
      const workers = scene.servers().map((_, at) => at + 4);
      scene.strike({ kind: 'partition', a: workers, b: [followers[0]], direction: 'both', forMs: 200_000 });
      scene.pass(20_000);
    },
    ({ scene, atLeader }) => scene.until('the moves', () => atLeader().length === 0, workerLimits.shedRetryMs + 5_000),
  ));

test('a worker that moves to a lagging member resumes where it was', () =>
  withLargeCluster(
    ({ scene, leader, followers }) => {
      const conditions = { ...calmPlan(1, 1).links, delayMsMin: 60, delayMsMax: 61 };
      scene.strike({ kind: 'links', links: followers.map((to) => [leader.number, to]), conditions, forMs: 60_000 });
    },
    ({ scene, leader, atLeader }) => {
      const headers = { 'content-type': 'application/merge-patch+json' };
      for (let zone = 0; zone < 150; zone += 1) {
        const patch = { metadata: { labels: { 'topology.kubernetes.io/zone': `zone-${zone}` } } };
        const body = new TextEncoder().encode(JSON.stringify(patch));
        const request = { method: 'PATCH', path: '/api/v1/nodes/peer-1', query: '', headers, body };
        scene.world.request(leader.number, request, { answer: () => {}, broken: () => {} });
        scene.pass(20);
      }
      assert.equal([atLeader(), scene.fullSyncs()], [[], 0]);
    },
  ));

test('a worker soon finds another member if its new one stalls as soon as it has accepted it', () =>
  withLargeCluster(
    () => {},
    ({ scene }) => {
      const { spreadMsPerWorker } = workerLimits;
      // A worker that waits for its turn then waits for minutes.
      workerLimits.spreadMsPerWorker *= 10_000;
      try {
        const before = scene.acceptedBy().length;
        while (scene.acceptedBy().length === before) scene.pass(0.2);
        const { number } = scene.world.machines.find(({ id }) => id === scene.acceptedBy().at(-1));
        const moving = scene.servers().flatMap((name, at) => (name === null ? `peer-${at + 4}` : []));
        assert.ok(moving.length > 0);
        scene.strike({ kind: 'pause', peer: number, forMs: 40_000 });
        scene.pass(10_000);
        const unserved = scene.servers().flatMap((name, at) => (name === null ? `peer-${at + 4}` : []));
        assert.equal(new Set(moving).intersection(new Set(unserved)), new Set());
      } finally {
        workerLimits.spreadMsPerWorker = spreadMsPerWorker;
      }
    },
  ));

test('a leader whose thread is busy still notices a dead worker in time', () =>
  withLargeCluster(
    () => {},
    ({ scene, leader, first, atLeader }) => {
      scene.until('the moves', () => atLeader().length === 0, 5_000);
      const { id } = scene.world.machine(first);
      const liveness = () => leader.life.peer.status().workers.find((worker) => worker.id === id).liveness;
      scene.strike({ kind: 'pause', peer: first, forMs: 200_000 });
      for (let step = 0; step < 60; step += 1) {
        scene.strike({ kind: 'pause', peer: leader.number, forMs: 550 });
        scene.pass(600);
      }
      assert.is(scene.leader(), leader);
      assert.is(liveness(), 'dead');
    },
  ));

test('the leader keeps its workers if only one other member could serve them', () =>
  withLargeCluster(
    ({ scene, followers }) => {
      scene.world.crash(followers[0]);
      scene.pass(20_000);
    },
    ({ scene, atLeader }) => {
      const before = atLeader();
      scene.pass(5_000);
      assert.equal(atLeader(), before);
    },
  ));

test.run();
