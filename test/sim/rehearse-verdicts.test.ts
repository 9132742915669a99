// What a rehearsal judges besides lost replicas: needs, dependencies, webhooks, data, volumes, and what it can't know.

import { mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { test } from 'uvu';
import * as assert from 'uvu/assert';
import { rehearsalText, rehearse } from '../../sim/index.ts';
import { defaultTimings } from '../../cluster/state/nodes/timings.ts';
import { outageOf } from '../../sim/rehearse/model/evictions.ts';
import { verdict } from '../../sim/rehearse/report.ts';
import { fromScenario } from '../../sim/rehearse/sources.ts';
import { withRestored } from '../../sim/rehearse/restore.ts';
import { runTrial } from '../../sim/rehearse/trial.ts';
import { createInjector } from '../../sim/scenario/runner/faults/inject.ts';
import { startMeasuring } from '../../sim/scenario/runner/judging/measure.ts';
import { loadScenario } from '../../sim/scenario/file/load.ts';
import { budget, on, workload } from './manifests.ts';

const three = [{ count: 3 }],
  zoned = [{ count: 6, zones: ['a', 'b', 'c'] }];
const object = (apiVersion, kind, name, rest) => ({ apiVersion, kind, metadata: { name }, ...rest });
const service = (name) => object('v1', 'Service', name, { spec: { selector: { app: name }, ports: [{ port: 80 }] } });
const annotated = (manifest, annotations) => ({ ...manifest, metadata: { ...manifest.metadata, annotations } });
const cpu = (amount) => ({ container: { resources: { requests: { cpu: amount } } } });
const near = (node) => ({
  affinity: {
    nodeAffinity: {
      preferredDuringSchedulingIgnoredDuringExecution: [
        {
          weight: 100,
          preference: { matchExpressions: [{ key: 'kubernetes.io/hostname', operator: 'In', values: [node] }] },
        },
      ],
    },
  },
});
const database = (name, replicas, pod = {}, storageClassName = undefined) =>
  workload(name, replicas, pod, {
    kind: 'StatefulSet',
    container: { volumeMounts: [{ name: 'data', mountPath: '/data' }] },
    volumeClaimTemplates: [
      {
        metadata: { name: 'data' },
        spec: { accessModes: ['ReadWriteOnce'], storageClassName, resources: { requests: { storage: '1Gi' } } },
      },
    ],
  });
const webhook = (name, rest = {}) =>
  object('admissionregistration.k8s.io/v1', 'ValidatingWebhookConfiguration', name, {
    webhooks: [
      {
        name: 'policy.example.com',
        sideEffects: 'None',
        admissionReviewVersions: ['v1'],
        clientConfig: { service: { namespace: 'default', name } },
        rules: [{ apiGroups: [''], apiVersions: ['v1'], operations: ['CREATE'], resources: ['pods'] }],
        ...rest,
      },
    ],
  });

/** The verdict on each affected application, by name. */
async function verdicts(source, failure, options = {}) {
  const {
    trials: [{ outcomes }],
  } = await rehearse(source, { failures: [failure], fixes: false, ...options });
  return Object.fromEntries(Object.entries(outcomes).map(([id, outcome]) => [id.split('/')[2], verdict(outcome)]));
}
const onThree = (manifests, failure, options) => verdicts({ nodes: three, manifests }, failure, options);

test('an application needs what its budget or annotation says', async () => {
  const etcd = database('etcd', 3, { nodeSelector: { role: 'db' } });
  const nodes = [
    { name: 'db', count: 3, zones: ['a', 'b'], labels: { role: 'db' } },
    { name: 'other', count: 2, zones: ['c', 'b'] },
  ];
  for (const spec of [{ minAvailable: 2 }, { minAvailable: '51%' }, { maxUnavailable: 1 }]) {
    assert.equal(await verdicts({ nodes, manifests: [etcd, budget('etcd', spec)] }, 'zone=a'), {
      etcd: 'below its budget until someone acts',
    });
  }
  const manifests = [annotated(etcd, { 'shoal.dev/needs-replicas': 'majority' })];
  assert.equal(await verdicts({ nodes, manifests }, 'zone=a'), { etcd: 'down until someone acts' });
  assert.equal(await verdicts({ nodes, manifests }, 'node=db-2'), { etcd: 'degraded until someone acts' });
});

test("overhead, pod-level requests, default requests and an autoscaler's minimum all take room", async () => {
  const scaleTargetRef = { apiVersion: 'apps/v1', kind: 'Deployment', name: 'web' };
  for (const manifests of [
    [
      object('node.k8s.io/v1', 'RuntimeClass', 'kata', { handler: 'kata', overhead: { podFixed: { cpu: '1' } } }),
      workload('web', 3, { runtimeClassName: 'kata' }, cpu('1500m')),
    ],
    [workload('web', 3, { resources: { requests: { cpu: '3' } } })],
    [
      object('v1', 'LimitRange', 'all', { spec: { limits: [{ type: 'Container', defaultRequest: { cpu: '3' } }] } }),
      workload('web', 3),
    ],
    [
      workload('web', 1, {}, cpu('3')),
      object('autoscaling/v2', 'HorizontalPodAutoscaler', 'web', {
        spec: { scaleTargetRef, minReplicas: 3, maxReplicas: 9 },
      }),
    ],
  ]) {
    const {
      trials: [{ outcomes }],
      result,
    } = await rehearse({ nodes: three, manifests }, { fixes: false });
    assert.equal([result, outcomes['default/Deployment/web'].obstacle], ['weak', 'room']);
  }
});

test('an outage spreads to those that name a Service or declare it, and to theirs', async () => {
  const user = (name, container) => workload(name, 1, on('node-2'), { container });
  const found = await onThree(
    [
      database('db', 1, on('node-1'), 'local'),
      service('db'),
      service('url'),
      user('url', { env: [{ name: 'URL', value: 'postgres://me:secret@db:5432/shop' }] }),
      user('probe', { readinessProbe: { exec: { command: ['pg_isready', '-h', 'db'] } } }),
      user('mapped', { envFrom: [{ configMapRef: { name: 'settings' } }] }),
      object('v1', 'ConfigMap', 'settings', { data: { HOST: 'db.default.svc' } }),
      annotated(user('declared', {}), { 'shoal.dev/depends-on': 'url' }),
      annotated(user('excused', { args: ['--host=db'] }), { 'shoal.dev/depends-on': 'none' }),
      user('namesake', { env: [{ name: 'POSTGRES_USER', value: 'db' }] }),
    ],
    'node=node-1',
  );
  assert.equal(Object.keys(found).sort(), ['db', 'declared', 'mapped', 'probe', 'url']);
  assert.equal([...new Set(Object.values(found))], ['down until someone acts']);
});

test('a fail-closed webhook blocks its own replacement, unless it is exempt or fails open', async () => {
  const policy = (rest) => [workload('policy', 1, near('node-2')), service('policy'), webhook('policy', rest)];
  const exempt = { objectSelector: { matchExpressions: [{ key: 'app', operator: 'NotIn', values: ['policy'] }] } };
  for (const failure of ['node=node-2', 'drain=node-2'])
    assert.equal(await onThree(policy(), failure), { policy: 'down until someone acts' });
  assert.equal(await onThree(policy({ failurePolicy: 'Ignore' }), 'drain=node-2'), { policy: 'down for about 2 s' });
  assert.equal(await onThree([...policy(exempt), workload('web', 1, near('node-2'))], 'drain=node-2'), {
    policy: 'down for about 2 s',
    web: 'down for about 4 s',
  });
});

test('a StatefulSet waits for its pod to stop, for at most the grace period', async () => {
  for (const [preStop, terminationGracePeriodSeconds, seconds] of [
    [{ sleep: { seconds: 120 } }, 180, 122],
    [{ exec: { command: ['sh', '-c', 'sleep 90'] } }, 60, 62],
    [{ httpGet: { port: 80 } }, 45, 47],
  ]) {
    const db = workload(
      'db',
      1,
      { ...near('node-2'), terminationGracePeriodSeconds },
      { kind: 'StatefulSet', container: { lifecycle: { preStop } } },
    );
    assert.equal(await onThree([db], 'drain=node-2'), { db: `down for about ${seconds} s` });
  }
});

test('local data is reported as lost, and no fix restarts or duplicates its pod', async () => {
  const keeping = (name, volume, mountPath, image = name) =>
    workload(
      name,
      1,
      { volumes: [{ name: 'files', ...volume }] },
      { container: { image, volumeMounts: [{ name: 'files', mountPath }] } },
    );
  const rehearsal = await rehearse({
    nodes: three,
    manifests: [
      keeping('pg', { emptyDir: {} }, '/var/lib/postgresql/data', 'postgres:15'),
      keeping('host', { hostPath: { path: '/srv/data' } }, '/srv'),
      workload('bare', 1, {}, { container: { image: 'mysql:8' } }),
      keeping('unsure', { emptyDir: {} }, '/srv'),
      keeping('web', { emptyDir: {} }, '/tmp'),
    ],
  });
  const losers = rehearsal.trials.flatMap(({ outcomes }) =>
    Object.keys(outcomes).filter((id) => outcomes[id].losesData),
  );
  assert.equal([...new Set(losers)].map((id) => id.split('/')[2]).sort(), ['bare', 'host', 'pg']);
  assert.equal(
    rehearsal.fixes.map(({ description }) => description),
    ['Run 2 replicas of web'],
  );
  assert.match(rehearsalText(rehearsal), 'pg keeps its data in the emptyDir files');
});

test('a database on a local claim is told to move it, and then fails over while enough copies are left', async () => {
  const { fixes, afterFixes } = await rehearse({ nodes: three, manifests: [database('db', 1, {}, 'local')] });
  assert.equal(
    fixes.map(({ command }) => command),
    ['shoal volume move -n default data-db-0'],
  );
  assert.ok(
    afterFixes.trials.every(({ outcomes }) =>
      Object.values(outcomes).every(({ downSeconds }) => downSeconds > 0 && downSeconds < 25),
    ),
  );
  const manifests = [database('db', 1, near('node-2'), 'replicated')];
  assert.equal(await onThree(manifests, 'node=node-3'), {});
  assert.equal(await onThree(manifests, 'node=node-1,node-3'), { db: 'down until someone acts' });
  assert.equal(await verdicts({ nodes: [{ count: 5 }], manifests }, 'node=node-3,node-4'), {
    db: 'down for about 326 s',
  });
});

test('a lone claim without a class is replicated, but only on Shoal', async () => {
  const manifests = [database('db', 1, near('node-2'))];
  assert.match((await onThree(manifests, 'node=node-2')).db, /^down for about \d+ s$/);
  const elsewhere = await onThree(manifests, 'node=node-2', { timings: 'kubernetes' });
  assert.equal(elsewhere, { db: 'down until someone acts' });
});

test('missing Secrets and storage drivers are assumed, and said to be', async () => {
  const gp3 = object('storage.k8s.io/v1', 'StorageClass', 'gp3', { provisioner: 'ebs.csi.aws.com' });
  const source = {
    nodes: zoned,
    manifests: [
      gp3,
      database('db', 1, { ...near('node-1'), volumes: [{ name: 'tls', secret: { secretName: 'tls' } }] }, 'gp3'),
    ],
  };
  assert.match(
    (await rehearse(source)).assumptions.join('\n'),
    /made at run time: Secret tls\.[^]*class gp3 is assumed to exist, and to be tied to its zone/,
  );
  assert.equal(await verdicts(source, 'drain=node-1'), { db: 'down for about 2 s' });
  assert.equal(await verdicts(source, 'drain=node-1,node-4'), { db: 'down until someone acts' });
});

test("what can't be judged is unknown", async () => {
  for (const extra of [
    object('example.com/v1', 'Cluster', 'pg', { spec: { instances: 3 } }),
    workload('other', 3, { schedulerName: 'volcano' }),
    webhook('absent'),
    annotated(workload('other', 3), { 'shoal.dev/depends-on': 'absent' }),
    annotated(workload('other', 3), { 'shoal.dev/needs-replicas': 'most' }),
  ]) {
    const rehearsal = await rehearse({ nodes: three, manifests: [workload('web', 3), extra] });
    assert.equal([rehearsal.result, rehearsal.survives], ['unknown', false]);
    assert.match(rehearsalText(rehearsal), /^Unknown/);
  }
});

/** Three workers of a Kubernetes cluster, two of them in one zone, and what an operator runs on the first two. */
function dump() {
  const saved = (manifest, metadata = {}) => ({
    ...manifest,
    metadata: { ...manifest.metadata, uid: manifest.metadata.name, ...metadata },
  });
  const conditions = [{ type: 'Ready', status: 'True' }],
    zone = (name) => ({ labels: { 'topology.kubernetes.io/zone': name } });
  const tolerations = [
    { key: 'node.kubernetes.io/unreachable', operator: 'Exists', effect: 'NoExecute', tolerationSeconds: 300 },
  ];
  const pod = (name, nodeName, app, owner, spec = {}) =>
    saved(
      object('v1', 'Pod', name, {
        spec: { nodeName, containers: [{ name: 'main', image: 'main' }], tolerations, ...spec },
        status: { phase: 'Running', conditions },
      }),
      { namespace: 'default', labels: { app }, ownerReferences: [{ ...owner, name: app, uid: app, controller: true }] },
    );
  const cluster = { apiVersion: 'example.com/v1', kind: 'Cluster' },
    set = { apiVersion: 'apps/v1', kind: 'ReplicaSet' };
  return [
    ...['a', 'a', 'b'].map((name, i) =>
      saved(
        object('v1', 'Node', `n${i}`, {
          spec: { podCIDR: `10.0.${i}.0/24` },
          status: { conditions, allocatable: { cpu: '4', memory: '8Gi' } },
        }),
        zone(name),
      ),
    ),
    pod('pg-1', 'n0', 'pg', cluster),
    pod('kafka-1', 'n0', 'kafka', cluster),
    pod('kafka-2', 'n2', 'kafka', cluster),
    saved(budget('pg', { minAvailable: 1 }), { namespace: 'default' }),
    pod('web-1', 'n1', 'web', set),
    pod('files-1', 'n1', 'files', set, { volumes: [{ name: 'data', persistentVolumeClaim: { claimName: 'files' } }] }),
    saved(
      object('v1', 'PersistentVolumeClaim', 'files', { spec: { volumeName: 'files' }, status: { phase: 'Bound' } }),
      { namespace: 'default' },
    ),
    saved(
      object('v1', 'PersistentVolume', 'files', {
        spec: { nfs: { server: 'nfs', path: '/' } },
        status: { phase: 'Bound' },
      }),
      zone('a'),
    ),
  ];
}

test("a dump of Kubernetes is rehearsed with its timings, its operators' pods and no voters", async () => {
  const folder = mkdtempSync(join(tmpdir(), 'shoal-rehearse-')),
    file = join(folder, 'dump.json');
  try {
    writeFileSync(file, JSON.stringify({ apiVersion: 'v1', kind: 'List', items: dump() }));
    assert.equal(await verdicts(file, 'zone=a'), {
      pg: 'down until its operator acts',
      kafka: 'unknown',
      web: 'down for about 370 s',
      files: 'down until someone acts',
    });
    assert.equal(await verdicts(file, 'drain=n0'), { pg: 'blocks the drain', kafka: 'unknown' });
    assert.equal(await verdicts({ files: [file] }, 'node=n1', { timings: 'nodeGrace=20s,toleration=1m' }), {
      web: 'down for about 90 s',
      files: 'down for about 90 s',
    });
    const { platform, voters, trials } = await rehearse(file);
    assert.equal([platform, voters, trials.some(({ quorumLost }) => quorumLost)], ['kubernetes', [], false]);
  } finally {
    rmSync(folder, { recursive: true });
  }
});

test('Kubernetes loses its control plane with its nodes, and stops evicting in a zone that is mostly down', async () => {
  const nodes = [{ name: 'master', labels: { 'node-role.kubernetes.io/control-plane': '' } }, { count: 4 }],
    options = { timings: 'kubernetes', fixes: false };
  const source = { nodes, manifests: [workload('web', 1, near('node-1'))] },
    { trials } = await rehearse(source, options);
  assert.equal(
    trials.filter(({ quorumLost }) => quorumLost).map(({ failure }) => failure.title),
    ['master fails'],
  );
  assert.equal(await verdicts(source, 'node=node-1,node-2,node-3', options), { web: 'down until someone acts' });
});

test('the voters that are printed are spread over zones, as the cluster spreads them', async () => {
  const nodes = [
    { name: 'a', count: 2, zones: ['a'] },
    { name: 'b', zones: ['b'] },
    { name: 'c', zones: ['c'] },
  ];
  const { voters, assumptions, survives } = await rehearse({ nodes, manifests: [] });
  assert.equal([voters, survives], [['a-1', 'b', 'c'], true]);
  assert.match(assumptions.join(), 'Voters: a-1, b, c.');
});

test("a trial doesn't depend on those before it or on threads, even with preemption", async () => {
  const urgent = object('scheduling.k8s.io/v1', 'PriorityClass', 'urgent', { value: 10 });
  const source = {
    nodes: zoned,
    manifests: [
      urgent,
      workload('api', 3, { priorityClassName: 'urgent' }, cpu('3')),
      workload('batch', 3, {}, cpu('2')),
      workload('web', 7),
    ],
  };
  const { trials } = await rehearse(source, { fixes: false, workers: 2 }),
    { snapshot } = await fromScenario(await loadScenario(source));
  for (const trial of trials) assert.equal(trial, await runTrial(snapshot, trial.failure));
  assert.ok(trials.some(({ outcomes }) => outcomes['default/Deployment/batch']?.why.includes('displaced')));
});

test('the model predicts what simulated peers do', async () => {
  const manifests = [
    workload('solo', 1, near('node-2')),
    workload('large', 3, {}, cpu('3')),
    database('db', 1, near('node-2'), 'local'),
  ];
  const { snapshot } = await fromScenario(await loadScenario({ nodes: three, manifests }));
  const { outcomes } = await runTrial(snapshot, { kind: 'node', title: '', nodes: ['node-2'] });
  const { applications } = await withRestored(snapshot, async (cluster) => {
    const measured = startMeasuring(cluster);
    createInjector(cluster)('kill', ['node-2']);
    await cluster.sleep(30_000);
    return measured();
  });
  for (const { kind, name, recovered, downtimeSeconds } of applications) {
    const { degradedSeconds, downSeconds } = outcomes[`default/${kind}/${name}`];
    assert.is(degradedSeconds !== null, recovered, name);
    assert.ok(
      Math.abs((downSeconds ?? 30) - downtimeSeconds) < 2,
      `${name}: ${downSeconds} s, but ${downtimeSeconds} s`,
    );
  }
});

test("in a simulated copy of a cluster, an operator's pod is not yet replaced 30 s after its node fails, but an ordinary pod is", async () => {
  const manifests = [workload('plain', 1, near('node-2')), workload('pooler', 1, near('node-2'))];
  const { snapshot } = await fromScenario(await loadScenario({ nodes: three, manifests }));
  const ownerReferences = [{ apiVersion: 'example.com/v1', kind: 'Database', name: 'db', uid: 'db', controller: true }];
  const workloads = snapshot.objects.workloads.map((each) =>
    each.metadata.name === 'pooler' ? { ...each, metadata: { ...each.metadata, ownerReferences } } : each,
  );
  const { items } = await withRestored(
    { ...snapshot, objects: { ...snapshot.objects, workloads } },
    async (cluster) => {
      createInjector(cluster)('kill', ['node-2']);
      await cluster.sleep(30_000);
      return cluster.client.list({ apiVersion: 'v1', kind: 'Pod' });
    },
  );
  const moved = items.filter(({ spec }) => spec.nodeName !== 'node-2').map(({ metadata }) => metadata.labels.app);
  assert.equal(moved, ['plain']);
});

test('mistakes in options and manifests are named', async () => {
  const refusal = (options, manifest = workload('web', 1)) =>
    rehearse({ nodes: three, manifests: [manifest] }, options).catch(({ message }) => message);
  assert.match(await refusal({ failures: ['node=nine'] }), '"nine" is not a Ready node');
  assert.match(await refusal({ namespaces: ['shop'] }), 'the namespace "shop" has no applications');
  assert.match(await refusal({ timings: 'grace=5s' }), '--timings grace: unknown field');
  assert.match(await refusal({}, workload('web', 1, {}, { replica: 2 })), 'unknown field "spec.replica"');
  assert.match(await refusal({}, workload('web', -1)), 'spec.replicas');
});

test("a rehearsal of a Shoal cluster evicts an operator's pod only after Kubernetes' default delay", () => {
  const nodes = ['a', 'b', 'c'].map((name) => ({ name, labels: {} }));
  const snapshot = { platform: 'shoal', timings: defaultTimings, nodes, voters: [], down: [] };
  const { detectedAt, evictedAt } = outageOf(snapshot, ['a']);
  const ownedBy = (apiVersion, kind) => ({ ownerReferences: [{ apiVersion, kind, name: 'db', controller: true }] });
  const tolerations = [{ operator: 'Exists', effect: 'NoExecute', tolerationSeconds: 5 }];
  const pod = { metadata: ownedBy('apps/v1', 'ReplicaSet'), spec: { nodeName: 'a', containers: [], tolerations } };
  const secondsWith = (metadata) =>
    Math.round(evictedAt({ pod, app: { workload: { ...workload('db', 1), metadata } } }) - detectedAt);
  const operated = ownedBy('example.com/v1', 'Database');
  const fast = { ...operated, annotations: { 'shoal.dev/fast-failover': 'true' } };
  assert.equal([{}, operated, fast].map(secondsWith), [5, 350, 5]);
});

test.run();
