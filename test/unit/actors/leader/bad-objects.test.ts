// Malformed objects, written past the API's validation, make the leader's code throw for real.

import { test } from 'uvu';
import * as assert from 'uvu/assert';
import { createFailureLog } from '../../../../actors/core/failures.ts';
import { createRecorder } from '../../../../actors/core/recorder.ts';
import { createController, nothing } from '../../../../actors/leader/controllers/controller.ts';
import { describeEntry, fatal } from '../../../../actors/member/replication/fatal.ts';
import { get } from '../../../../cluster/state/query.ts';
import { encodeCommand } from '../../../../cluster/wire.ts';
import { createInterests } from '../../../../cluster/workers/interests.ts';
import { sharedLines } from '../../../../cluster/workers/shared-set.ts';
import { addNode, createWorld } from './leader-world.ts';

function supervisedWorld() {
  const world = createWorld();
  const failures = createFailureLog({ nowMs: world.nowMs, trace() {}, failed() {} });
  Object.assign(world.services, { failures });
  function put(resource, kind, name, fields) {
    const namespace = ['Node', 'Namespace', 'PersistentVolume'].includes(kind) ? undefined : 'default';
    const metadata = { name, ...(namespace && { namespace }), uid: name, creationTimestamp: '2026-11-24T08:00:00Z' };
    const key = `${resource}/${namespace ?? ''}/${name}`;
    const outcome = world.write([{ op: 'create', key, object: { apiVersion: 'v1', kind, metadata, ...fields } }]);
    assert.ok(outcome.ok, JSON.stringify(outcome));
  }
  put('core/namespaces', 'Namespace', 'default', {});
  return {
    world,
    put,
    pod: (name, cpu, spec = {}) =>
      put('core/pods', 'Pod', name, {
        spec: { containers: [{ name: 'c', resources: { requests: { cpu } } }], ...spec },
      }),
    nodeOf: (name) => get(world.state, `core/pods/default/${name}`).spec.nodeName,
    failed: (unit) =>
      failures
        .current()
        .filter(({ name }) => name === unit)
        .map(({ key }) => key),
  };
}

const badAffinity = { affinity: { podAffinity: { requiredDuringSchedulingIgnoredDuringExecution: 7 } } };

test("a bad pod or node doesn't keep the scheduler from starting, and the pod still uses its resources", () => {
  const { world, put, pod, nodeOf, failed } = supervisedWorld();
  addNode(world, 1, { cpu: '4' });
  world.lead();
  world.run(1_000);
  put('core/nodes', 'Node', 'bad', { spec: { taints: 7 } });
  pod('placed', '3', { nodeName: 'peer-1', ...badAffinity });
  pod('waiting', '1m', badAffinity);
  world.lead();
  pod('large', '2');
  pod('small', '1');
  world.run(120_000);
  assert.is(nodeOf('small'), 'peer-1');
  assert.is(nodeOf('large'), undefined, 'the bad pod leaves no room');
  assert.equal(failed('scheduler').sort(), [
    'core/nodes//bad',
    'core/pods/default/placed',
    'core/pods/default/waiting',
  ]);

  world.write([{ op: 'delete', key: 'core/pods/default/placed' }]);
  world.run(70_000);
  assert.is(nodeOf('large'), 'peer-1');
  assert.not(failed('scheduler').includes('core/pods/default/placed'));
});

test('controllers with one key serve others at once, beside objects that throw or whose writes are refused', () => {
  const { world, put, failed } = supervisedWorld();
  const stored = (key) => get(world.state, `core/${key}`);
  const size = { storage: '1Gi' };
  const balancer = (name, port, status) =>
    put('core/services', 'Service', name, {
      spec: { type: 'LoadBalancer', externalTrafficPolicy: 'Local', ports: [{ port, protocol: 'TCP' }] },
      status,
    });
  const claim = (name, accessModes = ['ReadWriteOnce']) =>
    put('core/persistentvolumeclaims', 'PersistentVolumeClaim', name, {
      spec: { accessModes, storageClassName: '', resources: { requests: size } },
    });
  addNode(world, 1, { cpu: '4' });
  put('core/persistentvolumes', 'PersistentVolume', 'disk', {
    spec: { accessModes: ['ReadWriteOnce'], capacity: size },
  });
  put('core/persistentvolumes', 'PersistentVolume', 'bad', { spec: { accessModes: 7, capacity: size } });
  balancer('bad', 81, { conditions: 7 });
  balancer('denied', 82);
  claim('bad', 7);
  claim('denied');
  let refusals = 0;
  world.refuse = (ops) =>
    ops.some(({ key }) => key.endsWith('/denied')) && ++refusals
      ? { ok: false, refusal: { reason: 'Forbidden', message: 'no' } }
      : null;
  world.lead();
  world.run(120_000);
  assert.ok(refusals < 100, `${refusals} tries`);
  balancer('good', 83);
  claim('good');
  world.run(500);
  assert.ok(stored('services/default/good').status.conditions.length > 0);
  assert.ok(stored('services/default/good').spec.healthCheckNodePort);
  assert.is(stored('persistentvolumeclaims/default/good').spec.volumeName, 'disk');
  assert.equal(failed('controllers/load-balancer'), ['core/services/default/bad']);
  assert.equal(failed('controllers/volume-matching').sort(), [
    'core/persistentvolumeclaims/default/bad',
    'core/persistentvolumes//bad',
  ]);
  world.refuse = null;
  world.run(31_000);
  assert.ok(stored('services/default/denied').spec.healthCheckNodePort);
});

