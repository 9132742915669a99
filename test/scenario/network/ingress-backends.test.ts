// Which backends Traefik reaches by their endpoints instead of their cluster address.

import { test } from 'uvu';
import * as assert from 'uvu/assert';
import { ingressCluster } from './ingress.ts';
import { accepted } from '../world.ts';

const traefik = 'traefik.ingress.kubernetes.io/service.',
  services = '/api/v1/namespaces/default/services';

test('only backends that need it are taken off their cluster address, for as long as they need it', () => {
  const { scene, call, enable } = ingressCluster();
  const backends = {
    plain: [{}, {}],
    headless: [{}, { clusterIP: 'None' }],
    sticky: [{ [`${traefik}sticky.cookie`]: 'true' }, {}],
    affinity: [{}, { sessionAffinity: 'ClientIP' }],
    grpc: [{ [`${traefik}serversscheme`]: 'h2c' }, {}],
    chosen: [{ [`${traefik}nativelb`]: 'true' }, { sessionAffinity: 'ClientIP' }],
    unused: [{}, { clusterIP: 'None' }],
  };
  for (const [name, [annotations, spec]] of Object.entries(backends)) {
    accepted(
      call('POST', services, { metadata: { name, annotations }, spec: { ...spec, ports: [{ port: 80 }] } }),
      201,
    );
  }
  const paths = Object.keys(backends)
    .slice(0, -1)
    .map((name) => ({ path: `/${name}`, pathType: 'Prefix', backend: { service: { name, port: { number: 80 } } } }));
  const ingress = { metadata: { name: 'site' }, spec: { rules: [{ host: 'example.com', http: { paths } }] } };
  accepted(call('POST', '/apis/networking.k8s.io/v1/namespaces/default/ingresses', ingress), 201);
  const direct = () =>
    call('GET', services)
      .object.items.filter(({ metadata }) => metadata.annotations?.[`${traefik}nativelb`] === 'false')
      .map(({ metadata }) => metadata.name);
  enable();
  assert.equal(direct(), ['affinity', 'grpc', 'headless', 'sticky']);
  accepted(
    call('PATCH', `${services}/sticky`, { metadata: { annotations: { [`${traefik}sticky.cookie`]: null } } }),
    200,
  );
  scene.pass(1_000);
  assert.equal(direct(), ['affinity', 'grpc', 'headless']);
});

test.run();
