// Tests what a failed deployment may undo by itself.

import { test } from 'uvu';
import * as assert from 'uvu/assert';
import { fencedReason } from '../../../../../cluster/objects/records/nodes/fencing.ts';
import { entrancesOf } from '../../../../../runtime/admin/deploy/rollout/entrances.ts';
import {
  clusterFaultIn,
  decide,
  policyOf,
  startedIn,
  startingIn,
  volumeFaultIn,
} from '../../../../../runtime/admin/deploy/rollout/failure-policy.ts';

function unit(name, image, { claim, needs, site } = {}) {
  const volumes = claim ? [{ persistentVolumeClaim: { claimName: claim } }] : [];
  const spec = { template: { spec: { containers: [{ image }], volumes } } };
  const workload = { kind: 'Deployment', metadata: { name }, spec };
  return { name, workload, network: site ? [{ kind: 'Ingress' }] : [], after: needs ? [{ name: needs }] : [] };
}

function pod(
  service,
  image,
  { uid = service, ready = true, container = { ready, state: { running: {} } }, more = [] } = {},
) {
  const ownerReferences = [{ kind: 'ReplicaSet', name: `${service}-1`, uid: `${service} ${image}`, controller: true }];
  const conditions = [{ type: 'Ready', status: ready ? 'True' : 'False' }, ...more];
  return {
    metadata: { name: uid, uid, ownerReferences },
    spec: { nodeName: 'a', containers: [{ image }] },
    status: { phase: 'Running', conditions, containerStatuses: [container] },
  };
}

test('only its own key lets data go back', () => {
  const automatic = { 'x-shoal': { data_rollback: 'automatic' } };
  assert.equal(
    [policyOf({}, [{}], false), policyOf({}, [{}], true), policyOf({}, [{}, { rollsBack: true }], false)],
    ['nothing', 'services', 'services'],
  );
  assert.is(policyOf({ 'x-shoal': { data_rollback: 'manual' } }, [{ rollsBack: true }], true), 'services');
  assert.is(policyOf(automatic, [{}], false), 'data');
});

test('data goes back only if a changed container has started, and nothing else can explain the failure', () => {
  const migrated = { policy: 'data', reached: ['web'], started: ['web'], starting: [], earlier: [], verdict: 'failed' };
  const undo = (change) => decide({ ...migrated, ...change }).undo;
  assert.equal([undo({}), undo({ verdict: null }), undo({ verdict: 'unready' })], ['data', 'data', 'data']);
  assert.equal([undo({ started: [] }), undo({ started: [], policy: 'services' })], ['services', 'services']);
  assert.is(undo({ reached: [], started: [], clusterFault: 'a lost node' }), 'services');
  for (const change of [
    { policy: 'services' },
    { earlier: ['migrate'] },
    { earlier: ['migrate'], reached: [], started: [] },
    { clusterFault: 'a lost node' },
    { clusterFault: 'a lost node', started: [] },
    { verdict: 'waiting' },
    { verdict: 'stuck' },
    { kind: 'stalled' },
    { kind: 'late' },
  ])
    assert.is(undo(change), 'nothing', JSON.stringify(change));
});

test('a container counts as started once its program has run', () => {
  const started = (container, image = '2') => startedIn([unit('web', '2')], [pod('web', image, { container })]).length;
  assert.is(started({ state: { running: {} } }), 1);
  assert.is(started({ state: { waiting: {} }, lastState: { terminated: { reason: 'Error' } } }), 1);
  assert.is(started({ state: { running: {} } }, '1'), 0);
  assert.is(started({ state: { waiting: { reason: 'ErrImagePull' } } }), 0);
  assert.is(started({ state: { waiting: {} }, lastState: { terminated: { reason: 'StartError' } } }), 0);
});

test('users reach a project through its sites, or without any, through all but its unchanged backends', () => {
  const names = (...args) => entrancesOf(...args).map(({ name }) => name);
  const db = unit('db', 'db', { claim: 'data' });
  const worker = unit('worker', '1', { needs: 'db' });
  const sites = [unit('web', '1', { needs: 'db', site: true }), unit('docs', 'docs', { site: true })];
  assert.equal(names([db, worker, ...sites]), ['web', 'docs']);
  assert.equal(names([db, worker, unit('mailer', '1', { needs: 'worker' })]), ['worker', 'mailer']);
  assert.equal(names([db, worker], ['db']), ['db', 'worker']);
});

test("the cluster's faults show in the pods, also to a user who may not list the nodes", () => {
  const db = pod('db', 'db');
  const before = [db, pod('web', '1')];
  const crashing = pod('web', '2', { uid: 'new', ready: false });
  const faultOf = (other, nodes = null) => clusterFaultIn(before, [other, crashing], nodes);
  const node = (status) => [{ metadata: { name: 'a' }, status: { conditions: [{ type: 'Ready', status }] } }];
  assert.equal([faultOf(db), faultOf(db, node('True'))], [undefined, undefined]);
  assert.match(faultOf(db, node('Unknown')), 'the node a');
  assert.match(faultOf(pod('db', 'db', { ready: false, container: { ready: true } })), 'the node a');
  assert.match(faultOf(pod('db', 'db', { uid: 'moved' })), 'was replaced');
  const fenced = pod('db', 'db', {
    container: { ready: true, restartCount: 1, lastState: { terminated: { reason: fencedReason } } },
  });
  assert.match(faultOf(fenced), 'was fenced');
  assert.is(clusterFaultIn([fenced], [fenced], null), undefined, 'before this deployment');
  assert.match(faultOf(pod('db', 'db', { more: [{ type: 'DisruptionTarget', status: 'True' }] })), 'was evicted');
});

test('nothing is rolled back while a migration may start at any moment', () => {
  const waiting = (reason) => [pod('web', 'web:2', { container: { state: { waiting: { reason } } } })];
  const facts = { policy: 'data', reached: ['web'], started: [], earlier: [], verdict: 'failed' };
  const undo = (reason) => decide({ ...facts, starting: startingIn([unit('web', 'web:2')], waiting(reason)) }).undo;
  assert.equal([undo('ContainerCreating'), undo('ImagePullBackOff')], ['nothing', 'services']);
});

test("a project's volume that takes no writes is a fault of the cluster", () => {
  const faultOf = (claim, health) => volumeFaultIn([{ claim, health }], 'shop');
  assert.is(faultOf('shop/data', 'Blocked'), 'the volume shop/data is blocked');
  assert.equal([faultOf('shop/data', 'Degraded'), faultOf('shop-2/data', 'Blocked')], [undefined, undefined]);
});

test.run();
