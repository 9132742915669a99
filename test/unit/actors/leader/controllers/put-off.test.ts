// Which writes wait in a backlog, and when they come back.

import { test } from 'uvu';
import * as assert from 'uvu/assert';
import { withBacklogMeter } from '../../../../../actors/leader/backlog.ts';
import { createController } from '../../../../../actors/leader/controllers/controller.ts';
import { countBudget } from '../../../../../actors/leader/controllers/disruption.ts';
import { gather } from '../../../../../actors/leader/controllers/endpoints/endpoints.ts';
import { reconcileSlices } from '../../../../../actors/leader/controllers/endpoints/endpointslice.ts';
import { reconcileReplicaSet } from '../../../../../actors/leader/controllers/replicaset.ts';
import { createEvictionGate } from '../../../../../actors/leader/node/eviction-gate.ts';
import { limits } from '../../../../../cluster/limits.ts';
import {
  createOp,
  deleteOp,
  keyOf,
  newborn,
  ownerReference,
  resources,
  updateOp,
} from '../../../../../cluster/objects/objects.ts';
import { get, list } from '../../../../../cluster/state/query.ts';
import { createAll, createWorld } from '../leader-world.ts';

const { putOffMs, putOffTickMs, putOffPerBusyTick, putOffPerCalmTick } = limits;
const context = { nowWallMs: 0, newUid: () => 'uid', suffix: () => 'abcde', refusal: null };

/** A controller that has a namespace to create for each of its keys, which can wait. */
function waitingController(count, more = {}) {
  const world = createWorld();
  const keys = Array.from({ length: count }, (_, at) => `core/namespaces//later-${at}`);
  const run = { world, keys, isBacklogged: true, plans: 0 };
  function reconcile(state, key) {
    run.plans += 1;
    const namespace = { apiVersion: 'v1', kind: 'Namespace', metadata: { name: key.split('/').at(-1) } };
    const ops = [createOp(resources.namespaces, newborn(namespace, { uid: key, nowWallMs: 0 }))];
    return get(state, key) === null ? { steps: [{ ops }], canWait: true, ...more } : { steps: [] };
  }
  const services = {
    ...world.services,
    isBacklogged: () => run.isBacklogged,
    submit: (ops, _, done) => done(world.write(ops)),
  };
  const definition = { name: 'later', component: 'later', keysOf: () => [], allKeys: () => keys, reconcile };
  createController(services, 1, { event() {} }, definition);
  return Object.assign(run, { written: () => keys.filter((key) => get(world.state, key) !== null) });
}

test('keys cost nothing while they wait, and then trickle through a lasting backlog, oldest first', () => {
  const run = waitingController(200);
  run.world.run(putOffMs - 1);
  assert.equal([run.plans, run.written()], [200, []]);
  run.world.run(10 * putOffTickMs);
  assert.equal(run.written(), run.keys.slice(0, 10 * putOffPerBusyTick));
});

test('after a backlog, all keys come back, a part in each tick', () => {
  const run = waitingController(200);
  run.world.run(putOffTickMs / 2);
  run.isBacklogged = false;
  run.world.run(putOffTickMs);
  assert.is(run.written().length, putOffPerCalmTick);
  run.world.run(6 * putOffTickMs);
  assert.equal(run.written(), run.keys);
});

test("a waiting key's own timer still fires", () => {
  const run = waitingController(1, { requeueAfterMs: 1_000 });
  run.world.run(3_500);
  assert.equal([run.plans, run.written()], [4, []]);
});

test('evictions that wait at the gate are a backlog, but not one that slows the gate', () => {
  const world = createWorld();
  const services = withBacklogMeter(world.services);
  const gate = createEvictionGate(services);
  let evicted = 0;
  function ask(number) {
    if (
      gate.admits(
        `pod/${number}`,
        () => 0,
        () => ask(number),
      )
    )
      evicted += 1;
  }
  for (let number = 0; number < 2_000; number++) ask(number);
  world.run(1_000);
  assert.equal([services.isBacklogged(), services.isBacklogged(0)], [true, false]);
  world.run(7_000 + limits.backlogMemoryMs);
  assert.equal([evicted, services.isBacklogged()], [2_000, false]);
});

