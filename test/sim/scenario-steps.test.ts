// The steps of a scenario, and faults that hit a pod.

import { test } from 'uvu';
import * as assert from 'uvu/assert';
import { createRandom } from '../../cluster/random.ts';
import { runScenario, scenarioText } from '../../sim/index.ts';
import { parsePodTarget } from '../../sim/scenario/file/pod-target.ts';
import { parseWaitGoal } from '../../sim/scenario/file/wait.ts';
import { workload } from './manifests.ts';

const web = { apiVersion: 'apps/v1', kind: 'Deployment' },
  pods = { apiVersion: 'v1', kind: 'Pod' };
const settings = {
  apiVersion: 'v1',
  kind: 'ConfigMap',
  metadata: { name: 'settings', finalizers: ['example.com/keep'] },
};
const run = (changes, options) =>
  runScenario({ duration: '20s', nodes: [{}], manifests: [workload('web', 2), settings], ...changes }, options);
const failures = ({ expectations }) =>
  expectations.filter(({ passed }) => !passed).map((each) => `${each.expected}: ${each.actual}`);
const mistake = (changes) =>
  run(changes).then(
    () => 'accepted',
    ({ message }) => message,
  );

test('steps follow one another: patch, wait, delete and create again', async () => {
  const seen = [];
  const note = (cluster) => {
    const [deployment] = cluster.list(web);
    const now =
      deployment === undefined ? 'none' : `${deployment.status?.readyReplicas ?? 0}/${deployment.spec.replicas}`;
    if (seen.at(-1) !== now) seen.push(now);
  };
  const result = await run(
    {
      changes: [
        { patch: [{ ...web, metadata: { name: 'web' }, spec: { replicas: 3 } }] },
        { wait: { ...web, name: 'web', for: 'jsonpath={.status.readyReplicas}=3' } },
        { delete: [workload('web', 2)] },
        { wait: { ...pods, selector: 'app=web', for: 'delete' } },
        { apply: [workload('web', 1)] },
        { wait: { ...pods, for: 'condition=ready' }, timeout: '10s' },
      ],
    },
    { always: { note } },
  );
  assert.ok(result.passed, scenarioText(result));
  assert.equal(result.warnings, []);
  assert.match(seen.join(' '), /2\/2 2\/3 3\/3 none 0\/1 1\/1$/);
});

test('a deletion lasts until the finalizers are gone, and a patch of a custom resource reaches its status', async () => {
  const backup = { apiVersion: 'example.com/v1', kind: 'Backup' };
  const result = await run({
    manifests: [settings, 'examples/controller/crd.yaml', 'examples/controller/backups.yaml'],
    changes: [
      { at: '1s', delete: [settings] },
      { patch: [{ ...backup, metadata: { name: 'orders' }, status: { job: 'by-hand' } }] },
      { wait: { ...backup, name: 'orders', for: "jsonpath='{.status.job}'=by-hand" } },
      { at: '5s', patch: [{ ...settings, metadata: { name: 'settings', finalizers: null } }] },
    ],
    expect: [{ objects: { apiVersion: 'v1', kind: 'ConfigMap', namespace: 'default' }, finally: 0 }],
  });
  assert.equal([failures(result), result.warnings], [[], []]);
});

test('a step that cannot finish fails the run and says why, and those after it are skipped', async () => {
  const result = await run({
    changes: [
      { delete: [settings] },
      { kill: 'pod app=web' },
      { at: '1s', wait: { ...web, name: 'web', for: 'condition=Available=False' }, timeout: '2s' },
      { at: '1s', patch: [{ ...web, metadata: { name: 'wbe' } }] },
      { at: '1s', delete: [{ ...web, metadata: { name: 'wbe' } }] },
      { at: '1s', crash: 'pod shop/web-0' },
    ],
  });
  assert.equal(failures(result), [
    'step 1, delete ConfigMap settings, finishes: ConfigMap settings is held by the finalizer example.com/keep',
    'step 3, wait for condition=Available=False of Deployment web, finishes: Deployment web has Available=True',
    'step 4, patch Deployment wbe, finishes: there is no Deployment wbe',
    'step 5, delete Deployment wbe, finishes: there is no Deployment wbe',
    'step 6, crash pod shop/web-0, finishes: no such pod was running',
  ]);
  assert.equal(result.warnings, ['step 2, kill pod app=web, never began']);
});

test('a killed pod is replaced, and a crashed one restarts in place', async () => {
  const restarts = [];
  const count = (cluster) =>
    void restarts.push(...cluster.list(pods).map(({ status }) => status.containerStatuses[0].restartCount));
  const killed = await run(
    {
      faults: [
        { at: '1s', kill: 'pod app=web' },
        { at: '2s', kill: 'pod db-0' },
      ],
    },
    { finally: { count } },
  );
  const crashed = await run({ changes: [{ wait: '1s' }, { crash: 'pod app=web' }] }, { finally: { count } });
  assert.equal(
    [killed, crashed].map(({ applications: [app] }) => [app.minReady, app.podsMoved, app.recovered]),
    [
      [1, 1, true],
      [1, 0, true],
    ],
  );
  assert.equal(restarts.toSorted(), [0, 0, 0, 1]);
  assert.match(scenarioText(killed), /at 1 s kill pod web-\S+ \(node\)\n/);
  assert.equal(killed.warnings, ['there was no running pod db-0 to kill at 2 s']);
});

test('mistakes are refused with their place', async () => {
  assert.match(await mistake({ changes: [{ at: '1s' }] }), 'changes[0]: give exactly one of apply, patch, delete');
  assert.match(
    await mistake({ changes: [{ wait: { ...web, for: 'Ready' } }] }),
    'changes[0].wait.for: expected create, delete',
  );
  assert.match(await mistake({ changes: [{ kill: 'node node' }] }), 'changes[0].kill: expected "pod NAME"');
  assert.match(await mistake({ faults: [{ at: '1s', drain: 'pod web-0' }] }), 'a pod can\'t be the target of "drain"');
  assert.match(
    await mistake({ changes: [{ delete: [{ ...settings, kind: 'Confg' }] }] }),
    'delete[0].kind: the cluster has no kind',
  );
  const patch = [{ ...web, metadata: { name: 'web' }, spec: { replcas: 1 } }];
  assert.match(await mistake({ changes: [{ patch }] }), /patch\[0\]\.spec\.replcas: .*unknown field/);
  assert.match(await mistake({ manifests: [workload('web', 1_000_000)] }), 'spec.replicas: 1000000 pods are too many');
});

test('goals and pod targets parse as written, and no text makes the parsers throw', () => {
  assert.equal(parsePodTarget('pod app.kubernetes.io/name=web'), {
    namespace: 'default',
    selector: 'app.kubernetes.io/name=web',
  });
  assert.equal(parsePodTarget('pod shop/app=web'), { namespace: 'shop', selector: 'app=web' });
  assert.is(parseWaitGoal('jsonpath={.status.conditions[?(@.type=="Ready")].status}=True').value, 'True');
  const random = createRandom(1);
  const pieces = ['pod ', 'jsonpath=', 'condition=', '{', '}', '.', '=', '"', '/', 'a', '[', ']', '?(', ' ', '!'];
  for (let i = 0; i < 3000; i += 1) {
    const text = Array.from({ length: 1 + random.below(7) }, () => pieces[random.below(pieces.length)]).join('');
    assert.is(parseWaitGoal(text)?.text ?? text, text);
    assert.ok(parsePodTarget(text) === null || text.startsWith('pod '));
  }
});

test.run();
