// How a route of the Gateway API attaches to a Gateway, and what it is read as.

import { test } from 'uvu';
import * as assert from 'uvu/assert';
import { tlsEntriesOf } from '../../../../cluster/objects/network/acme.ts';
import { ownGatewayId, ownGatewaySpec } from '../../../../cluster/objects/network/gateway.ts';
import { asIngress } from '../../../../cluster/objects/network/gateway-route.ts';
import { counterNameOf, routesOf } from '../../../../cluster/objects/network/ingress.ts';

function read(spec, listeners = ownGatewaySpec.listeners) {
  const gateway = { metadata: { namespace: 'shoal-ingress' }, spec: { listeners } };
  const parentRefs = [{ namespace: 'shoal-ingress', name: 'shoal' }];
  const metadata = { namespace: 'shop', name: 'web' };
  return asIngress(
    { kind: 'HTTPRoute', metadata, spec: { parentRefs, rules: [{}], ...spec } },
    { gateways: new Map([[ownGatewayId, gateway]]), servedIds: new Set([ownGatewayId]), ordersCertificates: true },
  );
}
const listener = (more) => ({ protocol: 'HTTP', port: 8000, allowedRoutes: { namespaces: { from: 'All' } }, ...more });

test('a route gets the hosts that both it and its listener cover', () => {
  for (const [hostname, hostnames, expected] of [
    [undefined, [], ['']],
    ['a.test', [], ['a.test']],
    ['*.test', ['a.b.test', 'a.example'], ['a.b.test']],
    ['a.b.test', ['*.test'], ['a.b.test']],
    ['*.b.test', ['*.test'], ['*.b.test']],
    ['*.b.test', ['b.test', 'ab.test'], null],
  ]) {
    const route = read({ hostnames }, [listener({ hostname })]);
    assert.equal(route.isServed ? routesOf(route).map(({ host }) => host) : null, expected, `${hostname} ${hostnames}`);
  }
});

test('a listener of another port, namespace or kind serves no HTTPRoute', () => {
  const kinds = [{ kind: 'GRPCRoute' }];
  const others = [
    { port: 9000 },
    { protocol: 'TLS' },
    { allowedRoutes: {} },
    { allowedRoutes: { namespaces: { from: 'All' }, kinds } },
  ];
  for (const other of others) assert.is(read({}, [listener(other)]).isServed, false, JSON.stringify(other));
});

test('a backend without weight is left out, and a rule with conditions is no plain prefix', () => {
  const backendRefs = [
    { name: 'old', port: 80, weight: 0 },
    { name: 'new', port: 80, namespace: 'next' },
  ];
  const matches = [{ path: { value: '/api' } }, { method: 'POST' }];
  const routes = routesOf(read({ hostnames: ['a.test'], rules: [{ matches, backendRefs }] }));
  assert.equal(
    routes.map(({ path, pathType, serviceNamespace, service }) => `${path} ${pathType} ${serviceNamespace}/${service}`),
    ['/api Prefix next/new', '/ Conditional next/new'],
  );
});

test('no certificate is ordered for a host that could break out of a rule', () => {
  const entries = tlsEntriesOf(read({ hostnames: ['a.test', '*.a.test', 'b`) || Host(`c'] }));
  assert.equal(
    entries.map(({ secretName }) => secretName),
    ['a.test-tls', 'wildcard.a.test-tls'],
  );
});

test("Traefik's services for one route share a counter", () => {
  const route = 'httproute-shop-web-gw-shoal-ingress-shoal';
  for (const rest of ['web-0-47824e73485daa3095de-wrr', 'websecure-1-47824e73485daa3095de-svc-shop-web-0'])
    assert.is(counterNameOf(`${route}-ep-${rest}`), route);
  assert.is(counterNameOf('shop-web-80'), 'shop-web-80');
});

test.run();
