// The Service kube-dns leads to the nodes' DNS servers.

import { test } from 'uvu';
import * as assert from 'uvu/assert';
import { accepted, calmPlan, createScene } from '../world.ts';

const path = '/api/v1/namespaces/kube-system/services/kube-dns';
const scene = createScene(calmPlan(1, 4));
const routes = () =>
  scene.world.machines[0].traffic.routes().filter(({ name }) => name.startsWith('kube-system/kube-dns:'));
const nodes = () =>
  routes()[0]
    ?.backends.map(({ node }) => node)
    .sort() ?? [];

test('it has the usual address, and three nodes behind it', () => {
  scene.form();
  scene.until('three servers', () => nodes().length === 3, 30_000);
  assert.equal(
    routes().map(({ clusterIP, port, protocol }) => `${clusterIP}:${port}/${protocol}`),
    ['10.96.0.10:53/UDP', '10.96.0.10:53/TCP'],
  );
  for (const { ip, port } of routes()[0].backends) assert.match(`${ip}:${port}`, /\.1:53$/);
});

test('it comes back when it is deleted', () => {
  const { uid } = scene.call(1, 'GET', path).object.metadata;
  accepted(scene.call(1, 'DELETE', path), 200);
  scene.until(
    'a new Service',
    () => ![uid, undefined].includes(scene.call(1, 'GET', path).object.metadata.uid) && nodes().length === 3,
    10_000,
  );
});

test('another node takes the place of a dead one', () => {
  const dead = nodes().at(-1);
  scene.world.crash(Number(dead.at(-1)), true);
  scene.until('three other servers', () => nodes().length === 3 && !nodes().includes(dead), 60_000);
});

test('once it has a selector, it leads to those pods alone', () => {
  const service = scene.call(1, 'GET', path).object;
  accepted(scene.call(1, 'PUT', path, { ...service, spec: { ...service.spec, selector: { app: 'coredns' } } }), 200);
  scene.until('no servers', () => nodes().length === 0, 10_000);
  scene.pass(5_000);
  assert.equal(nodes(), []);
});

test.run();
