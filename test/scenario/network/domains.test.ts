// Who may use a domain, and what the status says of it.

import { test } from 'uvu';
import * as assert from 'uvu/assert';
import { newAuthority } from '../../../cluster/api/certificates/selfsigned.ts';
import { describeDomain } from '../../../runtime/client/domains.ts';
import { ingressCluster } from './ingress.ts';
import { accepted } from '../world.ts';

const ingresses = (namespace) => `/apis/networking.k8s.io/v1/namespaces/${namespace}/ingresses`;
const core = (namespace, resource) => `/api/v1/namespaces/${namespace}/${resource}`;
const rule = (host, path = '/', name = 'web') => ({
  ...(host && { host }),
  http: { paths: [{ path, pathType: 'Prefix', backend: { service: { name, port: { number: 80 } } } }] },
});
const ingress = (name, spec, annotations = {}) => ({ metadata: { name, annotations }, spec });
const site = (host, path) => ingress('site', { rules: [rule(host, path)] });
function tlsSecret(name, commonName) {
  const { cert, key } = newAuthority(commonName, () => commonName, Date.UTC(2026, 0));
  return { metadata: { name }, stringData: { 'tls.crt': cert, 'tls.key': key } };
}

function cluster() {
  const { scene, call, callAs, enable } = ingressCluster();
  enable({ email: 'you@example.com', directory: 'https://acme.test/dir' });
  const create = (path, object) => accepted(call('POST', path, object), 201);
  for (const name of ['prod', 'dev', 'prod-a']) {
    create('/api/v1/namespaces', { metadata: { name } });
    create(`/apis/rbac.authorization.k8s.io/v1/namespaces/${name}/rolebindings`, {
      metadata: { name: 'edit' },
      roleRef: { apiGroup: 'rbac.authorization.k8s.io', kind: 'ClusterRole', name: 'edit' },
      subjects: [{ kind: 'User', name: 'colleague' }],
    });
    create(core(name, 'services'), { metadata: { name: 'web' }, spec: { ports: [{ port: 80 }] } });
    create(`/apis/discovery.k8s.io/v1/namespaces/${name}/endpointslices`, {
      metadata: { name: 'web', labels: { 'kubernetes.io/service-name': 'web' } },
      addressType: 'IPv4',
      ports: [{ name: '', port: 80 }],
      endpoints: [{ addresses: ['192.0.2.7'] }],
    });
  }
  const status = () => scene.leader().life.peer.status();
  const colleague = (...request) => callAs('colleague', ...request);
  return {
    scene,
    call,
    create,
    colleague,
    status,
    domain: (host) => status().domains.find((each) => each.host === host),
    problems: () => status().problems.map(({ reason, subject }) => `${reason} ${subject}`),
    refuses(pattern, ...request) {
      const { status: code, object } = colleague(...request);
      assert.is(code, 403, JSON.stringify(request));
      assert.match(object.message, pattern);
    },
  };
}

