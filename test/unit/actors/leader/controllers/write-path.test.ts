// Controllers' writes on the API's write path: field ownership, admission, finalizers, quotas and quantities.

import { test } from 'uvu';
import * as assert from 'uvu/assert';
import { asKubelet } from '../../../../../actors/core/writer.ts';
import { limits } from '../../../../../cluster/limits.ts';
import { resources, updateOp } from '../../../../../cluster/objects/objects.ts';
import { create } from '../leader-world.ts';
import { barePod, claimSpec, createCluster, withImage, workload } from './workload-world.ts';

const core = '/api/v1/namespaces/default',
  apps = '/apis/apps/v1/namespaces/default';
const merge = 'application/merge-patch+json';
const apply = (cluster, path, object, manager = 'kubectl') =>
  cluster.request('PATCH', `${path}?fieldManager=${manager}`, object, 'application/apply-patch+yaml');
const configMap = (name, metadata = {}) => ({ apiVersion: 'v1', kind: 'ConfigMap', metadata: { name, ...metadata } });
const referenceTo = ({ apiVersion, kind, metadata: { name, uid } }) => ({ apiVersion, kind, name, uid });
const autoscaler = {
  apiVersion: 'autoscaling/v2',
  kind: 'HorizontalPodAutoscaler',
  metadata: { name: 'web' },
  spec: { scaleTargetRef: { apiVersion: 'apps/v1', kind: 'Deployment', name: 'web' }, minReplicas: 4, maxReplicas: 9 },
};

/** A webhook for these operations and resources. Returns the requests that it gets, as text. */
function webhook(cluster, kind, operations, names, answer) {
  const asked = [];
  cluster.world.outbound = ({ request: { body } }) => {
    const { request, ...review } = JSON.parse(typeof body === 'string' ? body : new TextDecoder().decode(body));
    const { operation, resource, subResource, userInfo, uid } = request,
      { patch, allowed } = answer(request);
    asked.push(
      `${userInfo.username.split(':').at(-1)} ${operation} ${[resource.resource, subResource].filter(Boolean).join('/')}`,
    );
    const change = patch === undefined ? {} : { patchType: 'JSONPatch', patch: btoa(JSON.stringify(patch)) };
    const text = JSON.stringify({ ...review, response: { uid, allowed, ...change } });
    return {
      ok: true,
      status: 200,
      headers: { 'content-type': 'application/json' },
      body: new TextEncoder().encode(text),
    };
  };
  cluster.create({
    apiVersion: 'admissionregistration.k8s.io/v1',
    kind: `${kind}WebhookConfiguration`,
    metadata: { name: 'guard' },
    webhooks: [
      {
        name: 'guard.example.com',
        clientConfig: { url: 'https://hooks.invalid/' },
        sideEffects: 'None',
        admissionReviewVersions: ['v1'],
        rules: [{ apiGroups: ['*'], apiVersions: ['*'], operations, resources: names }],
      },
    ],
  });
  return asked;
}

test('an autoscaler owns the replicas that it sets', () => {
  const cluster = createCluster(1),
    path = `${apps}/deployments/web`;
  apply(cluster, path, workload('Deployment', 'web', { replicas: 2 }));
  cluster.create(autoscaler);
  assert.is(
    apply(cluster, path, workload('Deployment', 'web', { replicas: 2 })),
    '409 Apply failed with 1 conflict: ' +
      'conflict with "kube-controller-manager" with subresource "scale" using apps/v1: .spec.replicas',
  );
  assert.is(apply(cluster, path, workload('Deployment', 'web')), '200');
  const { spec, metadata } = cluster.get('deployments', 'web');
  assert.is(spec.replicas, 4);
  assert.equal(
    metadata.managedFields.map(({ manager, subresource = '' }) => `${manager} ${subresource}`),
    ['kubectl ', 'kube-controller-manager scale', 'kube-controller-manager status'],
  );
});

