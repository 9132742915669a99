// A rehearsal plays a change, and each fix, as the rollout that it is.

import { mkdtempSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { test } from 'uvu';
import * as assert from 'uvu/assert';
import { rehearsalPage, rehearsalText, rehearse, runScenario } from '../../sim/index.ts';
import { verdict } from '../../sim/rehearse/report.ts';
import { budget, workload } from './manifests.ts';

const work = mkdtempSync(join(tmpdir(), 'shoal-change-'));
test.after(() => rmSync(work, { recursive: true }));

const kinds = {
  v1: ['Node', 'Namespace', 'Pod', 'Service', 'ServiceAccount', 'ConfigMap'],
  'apps/v1': ['Deployment', 'ReplicaSet', 'StatefulSet', 'DaemonSet'],
  'policy/v1': ['PodDisruptionBudget'],
};
const cpu = (cores, more = {}) => ({ container: { resources: { requests: { cpu: cores } }, ...more } });
const probed = { readinessProbe: { tcpSocket: { port: 80 }, periodSeconds: 1 } };
const priority = (more = {}) => ({
  apiVersion: 'scheduling.k8s.io/v1',
  kind: 'PriorityClass',
  metadata: { name: 'high' },
  value: 9,
  ...more,
});
const images = [{ startup: '20s' }];
let files = 0;

function fileOf(items) {
  const file = join(work, `${(files += 1)}.json`);
  writeFileSync(file, JSON.stringify({ apiVersion: 'v1', kind: 'List', items }));
  return file;
}

/** The objects of a simulated cluster that runs these manifests on three nodes. */
async function dumpOf(manifests) {
  let items = [];
  const save = (cluster) => {
    items = Object.entries(kinds).flatMap(([apiVersion, names]) =>
      names.flatMap((kind) => cluster.list({ apiVersion, kind })),
    );
  };
  await runScenario({ duration: '1s', nodes: [{ count: 3 }], images, manifests }, { finally: { save } });
  return fileOf(items);
}

async function applying(dump, manifests) {
  const rehearsal = await rehearse({ files: [dump, fileOf(manifests)] }, { fixes: false });
  const { outcomes } = rehearsal.trials.find(({ failure }) => failure.kind === 'change');
  const named = Object.entries(outcomes).map(([id, outcome]) => [id.split('/')[2], outcome]);
  return {
    rehearsal,
    outcomes: Object.fromEntries(named),
    verdicts: Object.fromEntries(named.map(([name, outcome]) => [name, verdict(outcome).replace(/\d+/, 'N')])),
    ready: Object.fromEntries(
      rehearsal.applications.map(({ name, ready, replicas }) => [name, `${ready}/${replicas}`]),
    ),
  };
}

const surging = { strategy: { rollingUpdate: { maxSurge: 2 } } };
const stores = [workload('store', 3, {}, { ...cpu(3, probed), ...surging }), budget('store', { minAvailable: 2 })];
const full = dumpOf(stores);

test('a new pod that outranks running ones sets off the preemptions that real controllers would', async () => {
  const change = [priority({ globalDefault: true }), workload('tenant', 1, {}, cpu(3))];
  const { rehearsal, outcomes, ready } = await applying(await full, change);
  assert.equal(ready, { store: '2/3', tenant: '1/1' });
  assert.match(
    outcomes.store.why,
    '3 of its pods (priority 0) are displaced, preempted by tenant (priority 9) and by its own new pods',
  );
  assert.match(rehearsalText(rehearsal), 'the change is applied: down for about');
  assert.match(rehearsalPage(rehearsal), 'Applying the change does harm by itself');
  const real = await runScenario({
    duration: '40s',
    nodes: [{ count: 3 }],
    images,
    manifests: stores,
    changes: [{ apply: change }],
  });
  const { downtimeSeconds } = real.applications.find(({ name }) => name === 'store');
  assert.ok(
    Math.abs(outcomes.store.downSeconds - downtimeSeconds) < 2,
    `${outcomes.store.downSeconds}, ${downtimeSeconds}`,
  );
});

test('every kind of new pod preempts, and one without a priority only waits', async () => {
  const urgent = { priorityClassName: 'high' };
  const { spec } = workload('new', 1, { ...urgent, restartPolicy: 'Never' }, cpu(3)).spec.template;
  for (const [manifest, left] of [
    [workload('new', 1, urgent, { kind: 'StatefulSet', ...cpu(3) }), '2/3'],
    [workload('new', undefined, urgent, { kind: 'DaemonSet', ...cpu(2) }), '0/3'],
    [{ apiVersion: 'v1', kind: 'Pod', metadata: { name: 'new' }, spec }, '2/3'],
    [{ apiVersion: 'batch/v1', kind: 'Job', metadata: { name: 'new' }, spec: { template: { spec } } }, '2/3'],
  ]) {
    const { outcomes, ready } = await applying(await full, [priority(), manifest]);
    assert.is(ready.store, left, manifest.kind);
    assert.match(ready.new, /^([13])\/\1$/);
    assert.match(outcomes.store.why, 'preempted by new (priority 9)');
  }
  const { verdicts, ready } = await applying(await full, [workload('new', 1, {}, cpu(3))]);
  assert.equal([verdicts, ready], [{}, { store: '3/3', new: '0/1' }]);
});

test('a new template is rolled out by its strategy, and the same template is not', async () => {
  const store = (more, replicas = 3) => [
    workload('store', replicas, {}, { ...cpu(3, { ...probed, image: 'store:2' }), ...more }),
  ];
  const verdictOf = async (manifests) => (await applying(await full, manifests)).verdicts.store;
  assert.is(await verdictOf(store()), 'never finishes its rollout');
  assert.is(await verdictOf(store({ strategy: { type: 'Recreate' } })), 'down for about N s');
  const taking = (maxUnavailable) => store({ strategy: { rollingUpdate: { maxSurge: 0, maxUnavailable } } });
  assert.is(await verdictOf(taking(1)), 'degraded for about N s');
  assert.is(await verdictOf(taking(2)), 'below its budget for about N s');
  assert.is(await verdictOf(stores), undefined);
  for (const [replicas, ready] of [
    [2, '2/2'],
    [undefined, '3/3'],
  ]) {
    const scaled = await applying(await full, [workload('store', replicas, {}, cpu(3, probed))]);
    assert.equal([scaled.verdicts, scaled.ready], [{}, { store: ready }]);
  }
});

test('StatefulSets and DaemonSets roll one pod at a time, and stop at a pod that finds no room', async () => {
  const all = (cores) => [
    workload('web', 3, {}, cpu(cores)),
    workload('queue', 3, {}, { kind: 'StatefulSet', ...cpu(cores) }),
    workload('agent', undefined, {}, { kind: 'DaemonSet', ...cpu(cores) }),
  ];
  const dump = await dumpOf(all('100m'));
  const fine = await applying(dump, all('200m'));
  assert.equal(
    [fine.verdicts, fine.ready],
    [{ queue: 'degraded for about N s' }, { web: '3/3', queue: '3/3', agent: '3/3' }],
  );
  assert.is(Math.min(...fine.outcomes.queue.timeline.map(({ ready }) => ready)), 2);
  const large = await applying(dump, all(5));
  assert.equal(Object.values(large.verdicts), Array(3).fill('never finishes its rollout'));
  assert.equal(large.ready, { web: '3/3', queue: '2/3', agent: '2/3' });
});

test('a fix whose rollout would preempt the running replicas is withheld, and failures name their preemptions', async () => {
  const { fixes, cautions, trials } = await rehearse({
    files: [await full, fileOf([priority({ globalDefault: true })])],
  });
  assert.match(trials[0].outcomes['default/Deployment/store'].why, 'preempted by its own new pods (priority 9)');
  assert.equal(
    fixes.filter(({ command }) => command !== null),
    [],
  );
  assert.match(
    cautions.join('\n'),
    /Not suggested: Spread store .* would leave store down for about \d+ s: .*preempted/,
  );
});

test('a change to an immutable field is refused, as the cluster would refuse it', async () => {
  const db = (storage, more) => {
    const spec = { accessModes: ['ReadWriteOnce'], resources: { requests: { storage } } };
    const volumeClaimTemplates = [{ metadata: { name: 'data' }, spec }];
    return workload('db', 1, {}, { kind: 'StatefulSet', serviceName: 'db', volumeClaimTemplates, ...more });
  };
  const dump = await dumpOf([db('1Gi')]);
  const refusal = (manifest) => applying(dump, [manifest]).then(() => 'accepted', String);
  assert.is(await refusal(db('1024Mi')), 'accepted');
  assert.match(await refusal(db('2Gi')), /spec.volumeClaimTemplates: the cluster would refuse this change/);
  const selector = { matchExpressions: [{ key: 'app', operator: 'Exists' }] };
  assert.match(await refusal(db('1Gi', { selector })), /spec.selector: .* immutable/);
});

test('a change that leaves a Service without pods does not survive', async () => {
  const service = (app) => ({
    apiVersion: 'v1',
    kind: 'Service',
    metadata: { name: 'web' },
    spec: { selector: { app }, ports: [{ port: 80 }] },
  });
  const dump = await dumpOf([workload('web', 3), service('web')]);
  const after = (change) => rehearse({ files: [dump, fileOf(change)] }, { fixes: false });
  const mistyped = await after([service('wbe')]);
  assert.is(mistyped.survives, false);
  assert.match(rehearsalText(mistyped), 'the Service web selects no pod');
  assert.equal((await after([service('next'), workload('next', 3)])).unknowns, []);
});

test('a dumped node that is down still votes if no other can take its place', async () => {
  const { items } = JSON.parse(readFileSync(await dumpOf([workload('web', 3)]), 'utf8'));
  const third = items.find(({ kind, metadata }) => kind === 'Node' && metadata.name === 'node-3');
  third.status.conditions = [{ type: 'Ready', status: 'Unknown' }];
  const { voters, result } = await rehearse({ files: [fileOf(items)] }, { fixes: false, failures: ['node=node-2'] });
  assert.equal([voters.length, result], [3, 'weak']);
});

test.run();
