// The objects of one namespace, as a restore creates them.

import { test } from 'uvu';
import * as assert from 'uvu/assert';
import { boundaryOf } from '../../../../cluster/objects/kinds/network-policy.ts';
import { keptTransport } from '../../../../cluster/objects/network/kept-connections.ts';
import { createAll, createWorld } from '../../actors/leader/leader-world.ts';
import { namespaceObjects } from '../../../../runtime/admin/backup/namespace-objects.ts';
import { barePod, createCluster, podSpec, workload } from '../../actors/leader/controllers/workload-world.ts';
import { awaitWorkloads } from '../../../../runtime/admin/backup/restored-workloads.ts';

const job = { template: { spec: { ...podSpec(), restartPolicy: 'Never' } } };
const object = (apiVersion, kind, more) => ({ apiVersion, kind, metadata: { name: 'shop' }, ...more });
const saved = createCluster(1);
saved.create(
  workload('Deployment', 'web', { replicas: 2 }),
  workload('DaemonSet', 'agent'),
  barePod('shell'),
  object('batch/v1', 'Job', { spec: job }),
  object('batch/v1', 'CronJob', { spec: { schedule: '0 0 1 1 *', jobTemplate: { spec: job } } }),
  object('v1', 'Secret', { stringData: { currency: 'EUR' } }),
  object('v1', 'Service', {
    spec: { type: 'LoadBalancer', externalIPs: ['192.0.2.1'], selector: { app: 'web' }, ports: [{ port: 80 }] },
  }),
  object('networking.k8s.io/v1', 'Ingress', { spec: { rules: [{ host: 'shop.example.com' }] } }),
);
saved.kubelet(2);

function restoreInto(cluster, target) {
  const { objects, leftOut } = namespaceObjects(saved.world.state, 'default', target);
  for (const { path, object: body } of objects)
    assert.match(cluster.request('POST', path, body), /^201|serviceaccounts "default" already/, body.kind);
  cluster.kubelet(2);
  return leftOut;
}

test('in place, the same workloads run again behind the same addresses', () => {
  const cluster = createCluster(1);
  assert.equal(restoreInto(cluster, 'default'), []);
  assert.is(cluster.all('pods').length, saved.all('pods').length);
  assert.equal(cluster.get('services', 'shop').spec, saved.get('services', 'shop').spec);
  assert.equal(cluster.get('secrets', 'shop').data, saved.get('secrets', 'shop').data);
  assert.equal(cluster.names('ingresses'), ['shop']);
});

test('a copy runs nothing, and takes no domain or outside address', () => {
  const cluster = createCluster(1);
  cluster.create({ apiVersion: 'v1', kind: 'Namespace', metadata: { name: 'copy' } });
  assert.equal(restoreInto(cluster, 'copy'), ['Ingress shop']);
  assert.equal(
    cluster.all('pods').filter(({ spec }) => spec.nodeName),
    [],
  );
  assert.is(cluster.all('cronjobs')[0].spec.suspend, true);
  assert.is(cluster.all('deployments')[0].metadata.annotations['shoal.dev/suspended'], '2');
  const { spec } = cluster.all('services').find(({ metadata }) => metadata.namespace === 'copy');
  assert.is(spec.type, 'ClusterIP');
  assert.is(spec.externalIPs, undefined);
});

test("a copy's pods connect only to each other, and the original's aren't held back", () => {
  const cluster = createCluster(1);
  cluster.create({ apiVersion: 'v1', kind: 'Namespace', metadata: { name: 'copy' } });
  restoreInto(cluster, 'copy');
  const [policy] = cluster.all('networkpolicies');
  assert.equal([policy?.metadata.namespace, policy?.metadata.name], ['copy', 'shoal-copy']);
  assert.ok(boundaryOf(policy), "the project's own policies can't widen it");
  assert.equal([policy.spec.policyTypes, policy.spec.egress], [['Egress'], [{ to: [{ podSelector: {} }] }]]);
  const policiesIn = (...args) => namespaceObjects(...args).objects.filter(({ saved }) => saved.kind === policy.kind);
  assert.is(policiesIn(cluster.world.state, 'copy', 'second').length, 1, 'a copy of a copy');
  assert.equal(policiesIn(saved.world.state, 'default', 'default'), []);
});

