// Tests when a rollout starts a dependent service, which services it skips, and which restart along with a dependency.

import { test } from 'uvu';
import * as assert from 'uvu/assert';
import { withIncidentalsOf } from '../../../../../runtime/admin/deploy/changes/incidentals.ts';
import { followersOf } from '../../../../../runtime/admin/deploy/changes/restarts.ts';
import { rollOut } from '../../../../../runtime/admin/deploy/rollout/rollout.ts';
import { objectsOf, translate } from '../../../../../runtime/admin/deploy/translate/translate.ts';

const surroundings = { imageOf: () => 'app:1', directory: '/shop', claims: new Map(), headless: new Map() };
const planOf = (services) => translate({ name: 'shop', services }, surroundings).plan;
const needs = (name, restart) => ({ depends_on: { [name]: { condition: 'service_started', restart } } });
const status = {
  replicas: 1,
  updatedReplicas: 1,
  availableReplicas: 1,
  conditions: [{ type: 'Complete', status: 'True' }],
};

/**
 * Runs a rollout and returns its events. New pods are available at once; web's old pod disappears after three polls.
 */
async function eventsOf(services, changed) {
  const plan = planOf(services);
  const installed = objectsOf(plan).map((object) => ({ ...object, status }));
  const ownerReferences = [{ kind: 'ReplicaSet', name: 'web-1', controller: true }];
  const oldPod = { metadata: { deletionTimestamp: 'now', ownerReferences }, spec: {} };
  const events = [];
  let looks = 0;
  const client = {
    get: async () => null,
    delete: async () => undefined,
    async list({ kind }) {
      if (kind === 'Deployment' && ++looks === 4) events.push('the old pod ends');
      return { items: kind === 'Pod' && looks < 4 ? [oldPod] : installed.filter((each) => each.kind === kind) };
    },
    async apply(object) {
      events.push(`${object.kind} ${object.metadata.name}`);
      return object;
    },
  };
  const unchanged = objectsOf(plan).filter(
    ({ kind, metadata }) => kind === 'Service' || !changed.includes(metadata.name),
  );
  const options = { installed, pods: [], unchanged, forced: [], stopFirst: new Map(), growing: [], timeoutMs: 60_000 };
  assert.is(await rollOut(changed.length > 0 ? client : {}, plan, { ...options, step() {}, done() {} }), null);
  return events;
}

test("a service starts while its dependency's old pod is terminating, but a one-off Job waits for that pod to end, even if the dependency is indirect", async () => {
  const services = { db: {}, web: needs('db'), worker: needs('web'), task: { ...needs('worker'), restart: 'no' } };
  assert.equal(await eventsOf(services, ['web', 'worker', 'task']), [
    'Deployment web',
    'Deployment worker',
    'the old pod ends',
    'Job task',
  ]);
});

test('the rollout of an unchanged project that is ready makes no request', async () => {
  assert.equal(await eventsOf({ web: {}, worker: needs('web') }, []), []);
});

test('a Deployment with a postStart sleep gets no minReadySeconds, but an unchanged running Deployment keeps its value', () => {
  const plan = planOf({ worker: {}, web: { expose: ['80'] }, hooked: { post_start: [{ command: ['true'] }] } });
  assert.equal(
    plan.units.map(({ workload }) => workload.spec.minReadySeconds),
    [undefined, 3, 3],
  );
  const { workload } = plan.units[0];
  const live = { ...workload, spec: { ...workload.spec, minReadySeconds: 3 } };
  assert.equal(withIncidentalsOf(live, workload, plan, { installed: [] }), live);
});

function followers(db, { restarting = [], wasUnfinished = false, change = { command: ['new'] } } = {}) {
  const others = { web: needs('db', true), report: needs('db'), proxy: needs('web', true) };
  const earlier = planOf({ db, ...others });
  const plan = planOf({ db: { ...db, ...change }, ...others });
  const situation = {
    plan,
    whole: plan,
    before: earlier.units,
    installed: objectsOf(earlier),
    restarting: new Set(restarting),
  };
  return followersOf(situation, wasUnfinished).map(({ workload }) => workload);
}

test('updating a service restarts its direct dependents that have `restart: true`', () => {
  assert.equal(followers({}, { restarting: ['db'] }), ['web']);
  assert.equal(followers({}, { change: {} }), []);
});

test('dependents also restart if an interrupted deployment has already updated their dependency', () => {
  assert.equal(followers({}, { wasUnfinished: true }), ['web']);
  assert.equal(followers({}, { wasUnfinished: true, change: {} }), []);
});

test('a one-off service restarts its dependents only if it has changed', () => {
  assert.equal(followers({ restart: 'no' }), ['web']);
  assert.equal(followers({ restart: 'no' }, { change: {} }), []);
});

test.run();
