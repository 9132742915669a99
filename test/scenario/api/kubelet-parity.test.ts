// Tests node and API behaviour that third-party software relies on. For a comparison with a real kubelet, see
// test/differential/node.

import { test } from 'uvu';
import * as assert from 'uvu/assert';
import { controlPlaneLabel } from '../../../cluster/objects/records/nodes/workers.ts';
import { accepted, calmPlan, createScene, isReady } from '../world.ts';

const core = '/api/v1/namespaces/default';
const containers = [{ name: 'app', image: 'shoal/app:1', env: [{ name: 'SIM_PRINT', value: 'hello' }] }];

function cluster(kubelet = {}, peers = 1) {
  const nodes = Array.from({ length: peers }, (_, at) => ({
    name: `peer-${at + 1}`,
    voter: true,
    config: { kubelet },
  }));
  const scene = createScene(calmPlan(1, peers, { formed: true }), { nodes });
  scene.form();
  scene.pass(3_000);
  function raw(method, target, object) {
    const [path, query = ''] = target.split('?');
    const body = object ? Buffer.from(JSON.stringify(object)) : null;
    let found;
    let text = '';
    const ears = {
      answer: (answer) => (found = answer),
      chunk: (part) => (text += part),
      end: () => (found = { body: text }),
      broken() {},
    };
    scene.world.request(1, { method, path, query, headers: { 'content-type': 'application/json' }, body }, ears);
    scene.until(target, () => found !== undefined, 10_000);
    return found;
  }
  const create = (resource, object) => accepted(scene.call(1, 'POST', `${core}/${resource}`, object), 201);
  function runPod(nodeName) {
    create('pods', { metadata: { name: 'app' }, spec: { nodeName, containers } });
    scene.until('a ready pod', () => scene.pods().some(isReady), 30_000);
  }
  return { ...scene, raw, create, runPod, node: () => scene.call(1, 'GET', '/api/v1/nodes/peer-1').object };
}

test('deleting a Service deletes its user-made Endpoints, and Endpoints that never had a Service are kept', () => {
  const { create, call, pass } = cluster();
  const names = ['plain', 'finalized', 'alone'];
  const left = () => names.filter((name) => call(1, 'GET', `${core}/endpoints/${name}`).status === 200);
  for (const name of names) create('endpoints', { metadata: { name } });
  create('services', { metadata: { name: 'plain' }, spec: { clusterIP: 'None' } });
  create('services', { metadata: { name: 'finalized', finalizers: ['example.com/a'] }, spec: { clusterIP: 'None' } });
  accepted(call(1, 'DELETE', `${core}/services/plain`, undefined, 'dryRun=All'), 200);
  accepted(call(1, 'DELETE', `${core}/services/finalized`), 200);
  pass(1_000);
  assert.equal(left(), names);
  assert.is(call(1, 'DELETE', `${core}/services/plain`).object.kind, 'Service');
  assert.equal(left(), ['finalized', 'alone']);
  accepted(call(1, 'PATCH', `${core}/services/finalized`, { metadata: { finalizers: null } }), 200);
  pass(1_000);
  assert.equal(left(), ['alone']);
  create('endpoints', { metadata: { name: 'finalized' } });
  pass(1_000);
  assert.equal(left(), ['finalized', 'alone']);
});

test("Node addresses set by a cloud provider are kept, and the peer's own address stays first", () => {
  const { node, call, pass } = cluster({ cloudProvider: 'external' });
  const [own] = node().status.addresses;
  const external = { type: 'ExternalIP', address: '203.0.113.7' };
  for (const addresses of [[external], [{ type: 'InternalIP', address: '192.0.2.1' }, external]]) {
    const { object } = call(1, 'PATCH', '/api/v1/nodes/peer-1/status', { status: { addresses } });
    assert.equal(object.status.addresses, [own, ...addresses]);
    pass(2_000);
    assert.equal(node().status.addresses, [own, ...addresses]);
  }
});

test("a new cluster's first node gets the control-plane label, which an administrator can remove", () => {
  const { node, call, pass } = cluster({ labelsRole: true });
  assert.is(node().metadata.labels[controlPlaneLabel], '');
  accepted(call(1, 'PATCH', '/api/v1/nodes/peer-1', { metadata: { labels: { [controlPlaneLabel]: null } } }), 200);
  pass(2_000);
  assert.is(node().metadata.labels[controlPlaneLabel], undefined);
});

test("a Node's status lists its images, and is not rewritten while the images stay the same", () => {
  const { node, runPod, pass } = cluster({ listsImages: true });
  runPod('peer-1');
  pass(75_000);
  const { status, metadata } = node();
  assert.ok(status.images.some(({ names }) => names.includes('shoal/app:1')));
  pass(75_000);
  assert.is(node().metadata.resourceVersion, metadata.resourceVersion);
});

test("through the node proxy, configz shows the node's settings and pod network metrics have an image label", () => {
  const { raw, runPod } = cluster({ imageGc: { high: 70, low: 60 } }, 3);
  runPod('peer-2');
  const page = (path) => raw('GET', `/api/v1/nodes/peer-2/proxy/${path}`).body;
  assert.is(JSON.parse(page('configz')).kubeletconfig.imageGCHighThresholdPercent, 70);
  assert.match(
    page('metrics/cadvisor'),
    /^container_network_receive_bytes_total\{.*image="[^"].*interface=.*pod="app"/m,
  );
});

test('sinceTime is exact to the millisecond for the log of a pod on another node', () => {
  const { raw, runPod } = cluster({}, 3);
  runPod('peer-2');
  const log = (query) => raw('GET', `${core}/pods/app/log?${query}`).body;
  const printedMs = Date.parse(log('timestamps=true').split(' ')[0]);
  const since = (ms) => log(`sinceTime=${new Date(ms).toISOString()}`);
  assert.equal([since(printedMs), since(printedMs + 1)], ['hello\n', '']);
});

test('a ReadWriteMany claim gets a warning only if its volume is for one node', () => {
  const { raw } = cluster();
  function warning(name, mode, storageClassName) {
    const spec = { accessModes: [mode], storageClassName, resources: { requests: { storage: '1Gi' } } };
    return raw('POST', `${core}/persistentvolumeclaims`, { metadata: { name }, spec }).headers.warning;
  }
  assert.match(warning('shared', 'ReadWriteMany'), 'mounted on one node at a time');
  assert.equal([warning('own', 'ReadWriteOnce'), warning('nas', 'ReadWriteMany', 'nfs')], [undefined, undefined]);
});

test.run();