test('the scheduler and the volume controller own what they write to a claim', () => {
  const cluster = createCluster(1),
    path = `${core}/persistentvolumeclaims/data`;
  const claim = { apiVersion: 'v1', kind: 'PersistentVolumeClaim', metadata: { name: 'data' }, spec: claimSpec() };
  apply(cluster, path, claim);
  cluster.create(barePod('db', { volumes: [{ name: 'data', persistentVolumeClaim: { claimName: 'data' } }] }));
  const annotations = { 'volume.kubernetes.io/selected-node': 'other' };
  assert.match(
    apply(cluster, path, { ...claim, metadata: { name: 'data', annotations } }),
    /conflict with "kube-scheduler"/,
  );
  assert.match(
    apply(cluster, path, { ...claim, spec: { ...claim.spec, volumeName: 'other' } }),
    /conflict with "kube-controller-manager"/,
  );
});

test("a kubelet owns a pod's status, but records that only once a client applies to it", () => {
  const cluster = createCluster(1),
    pod = barePod('web');
  const applyStatus = (status) => apply(cluster, `${core}/pods/web/status`, { ...pod, status }, 'gate');
  function report(status) {
    const stored = cluster.get('pods', 'web');
    asKubelet(cluster.world.services).submit(
      [updateOp(resources.pods, stored, { ...stored, status: { ...stored.status, ...status } })],
      null,
      () => undefined,
    );
    cluster.world.run(100);
  }
  apply(cluster, `${core}/pods/web`, pod);
  report({ phase: 'Running', startTime: '2026-01-01T00:00:00Z' });
  assert.is(cluster.get('pods', 'web').metadata.managedFields.length, 1);
  assert.match(applyStatus({ phase: 'Failed' }), /conflict with "kubelet" with subresource "status"/);
  assert.is(applyStatus({ message: 'from the gate' }), '200');
  report({ message: 'from the kubelet' });
  assert.is(applyStatus({}), '200');
  assert.is(cluster.get('pods', 'web').status.message, 'from the kubelet');
});

test("a webhook that protects an object holds against the garbage collector and its namespace's deletion", () => {
  const cluster = createCluster(1),
    namespace = 'team';
  const left = () =>
    cluster
      .all('configmaps')
      .filter(({ metadata }) => metadata.namespace === namespace)
      .map(({ metadata }) => metadata.name);
  let protects = true;
  const asked = webhook(cluster, 'Validating', ['DELETE'], ['configmaps'], ({ name }) => ({
    allowed: !protects || name !== 'precious',
  }));
  cluster.create({ apiVersion: 'v1', kind: 'Namespace', metadata: { name: namespace } });
  const ownerReferences = [{ apiVersion: 'v1', kind: 'Secret', name: 'gone', uid: 'gone' }];
  cluster.create(configMap('precious', { namespace, ownerReferences }), configMap('plain', { namespace }));
  assert.ok(left().includes('precious'));
  assert.match(cluster.events('FailedDelete')[0], /denied the request/);
  cluster.remove('namespaces', namespace);
  cluster.world.run(20_000);
  assert.equal(left(), ['precious']);
  assert.equal(
    [...new Set(asked)],
    ['generic-garbage-collector DELETE configmaps', 'namespace-controller DELETE configmaps'],
  );
  assert.ok(asked.length < 40, 'refused deletions back off');
  assert.match(cluster.get('namespaces', namespace).status.conditions[0].message, /denied the request/);
  protects = false;
  cluster.world.run(60_000);
  assert.is(cluster.get('namespaces', namespace), null);
});

test('a mutating webhook can refuse a deletion too', () => {
  const cluster = createCluster(1);
  const asked = webhook(cluster, 'Mutating', ['DELETE'], ['configmaps'], () => ({ allowed: false }));
  cluster.create(
    configMap('precious', { ownerReferences: [{ apiVersion: 'v1', kind: 'Secret', name: 'gone', uid: 'gone' }] }),
  );
  assert.is(asked[0], 'generic-garbage-collector DELETE configmaps');
  assert.ok(cluster.get('configmaps', 'precious'));
});

test("a claim gets its template's finalizers", () => {
  const cluster = createCluster(1),
    metadata = { name: 'data', finalizers: ['example.com/back-up-first'] };
  cluster.create(workload('StatefulSet', 'db', { volumeClaimTemplates: [{ metadata, spec: claimSpec() }] }));
  assert.equal(cluster.get('persistentvolumeclaims', 'data-db-0').metadata.finalizers, [
    ...metadata.finalizers,
    'kubernetes.io/pvc-protection',
  ]);
});