function runController(world, definition) {
  const keysOf = (_, { key }) => (key.startsWith('core/configmaps/') ? [key] : []);
  const whole = { name: 'test', component: 'test', keysOf, ...definition };
  createController(world.services, 1, createRecorder(world.services, 'test'), whole);
  world.run(5_000);
}

test('a controller whose allKeys throws still finds its keys', () => {
  const { world, put, failed } = supervisedWorld();
  for (const name of ['a', 'b']) put('core/configmaps', 'ConfigMap', name, {});
  const seen = new Set();
  runController(world, { allKeys: () => assert.unreachable(), reconcile: (_, key) => (seen.add(key), nothing) });
  assert.equal([...seen], ['core/configmaps/default/a', 'core/configmaps/default/b']);
  assert.equal(failed('controllers/test'), ['its list of keys']);
});

test("a write that throws on its way to the log fails its key, and only that key's memory is dropped", () => {
  const { world, failed } = supervisedWorld();
  const forgotten = new Set();
  runController(world, {
    allKeys: () => ['test/bad', 'test/good'],
    reconcile: (_, key) => (key === 'test/bad' ? { steps: [{ ops: [null] }] } : nothing),
    forget: (key) => forgotten.add(key),
  });
  assert.equal([...forgotten], ['test/bad']);
  assert.equal(failed('controllers/test'), ['test/bad']);
});

test("workers get the other objects, and don't lose a bad pod of their own", () => {
  const { world, put, pod } = supervisedWorld();
  addNode(world, 1);
  put('core/nodes', 'Node', 'bad', { status: { addresses: 7 } });
  pod('bad', '1', { nodeName: 'peer-1', initContainers: 7 });
  const failed = [];
  const note = (key) => failed.push(key);
  const nodes = [...sharedLines(world.state, note)].map(([key]) => key).filter((key) => key.startsWith('core/nodes/'));
  assert.equal(nodes, ['core/nodes//peer-1']);
  assert.ok(createInterests(world.state, note).follow(world.state, 'peer-1').get('core/pods/default/bad'));
  assert.equal(failed, ['core/nodes//bad', 'core/pods/default/bad']);
});

test('a failure to apply an entry names it, and is never contained', () => {
  const { failures } = supervisedWorld().world.services;
  const ops = [{ op: 'delete', key: 'core/pods/default/web' }];
  const data = encodeCommand({ id: { origin: 'a', incarnation: 1, sequence: 1 }, ops });
  const error = fatal(describeEntry({ index: 12, term: 3, kind: 'command', data }), new TypeError('oops'));
  assert.throws(
    () => failures.report({ name: 'scheduler' }, fatal('the replicated log failed', error)),
    ({ message }) => message === 'entry 12 of term 3 (core/pods/default/web): TypeError: oops',
  );
});

test("a batch that loses a race doesn't slow down the others, and backs off once it is alone", () => {
  const { world, put } = supervisedWorld();
  const names = Array.from({ length: 30 }, (_, at) => `c${at}`);
  for (const name of [...names, 'busy']) put('core/configmaps', 'ConfigMap', name, {});
  const batch = (name, expect) => ({
    independent: true,
    ops: [{ op: 'delete', key: `core/configmaps/default/${name}`, expect }],
  });
  let rounds = 0;
  function reconcile() {
    rounds += 1;
    return { steps: [batch('busy', { revision: 1 }), ...names.splice(0, 1).map((name) => batch(name))] };
  }
  createController(world.services, 1, createRecorder(world.services, 'test'), {
    name: 'test',
    keysOf: () => [],
    allKeys: () => ['all'],
    reconcile,
  });
  world.run(10_000);
  assert.equal(names, []);
  assert.ok(rounds < 45, `${rounds} rounds`);
});

test.run();
