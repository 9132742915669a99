// `shoal check`, with only the plans that each case needs. `npm run search -- check` runs the whole collection.

import { mkdirSync, mkdtempSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { test } from 'uvu';
import * as assert from 'uvu/assert';
import { checkJunit, checkSarif } from '../../sim/check/ci-formats.ts';
import { nameOf } from '../../sim/check/findings.ts';
import { loadInput } from '../../sim/check/inputs.ts';
import { checkPage } from '../../sim/check/output.ts';
import { remediesFor } from '../../sim/check/remedies.ts';
import { misfitsIn } from '../../sim/check/wiring.ts';
import { checkManifests, checkText } from '../../sim/index.ts';
import { flaws, furtherFlaws } from '../differential/rehearse/collection.ts';
import { budget, workload } from './manifests.ts';

const folder = mkdtempSync(join(tmpdir(), 'shoal-check-'));
test.after(() => rmSync(folder, { recursive: true }));

function saved(name, content) {
  writeFileSync(
    join(folder, name),
    Array.isArray(content) ? JSON.stringify({ kind: 'List', items: content }) : content,
  );
  return join(folder, name);
}
const flaw = (name) => [...flaws, ...furtherFlaws].find((each) => each.name === name);
const check = (options, title) => checkManifests(options, (plan) => plan.title === title);
/** Runs `shoal check` on just the install and any upgrade, and returns the errors and warnings. */
const played = async (input) =>
  serious((await check({ ...input, nodes: '1', patches: false }, 'the upgrade')).findings);
const failing = ({ findings }) => findings.filter(({ fails }) => fails);

test('an upgrade that empties a Service is one finding, with its template and a patch', async () => {
  const { flawed, from, finding } = flaw('service-selects-version');
  const text = readFileSync(flawed, 'utf8').replace('---\n', '---\n# Source: app/templates/my service.yaml\n');
  const file = saved('rendered.yaml', Buffer.from(`\uFEFF${text.replaceAll('\n', '\r\n')}`, 'utf16le'));
  const report = await check({ files: [file], from }, 'the upgrade');
  assert.equal(failing(report).map(nameOf), [finding]);
  const [{ place, patch }] = failing(report);
  assert.match(text.split('\n')[place.line - 1], 'selector: {app: router, version: v2}');
  assert.equal(patch[0].spec, { selector: { version: null } });
  const [result] = JSON.parse(checkSarif(report, 'deploy')).runs[0].results;
  assert.is(result.locations[0].physicalLocation.artifactLocation.uri, 'deploy/templates/my%20service.yaml');
  assert.match(checkJunit(report), 'failures="1"');
});

test('a lost majority is an error if an annotation asks for one, and not checked if only the image suggests it', async () => {
  const container = { image: 'etcd', readinessProbe: { exec: { command: ['true'] }, initialDelaySeconds: 5 } };
  const store = workload('store', 3, {}, { kind: 'StatefulSet', container });
  const checked = (annotations) => {
    const objects = [{ ...store, metadata: { name: 'store', annotations } }, budget('store', { maxUnavailable: 2 })];
    return checkManifests({ files: [saved('store.json', objects)], patches: false }, ({ kind }) => kind === 'evict');
  };
  const stated = await checked({ 'shoal.dev/needs-replicas': 'majority' });
  assert.equal([failing(stated).map(nameOf), stated.notChecked], [['outage StatefulSet/store'], []]);
  const guessed = await checked({});
  assert.equal([failing(guessed), guessed.result], [[], 'incomplete']);
  assert.match(guessed.notChecked[0].message, /store has 1 of its 3 replicas ready, and needs 2 .*needs-replicas/);
});

test("an operator's pods in a dump are listed once as not checked, under their resource", async () => {
  const dumped = (name) => ({ namespace: 'default', name, uid: name, resourceVersion: '1' });
  const resource = { apiVersion: 'example.com/v1', kind: 'Database', metadata: dumped('orders') };
  const ownerReferences = [
    { apiVersion: 'example.com/v1', kind: 'Database', name: 'orders', uid: 'orders', controller: true },
  ];
  const pods = ['orders-1', 'orders-2'].map((name) => ({
    apiVersion: 'v1',
    kind: 'Pod',
    metadata: { ...dumped(name), ownerReferences },
    spec: { containers: [{ name: 'db', image: 'db' }] },
    status: { phase: 'Running' },
  }));
  for (const objects of [pods, [resource, ...pods]]) {
    const files = [saved('dump.json', [...objects, workload('web', 1)])];
    const { notChecked } = await check({ files, nodes: '1', patches: false });
    assert.equal(
      notChecked.map(({ object }) => object),
      ['default/Database/orders'],
    );
  }
});

test('a flaw that was already released does not fail', async () => {
  const { flawed, finding } = flaw('webhook-admits-itself');
  const { result, findings } = await check({ files: [flawed], from: [flawed] }, 'a cold start');
  assert.equal([result, findings.filter(({ isKnown }) => isKnown).map(nameOf)], ['passed', [finding]]);
});

test('a disk attaches to one node, and a waiver accepts that', async () => {
  const { flawed, finding } = flaw('disk-multi-attach');
  const waivers = saved(
    'waivers.yaml',
    `- {finding: ${finding}, reason: <b>known}\n- {finding: drain Pod/x, reason: old}`,
  );
  const report = await check({ files: [flawed], waivers }, 'a rollout after a node has joined each zone');
  assert.equal([report.result, report.unusedWaivers], ['passed', ['drain Pod/x']]);
  assert.match(report.findings[0].message, 'Multi-Attach');
  assert.not.match(JSON.stringify(JSON.parse(checkSarif(report)).runs[0].results), finding);
  assert.not.match(checkPage(report) + checkJunit(report), '<b>');
  assert.throws(
    () => loadInput({ files: [flawed], waivers: saved('bad.yaml', `- finding: ${finding}`) }),
    /bad.yaml:1: .*reason/,
  );
});

test('what a cluster provides is assumed, and what was not played is no pass', async () => {
  const container = { env: [{ name: 'KEY', valueFrom: { secretKeyRef: { name: 'keys', key: 'api' } } }] };
  const custom = (kind, spec) => ({ apiVersion: 'example.com/v1', kind, metadata: { name: 'main' }, spec });
  const file = saved('expecting.json', [
    workload('api', 1, { nodeSelector: { pool: 'a' }, priorityClassName: 'high' }, { container }),
    workload('batch', 1, { nodeSelector: { pool: 'b' }, securityContext: { supplementalGroupsPolicy: 'Strict' } }),
    custom('Monitor', {}),
    custom('Database', { instances: 3 }),
  ]);
  const report = await checkManifests({ files: [file], nodes: '1', signal: AbortSignal.abort() });
  assert.equal([report.result, report.workloads.length], ['incomplete', 2]);
  assert.equal(
    report.notChecked.map(({ object }) => object),
    ['default/Database/main', undefined],
  );
  for (const words of [
    'Secret keys',
    'PriorityClass high',
    'pool=a, pool=b',
    'no pods: Monitor',
    'supplementalGroupsPolicy',
  ])
    assert.match(checkText(report), words);
});

test('no correction has objects that do not fit together, and each kind of misfit is seen', () => {
  const misfits = (file, from) => misfitsIn(loadInput({ files: [file], from }).versions).map(nameOf);
  assert.equal(
    [...flaws, ...furtherFlaws].flatMap(({ fixed, from }) => misfits(fixed, from)),
    [],
  );
  for (const { flawed, from, finding } of furtherFlaws.filter(({ name }) =>
    /^(exits|old|quorum|replacement)-/.test(name),
  ))
    assert.equal(misfits(flawed, from), [finding]);
  for (const [name, right, wrong, expected] of [
    [
      'budget-rounds-up',
      '1, selector: {matchLabels: {app:',
      '1, selector: {matchLabels: {run:',
      'reference PodDisruptionBudget/search',
    ],
    [
      'replicas-and-autoscaler',
      'Deployment, name: feed',
      'StatefulSet, name: feed',
      'autoscaler HorizontalPodAutoscaler/feed',
    ],
    ['config-deleted', 'worker-settings', 'worker-setings', 'reference Deployment/worker'],
    ['config-deleted', 'info', 'debug', 'stale Deployment/worker'],
    ['drain-without-budget', 'replicas: 2', 'progressDeadlineSeconds: 30', 'timing Deployment/reports'],
  ]) {
    const { fixed } = flaw(name);
    assert.equal(misfits(saved('misfit.yaml', readFileSync(fixed, 'utf8').replace(right, wrong)), [fixed]), [expected]);
  }
});

const annotated = (object, annotations) => ({ ...object, metadata: { ...object.metadata, annotations } });
const hook = (object, more = {}) => annotated(object, { 'helm.sh/hook': 'pre-install,pre-upgrade', ...more });
const cleanedUp = { 'helm.sh/hook-delete-policy': 'before-hook-creation,hook-succeeded' };
const config = (name) => ({ apiVersion: 'v1', kind: 'ConfigMap', metadata: { name }, data: { a: 'b' } });
const reader = (name, image = name) =>
  workload(name, 1, {}, { container: { image, envFrom: [{ configMapRef: { name } }] } });
function job(name, app, spec = {}) {
  const { template } = workload(app, 1, { restartPolicy: 'Never' }).spec;
  return { apiVersion: 'batch/v1', kind: 'Job', metadata: { name }, spec: { template, ...spec } };
}
const drains = 'a drain of every node in turn';

test('only the pods of Jobs that stay block a budget', async () => {
  const { selector, ...spec } = workload('legacy', 1).spec;
  const file = saved('jobs.json', [
    workload('web', 1),
    budget('web', { maxUnavailable: 1 }),
    hook(job('migrate', 'web'), cleanedUp),
    annotated(job('sync', 'web'), {
      'argocd.argoproj.io/hook': 'PreSync',
      'argocd.argoproj.io/hook-delete-policy': 'HookSucceeded',
    }),
    job('brief', 'web', { ttlSecondsAfterFinished: 600 }),
    { apiVersion: 'v1', kind: 'ReplicationController', metadata: { name: 'legacy' }, spec },
  ]);
  const { flawed, finding } = flaw('budget-covers-cronjob-pods');
  const report = await check({ files: [file, flawed], patches: false }, drains);
  assert.equal(failing(report).map(nameOf), [finding]);
  assert.match(failing(report)[0].advice, 'CronJob tally');
  for (const id of ['ReplicationController/legacy', 'Job/migrate', 'CronJob/tally'])
    assert.ok(report.workloads.includes(`default/${id}`), id);
});

test('a strict spread counts a cordoned node, but not the control plane', async () => {
  const { flawed, finding } = flaw('spread-counts-cordoned-node');
  const found = failing(await check({ files: [flawed], nodes: '2', patches: false }, drains));
  assert.equal(found.map(nameOf), [finding]);
  assert.match(found[0].message, '0/2 nodes are available');
  assert.not.match(JSON.stringify(found), /control.plane/);
  assert.match(found[0].advice, 'nodeTaintsPolicy');
});

test('hooks come and go as Helm and Argo CD have it', async () => {
  const forced = (app) => annotated(job('seed', app), { 'argocd.argoproj.io/sync-options': 'Force=true,Replace=true' });
  const boot = {
    apiVersion: 'v1',
    kind: 'Pod',
    metadata: { name: 'boot' },
    spec: { ...reader('late').spec.template.spec, restartPolicy: 'Never' },
  };
  const claim = flaw('existing-claim-leaves-release');
  const from = [saved('before.json', [config('moved'), reader('moved'), forced('one')]), ...claim.from];
  const file = saved('after.json', [
    hook(config('moved')),
    reader('moved', 'moved:2'),
    hook(config('gone'), cleanedUp),
    reader('gone'),
    config('both'),
    hook(config('both'), cleanedUp),
    reader('both'),
    config('late'),
    annotated(boot, { 'argocd.argoproj.io/hook': 'PreSync' }),
    forced('two'),
  ]);
  const report = await check(
    { files: [file, claim.flawed], from, nodes: '1', patches: false },
    'the next rollout after the upgrade',
  );
  assert.equal(failing(report).map(nameOf).sort(), [
    claim.finding,
    'job Pod/boot',
    'replicas Deployment/gone',
    'rollout Deployment/moved',
  ]);
  const [{ patch }] = remediesFor(
    failing(report).find(({ rule }) => rule === 'job'),
    loadInput({ files: [file] }).versions,
  );
  assert.equal(patch[0].metadata.annotations, { 'argocd.argoproj.io/hook': 'Sync' });
});

test('Recreate is a note for one replica, and a warning for several', async () => {
  const { flawed } = flaw('recreate-behind-a-service');
  const pair = readFileSync(flawed, 'utf8').replaceAll(': app\n', ': pair\n').replace('replicas: 1', 'replicas: 2');
  const { findings } = await check(
    { files: [flawed, saved('pair.yaml', pair)], nodes: '1' },
    'a rollout of every workload',
  );
  assert.equal(
    findings.filter(({ rule }) => rule === 'outage').map((each) => `${each.severity} ${each.object}`),
    ['warning default/Deployment/pair', 'note default/Deployment/app'],
  );
});

test("a chart's Helm test hooks are not checked as part of its release", async () => {
  const beside = (object) => played({ files: [flaw('rollout-all-at-once').fixed, saved('test.json', [object])] });
  assert.equal(await beside(job('smoke', 'web')), ['warning endpoints Service/web']);
  assert.equal(await beside(annotated(job('smoke', 'web'), { 'helm.sh/hook': 'test' })), []);
});

test('input that would leave something out is refused or listed', () => {
  const web = workload('web', 1);
  mkdirSync(join(folder, 'tree/db'), { recursive: true });
  const files = [saved('tree/web.yaml', `Pulled: example.com/web:1\nDigest: sha256:ab\n---\n${JSON.stringify(web)}`)];
  const [tree, db] = [join(folder, 'tree'), saved('tree/db/db.yaml', [workload('db', 1)])];
  const left = (input) => loadInput({ files, ...input }).notChecked.map(({ object }) => object);
  assert.equal(left({ files: [tree] }), ['Folder/db']);
  assert.equal(left({ files: [tree, db], startup: ['web=9s'] }), []);
  assert.equal(left({ from: [db] }), ['Plan/upgrade']);
  const from = [saved('shop.json', [{ ...web, metadata: { name: 'web', namespace: 'shop' } }])];
  assert.equal(left({ from, namespace: 'shop' }), []);
  assert.throws(() => left({ from }), /has it in shop; choose one with -n/);
  assert.throws(() => left({ startup: ['wbe=9s'] }), /"wbe" matches no image/);
  assert.throws(() => left({ nodes: '0' }), /--nodes must be/);
  assert.throws(() => left({ waivers: saved('pasted.yaml', '```yaml\n- finding: a\n```') }), /Markdown fence/);
  assert.throws(() => left({ nodes: saved('pasted.yaml', 'apiVersion:\u00a0v1\nkind: Node') }), /no-break space/);
  saved('tree/Chart.yaml', 'name: web');
  assert.throws(() => left({ files: [tree] }), /helm template/);
});

const object = (apiVersion, kind, name, rest = {}) => ({ apiVersion, kind, metadata: { name }, ...rest });
const service = (name, app, ports = [{ port: 80 }], spec = {}) =>
  object('v1', 'Service', name, { spec: { selector: { app }, ports, ...spec } });
const claim = (name, spec = {}) =>
  object('v1', 'PersistentVolumeClaim', name, {
    spec: { accessModes: ['ReadWriteOnce'], resources: { requests: { storage: '1Gi' } }, ...spec },
  });
const mounting = (name, claimName) =>
  workload(name, 1, { volumes: [{ name: 'data', persistentVolumeClaim: { claimName } }] });
const versions = (before, after) => ({ from: [saved('before.json', before)], files: [saved('after.json', after)] });
const serious = (findings) =>
  findings.flatMap((each) => (each.severity === 'note' ? [] : `${each.severity} ${nameOf(each)}`)).sort();

test("Helm's log is skipped, and no object vanishes behind another", () => {
  const load = (text) => loadInput({ files: [saved('piped.yaml', text)] });
  const [one, two] = [1, 2].map((replicas) => JSON.stringify(workload('web', replicas)));
  const log =
    'Hang tight while we grab the latest...\nUpdate Complete.\nSaving 1 charts\nPulled: a:1\nDeleting outdated charts\n';
  assert.is(load(`${log}---\n${one}`).manifests[0].placeOf(['kind']).line, 7);
  assert.throws(() => load(`${log}${one}\n---\n${two}`), /piped.yaml:1/);
  assert.equal(load(`${one}\n---\n${one}`).notChecked, []);
  assert.match(load(`${one}\n---\n${two}`).notChecked[0].message, /piped.yaml:1: .* replaces it, at .*piped.yaml:3/);
  const text = (name) => `apiVersion: v1\nkind: ConfigMap\nmetadata: {name: ${name}}\n`;
  assert.throws(() => load(text('a') + text('b')), /ConfigMap b overwrites the object before it/);
  loadInput({ files: [saved('mended.yaml', text('b'))], from: [join(folder, 'piped.yaml')] });
});

test('an upgrade that drops a Service, claim or custom resource is reported only if clients or data depend on it', async () => {
  const definition = (kind) =>
    object('apiextensions.k8s.io/v1', 'CustomResourceDefinition', kind, {
      spec: { group: 'example.com', names: { kind } },
    });
  const client = workload('api', 1, {
    volumes: [{ name: 'c', configMap: { name: 'hosts', items: [{ key: 'web', path: 'w' }] } }],
  });
  const hosts = object('v1', 'ConfigMap', 'hosts', { data: { web: 'http://web', cache: 'cache:6379' } });
  const both = [client, hosts, object('example.com/v1', 'Used', 'main')];
  const before = [
    workload('web', 1),
    service('web', 'web'),
    service('cache', 'cache'),
    definition('Used'),
    definition('Idle'),
    mounting('db', 'old'),
    mounting('cloned', 'old'),
    object('example.com/v1', 'Cache', 'main', { spec: { redis: { replicas: 3 } } }),
  ];
  const after = [
    mounting('db', 'new'),
    claim('new'),
    mounting('cloned', 'copy'),
    claim('copy', { dataSource: { kind: 'PersistentVolumeClaim', name: 'old' } }),
  ];
  assert.equal(await played(versions([...both, ...before], [...both, ...after])), [
    'error data CustomResourceDefinition/Idle',
    'error data CustomResourceDefinition/Used',
    'error data Deployment/db',
    'error reference Service/web',
    'warning data Cache/main',
  ]);
});

test('a Service whose selector or named targetPort matches no pod is reported', async () => {
  const ports = [
    { name: 'a', port: 80 },
    { name: 'b', port: 443, targetPort: 'https' },
  ];
  const file = saved('ports.json', [workload('web', 1), service('web', 'web', ports), service('public', 'wbe')]);
  assert.equal(await played({ files: [file] }), ['warning endpoints Service/public', 'warning endpoints Service/web']);
  const operator = saved('operator.json', [
    workload('manager', 1),
    object('apiextensions.k8s.io/v1', 'CustomResourceDefinition', 'engines'),
    service('engines', '', undefined, { selector: { 'example.com/component': 'engine' } }),
    service('manager', 'manger'),
  ]);
  assert.equal(await played({ files: [operator] }), ['error endpoints Service/manager']);
});

test('an upgrade renews hooks and deletes owned claims, and an old refusal excuses no new one', async () => {
  const peers = (name) => [
    workload('peers', 1, {}, { container: { ports: [{ name, containerPort: 80 }] } }),
    service('peers', 'peers', [{ port: 80, targetPort: name }], { clusterIP: 'None' }),
    hook({ ...config('frozen'), immutable: true, data: { name } }),
    hook(claim('hooked')),
    { ...config('typos'), [name]: 1 },
  ];
  const policy = { whenDeleted: 'Delete' };
  const set = workload(
    'db',
    1,
    {},
    { kind: 'StatefulSet', volumeClaimTemplates: [claim('data')], persistentVolumeClaimRetentionPolicy: policy },
  );
  const report = await check(
    { ...versions([...peers('old'), set], peers('new')), nodes: '1', patches: false },
    'the upgrade',
  );
  assert.equal(serious(failing(report)), [
    'error data PersistentVolumeClaim/hooked',
    'error data StatefulSet/db',
    'error refused ConfigMap/typos',
  ]);
  assert.equal(
    report.notChecked.map((each) => each.object),
    ['default/ConfigMap/typos'],
  );
});

test('what only Kubernetes has is played, and what it would refuse is refused', async () => {
  const scaled = { scaleTargetRef: { name: 'web' }, minReplicaCount: 3 };
  const file = saved('kubernetes.json', [
    workload('web', undefined, { securityContext: { appArmorProfile: { type: 'RuntimeDefault' } } }),
    service('web', 'web', undefined, { ipFamilyPolicy: 'RequireDualStack' }),
    object('keda.sh/v1alpha1', 'ScaledObject', 'web', { spec: scaled }),
    budget('web', { minAvailable: 2 }),
    mounting('db', 'fast'),
    workload('queue', 1, {}, { container: { lifecycle: { postStart: { exec: { command: ['/setup.sh'] } } } } }),
    claim('fast', { volumeAttributesClassName: 'gold' }),
    object('rbac.authorization.k8s.io/v1', 'Rolebinding', 'typo'),
    object('network.k8s.io/v1', 'Ingress', 'typo'),
    object('gateway.networking.k8s.io/v1', 'HTTPRoute', 'web'),
    object('v1', 'Secret', 'pull', {
      type: 'kubernetes.io/dockerconfigjson',
      stringData: { '.dockerconfigjson': '{' },
    }),
    object('v1', 'Secret', 'good', {
      type: 'kubernetes.io/dockerconfigjson',
      data: { '.dockerconfigjson': btoa('{}') },
    }),
    object('helm.toolkit.fluxcd.io/v2', 'HelmRelease', 'more', { spec: { chartRef: {} } }),
  ]);
  const report = await check({ files: [file], nodes: '2', patches: false }, drains);
  const refused = ['Ingress/typo', 'Rolebinding/typo', 'Secret/pull'];
  assert.equal(
    serious(report.findings),
    refused.map((id) => `error refused ${id}`),
  );
  assert.equal(
    report.notChecked.map((each) => each.object).sort(),
    ['HelmRelease/more', ...refused].map((id) => `default/${id}`),
  );
});

test('the values of Secrets never reach a scenario', () => {
  const secret = {
    apiVersion: 'v1',
    kind: 'Secret',
    metadata: { name: 's' },
    stringData: { a: 'hunter2' },
    data: { b: btoa('hunter2') },
  };
  const [copy] = loadInput({ files: [saved('secret.json', [secret])] }).versions.objects;
  assert.is(copy.data.a, copy.data.b);
  assert.not.match(JSON.stringify(copy) + atob(copy.data.a), /hunter2|aHVudGVy/);
});

test('removing a Service port that is in use, changing a clusterIP, and UID 0 with runAsNonRoot are errors', async () => {
  const client = (name, value) => workload(name, 1, {}, { container: { env: [{ name: 'URL', value }] } });
  const release = (port, clusterIP) => [
    workload('web', 1),
    service('web', 'web', [{ port }]),
    service('fixed', 'web', undefined, { clusterIP }),
    service('kept', 'web', [{ port }]),
    client('stale', 'http://web.default.svc:80/'),
    client('updated', `http://kept:${port}/`),
  ];
  const user = (name, runAsUser) =>
    workload(name, 1, { securityContext: { runAsNonRoot: true } }, { container: { securityContext: { runAsUser } } });
  const input = versions(release(80, '10.0.0.8'), [...release(81, '10.0.0.9'), user('a', 0), user('b', 1)]);
  assert.equal(await played(input), [
    'error reference Service/web',
    'error refused Service/fixed',
    'error replicas Deployment/a',
  ]);
});

test("a class named like Shoal's, a queued Job and an unrelated StatefulSet are no flaws", async () => {
  const set = (name, namespace) => ({
    ...workload(name, 1, {}, { kind: 'StatefulSet', volumeClaimTemplates: [claim('data')] }),
    metadata: { name, namespace },
  });
  const shared = [
    mounting('web', 'files'),
    claim('files', { accessModes: ['ReadWriteMany'], storageClassName: 'replicated' }),
  ];
  const queued = job('queued', 'batch', { managedBy: 'example.com/queue' });
  const report = await check(
    { ...versions([...shared, set('cache', 'a')], [...shared, set('search', 'b'), queued]), patches: false },
    'the upgrade',
  );
  assert.equal([report.result, serious(report.findings)], ['passed', []]);
  assert.match(checkText(report), /storage classes: replicated\.$/m);
});

test('an oversized Secret and a CRD without a schema are reported as refused by the API', async () => {
  const names = { kind: 'Queue', plural: 'queues' };
  const definition = object('apiextensions.k8s.io/v1', 'CustomResourceDefinition', 'queues.example.com', {
    spec: { group: 'example.com', scope: 'Namespaced', names, versions: [{ name: 'v1', served: true, storage: true }] },
  });
  const secret = object('v1', 'Secret', 'large', { stringData: { a: 'x'.repeat(2 ** 20), b: 'x' } });
  const file = saved('invalid.json', [workload('web', 1), definition, secret]);
  const report = await check({ files: [file], nodes: '1', patches: false }, 'an install of the definitions');
  assert.equal(serious(report.findings), [
    'error refused CustomResourceDefinition/queues.example.com',
    'error refused Secret/large',
  ]);
});

test('a workload that runs no pods may have any schedulerName', async () => {
  const file = saved('placeholder.json', [workload('web', 1), workload('spare', 0, { schedulerName: 'packer' })]);
  assert.is((await check({ files: [file], nodes: '1' }, 'none')).result, 'passed');
});

test('a Deployment marked as a Helm hook gets one error, with a patch that removes the annotation', async () => {
  const readinessProbe = { tcpSocket: { port: 80 } };
  const site = (image) => [
    annotated(workload('web', 2, {}, { container: { image, readinessProbe } }), {
      'helm.sh/hook': 'post-install,post-upgrade',
    }),
    service('web', 'web'),
  ];
  const [finding, ...others] = failing(
    await check({ ...versions(site('web:1'), site('web:2')), nodes: '1' }, 'the upgrade'),
  );
  assert.equal([finding.cause.kind, finding.field, others], ['hook-recreated', ['metadata', 'annotations'], []]);
  assert.equal(finding.patch[0].metadata.annotations, { 'helm.sh/hook': null });
});

test('if several NetworkPolicies isolate a pod, a waiver for any one of them covers the finding', async () => {
  const deny = (name) => object('networking.k8s.io/v1', 'NetworkPolicy', name, { spec: { podSelector: {} } });
  const file = saved('denied.json', [workload('web', 1), service('web', 'web'), deny('a'), deny('b')]);
  const waivers = saved('policy.yaml', '- {finding: network NetworkPolicy/b, reason: closed}');
  const report = await check({ files: [file], nodes: '1', waivers, failOn: 'warning' }, 'none');
  assert.equal([report.result, report.unusedWaivers], ['passed', []]);
});

test.run();
