// Tests which Services get the transport in which Traefik keeps connections, and when a node renews it.

import { test } from 'uvu';
import * as assert from 'uvu/assert';
import { changedAddresses } from '../../../actors/agents/service/kept-connections.ts';
import { keptConnectionLimits } from '../../../cluster/limits/kept-connections.ts';
import { keptTransport } from '../../../cluster/objects/network/kept-connections.ts';
import { ingressManifest } from '../../../runtime/admin/ingress/manifest.ts';
import { accepted, deployment, deploymentsPath, isReady } from '../world.ts';
import { ingressCluster } from './ingress.ts';

const traefik = 'traefik.ingress.kubernetes.io/service.';
const services = '/api/v1/namespaces/default/services';
const ingresses = '/apis/networking.k8s.io/v1/namespaces/default/ingresses';
const daemonSet = '/apis/apps/v1/namespaces/shoal-ingress/daemonsets/traefik';
const manifestWith = (...extraArgs) => ingressManifest({ image: 'traefik:1', isDefault: true, extraArgs });

function stage() {
  const cluster = ingressCluster();
  const { call } = cluster;
  const create = (path, object) => accepted(call('POST', path, object), 201);
  function route(name, backends, ingressClassName) {
    const paths = backends.map((each) => ({
      path: `/${each}`,
      pathType: 'Prefix',
      backend: { service: { name: each, port: { number: 80 } } },
    }));
    const rules = [{ host: `${name}.example.com`, http: { paths } }];
    create(ingresses, { metadata: { name }, spec: { ingressClassName, rules } });
  }
  const serve = (name, annotations, spec) =>
    create(services, { metadata: { name, annotations }, spec: { ports: [{ port: 80 }], ...spec } });
  const transports = () =>
    Object.fromEntries(
      call('GET', services)
        .object.items.map(({ metadata }) => [metadata.name, metadata.annotations?.[keptTransport.annotation]])
        .filter(([, transport]) => transport !== undefined),
    );
  return { ...cluster, create, route, serve, transports };
}

test('only the backends that Traefik reaches at their cluster address, and nobody else does, keep connections', () => {
  const { scene, call, enable, route, serve, transports } = stage();
  enable();
  route('site', ['plain', 'headless', 'sticky', 'direct', 'own', 'shared']);
  route('other', ['shared'], 'other');
  for (const name of ['plain', 'shared', 'unused']) serve(name);
  serve('headless', {}, { clusterIP: 'None' });
  serve('sticky', { [`${traefik}sticky.cookie`]: 'true' });
  serve('direct', { [`${traefik}nativeLB`]: 'false' });
  serve('own', { [keptTransport.annotation]: 'own@file' });
  scene.pass(1_000);
  assert.equal(transports(), { own: 'own@file', plain: keptTransport.reference });
  accepted(call('DELETE', `${ingresses}/site`), 200);
  scene.pass(1_000);
  assert.equal(transports(), { own: 'own@file' });
});

test('no Service selects the transport while any Traefik lacks it', () => {
  const { scene, call, install, route, serve, transports } = stage();
  const without = manifestWith('--serversTransport.insecureSkipVerify=true');
  const change = (manifest) =>
    accepted(call('PATCH', daemonSet, { spec: manifest.find(({ kind }) => kind === 'DaemonSet').spec }), 200);
  const lacking = () => scene.pods().filter(({ spec }) => !JSON.stringify(spec.volumes).includes(keptTransport.name));
  install(without);
  serve('web');
  route('site', ['web']);
  scene.pass(1_000);
  assert.equal([transports(), lacking().length], [{}, 3]);
  change(manifestWith());
  scene.until('the transport', () => 'web' in transports(), 120_000);
  assert.equal(lacking(), []);
  change(without);
  scene.until('the default transport', () => !('web' in transports()), 1_000);
  assert.equal(lacking().filter(isReady), []);
});

test("each node renews Traefik's connections after a backend's rules have changed, and only then", () => {
  const { scene, call, enable, create, route, serve } = stage();
  enable();
  for (const name of ['web', 'hidden']) {
    create(deploymentsPath, deployment(name, 2));
    serve(name, {}, { selector: { app: name } });
  }
  route('site', ['web']);
  scene.pass(10_000);
  const backendsAtTouch = new Map();
  function volumeCall({ name, traffic }, { call: kind }) {
    const { backends } = traffic.routes().find((each) => each.name === 'default/web:80');
    if (kind === 'touch') backendsAtTouch.set(name, backends.length);
  }
  scene.world.observe({ volumeCall, noted() {}, handled() {}, probed() {}, runtimeCall() {}, container() {} });
  function afterScaling(name, replicas) {
    backendsAtTouch.clear();
    accepted(call('PATCH', `${deploymentsPath}/${name}`, { spec: { replicas } }), 200);
    scene.pass(10_000);
    return [...backendsAtTouch.values()];
  }
  assert.equal(afterScaling('hidden', 1), []);
  assert.equal(afterScaling('web', 1), [1, 1, 1]);
  assert.equal(afterScaling('web', 3), [3, 3, 3]);
});

test('a Service whose pods keep failing causes no more renewals, until it has been steady', () => {
  const { scene, call, enable, create, route, serve, transports } = stage();
  const slices = '/apis/discovery.k8s.io/v1/namespaces/default/endpointslices';
  const endpoints = (isUp) =>
    [true, isUp].map((ready, at) => ({ addresses: [`192.0.2.${at + 1}`], conditions: { ready } }));
  enable();
  serve('web');
  const metadata = { name: 'web', labels: { 'kubernetes.io/service-name': 'web' } };
  create(slices, { metadata, addressType: 'IPv4', ports: [{ port: 80 }], endpoints: endpoints(true) });
  route('site', ['web']);
  scene.pass(2_000);
  let touches = 0;
  const volumeCall = (_, { call: kind }) => void (touches += Number(kind === 'touch'));
  scene.world.observe({ volumeCall, noted() {}, handled() {}, probed() {}, runtimeCall() {}, container() {} });
  function failAndRecover() {
    touches = 0;
    for (const isUp of [false, true]) {
      accepted(call('PATCH', `${slices}/web`, { endpoints: endpoints(isUp) }), 200);
      scene.pass(5_000);
    }
    return [touches, 'web' in transports()];
  }
  assert.equal(failAndRecover(), [6, true]);
  assert.equal(failAndRecover(), [3, false]);
  assert.equal(failAndRecover(), [0, false]);
  scene.pass(keptConnectionLimits.steadyMs - 15_000);
  assert.equal(transports(), {});
  scene.pass(10_000);
  assert.equal(failAndRecover(), [6, true]);
});

test('gaining or losing the transport renews nothing, unless the backends change with it', () => {
  const plain = { name: 'default/web:80', clusterIP: '10.96.0.9', backends: [{ ip: '10.244.0.2', port: 80 }] };
  const kept = { ...plain, isKept: true };
  assert.equal([changedAddresses([plain], [kept]), changedAddresses([kept], [plain])], [[], []]);
  assert.equal(changedAddresses([kept], [{ ...plain, backends: [] }]), [plain.clusterIP]);
});

test("Traefik gets a default certificate that is quick to make, unless another provider may bring the owner's", () => {
  const hasCertificate = (...args) => JSON.stringify(manifestWith(...args)).includes('defaultCertificate');
  assert.ok(hasCertificate('--accesslog=true', '--providers.kubernetesIngress.allowExternalNameServices=true'));
  for (const arg of ['--providers.kubernetesCRD', '--providers.http.endpoint=x'])
    assert.not.ok(hasCertificate(arg), arg);
});

test.run();