test('a replica that writes to an NFS share waits for its node as long as in Kubernetes', () => {
  for (const [readOnly, seconds] of [
    [false, 300],
    [true, 5],
  ]) {
    const cluster = createCluster(1);
    cluster.create(
      workload(
        'Deployment',
        'web',
        {},
        {
          containers: [{ name: 'app', image: 'app:1', volumeMounts: [{ name: 'share', mountPath: '/data' }] }],
          volumes: [{ name: 'share', nfs: { server: 'nas', path: '/', readOnly } }],
        },
      ),
    );
    assert.is(cluster.all('pods')[0].spec.tolerations[0].tolerationSeconds, seconds);
  }
});

test('a policy that protects a pod holds against scaling down, taints and preemption', () => {
  const cluster = createCluster(1),
    admission = { apiVersion: 'admissionregistration.k8s.io/v1', metadata: { name: 'keep' } };
  const resourceRules = [{ apiGroups: [''], apiVersions: ['v1'], operations: ['DELETE'], resources: ['pods'] }];
  const big = { containers: [{ name: 'app', image: 'app:1', resources: { requests: { cpu: '3' } } }] };
  cluster.create(
    {
      ...admission,
      kind: 'ValidatingAdmissionPolicy',
      spec: { matchConstraints: { resourceRules }, validations: [{ expression: 'false' }] },
    },
    {
      ...admission,
      kind: 'ValidatingAdmissionPolicyBinding',
      spec: { policyName: 'keep', validationActions: ['Deny'] },
    },
    workload('StatefulSet', 'db', {}, big),
  );
  cluster.kubelet();
  cluster.create(barePod('urgent', { ...big, priority: 1_000 }));
  assert.ok(cluster.events('FailedScheduling').some((message) => message.includes("Policy 'keep'")));
  cluster.remove('pods', 'urgent');
  cluster.patch('sts', 'db', { spec: { replicas: 0 } });
  cluster.patch('nodes', 'peer-1', { spec: { taints: [{ key: 'a', effect: 'NoExecute' }] } });
  cluster.world.run(60_000);
  assert.equal([cluster.names('pods'), cluster.terminating()], [['db-0'], []]);
  cluster.request('DELETE', '/apis/admissionregistration.k8s.io/v1/validatingadmissionpolicybindings/keep');
  cluster.world.run(60_000);
  assert.equal(cluster.terminating(), ['db-0']);
});

test("a webhook sees an autoscaler's write as one to the scale subresource, and can refuse it", () => {
  const cluster = createCluster(1);
  const asked = webhook(cluster, 'Validating', ['UPDATE'], ['deployments', 'deployments/scale'], ({ object }) => ({
    allowed: object.spec.replicas < 4,
  }));
  cluster.create(workload('Deployment', 'web', { replicas: 2 }), autoscaler);
  assert.equal([...new Set(asked)], ['horizontal-pod-autoscaler UPDATE deployments/scale']);
  assert.is(cluster.get('deployments', 'web').spec.replicas, 2);
  assert.match(cluster.events('FailedRescale')[0], /denied the request/);
});

test("a mutating webhook changes a controller's writes, but can't make it loop", () => {
  const cluster = createCluster(1);
  const asked = webhook(cluster, 'Mutating', ['CREATE', 'UPDATE'], ['replicasets'], ({ oldObject }) => ({
    allowed: true,
    patch:
      oldObject === null
        ? [
            { op: 'add', path: '/metadata/labels/seen', value: 'yes' },
            { op: 'add', path: '/spec/template/spec/hostname', value: 'a' },
          ]
        : [
            { op: 'replace', path: '/spec', value: oldObject.spec },
            { op: 'replace', path: '/metadata', value: oldObject.metadata },
          ],
  }));
  cluster.create(workload('Deployment', 'web'));
  cluster.patch('deployments', 'web', { spec: { replicas: 2 } });
  cluster.world.run(10_000);
  assert.equal(
    cluster.all('replicasets').map(({ metadata, spec }) => [metadata.labels.seen, spec.replicas]),
    [['yes', 1]],
  );
  assert.ok(asked.length < 15, `${asked.length} calls`);
});