/** Whether the slices, the Endpoints and the budget can wait when pods that were `before` become `after`. */
function whatCanWait(before, after) {
  const world = createWorld();
  const metadata = { name: 'web' };
  const labels = { app: 'web' };
  createAll(world, [
    { apiVersion: 'v1', kind: 'Namespace', metadata: { name: 'default' } },
    { apiVersion: 'v1', kind: 'Service', metadata, spec: { selector: labels, ports: [{ port: 80 }] } },
    {
      apiVersion: 'policy/v1',
      kind: 'PodDisruptionBudget',
      metadata,
      spec: { selector: { matchLabels: labels }, minAvailable: 2 },
    },
  ]);
  function become(readiness) {
    for (const pod of list(world.state, resources.pods).slice(readiness.length))
      world.write([deleteOp(resources.pods, pod)]);
    for (const [at, ready] of readiness.entries()) {
      const status = {
        phase: 'Running',
        podIP: `10.244.0.${at + 2}`,
        conditions: [{ type: 'Ready', status: ready ? 'True' : 'False' }],
      };
      const pod = list(world.state, resources.pods)[at];
      const spec = { containers: [{ name: 'main', image: 'example/web:1' }] };
      if (pod === undefined)
        createAll(world, [{ apiVersion: 'v1', kind: 'Pod', metadata: { name: `web-${at}`, labels }, spec, status }]);
      else world.write([updateOp(resources.pods, pod, { ...pod, status })]);
    }
    const controllers = [
      [resources.services, reconcileSlices],
      [resources.services, gather],
      [resources.podDisruptionBudgets, countBudget],
    ];
    return controllers.map(([resource, reconcile]) => {
      const { steps, canWait } = reconcile(
        world.state,
        keyOf(resource, { metadata: { ...metadata, namespace: 'default' } }),
        context,
      );
      for (const { ops } of steps) assert.ok(world.write(ops).ok);
      if (steps.length === 0) return 'same';
      return canWait === true ? 'waits' : 'now';
    });
  }
  assert.equal(become(before), ['now', 'now', 'now']);
  return become(after).join(' ');
}

test('no write waits that takes traffic off a pod, ends an outage or tightens a budget', () => {
  assert.is(whatCanWait([1, 1, 1], [1, 1, 0]), 'now now now');
  assert.is(whatCanWait([1, 1, 1], [1, 1]), 'now now now');
  assert.is(whatCanWait([1, 1], [1, 0]), 'now now now', 'the budget is no longer met, so unready pods must stay');
  assert.is(whatCanWait([0, 0], [1, 0]), 'now now waits');
  assert.is(whatCanWait([0], [0, 0]), 'now now waits', 'a Service may fall back on unready pods');
});

test('pods that get no traffic can wait, and only the slices need a further ready one at once', () => {
  assert.is(whatCanWait([1, 1], [1, 1, 0]), 'waits waits waits');
  assert.is(whatCanWait([1, 1, 0], [1, 1]), 'waits waits waits');
  assert.is(whatCanWait([1, 1, 0], [1, 1, 1]), 'now waits waits');
});

/** Whether the status of a ReplicaSet with a lost pod can wait, if its Deployment's progress has this reason. */
function canStatusWait(reason) {
  const world = createWorld();
  const labels = { app: 'web' };
  const template = { metadata: { labels }, spec: { containers: [{ name: 'main', image: 'example/web:1' }] } };
  const workload = { apiVersion: 'apps/v1', spec: { replicas: 1, selector: { matchLabels: labels }, template } };
  const below = (resource) => ({
    name: 'web',
    labels,
    ownerReferences: list(world.state, resource).map(ownerReference),
  });
  const progress = { conditions: [{ type: 'Progressing', status: 'True', reason }] };
  const lost = { phase: 'Running', conditions: [{ type: 'Ready', status: 'False', reason: 'NodeNotReady' }] };
  createAll(world, [
    { apiVersion: 'v1', kind: 'Namespace', metadata: { name: 'default' } },
    { ...workload, kind: 'Deployment', metadata: { name: 'web' }, status: progress },
  ]);
  const status = { observedGeneration: 1, replicas: 1, readyReplicas: 1 };
  createAll(world, [{ ...workload, kind: 'ReplicaSet', metadata: below(resources.deployments), status }]);
  createAll(world, [
    { ...template, apiVersion: 'v1', kind: 'Pod', metadata: below(resources.replicaSets), status: lost },
  ]);
  const [set] = list(world.state, resources.replicaSets);
  const { steps, canWait } = reconcileReplicaSet(world.state, keyOf(resources.replicaSets, set), context);
  assert.is(steps.length, 1);
  return canWait;
}

test("a ReplicaSet's status doesn't wait while a rollout depends on it", () => {
  assert.equal(['NewReplicaSetAvailable', 'ReplicaSetUpdated'].map(canStatusWait), [true, false]);
});

test.run();
