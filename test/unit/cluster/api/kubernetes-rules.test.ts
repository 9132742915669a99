// Small rules of Kubernetes 1.36's API that its end-to-end suite checks.

import { createHash } from 'node:crypto';
import { test } from 'uvu';
import * as assert from 'uvu/assert';
import { assumedLevel } from '../../../../cluster/release.ts';
import { applyEntry } from '../../../../cluster/state/apply.ts';
import { encodeMembers } from '../../../../cluster/wire.ts';
import { createApiWorld } from './api-world.ts';
import { settle } from './custom-world.ts';

const core = '/api/v1/namespaces/default';
const jobs = '/apis/batch/v1/namespaces/default/jobs';
const rbac = '/apis/rbac.authorization.k8s.io/v1';
const containers = [{ name: 'c', image: 'i' }];

function cluster(level = assumedLevel) {
  const world = createApiWorld();
  applyEntry(world.state(), { index: 1, term: 0, kind: 'config', data: encodeMembers([], level) });
  function send(method, url, given, user) {
    const [path, query] = url.split('?');
    const headers = { 'content-type': `application/${method === 'PATCH' ? 'merge-patch+' : ''}json` };
    const { type, response } = world.ask({
      method,
      path,
      query,
      headers,
      user,
      body: given && Buffer.from(JSON.stringify(given)),
    });
    if (type !== 'response') return { code: type };
    const body = response.body.startsWith('{') ? JSON.parse(response.body) : response.body;
    return { code: response.status, body, warning: response.headers.warning };
  }
  const create = (path, name, fields) => send('POST', path, { metadata: { name }, ...fields });
  create('/api/v1/namespaces', 'default');
  return { world, send, create };
}

test("a deletion's grace period holds for a scheduled pod whose own is 0, until it has ended", () => {
  const { send, create } = cluster();
  const graceOf = (name) => send('GET', `${core}/pods/${name}`).body.metadata.deletionGracePeriodSeconds ?? 'gone';
  const spec = { containers, terminationGracePeriodSeconds: 0 };
  for (const name of ['query', 'body', 'evicted', 'plain', 'ended'])
    assert.is(create(`${core}/pods`, name, { spec: { ...spec, nodeName: 'n' } }).code, 201);
  create(`${core}/pods`, 'unscheduled', { spec });
  send('PATCH', `${core}/pods/ended/status`, { status: { phase: 'Succeeded' } });
  for (const name of ['query', 'ended', 'unscheduled']) send('DELETE', `${core}/pods/${name}?gracePeriodSeconds=30`);
  send('DELETE', `${core}/pods/body`, { gracePeriodSeconds: 30 });
  send('DELETE', `${core}/pods/plain`);
  const eviction = { apiVersion: 'policy/v1', kind: 'Eviction', deleteOptions: { gracePeriodSeconds: 30 } };
  create(`${core}/pods/evicted/eviction`, 'evicted', eviction);
  assert.equal(['query', 'body', 'evicted'].map(graceOf), [30, 30, 30]);
  assert.equal(['plain', 'ended', 'unscheduled'].map(graceOf), ['gone', 'gone', 'gone']);
  send('DELETE', `${core}/pods/query`);
  assert.is(graceOf('query'), 30);
  send('DELETE', `${core}/pods/query?gracePeriodSeconds=0`);
  assert.is(graceOf('query'), 'gone');
});

test("a pod's negative grace period becomes 1 s, and a template's draws a warning", () => {
  const spec = { containers, terminationGracePeriodSeconds: -1 };
  const { send, create } = cluster();
  assert.is(create(`${core}/pods`, 'a', { spec }).body.spec.terminationGracePeriodSeconds, 1);
  const patched = send('PATCH', `${core}/pods/a`, { spec: { terminationGracePeriodSeconds: -5 } });
  assert.is(patched.body.spec.terminationGracePeriodSeconds, 1);
  const { body, warning } = create(`${core}/podtemplates`, 'a', { template: { spec } });
  assert.is(body.template.spec.terminationGracePeriodSeconds, -1);
  assert.match(warning, 'will be treated as 1');
});

test('a Service that asks for topology hints is told that it gets none', () => {
  function warningFor(mode) {
    const metadata = { name: 'a', annotations: { 'service.kubernetes.io/topology-mode': mode } };
    const { code, warning } = cluster().send('POST', `${core}/services`, { metadata, spec: { ports: [{ port: 80 }] } });
    assert.is(code, 201);
    return warning;
  }
  assert.match(warningFor('Auto'), 'Shoal ignores the annotation service.kubernetes.io/topology-mode');
  assert.not(warningFor('Disabled'));
});