test("a copy's pods stay off the host's network and ports, and only read the folders that the original writes", () => {
  const volumes = [
    { name: 'node', hostPath: { path: '/srv' } },
    { name: 'export', nfs: { server: 'nas', path: '/' } },
    { name: 'own', emptyDir: {} },
  ];
  const volumeMounts = volumes.map(({ name }) => ({ name, mountPath: `/${name}` }));
  const container = { name: 'app', image: 'app', volumeMounts, ports: [{ containerPort: 25, hostPort: 25 }] };
  const spec = {
    hostNetwork: true,
    volumes,
    initContainers: [{ ...container, name: 'init' }],
    containers: [container],
  };
  const world = createWorld();
  createAll(world, [
    object('v1', 'Namespace', { metadata: { name: 'default' } }),
    object('v1', 'Pod', { spec }),
    object('apps/v1', 'StatefulSet', { spec: { template: { spec } } }),
    object('batch/v1', 'CronJob', { spec: { jobTemplate: { spec: { template: { spec } } } } }),
    workload('Deployment', 'plain'),
  ]);
  const specsIn = (target) =>
    namespaceObjects(world.state, 'default', target)
      .objects.filter(({ object: { metadata } }) => metadata.name === 'shop')
      .map(({ object: each }) => (each.spec.jobTemplate ?? each).spec.template?.spec ?? each.spec);
  assert.equal(
    specsIn('default').map(({ hostNetwork }) => hostNetwork),
    [true, true, true],
  );
  for (const { hostNetwork, initContainers, containers } of specsIn('copy')) {
    assert.not(hostNetwork);
    for (const each of [...initContainers, ...containers]) {
      assert.equal(
        each.ports.map(({ containerPort, hostPort }) => [containerPort, hostPort]),
        [[25, undefined]],
      );
      assert.equal(
        each.volumeMounts.map(({ readOnly }) => readOnly),
        [true, true, undefined],
      );
    }
  }
  const { restricted } = namespaceObjects(world.state, 'default', 'copy');
  assert.equal(restricted.toSorted(), ['CronJob shop', 'Pod shop', 'StatefulSet shop']);
});

test("a copy's policies name the copy where they named the original", () => {
  const key = 'kubernetes.io/metadata.name';
  function specIn(namespace) {
    const peers = [
      { namespaceSelector: { matchExpressions: [{ key, operator: 'NotIn', values: [namespace, 'other'] }] } },
      { namespaceSelector: { matchLabels: { [key]: namespace, team: 'default' } } },
      { namespaceSelector: { matchExpressions: [{ key: 'team', operator: 'In', values: ['default'] }] } },
      { podSelector: {} },
    ];
    const rules = { ingress: [{ from: peers }, {}], egress: [{ to: peers }] };
    return { podSelector: {}, policyTypes: ['Ingress', 'Egress'], ...rules };
  }
  const world = createWorld();
  createAll(world, [
    object('v1', 'Namespace', { metadata: { name: 'default' } }),
    object('networking.k8s.io/v1', 'NetworkPolicy', { spec: specIn('default') }),
  ]);
  for (const target of ['default', 'copy']) {
    const { objects } = namespaceObjects(world.state, 'default', target);
    assert.equal(objects.find(({ saved: { metadata } }) => metadata.name === 'shop').object.spec, specIn(target));
  }
});

test("a Service comes back with its own transport, but not with Shoal's, which the other cluster may lack", () => {
  const world = createWorld();
  const services = Object.entries({ kept: keptTransport.reference, own: 'own@file' }).map(([name, transport]) =>
    object('v1', 'Service', { metadata: { name, annotations: { [keptTransport.annotation]: transport } }, spec: {} }),
  );
  createAll(world, [object('v1', 'Namespace', { metadata: { name: 'default' } }), ...services]);
  const { objects } = namespaceObjects(world.state, 'default', 'default');
  const transports = objects.map(({ object: { metadata } }) => metadata.annotations?.[keptTransport.annotation]);
  assert.equal(transports, [undefined, 'own@file']);
});

test('a ServiceAccount comes before its token Secret, which would be deleted without it', () => {
  const source = createCluster(1);
  const metadata = { name: 'ci-token', annotations: { 'kubernetes.io/service-account.name': 'shop' } };
  source.create(
    object('v1', 'ServiceAccount'),
    object('v1', 'Secret', { metadata, type: 'kubernetes.io/service-account-token' }),
  );
  const cluster = createCluster(1);
  for (const { path, object: body } of namespaceObjects(source.world.state, 'default', 'default').objects)
    cluster.request('POST', path, body);
  cluster.kubelet(2);
  assert.equal(cluster.names('secrets'), ['ci-token']);
});

test('a restore ends when the workloads that served then serve again, and names those that do not', async () => {
  const cluster = createCluster(1);
  const json = async (_, path) => {
    const items = cluster.all(path.split('/').at(-1));
    return { kind: `${items[0]?.kind}List`, items };
  };
  const lines = [];
  const check = () => awaitWorkloads({ json }, saved.world.state, 'default', (line) => lines.push(line), 0);
  cluster.create(workload('Deployment', 'web', { replicas: 2 }));
  assert.match(await check().catch(String), 'not ready: deployment/web, daemonset/agent;');
  cluster.create(workload('DaemonSet', 'agent'));
  cluster.kubelet(2);
  await check();
  assert.is(lines.at(-1), 'Ready again: deployment/web, daemonset/agent.');
});

test.run();
