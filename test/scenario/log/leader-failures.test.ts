// A throw on the leader or in the API costs one object, row or stream, and the object can still be edited and deleted.

import { test } from 'uvu';
import * as assert from 'uvu/assert';
import { get, list } from '../../../cluster/state/query.ts';
import { clusterWithWorkers } from '../workers.ts';
import {
  accepted,
  calmPlan,
  configMap,
  configMapsPath,
  createScene,
  deployment,
  deploymentsPath,
  isReady,
} from '../world.ts';

const podsPath = '/api/v1/namespaces/default/pods';

function cluster(config = {}) {
  const scene = createScene(calmPlan(1, 3), { nodes: [1, 2, 3].map(() => ({ config })) });
  scene.form();
  const leader = scene.leader().number;
  const ready = (app) => scene.pods().filter((pod) => pod.metadata.labels?.app === app && isReady(pod));
  return {
    ...scene,
    at: leader,
    ready,
    state: () => scene.world.checker.history.state,
    inject: (unit) => scene.world.throws.begin({ unit, oneIn: 1 }),
    deploy: (name, replicas) => accepted(scene.call(leader, 'POST', deploymentsPath, deployment(name, replicas)), 201),
    runs: (app, count) => scene.until(`${count} pods of ${app}`, () => ready(app).length === count, 60_000),
  };
}

const barePod = (name) => ({
  metadata: { name, labels: { app: name } },
  spec: { containers: [{ name: 'app', image: 'shoal/app:1' }] },
});

test('a key that always throws is retried with back-off, while the other keys converge', () => {
  const triedAtMs = [];
  let isBroken = true;
  const inject = ({ name, key }) =>
    isBroken &&
    name === 'controllers/deployment' &&
    key === 'apps/deployments/default/bad' &&
    triedAtMs.push(c.nowMs()) > 0;
  const c = cluster({ supervision: { inject } });
  c.deploy('bad', 1);
  c.deploy('good', 2);
  c.runs('good', 2);
  c.pass(100_000);
  assert.is(c.ready('bad').length, 0);
  assert.ok(triedAtMs.length < 30, `${triedAtMs.length} tries`);
  assert.ok(c.nowMs() - triedAtMs.at(-1) < 60_000, 'it is still being retried');
  accepted(c.call(c.at, 'PATCH', `${deploymentsPath}/bad`, { spec: { replicas: 2 } }), 200);
  isBroken = false;
  c.runs('bad', 2);
});

test('a controller finds its keys again after a throw in keysOf', () => {
  const c = cluster();
  c.inject('controllers/replicaset core/pods/');
  c.deploy('web', 2);
  c.runs('web', 2);
  accepted(c.call(c.at, 'DELETE', `${podsPath}/${c.ready('web')[0].metadata.name}`), 200);
  c.runs('web', 2);
});

test('a pod that the scheduler throws on waits alone', () => {
  const c = cluster();
  const heal = c.inject('scheduler core/pods/default/bad');
  for (const name of ['bad', 'good']) accepted(c.call(c.at, 'POST', podsPath, barePod(name)), 201);
  c.runs('good', 1);
  assert.is(c.ready('bad').length, 0);
  heal();
  c.runs('bad', 1);
});

test('the scheduler, a controller and the node lifecycle are rebuilt, and no pod is lost meanwhile', () => {
  const c = cluster();
  c.deploy('calm', 3);
  c.runs('calm', 3);
  const uids = () => c.ready('calm').map(({ metadata }) => metadata.uid);
  const before = uids();
  const units = ['scheduler', 'nodes', 'controllers/replicaset', 'controllers/taint-eviction', 'controllers/fencing'];
  const heals = units.map(c.inject);
  c.deploy('late', 2);
  c.pass(40_000);
  assert.is(list(c.state(), 'apps/replicasets').length, 2, 'the Deployment controller went on');
  assert.is(c.ready('late').length, 0);
  for (const heal of heals) heal();
  c.runs('late', 2);
  assert.equal(uids(), before);
  assert.is(c.leader().number, c.at);
});