test('Windows options are accepted, unless the pod says that it is for Linux', () => {
  const securityContext = { windowsOptions: { runAsUserName: 'ContainerUser' } };
  for (const spec of [{ containers, securityContext }, { containers: [{ ...containers[0], securityContext }] }]) {
    assert.is(cluster().create(`${core}/pods`, 'a', { spec }).code, 201);
    const linux = cluster().create(`${core}/pods`, 'a', { spec: { ...spec, os: { name: 'linux' } } });
    assert.match(linux.body.message, 'windowsOptions: Forbidden: windows options cannot be set for a linux pod');
  }
});

test('a PUT with resourceVersion "0" replaces any revision, where one may be left out', () => {
  const template = { metadata: { labels: { app: 'a' } }, spec: { containers } };
  const leases = '/apis/coordination.k8s.io/v1/namespaces/default/leases';
  function codes() {
    const { send, create } = cluster();
    create('/api/v1/nodes', 'a');
    create(`${core}/configmaps`, 'a');
    create(`${core}/replicationcontrollers`, 'a', { spec: { template } });
    create(leases, 'a');
    const put = (path, fields, name = 'a') =>
      send('PUT', path, { metadata: { name, resourceVersion: '0' }, ...fields }).code;
    return [
      put('/api/v1/nodes/a/status', { status: { capacity: { 'example.com/gpu': '1' } } }),
      put(`${core}/configmaps/a`, { data: { key: 'new' } }),
      put(`${core}/replicationcontrollers/a/scale`, { spec: { replicas: 2 } }),
      put('/api/v1/namespaces/default/finalize', { spec: { finalizers: [] } }, 'default'),
      put(`${leases}/a`, { spec: { holderIdentity: 'b' } }),
    ];
  }
  assert.equal(codes(), [200, 200, 200, 200, 422]);
});

test("a CSI driver's fsGroupPolicy and its limit of volumes on a node may change", () => {
  const driver = { name: 'disk.example.com', nodeID: 'n', allocatable: { count: 8 } };
  function change(resource, spec, changed) {
    const { send, create } = cluster();
    create(`/apis/storage.k8s.io/v1/${resource}`, 'a', { spec });
    return send('PATCH', `/apis/storage.k8s.io/v1/${resource}/a`, { spec: changed });
  }
  for (const allowed of [
    ['csidrivers', {}, { fsGroupPolicy: 'File' }],
    ['csinodes', { drivers: [driver] }, { drivers: [{ ...driver, allocatable: { count: 4 } }] }],
  ]) {
    assert.is(change(...allowed).code, 200);
  }
  assert.is(change('csidrivers', {}, { attachRequired: false }).code, 422);
  assert.is(change('csinodes', { drivers: [driver] }, { drivers: [{ ...driver, nodeID: 'm' }] }).code, 422);
});

test("a Service's name may start with a digit, also in an Ingress", () => {
  const backend = { service: { name: '1kubernetes', port: { number: 80 } } };
  const ingresses = '/apis/networking.k8s.io/v1/namespaces/default/ingresses';
  for (const [path, spec] of [
    [`${core}/services`, { ports: [{ port: 80 }] }],
    [ingresses, { defaultBackend: backend }],
    [ingresses, { rules: [{ http: { paths: [{ path: '/', pathType: 'Prefix', backend }] } }] }],
  ]) {
    assert.is(cluster().create(path, '1kubernetes', { spec }).code, 201);
  }
  assert.is(cluster().create(`${core}/services`, '1.a', { spec: { ports: [{ port: 80 }] } }).code, 422);
});

test("a suspended Job's resources may change while it has no active pod", () => {
  function change({ suspend = true, status = {}, image = 'i' }) {
    const { send, create } = cluster();
    create(jobs, 'a', { spec: { suspend, template: { spec: { containers, restartPolicy: 'Never' } } } });
    send('PATCH', `${jobs}/a/status`, { status });
    const changed = [{ name: 'c', image, resources: { requests: { cpu: '200m' } } }];
    return send('PATCH', `${jobs}/a`, { spec: { template: { spec: { containers: changed } } } });
  }
  assert.is(change({}).body.spec.template.spec.containers[0].resources.requests.cpu, '200m');
  for (const refused of [{ suspend: false }, { status: { active: 1 } }, { image: 'other' }])
    assert.match(change(refused).body.message, 'field is immutable');
});

test("a pod's init containers may be resized", () => {
  function resize(fields) {
    const { send, create } = cluster();
    const initContainers = (cpu) => [{ name: 'init', image: 'i', resources: { requests: { cpu } }, ...fields }];
    create(`${core}/pods`, 'a', { spec: { containers, initContainers: initContainers('1') } });
    return send('PATCH', `${core}/pods/a/resize`, { spec: { initContainers: initContainers('2') } });
  }
  assert.is(resize().body.spec.initContainers[0].resources.requests.cpu, '2');
  assert.is(resize({ restartPolicy: 'Always' }).code, 200);
});