test("no route of the ingress leads a colleague to another namespace's domain", () => {
  const { create, colleague, refuses } = cluster();
  create(ingresses('prod'), ingress('shop', { rules: [rule('shop.example.com', '/', 'a-web')] }));
  create(ingresses('prod'), ingress('tenants', { rules: [rule('*.tenants.example.com')] }));
  const own = rule('dev.example.com'),
    matcher = { 'traefik.ingress.kubernetes.io/router.pathMatcher': 'Path(`/`) || PathPrefix' };
  for (const [pattern, object] of [
    [/shop.example.com belongs to another namespace/, site('shop.example.com', '/login')],
    [/belongs to another namespace/, ingress('a', { rules: [own], tls: [{ hosts: ['shop.example.com'] }] })],
    [/\*.tenants.example.com belongs to/, site('one.tenants.example.com')],
    [/may use the wildcard/, site('*.example.com')],
    [/may use the wildcard/, ingress('a', { rules: [own], tls: [{ hosts: ['*.example.org'] }] })],
    [/without a host/, site('', '/login')],
    [/default backend/, ingress('a', { defaultBackend: own.http.paths[0].backend })],
    [/backtick/, site('dev.example.com', '/a`b')],
    [/pathmatcher must be/, ingress('a', { rules: [own] }, matcher)],
  ]) {
    refuses(pattern, 'POST', ingresses('dev'), object);
  }
  refuses(/backend prod-a-web-80/, 'POST', ingresses('prod-a'), site('a.example.com'));

  const withSecret = (secretName) => ingress(secretName, { rules: [own], tls: [{ secretName }] });
  accepted(colleague('POST', core('dev', 'secrets'), tlsSecret('early', 'shop.example.com')), 201);
  refuses(/certificate for another's host/, 'POST', ingresses('dev'), withSecret('early'));
  accepted(colleague('POST', ingresses('dev'), withSecret('late')), 201);
  refuses(/certificate for another's host/, 'POST', core('dev', 'secrets'), tlsSecret('late', '*.example.com'));
  accepted(colleague('POST', core('dev', 'secrets'), tlsSecret('late', 'dev.example.com')), 201);

  create(ingresses('dev'), ingress('fallback', { rules: [rule('')] }));
  const priority = { metadata: { annotations: { 'traefik.ingress.kubernetes.io/router.priority': '999' } } };
  refuses(/without a host/, 'PATCH', `${ingresses('dev')}/fallback`, priority);
  accepted(colleague('PATCH', `${ingresses('dev')}/fallback`, { metadata: { labels: { a: 'b' } } }), 200);
});

test('a domain outlives its Ingress, and is free once it is released or its namespace is gone', () => {
  const { scene, call, colleague, refuses } = cluster();
  const moveOut = (namespace) => {
    accepted(colleague('POST', ingresses(namespace), site('shop.example.com')), 201);
    scene.pass(500);
    accepted(colleague('DELETE', `${ingresses(namespace)}/site`), 200);
    scene.pass(500);
  };
  moveOut('prod');
  refuses(/belongs to another namespace/, 'POST', ingresses('dev'), site('shop.example.com'));
  moveOut('prod');
  accepted(call('PATCH', '/api/v1/namespaces/prod', { metadata: { annotations: { 'shoal.dev/domains': '' } } }), 200);
  moveOut('dev');
  refuses(/belongs to another namespace/, 'POST', ingresses('prod'), site('shop.example.com'));
  accepted(call('DELETE', '/api/v1/namespaces/dev'), 200);
  scene.pass(10_000);
  moveOut('prod');
});

test('a domain that is added by hand to a second namespace stays with the older of the two', () => {
  const { scene, call, create } = cluster();
  const names = ['oldest', 'owner', 'newest'];
  for (const name of names) {
    create('/api/v1/namespaces', { metadata: { name } });
    scene.pass(1_000);
  }
  const claimOf = (name) =>
    call('GET', `/api/v1/namespaces/${name}`).object.metadata.annotations?.['shoal.dev/domains'];
  function claimantsAfterEditing(name) {
    const annotations = { 'shoal.dev/domains': 'shop.example.com' };
    accepted(call('PATCH', `/api/v1/namespaces/${name}`, { metadata: { annotations } }), 200);
    scene.pass(1_000);
    return names.filter((each) => claimOf(each) === 'shop.example.com');
  }
  assert.equal(claimantsAfterEditing('owner'), ['owner']);
  assert.equal(claimantsAfterEditing('newest'), ['owner']);
  assert.equal(claimantsAfterEditing('oldest'), ['oldest']);
});

test("an administrator's sharing is no problem, and other sharing is one that a colleague can't hide", () => {
  const { scene, call, create, colleague, problems } = cluster();
  const path = `${ingresses('dev')}/site`,
    mark = (value) => ({ metadata: { annotations: { 'shoal.dev/shares-domains': value } } });
  create(ingresses('prod'), site('shop.example.com'));
  scene.pass(500);
  create(ingresses('dev'), site('shop.example.com', '/beta'));
  assert.equal(problems(), []);
  accepted(call('PATCH', path, mark(null)), 200);
  accepted(colleague('PATCH', path, mark('true')), 200);
  assert.equal(problems(), ['DomainShared ingress/dev/site']);
  accepted(call('PATCH', path, mark('true')), 200);
  assert.equal(problems(), []);
});

test('a domain is Serving once it was visited, and only a failure that lasts is a problem', () => {
  const { scene, create, colleague, domain, problems, status } = cluster(),
    { broken } = scene.world.visits;
  scene.world.acme.lifetimeMs = 86_400_000;
  create(ingresses('prod'), ingress('site', { rules: [rule('shop.example.com')] }, { 'shoal.dev/tls-acme': 'true' }));
  assert.is(domain('shop.example.com').state, 'Waiting');
  scene.until('a visit', () => domain('shop.example.com').state === 'Serving', 30_000);
  assert.equal(colleague('GET', '/shoal/v1/domains/prod').object.items[0].nodes, ['peer-1', 'peer-2', 'peer-3']);
  accepted(colleague('GET', '/shoal/v1/domains'), 403);

  broken.set('shop.example.com', { status: 404 });
  scene.pass(14_000);
  broken.clear();
  const { applied } = status();
  scene.pass(40_000);
  assert.equal([problems(), status().applied], [[], applied]);

  for (const [result, pattern] of [
    [{ status: 404 }, /On every node, Traefik has no route/],
    [{ certificate: { text: 'another', isForHost: true, notAfterMs: Infinity } }, /not the one in its Secret/],
  ]) {
    broken.set('shop.example.com', result);
    scene.pass(40_000);
    assert.equal(problems(), ['DomainNotServed domain/shop.example.com']);
    assert.match(domain('shop.example.com').message, pattern);
  }
  assert.is(status().certificates[0].state, 'Failing');
  broken.clear();
  const { ip } = scene
    .call(1, 'GET', core('shoal-ingress', 'pods'))
    .object.items.filter(({ spec }) => spec.nodeName === 'peer-2')
    .map(({ status }) => ({ ip: status.podIP }))[0];
  broken.set(ip, { error: 'ECONNREFUSED' });
  scene.pass(40_000);
  assert.equal([problems(), domain('shop.example.com').nodes], [['IngressDown node/peer-2'], ['peer-1', 'peer-3']]);
});

test("not even an administrator's Ingress replaces another's route or backend", () => {
  const { call, create } = cluster();
  create(ingresses('prod'), ingress('a', { rules: [rule('b.c.example.com', '/', 'a-web')] }));
  for (const [namespace, name, host, backend, pattern] of [
    ['prod-a', 'x', 'x.example.com', 'web', /backend prod-a-web-80/],
    ['prod-a', 'b', 'c.example.com', 'other', /route prod-a-b-c-example-com/],
    ['prod', 'a-b', 'c.example.com', 'other', /route prod-a-b-c-example-com/],
  ])
    assert.match(
      call('POST', ingresses(namespace), ingress(name, { rules: [rule(host, '/', backend)] })).object.message,
      pattern,
    );
  create(ingresses('prod'), ingress('second', { rules: [rule('d.example.com', '/', 'a-web')] }));
});

test('a check path that hangs is a problem of its domain, and not of every proxy', () => {
  const { scene, create, problems } = cluster();
  scene.world.visits.broken.set('shop.example.com', { error: 'no answer in time', wasConnected: true });
  create(ingresses('prod'), ingress('site', { rules: [rule('shop.example.com')] }, { 'shoal.dev/check-path': '/' }));
  scene.pass(40_000);
  assert.equal(problems(), ['DomainNotServed domain/shop.example.com']);
});

test('an AAAA record that leads elsewhere is reported, unless the Ingress vouches for it', () => {
  const { scene, call, create, domain, problems } = cluster();
  scene.world.acme.dns.set('shop.example.com', '2001:db8::7');
  create(ingresses('prod'), site('shop.example.com'));
  scene.pass(2_000);
  assert.equal(problems(), ['DomainMissesIpv6 domain/shop.example.com']);
  assert.match(describeDomain(domain('shop.example.com')), /but only to IPv4 visitors.* to 2001:db8::7/);
  accepted(
    call('PATCH', `${ingresses('prod')}/site`, { metadata: { annotations: { 'shoal.dev/external-ipv6': 'true' } } }),
    200,
  );
  scene.pass(1_000);
  assert.equal(problems(), []);
});

test('a domain whose A record leads to one node does not survive, until the record is changed', () => {
  const { scene, call, create, status } = cluster();
  const [{ address }] = call('GET', '/api/v1/nodes/peer-2').object.status.addresses;
  scene.world.acme.dns.set('shop.example.com', address);
  create(ingresses('prod'), site('shop.example.com'));
  scene.pass(2_000);
  assert.equal(
    status().survival.exceptions.map(({ message }) => message),
    ['DNS leads the visitors of shop.example.com only to peer-2.'],
  );
  scene.world.acme.dns.delete('shop.example.com');
  scene.pass(30_000);
  assert.is(status().survival.verdict, 'yes');
});

test('an A record for an address that the cluster has given up is a problem, and one for a proxy is not', () => {
  const { scene, call, create, problems, status } = cluster();
  const publish = (address) => {
    const annotations = { 'shoal.dev/public-address': address };
    accepted(call('PATCH', '/api/v1/nodes/peer-2', { metadata: { annotations } }), 200);
  };
  const point = (address) => scene.world.acme.dns.set('shop.example.com', address);
  publish('203.0.113.1');
  point('203.0.113.1');
  create(ingresses('prod'), site('shop.example.com'));
  scene.pass(2_000);
  publish('203.0.113.2');
  point('203.0.113.2');
  for (let seconds = 0; seconds < 40; seconds++) {
    scene.pass(1_000);
    assert.equal(problems(), [], 'the record was changed in time');
  }
  publish('203.0.113.3');
  scene.pass(40_000);
  assert.equal(problems(), ['DomainNotServed domain/shop.example.com']);
  assert.match(status().problems[0].message, 'to 203.0.113.2, which the cluster no longer has');
  point('198.51.100.1');
  scene.pass(40_000);
  assert.equal(problems(), []);
});

test("DomainNotServed clears when a proxy serves the domain at a node's former public address", () => {
  const { scene, call, create, problems } = cluster();
  const publish = (address) =>
    accepted(
      call('PATCH', '/api/v1/nodes/peer-2', { metadata: { annotations: { 'shoal.dev/public-address': address } } }),
      200,
    );
  function problemsWith(result) {
    scene.world.visits.broken.set('203.0.113.1', result);
    scene.pass(40_000);
    return problems();
  }
  publish('203.0.113.1');
  scene.world.acme.dns.set('shop.example.com', '203.0.113.1');
  create(ingresses('prod'), site('shop.example.com'));
  scene.pass(2_000);
  publish('203.0.113.2');
  assert.equal(problemsWith({ status: 404 }), ['DomainNotServed domain/shop.example.com']);
  assert.equal(problemsWith({ status: 400 }), []);
});

test('a misspelt backend is one problem', () => {
  const { scene, create, domain, problems } = cluster();
  create(ingresses('prod'), ingress('site', { rules: [rule('shop.example.com', '/', 'wep')] }));
  assert.equal(problems(), []);
  scene.world.visits.broken.set('shop.example.com', { status: 404 });
  scene.pass(40_000);
  assert.equal(problems(), ['RouteWithoutBackend ingress/prod/site']);
  assert.match(domain('shop.example.com').message, /the Service wep does not exist/);
});

test('Traefik gets each certificate that exists, whatever comes before it in spec.tls', () => {
  const { scene, call, create } = cluster();
  const listed = () => {
    scene.pass(500);
    const { spec } = call('GET', `${ingresses('shoal-ingress')}/certificates`).object;
    return (spec?.tls ?? []).map(
      ({ secretName }) => call('GET', core('shoal-ingress', `secrets/${secretName}`)).object.data,
    );
  };
  create(core('prod', 'secrets'), tlsSecret('old', 'old.example.com'));
  const tls = ['new', 'old'].map((name) => ({ hosts: [`${name}.example.com`], secretName: name }));
  create(ingresses('prod'), ingress('site', { tls, rules: [rule('old.example.com')] }));
  const path = core('prod', 'secrets/old');
  assert.equal(listed(), [call('GET', path).object.data]);
  assert.equal([call('PATCH', path, tlsSecret('old', 'renewed')).object.data], listed());
  accepted(call('DELETE', path), 200);
  assert.equal([listed(), call('GET', core('shoal-ingress', 'secrets')).object.items], [[], []]);
});

test.run();
