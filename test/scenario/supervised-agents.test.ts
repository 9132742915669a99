// Throws in agents, pods' actors and controllers, beside a database that must not notice them.

import { test } from 'uvu';
import * as assert from 'uvu/assert';
import { agentList } from '../../actors/agents/list.ts';
import { leaderUnits } from '../../actors/leader/leader.ts';
import { list } from '../../cluster/state/query.ts';
import { database } from './volumes/replicated.ts';
import { accepted, calmPlan, createScene, deployment, deploymentsPath, isReady } from './world.ts';

const podsPath = '/api/v1/namespaces/default/pods';
const state = (scene) => scene.world.checker.history.state;
const problems = (scene, peer) =>
  scene.world
    .machine(peer)
    .life.peer.status()
    .problems.filter(({ reason }) => reason === 'InternalError')
    .map(({ message }) => message);
const containers = (scene) => scene.world.checker.containers.live().map(({ container }) => container.id);
const readyPods = (scene, app) => scene.pods().filter((pod) => pod.metadata.labels?.app === app && isReady(pod));
const readiness = (scene, name) =>
  list(state(scene), 'core/nodes')
    .find(({ metadata }) => metadata.name === name)
    .status.conditions.find(({ type }) => type === 'Ready');
const throwIn = (scene, unit, forMs, onPeer) =>
  scene.strike({ kind: 'throws', unit, oneIn: 1, forMs, ...(onPeer && { onPeer }) });
const scale = (scene, replicas) =>
  accepted(scene.call(1, 'PATCH', `${deploymentsPath}/web`, { spec: { replicas } }), 200);

function metrics(scene, peer) {
  let text = null;
  const request = { method: 'GET', path: '/metrics', query: '', headers: {}, body: null };
  scene.world.request(peer, request, { answer: ({ body }) => (text = body), broken: assert.unreachable });
  scene.until('metrics', () => text !== null, 5_000);
  return text;
}

function cluster(plan = {}, peers = 3) {
  const scene = createScene(calmPlan(1, peers, plan));
  scene.form();
  return scene;
}

function barePod(scene, name, nodeName, more) {
  const spec = { nodeName, containers: [{ name: 'app', image: 'shoal/app:1', ...more }] };
  accepted(scene.call(1, 'POST', podsPath, { metadata: { name, labels: { app: name } }, spec }), 201);
}

test('a throw in each agent and controller in turn is reported, and disturbs no database', () => {
  const scene = database();
  const [databaseContainer] = containers(scene);
  const term = scene.leader().life.peer.log().term;
  accepted(scene.call(1, 'POST', deploymentsPath, deployment('web', 1)), 201);
  // The simulator has no image store or volume tasks.
  const agents = Object.keys(agentList).filter((name) => !['images', 'volume-tasks', 'csi'].includes(name));
  const units = [...agents.map((name) => `agents/${name}`), 'agents/kubelet pod', ...leaderUnits];
  for (const [turn, unit] of units.entries()) {
    const replicas = 2 - (turn % 2);
    throwIn(scene, `${unit} `, 1_200);
    scale(scene, replicas);
    // This asks every controller for its figures, also those that have nothing to do.
    metrics(scene, 1);
    const name = `${unit.split(' ')[0]} `;
    scene.until(`status to name ${unit}`, () => problems(scene, 3).some((text) => text.startsWith(name)), 15_000, 50);
    scene.pass(1_200);
    scene.until(`${replicas} replicas after ${unit}`, () => readyPods(scene, 'web').length === replicas, 15_000);
    scene.writes(15_000);
    assert.ok(containers(scene).includes(databaseContainer), `${unit}: the database was stopped`);
  }
  assert.is(scene.leader().life.peer.log().term, term, 'there was an election');
  assert.not.match(scene.events(), 'NodeNotReady');
  scene.until('no problem', () => problems(scene, 3).length === 0, 65_000, 500);
});

test('a pod whose actor keeps failing runs on, and can be deleted', () => {
  const scene = cluster();
  barePod(scene, 'bad', 'peer-2', { lifecycle: { preStop: { exec: { command: ['true'] } } } });
  scene.until('the pod', () => readyPods(scene, 'bad').length === 1, 10_000);
  const before = containers(scene);
  throwIn(scene, 'agents/kubelet pod default/bad', 600_000);
  scene.pass(40_000);
  assert.equal(containers(scene), before);
  assert.match(problems(scene, 3)[0], 'agents/kubelet on peer-2 failed at pod default/bad: InjectedFailure');
  assert.match(metrics(scene, 2), /shoal_contained_failures_total\{unit="agents\/kubelet"\} \d/);
  const event = list(state(scene), 'core/events').find(({ reason }) => reason === 'InternalError');
  assert.is(event.involvedObject.name, 'bad');
  assert.is(readiness(scene, 'peer-2').status, 'True');

  barePod(scene, 'good', 'peer-2');
  scene.until('another pod', () => readyPods(scene, 'good').length === 1, 10_000);

  // The world checks that it gets its grace period, which is over already by this node's clock.
  scene.strike({ kind: 'clock-jump', peer: 2, skewMs: 100_000, forMs: 600_000 });
  scene.pass(100);
  accepted(scene.call(1, 'DELETE', `${podsPath}/bad`), 200);
  scene.until('its deletion', () => !scene.pods().some(({ metadata }) => metadata.name === 'bad'), 60_000);
  assert.not(containers(scene).includes(before[0]), 'its container still runs');
});

for (const [role, plan] of [
  ['member', {}],
  ['worker', { workers: 1 }],
]) {
  test(`an agent that keeps failing makes a ${role} NotReady, until it works again`, () => {
    const scene = cluster(plan, 4);
    throwIn(scene, 'agents/services', 40_000, 4);
    scene.until('a problem', () => problems(scene, 1).length > 0, 15_000);
    assert.is(readiness(scene, 'peer-4').status, 'True');
    scene.until('NotReady', () => readiness(scene, 'peer-4').status === 'False', 30_000);
    assert.is(readiness(scene, 'peer-4').message, 'an agent keeps failing: agents/services');
    scene.until('Ready', () => readiness(scene, 'peer-4').status === 'True', 60_000);
  });
}

test('an agent that fails on most nodes makes none NotReady', () => {
  const scene = cluster({ workers: 1 }, 4);
  accepted(scene.call(1, 'POST', deploymentsPath, deployment('web', 4)), 201);
  scene.settle();
  const before = containers(scene);
  for (const peer of [2, 3, 4]) throwIn(scene, 'agents/kubelet', 60_000, peer);
  scene.pass(55_000);
  assert.equal(
    problems(scene, 1).filter((text) => text.startsWith('agents/kubelet failed on peer-2, peer-3, peer-4 ')).length,
    1,
  );
  scene.pass(20_000);
  assert.not.match(
    list(state(scene), 'core/events')
      .map(({ reason }) => reason)
      .join(),
    'NodeNotReady',
  );
  assert.equal(containers(scene), before);
});

test('a peer stops although the agents that it asks first are failing', () => {
  const scene = cluster();
  const { peer } = scene.world.machine(2).life;
  throwIn(scene, 'agents/', 60_000, 2);
  peer.retire();
  scene.until('the stop', () => peer.phase() === 'stopped', 5_000);
});

test.run();