test('a Deployment says why its ReplicaSet is refused, until it is allowed', () => {
  const cluster = createCluster(1),
    progress = () => cluster.get('deployments', 'web').status.conditions.find(({ type }) => type === 'Progressing');
  let allowed = false;
  webhook(cluster, 'Validating', ['CREATE'], ['replicasets'], () => ({ allowed }));
  cluster.create(workload('Deployment', 'web'));
  assert.equal([progress().status, progress().reason], ['False', 'ReplicaSetCreateError']);
  allowed = true;
  cluster.world.run(5_000);
  assert.equal([progress().status, cluster.all('pods').length], ['True', 1]);
});

test("pruning a Deployment's history respects finalizers", () => {
  const cluster = createCluster(1);
  cluster.create(workload('Deployment', 'web', { revisionHistoryLimit: 0 }));
  const [old] = cluster.names('replicasets');
  cluster.patch('replicasets', old, { metadata: { finalizers: ['example.com/archive'] } });
  cluster.patch('deployments', 'web', withImage('app:2'));
  cluster.kubelet(4);
  assert.ok(cluster.get('replicasets', old).metadata.deletionTimestamp);
  cluster.assertQuiet();
});

test('an owner in another namespace is reported', () => {
  const cluster = createCluster(1);
  cluster.create(configMap('owner'));
  cluster.create(
    configMap('stray', {
      namespace: 'kube-system',
      ownerReferences: [referenceTo(cluster.get('configmaps', 'owner'))],
    }),
  );
  assert.not(cluster.names('configmaps').includes('stray'));
  assert.match(
    cluster.events('OwnerRefInvalidNamespace').join(),
    /name: owner, .* does not exist in namespace "kube-system"$/,
  );
});

const quota = (hard) => ({ apiVersion: 'v1', kind: 'ResourceQuota', metadata: { name: 'one' }, spec: { hard } });

for (const finalizers of [[], ['example.com/archive']]) {
  test(`a CronJob replaces a Job with finalizers [${finalizers}] within a quota of one`, () => {
    const cluster = createCluster(1),
      template = { spec: { ...barePod('').spec, restartPolicy: 'Never' } };
    cluster.create(quota({ 'count/jobs.batch': '1' }), {
      apiVersion: 'batch/v1',
      kind: 'CronJob',
      metadata: { name: 'tick' },
      spec: { schedule: '* * * * *', concurrencyPolicy: 'Replace', jobTemplate: { spec: { template } } },
    });
    cluster.world.run(60_000);
    const [first] = cluster.names('jobs');
    cluster.patch('jobs', first, { metadata: { finalizers } });
    cluster.world.run(60_000);
    if (finalizers.length > 0) cluster.patch('jobs', first, { metadata: { finalizers: null } });
    else assert.equal(cluster.events('FailedCreate'), []);
    cluster.world.run(30_000);
    assert.equal(
      cluster.names('jobs').map((name) => name > first),
      [true],
    );
  });
}

test('an EndpointSlice is replaced within a quota of one', () => {
  const cluster = createCluster(1);
  cluster.create(workload('Deployment', 'web'), {
    apiVersion: 'v1',
    kind: 'Service',
    metadata: { name: 'web' },
    spec: { selector: { app: 'web' }, ports: [{ port: 80 }] },
  });
  cluster.kubelet();
  cluster.create(quota({ 'count/endpointslices.discovery.k8s.io': String(cluster.all('endpointslices').length) }));
  cluster.patch('services', 'web', { spec: { ports: [{ port: 81 }] } });
  assert.is(cluster.all('endpointslices').find(({ metadata }) => metadata.name.startsWith('web')).ports[0].port, 81);
});

const limited = (memory) => ({ containers: [{ name: 'app', image: 'app:1', resources: { limits: { memory } } }] });