test("a node whose actor throws doesn't hide the failure of another", () => {
  const c = cluster();
  const [broken, lost] = [1, 2, 3].filter((number) => number !== c.at);
  const readiness = (number) =>
    get(c.state(), `core/nodes//peer-${number}`).status.conditions.find(({ type }) => type === 'Ready').status;
  c.inject(`nodes core/nodes//peer-${broken}`);
  c.pass(35_000);
  c.strike({ kind: 'crash', peers: [lost], forMs: 3_600_000 });
  c.until('the lost node is marked', () => readiness(lost) === 'Unknown', 20_000);
  assert.is(readiness(broken), 'True');
});

test('status, the dashboard and watches lose one line, row or stream', () => {
  const c = cluster();
  const overview = () => c.call(c.at, 'GET', '/shoal/v1/dashboard/overview');
  function watch(name) {
    const types = [];
    const request = { method: 'GET', path: configMapsPath, query: `watch=1&fieldSelector=metadata.name=${name}` };
    c.world.request(
      c.at,
      { ...request, headers: {}, body: null },
      {
        open() {},
        end: () => types.push('ended'),
        chunk: (text) =>
          types.push(
            ...text
              .trim()
              .split('\n')
              .map((line) => JSON.parse(line))
              .map(({ type, object }) => object.code ?? type),
          ),
      },
    );
    return types;
  }
  for (const name of ['bad', 'good']) accepted(c.call(c.at, 'POST', podsPath, barePod(name)), 201);
  const [bad, good] = [watch('bad'), watch('good')];
  c.pass(1_000);
  ['status', 'dashboard Pod default/bad', 'watches core/configmaps/default/bad'].forEach(c.inject);

  assert.is(c.call(c.at, 'GET', '/shoal/v1/status').object.members.length, 3);
  assert.equal(
    overview().object.workloads.pods.map(({ name }) => name),
    ['good'],
  );
  for (const name of ['bad', 'good']) accepted(c.call(c.at, 'POST', configMapsPath, configMap(name)), 201);
  c.pass(1_000);
  assert.equal(bad, [410, 'ended'], 'a client that resumed could skip the rest of that revision');
  assert.equal(good, ['ADDED']);
  accepted(c.call(c.at, 'DELETE', `${configMapsPath}/bad`), 200);

  const heal = c.inject('api /shoal/v1/dashboard/');
  accepted(overview(), 500);
  heal();
  accepted(overview(), 200);
});

test("a throw in one worker's session leaves its pods running, and the other workers served", () => {
  const c = clusterWithWorkers();
  c.run('old', 4);
  const before = c.running();
  const heal = c.world.throws.begin({ unit: 'workers the session of peer-4', oneIn: 1 });
  c.secret('changed');
  c.run('other', 5);
  c.pass(3_000);
  heal();
  c.run('new', 4);
  assert.ok(before.every((id) => c.running().includes(id)));
});

test('with all paused, no pod is made, nodes are still watched, and every member says why', () => {
  const c = cluster({ paused: ['all'] });
  c.deploy('web', 1);
  c.pass(5_000);
  assert.is(list(c.state(), 'apps/replicasets').length, 0);
  const other = (c.at % 3) + 1;
  const problem = c.call(other, 'GET', '/shoal/v1/status').object.problems.find(({ reason }) => reason === 'Paused');
  assert.match(problem.message, `The leader, peer-${c.at}, has paused the scheduler and all workload controllers.`);
  c.strike({ kind: 'crash', peers: [other], forMs: 3_600_000 });
  c.until('a taint', () => get(c.state(), `core/nodes//peer-${other}`).spec.taints !== undefined, 20_000);
});

test('a throw while an entry is applied stops the peer, and names the entry and its keys', () => {
  const c = cluster();
  const prototype = Object.getPrototypeOf(c.state().objects);
  const { get: original } = prototype;
  prototype.get = function (key) {
    if (key === 'core/configmaps/default/fatal' && new Error().stack.includes('state/apply.ts'))
      throw new TypeError('oops');
    return original.call(this, key);
  };
  try {
    const message = /can't apply entry \d+ of term \d+ \(core\/configmaps\/default\/fatal\): TypeError: oops/;
    assert.throws(
      () => c.call(c.at, 'POST', configMapsPath, configMap('fatal')),
      (error) => message.test(error.message),
    );
  } finally {
    prototype.get = original;
  }
});

test.run();
