// A host that shuts down stops its pods in order, and brings back those that can't be replaced.

import { test } from 'uvu';
import * as assert from 'uvu/assert';
import { accepted, calmPlan, createScene, deployment, deploymentsPath, isReady } from '../world.ts';

const podsPath = '/api/v1/namespaces/default/pods';

/** Three peers with a Deployment, and bare pods on the leader that sleep in their preStop hooks. */
function cluster(hookSeconds, replicas) {
  const scene = createScene(calmPlan(1, 3));
  scene.form();
  const host = scene.leader();
  accepted(scene.call(1, 'POST', deploymentsPath, deployment('web', replicas)), 201);
  const containers = [
    { name: 'app', image: 'shoal/app:1', lifecycle: { preStop: { sleep: { seconds: hookSeconds } } } },
  ];
  const kinds = { bare: {}, once: { restartPolicy: 'Never' }, critical: { priorityClassName: 'system-node-critical' } };
  const create = (name, spec) =>
    accepted(
      scene.call(1, 'POST', podsPath, { metadata: { name }, spec: { nodeName: host.name, containers, ...spec } }),
      201,
    );
  for (const [name, spec] of Object.entries(kinds)) create(name, spec);
  scene.until('all pods are ready', () => scene.pods().filter(isReady).length === 3 + replicas, 60_000);
  const pod = (name) => scene.pods().find(({ metadata }) => metadata.name === name);
  const runs = (name) => pod(name).status.containerStatuses?.[0].state.running !== undefined;
  return { scene, host, pod, runs, create };
}

test('pods run their hooks, critical ones stop last, replicas move, and bare pods survive the reboot', () => {
  const { scene, host, pod, runs, create } = cluster(10, 3);
  host.life.peer.shutDown({ ordinaryMs: 60_000, criticalMs: 30_000 });
  create('late', {});
  scene.pass(8_000);
  const node = scene.call(1, 'GET', `/api/v1/nodes/${host.name}`).object;
  const { status, message } = node.status.conditions.find(({ type }) => type === 'Ready');
  assert.equal([status, message], ['False', 'node is shutting down']);
  assert.ok(runs('bare') && !isReady(pod('bare')), 'it leaves its Services while its hook runs');

  scene.until('the ordinary pods stop', () => !runs('bare') && !runs('once'), 30_000);
  scene.pass(8_000);
  assert.equal([runs('critical'), runs('bare'), runs('late')], [true, false, false]);
  scene.until('the peer stops', () => host.life === null, 30_000);
  scene.until('another peer leads without an election timeout', () => scene.leader() !== null, 100);
  assert.not.ok(runs('critical'));
  assert.equal([pod('once').status.phase, pod('once').status.reason], ['Failed', 'Terminated']);
  assert.ok(pod('once').status.conditions.some(({ type }) => type === 'DisruptionTarget'));
  assert.is(scene.pods().filter((each) => isReady(each) && each.spec.nodeName !== host.name).length, 3);

  scene.world.crash(host.number, true);
  scene.strike({ kind: 'power', peers: [host.number], forMs: 60_000 });
  scene.until('the bare pods are back', () => ['bare', 'critical', 'late'].map(pod).every(isReady), 120_000);
  assert.is(pod('bare').status.containerStatuses[0].restartCount, 1);
});

for (const fault of ['none', 'no quorum', 'no runtime']) {
  test(`slow pods don't hold up the host (fault: ${fault})`, () => {
    const { scene, host, runs } = cluster(29, 0);
    const others = [1, 2, 3].filter((number) => number !== host.number);
    if (fault === 'no quorum') scene.strike({ kind: 'power', peers: others, forMs: 60_000 });
    if (fault === 'no runtime') scene.strike({ kind: 'runtime-down', peer: host.number, forMs: 60_000 });
    host.life.peer.shutDown({ ordinaryMs: 4_000, criticalMs: 2_000 });
    assert.ok(scene.until('the peer stops', () => host.life === null, 22_000) >= 6_000);
    if (fault === 'none') assert.equal(['bare', 'once', 'critical'].filter(runs), []);
  });
}

test.run();