for (const [path, objectWith] of [
  [`${apps}/deployments`, (size) => workload('Deployment', 'a', {}, limited(size))],
  [`${apps}/daemonsets`, (size) => workload('DaemonSet', 'a', {}, limited(size))],
  [
    `${apps}/statefulsets`,
    (size) =>
      workload(
        'StatefulSet',
        'a',
        { volumeClaimTemplates: [{ metadata: { name: 'data' }, spec: claimSpec(size) }] },
        limited(size),
      ),
  ],
  [`${core}/pods`, (size) => barePod('a', limited(size))],
  [
    `${core}/persistentvolumeclaims`,
    (size) => ({ apiVersion: 'v1', kind: 'PersistentVolumeClaim', metadata: { name: 'a' }, spec: claimSpec(size) }),
  ],
  [
    '/apis/batch/v1/namespaces/default/jobs',
    (size) => ({
      apiVersion: 'batch/v1',
      kind: 'Job',
      metadata: { name: 'a' },
      spec: { template: { spec: { ...limited(size), restartPolicy: 'Never' } } },
    }),
  ],
]) {
  const plural = path.split('/').at(-1);
  test(`respelling a quantity doesn't change ${plural}`, () => {
    for (const [before, after] of [
      ['1Gi', '1073741824'],
      ['1G', '1e9'],
    ]) {
      const cluster = createCluster(1);
      const made = () => [
        cluster.get(plural, 'a').metadata.generation,
        cluster.names('replicasets'),
        cluster.names('controllerrevisions'),
      ];
      assert.is(apply(cluster, `${path}/a`, objectWith(before)), '201');
      const first = made();
      assert.is(apply(cluster, `${path}/a`, objectWith(after)), '200');
      assert.equal(made(), first);
    }
  });
}

test('of two revisions that differ only in spelling, a Deployment stays with the later one', () => {
  const cluster = createCluster(1);
  cluster.create(workload('Deployment', 'web', { replicas: 0 }, limited('64Mi')));
  cluster.world.run(2_000);
  const [old] = cluster.names('replicasets');
  cluster.patch('deployments', 'web', { spec: { replicas: 1, template: { spec: limited('1Mi') } } });
  cluster.kubelet(3);
  const current = cluster.names('replicasets').find((name) => name !== old),
    pods = cluster.names('pods');
  // What an earlier release left behind, written while no controller runs.
  cluster.world.lead().stop();
  cluster.request(
    'PATCH',
    `${apps}/replicasets/${current}`,
    { spec: { template: { spec: limited('67108864') } } },
    merge,
  );
  cluster.request('PATCH', `${apps}/deployments/web`, { spec: { template: { spec: limited('67108864') } } }, merge);
  cluster.world.lead();
  cluster.kubelet(3);
  assert.equal(cluster.names('pods'), pods);
});

test('without rollingUpdate settings, a StatefulSet recreates a pod that its update has not reached as it was', () => {
  const cluster = createCluster(1);
  cluster.create(workload('StatefulSet', 'db', { replicas: 3, updateStrategy: { type: 'RollingUpdate' } }));
  cluster.kubelet(4);
  cluster.patch('sts', 'db', {
    spec: { template: { spec: { ...withImage('app:2').spec.template.spec, nodeSelector: { no: 'node' } } } },
  });
  cluster.kubelet(2);
  cluster.remove('pods', 'db-0');
  cluster.kubelet(2);
  assert.equal(
    cluster.all('pods').map(({ spec }) => spec.containers[0].image),
    ['app:1', 'app:1', 'app:2'],
  );
});

test('a controller with more keys than it may have in flight gets all of them past a webhook', () => {
  const cluster = createCluster(0);
  const asked = webhook(cluster, 'Validating', ['CREATE'], ['pods'], () => ({ allowed: true }));
  const count = limits.controllerCommandsInFlightMax + 1;
  cluster.create(...Array.from({ length: count }, (_, n) => workload('ReplicaSet', `web-${n}`)));
  assert.equal([cluster.all('pods').length, asked.length], [count, count]);
});

test("a webhook's answer counts even if it arrives just before the controller's next turn", () => {
  const cluster = createCluster(0);
  const asked = webhook(cluster, 'Validating', ['CREATE'], ['pods'], () => {
    if (asked.length === 0) create(cluster.world, JSON.stringify(workload('ReplicaSet', 'second')));
    return { allowed: true };
  });
  cluster.create(workload('ReplicaSet', 'first'));
  assert.equal([cluster.all('pods').length, asked.length], [2, 2]);
});

test.run();