test('from level 8, the write that asks for a health check port is answered with one', () => {
  const services = `${core}/services`;
  const spec = { type: 'LoadBalancer', externalTrafficPolicy: 'Local', ports: [{ port: 80 }] };
  const portOf = ({ body }) => body.spec.healthCheckNodePort;
  assert.is(portOf(cluster(7).create(services, 'a', { spec })), undefined);
  const { send, create } = cluster();
  const setPolicy = (name, externalTrafficPolicy) =>
    send('PATCH', `${services}/${name}`, { spec: { externalTrafficPolicy } });
  assert.is(portOf(create(services, 'chosen', { spec: { ...spec, healthCheckNodePort: 29_001 } })), 29_001);
  assert.is(portOf(create(services, 'a', { spec })), 29_000);
  assert.is(portOf(create(services, 'b', { spec })), 29_002);
  assert.is(portOf(setPolicy('a', 'Local')), 29_000);
  assert.is(portOf(setPolicy('a', 'Cluster')), undefined);
  assert.is(portOf(create(services, 'c', { spec })), 29_000);
  assert.is(portOf(setPolicy('a', 'Local')), 29_003);
});

test('replacing a Service releases its health check port under the policy Cluster, and can ask for it again', () => {
  const services = `${core}/services`;
  const { send, create } = cluster();
  const local = { externalTrafficPolicy: 'Local', healthCheckNodePort: 30_062 };
  const replace = ({ body }, changes) => send('PUT', `${services}/a`, { ...body, spec: { ...body.spec, ...changes } });
  const created = create(services, 'a', { spec: { type: 'LoadBalancer', ports: [{ port: 80 }], ...local } });
  const released = replace(created, { externalTrafficPolicy: 'Cluster' });
  assert.equal([released.code, released.body.spec.healthCheckNodePort], [200, undefined]);
  assert.equal(replace(released, local).body.spec, created.body.spec);
});

test('a timeout that is no duration is refused, except in a long-running request', () => {
  const { send } = cluster();
  const codes = (path) => ['foo', '5', '0s', '1m30s', ''].map((text) => send('GET', `${path}?timeout=${text}`).code);
  for (const path of ['/version', `${core}/pods`]) assert.equal(codes(path), [400, 400, 200, 200, 200]);
  assert.match(send('GET', '/api?timeout=foo').body.message, 'invalid timeout specified in the request URL');
  assert.is(send('GET', `${core}/pods?watch=1&timeout=foo`).code, 'watch');
  assert.is(send('GET', `${core}/pods/absent/proxy/?timeout=5`).code, 404);
});

test('discovery has the hash of the version in which each kind is stored', () => {
  const { world, send, create } = cluster();
  const hashOf = (path, plural) =>
    send('GET', path).body.resources.find(({ name }) => name === plural).storageVersionHash;
  assert.is(hashOf('/api/v1', 'pods'), 'xPOwRZ+Yhw8=');
  assert.is(hashOf('/apis/events.k8s.io/v1', 'events'), 'r2yiGXH7wu8=');
  assert.equal([hashOf('/api/v1', 'bindings'), hashOf('/api/v1', 'pods/status')], [undefined, undefined]);
  const schema = { openAPIV3Schema: { type: 'object' } };
  const versions = ['v1', 'v2'].map((name) => ({ name, served: true, storage: name === 'v2', schema }));
  create('/apis/apiextensions.k8s.io/v1/customresourcedefinitions', 'widgets.example.com', {
    spec: { group: 'example.com', scope: 'Cluster', names: { plural: 'widgets', kind: 'Widget' }, versions },
  });
  settle(world);
  const expected = createHash('sha256').update('example.com/v2/Widget').digest().toString('base64', 0, 8);
  for (const { name } of versions) assert.is(hashOf(`/apis/example.com/${name}`, 'widgets'), expected);
});

test("nodes/proxy opens the kubelet's health, pods and configuration, but not its metrics", () => {
  const { send, create } = cluster();
  create('/api/v1/nodes', 'n', { status: { conditions: [{ type: 'Ready', status: 'True' }] } });
  function codes(subresource) {
    const roleRef = { apiGroup: 'rbac.authorization.k8s.io', kind: 'ClusterRole', name: subresource };
    const rules = [{ apiGroups: [''], resources: [`nodes/${subresource}`], verbs: ['get'] }];
    create(`${rbac}/clusterroles`, subresource, { rules });
    create(`${rbac}/clusterrolebindings`, subresource, { roleRef, subjects: [{ kind: 'User', name: subresource }] });
    const user = { name: subresource, groups: [] };
    const get = (page) => send('GET', `/api/v1/nodes/n/${page}`, undefined, user).code;
    return ['healthz', 'pods', 'configz', 'metrics'].map(get);
  }
  assert.equal(codes('proxy'), [200, 200, 'kubelet', 403]);
  assert.equal(codes('healthz'), [200, 403, 403, 403]);
});

test.run();
