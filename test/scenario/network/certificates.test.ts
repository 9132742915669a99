// Certificates from a simulated ACME authority: with the leader killed at every step, and with what users get wrong.

import { createPrivateKey } from 'node:crypto';
import { test } from 'uvu';
import * as assert from 'uvu/assert';
import { newAuthority } from '../../../cluster/api/certificates/selfsigned.ts';
import { commonNameOid, nameOf, readSigner, signCertificate } from '../../../cluster/api/certificates/x509.ts';
import { objectKey } from '../../../cluster/ids.ts';
import { acmeOrders, tlsAcmeAnnotation } from '../../../cluster/objects/network/acme.ts';
import { ingressNames } from '../../../cluster/objects/network/ingress.ts';
import { resources } from '../../../cluster/objects/objects.ts';
import { get, list } from '../../../cluster/state/query.ts';
import { worldEpochMs } from '../../../sim/world/ports/clock.ts';
import { accepted } from '../world.ts';
import { ingressCluster } from './ingress.ts';

const ingresses = '/apis/networking.k8s.io/v1/namespaces/default/ingresses',
  secrets = '/api/v1/namespaces/default/secrets';

function cluster(acmeSettings = { email: 'you@example.com', directory: 'https://acme.test/dir' }) {
  const { scene, call, enable } = ingressCluster(),
    { acme, checker } = scene.world;
  enable(acmeSettings);
  const status = () => scene.world.machines.find(({ life }) => life !== null).life.peer.status();
  const secret = (name = 'shop') => get(checker.history.state, objectKey(resources.secrets, 'default', `${name}-tls`));
  const chain = (name) => atob(secret(name)?.data['tls.crt'] ?? '');
  const problems = () => status().problems.filter(({ reason }) => reason.startsWith('Certificate'));
  return {
    scene,
    acme,
    call,
    enable,
    status,
    secret,
    chain,
    problems,
    routers() {
      const key = objectKey(resources.configMaps, 'shoal-ingress', 'acme-routes');
      return JSON.parse(get(checker.history.state, key).data['routes.yaml']).http?.routers ?? {};
    },
    ask(name = 'shop', spec = {}) {
      const metadata = { name, annotations: { [tlsAcmeAnnotation]: 'true' } };
      accepted(call('POST', ingresses, { metadata, spec: { rules: [{ host: `${name}.example.com` }], ...spec } }), 201);
    },
    issued: (name, old = '') =>
      scene.until('a new certificate', () => chain(name) !== old && chain(name) !== '', 90_000),
    problem(pattern) {
      const find = () => problems().find(({ message }) => pattern.test(message));
      for (let seconds = 0; seconds < 90 && find() === undefined; seconds++) scene.pass(1_000);
      assert.ok(find(), `no problem like ${pattern} in ${JSON.stringify(problems())}`);
      return find();
    },
  };
}

/**
 * Runs one order. The leader dies after the `at`th thing that happens, which is the effect of a call or a write to the
 * order's record, and `delayMs` later. Returns how many things happened.
 */
function orderWithKill({ scene, acme, chain, secret }, name, at, delayMs) {
  const { world } = scene,
    old = chain(name),
    ordersBefore = acme.orders.length;
  const versions = () => list(world.checker.history.state, acmeOrders).map(({ metadata }) => metadata.resourceVersion);
  const progress = () => `${acme.calls.length} ${Math.max(0, ...versions())}`;
  let count = 0;
  for (; chain(name) === old; count++) {
    const before = progress();
    scene.until('the next step', () => progress() !== before || chain(name) !== old, 60_000);
    if (count !== at) continue;
    scene.pass(delayMs);
    const { number } = scene.leader();
    world.crash(number, delayMs === 0);
    scene.until('a new leader', () => scene.leader() !== null, 30_000);
    world.start(number);
  }
  const what = `with the leader killed ${delayMs} ms after step ${at}`;
  assert.is(acme.orders.length - ordersBefore, 1, `orders ${what}`);
  assert.is(atob(secret(name).data['tls.key']), acme.orders.at(-1).key, `the Secret's key ${what}`);
  assert.is(createPrivateKey(acme.orders.at(-1).key).asymmetricKeyDetails.namedCurve, 'secp384r1');
  return count;
}

test('one order issues a certificate and one renews it, at whichever step the leader is killed', () => {
  // Before the reply to a call arrives, and just as the leader acts on it.
  for (const delayMs of [0, 100]) {
    const rig = cluster();
    rig.acme.lifetimeMs = 24_000;
    let at = 0;
    for (let steps = Infinity; at < steps; at++) {
      const name = `site-${at}`;
      rig.ask(name);
      steps = Math.max(orderWithKill(rig, name, at, delayMs), orderWithKill(rig, name, at, delayMs));
      accepted(rig.call('DELETE', `${ingresses}/${name}`), 200);
    }
    assert.ok(at >= 12, `an order had only ${at} steps`);
  }
});

test('a host with a password is redirected before it has a certificate, unless the cluster orders none', () => {
  const { scene, call, ask, chain, routers } = cluster();
  const annotate = (name, annotations) =>
    accepted(call('PATCH', `${ingresses}/${name}`, { metadata: { annotations } }), 200);
  for (const name of ['shop', 'open', 'plain']) ask(name);
  scene.pass(100);
  annotate('plain', { [tlsAcmeAnnotation]: null, 'shoal.dev/password-secret': 'login' });
  scene.pass(100);
  annotate('shop', { 'shoal.dev/password-secret': 'login' });
  scene.pass(100);
  assert.equal([chain(), routers()['acme-redirect']?.rule], ['', 'Host(`shop.example.com`)']);
  assert.ok(routers()['acme-challenge'].priority > routers()['acme-redirect'].priority);
  accepted(call('DELETE', `/api/v1/namespaces/shoal-ingress/configmaps/${ingressNames.settings}`), 200);
  scene.pass(100);
  assert.equal(routers(), {});
});

test('the redirect follows the certificate, and a new host gets into it', () => {
  const { scene, acme, call, ask, issued, chain, secret, routers, status } = cluster();
  ask();
  scene.pass(100);
  assert.equal(Object.keys(routers()), ['acme-challenge']);
  assert.is(status().certificates[0].state, 'Ordering');
  issued();
  scene.pass(100);
  assert.equal([routers()['acme-redirect'].rule, secret().type], ['Host(`shop.example.com`)', 'kubernetes.io/tls']);
  const first = chain();
  const rules = [{ host: 'shop.example.com' }, { host: 'www.example.com' }];
  accepted(call('PATCH', `${ingresses}/shop`, { spec: { rules } }), 200);
  issued('shop', first);
  scene.pass(100);
  const [{ names, state }] = status().certificates;
  assert.equal([names, state], [['shop.example.com', 'www.example.com'], 'Ready']);
  accepted(call('DELETE', `${ingresses}/shop`), 200);
  scene.pass(100);
  assert.equal([routers(), status().certificates], [{}, undefined]);
  ask();
  scene.pass(10_000);
  assert.is(acme.orders.length, 2, 'the Secret that was left serves again');
});

test("someone else's Secret is never overwritten, even if it appears during the order or was once Shoal's", () => {
  const { scene, acme, call, ask, issued, chain, problem, problems } = cluster();
  const data = { 'tls.crt': btoa('mine'), 'tls.key': btoa('mine') };
  acme.lifetimeMs = 30_000;
  ask();
  scene.until('the download', () => acme.calls.includes('download'), 30_000);
  accepted(call('POST', secrets, { metadata: { name: 'shop-tls' }, type: 'kubernetes.io/tls', data }), 201);
  scene.pass(5_000);
  assert.is(chain(), 'mine');
  assert.is(problem(/did not write what its Secret holds/).subject, 'certificate/default/shop-tls');
  accepted(call('DELETE', `${secrets}/shop-tls`), 200);
  issued();
  accepted(call('PATCH', `${secrets}/shop-tls`, { data }), 200);
  scene.pass(40_000);
  assert.equal([chain(), acme.orders.length, problems().length], ['mine', 1, 1]);
});

test('a domain that leads nowhere costs no order, and one that leads elsewhere costs one until it changes', () => {
  const { scene, acme, ask, issued, problem, problems } = cluster();
  acme.dns.set('shop.example.com', null);
  ask();
  problem(/shop.example.com has no address in DNS. Point it at 10.0.0.1 or/);
  assert.is(acme.orders.length, 0);
  acme.dns.set('shop.example.com', '198.51.100.7');
  assert.is(
    problem(/DNS leads to 198.51.100.7, which is not the cluster.*tries again by/).reason,
    'CertificateNotIssued',
  );
  scene.world.crash(scene.leader().number);
  scene.pass(120_000);
  assert.is(acme.orders.length, 1);
  acme.dns.set('shop.example.com', '10.0.0.2');
  issued();
  scene.pass(100);
  assert.equal([acme.orders.length, problems()], [2, []]);
});

test('a renewal that fails is a problem before the certificate expires, and an outage costs no order', () => {
  const { acme, ask, issued, chain, problem, status, scene } = cluster();
  acme.lifetimeMs = 150_000;
  ask();
  issued();
  acme.outage = { type: 'unavailable', detail: 'status 503' };
  scene.pass(90_000);
  assert.is(problem(/has not been renewed, and expires at .*is unavailable: status 503/).reason, 'CertificateExpiring');
  problem(/expired at/);
  assert.is(status().certificates[0].state, 'Expired');
  acme.outage = null;
  issued('shop', chain());
  assert.is(acme.orders.length, 2);
});

test('an order outlasts a passing 404, and one that stays lost is placed again without blaming the Ingress', () => {
  const { acme, ask, issued, problem, problems, scene } = cluster();
  acme.lifetimeMs = 86_400_000;
  const hideNextOrder = (name) => {
    const count = acme.orders.length;
    ask(name);
    scene.until('the order', () => acme.orders.length > count);
    acme.outage = { type: 'not-found', detail: 'No order for ID 1' };
  };
  hideNextOrder('shop');
  scene.pass(20_000);
  assert.equal(problems(), []);
  acme.outage = null;
  issued();
  assert.is(acme.orders.length, 1);

  hideNextOrder('blog');
  scene.pass(60_000);
  assert.not.match(problem(/has lost the order: No order for ID 1/).message, 'Correct the Ingress');
  acme.outage = null;
  issued('blog');
});

test("a user's own certificate is a problem only when it is about to expire", () => {
  const { scene, call, status, problems } = cluster(null);
  const dayMs = 86_400_000,
    tenYearsMs = 3_650 * dayMs;
  for (const [name, daysLeft] of [
    ['new', 31],
    ['old', 29],
  ]) {
    const { cert, key } = newAuthority(name, () => name, worldEpochMs + daysLeft * dayMs - tenYearsMs);
    const spec = { tls: [{ secretName: name }], rules: [{ host: `${name}.example.com` }] };
    accepted(call('POST', secrets, { metadata: { name }, stringData: { 'tls.crt': cert, 'tls.key': key } }), 201);
    accepted(call('POST', ingresses, { metadata: { name }, spec }), 201);
  }
  scene.pass(100);
  assert.equal(
    status().certificates.map(({ state }) => state),
    ['Ready', 'Failing'],
  );
  assert.match(problems()[0].message, /default\/old for old.example.com .* expires at 2026-01-30T.* Replace it/);
});

test('an expired intermediate and a Secret without a certificate are named', () => {
  const { scene, call, problems } = cluster(null);
  const root = readSigner(newAuthority('root', () => 'root', worldEpochMs));
  const named = (name) => ({ ...root, subject: nameOf([[commonNameOid, name]]) });
  const signed = (issuer, name, days) =>
    signCertificate(named(issuer), { ...named(name), notBefore: 0, notAfter: worldEpochMs + days * 86_400_000 }, name);
  const chain = (...days) =>
    signed('middle', 'leaf', 300) + days.map((each) => signed('root', 'middle', each)).join('');
  const chains = {
    expired: chain(-1),
    soon: chain(9),
    replaced: chain(-1, 400) + signed('root', 'root', -1),
    empty: undefined,
  };
  for (const [name, text] of Object.entries(chains)) {
    const spec = { tls: [{ secretName: name }], rules: [{ host: `${name}.example.com` }] };
    accepted(call('POST', secrets, { metadata: { name }, stringData: { 'tls.crt': text, 'tls.key': 'key' } }), 201);
    accepted(call('POST', ingresses, { metadata: { name }, spec }), 201);
  }
  scene.pass(100);
  const [expired, soon, empty, ...others] = problems().map(({ message }) => message);
  assert.match(expired, /default\/expired .* expired at 2025-12-31.* intermediate/);
  assert.match(soon, /default\/soon .* expires at 2026-01-10.* intermediate/);
  assert.match(empty, /default\/empty .* has no tls.crt\./);
  assert.equal(others, []);
});

test('a certificate is renewed early if the authority asks for that, and only then', () => {
  const { scene, acme, ask } = cluster();
  acme.lifetimeMs = 90 * 86_400_000;
  for (const [at, name] of ['kept', 'revoked'].entries()) {
    ask(name);
    scene.until('the certificate', () => acme.orders[at]?.validity !== undefined, 30_000);
    acme.orders[at].validity.notBeforeMs -= 3_600_000;
    acme.orders[at].isRevoked = name === 'revoked';
  }
  scene.pass(30_000);
  assert.equal(
    acme.orders.map(({ names }) => names[0].split('.')[0]),
    ['kept', 'revoked', 'revoked'],
  );
  assert.is(acme.calls.filter((type) => type === 'renewal-info').length, 2);
});

test("a confined namespace gets half of the cluster's orders", () => {
  const { acme, ask, call, problem } = cluster({
    email: 'a@example.com',
    directory: 'https://acme.test',
    limits: 'new=4',
  });
  accepted(
    call('PATCH', '/api/v1/namespaces/default', { metadata: { labels: { 'shoal.dev/confined': 'default' } } }),
    200,
  );
  for (const name of ['a', 'b', 'c']) ask(name);
  problem(/allows 2 new certificates a week in one confined namespace/);
  assert.is(acme.orders.length, 2);
});

test('a challenge whose answer is lost once costs one more order, and no long pause', () => {
  const { scene, acme, ask, issued } = cluster();
  acme.dns.set('shop.example.com', '10.0.0.1');
  ask();
  scene.until('the validation', () => acme.calls.includes('accept'), 30_000);
  acme.dns.set('shop.example.com', null);
  scene.pass(2_000);
  acme.dns.set('shop.example.com', '10.0.0.1');
  issued();
  assert.is(acme.orders.length, 2);
});

test('two Secrets for one host take turns, so neither order fails', () => {
  const { acme, ask, issued } = cluster();
  for (const name of ['shop', 'twin']) ask(name, { rules: [{ host: 'shop.example.com' }] });
  for (const name of ['shop', 'twin']) issued(name);
  assert.equal(
    acme.orders.map(({ status }) => status),
    ['valid', 'valid'],
  );
});

test('no number of Ingresses and no deleted Secret takes orders past the limits', () => {
  const { scene, acme, call, ask, issued, problem } = cluster();
  acme.lifetimeMs = 90 * 86_400_000;
  ask();
  for (let round = 0; round < 3; round++) {
    issued();
    accepted(call('DELETE', `${secrets}/shop-tls`), 200);
  }
  problem(/allows 3 certificates a week for the same hosts/);
  for (let n = 0; n < 40; n++) ask(`shop-${n}`);
  scene.pass(60_000);
  problem(/allows 20 new certificates a week for example.com/);
  assert.is(acme.orders.length, 20);
});

test('a certificate is renewed without the hosts that fail, and gets them back', () => {
  const { scene, acme, ask, issued, chain, problem, problems } = cluster();
  const hosts = ['gone', 'kept', 'moved'].map((name) => `${name}.example.com`);
  acme.lifetimeMs = 180_000;
  ask('shop', { rules: hosts.map((host) => ({ host })) });
  issued();
  acme.dns.set(hosts[0], null).set(hosts[2], '198.51.100.7');
  scene.pass(175_000);
  assert.match(chain(), /for kept.example.com$/);
  assert.equal(
    acme.orders.map(({ status }) => status),
    ['valid', 'invalid', 'invalid', 'valid'],
  );
  problem(
    /for gone.example.com and 1 more has not been issued.* validate moved.example.com.* gone.example.com has no address/,
  );
  scene.pass(130_000);
  assert.match(chain(), /certificate 4 for kept.example.com$/);
  acme.dns.clear();
  scene.until('all hosts', () => chain().endsWith(hosts.join(' ')), 90_000);
  scene.pass(100);
  assert.equal(problems(), []);
});

test("a retry that the owner asks for, or that follows a correction, uses the authority's allowance", () => {
  const { scene, acme, call, ask, issued, problem } = cluster();
  acme.dns.set('shop.example.com', '198.51.100.7');
  ask();
  for (let round = 0; round < 3; round++) {
    problem(/could not validate/);
    for (const value of [null, 'true']) {
      accepted(call('PATCH', `${ingresses}/shop`, { metadata: { annotations: { [tlsAcmeAnnotation]: value } } }), 200);
      scene.pass(500);
    }
  }
  problem(/could not validate/);
  acme.dns.clear();
  issued();
  assert.is(acme.orders.length, 5);
});

test('the limits can be set for an authority', () => {
  const { acme, ask, problem } = cluster({
    email: 'a@example.com',
    directory: 'https://acme.test',
    limits: 'domain=2',
  });
  for (const name of ['a', 'b', 'c']) ask(name);
  problem(/allows 2 new certificates a week for example.com/);
  assert.is(acme.orders.length, 2);
});

test('what no order can fix is reported without one', () => {
  const { acme, ask, enable, problem, issued, call } = cluster(null);
  ask();
  ask('wild', { rules: [{ host: '*.example.com' }] });
  ask('hostless', { rules: [{}] });
  problem(/shop-tls .* Run `shoal ingress enable --acme EMAIL`/);
  problem(/\*.example.com is a wildcard/);
  problem(/names no host/);
  enable({ email: 'you@example.com', directory: 'https://acme.test/dir' });
  issued();
  accepted(call('DELETE', '/apis/apps/v1/namespaces/shoal-ingress/daemonsets/traefik'), 200);
  acme.dns.set('late.example.com', null);
  ask('late');
  problem(/Traefik is not serving port 80/);
  assert.is(acme.orders.length, 1);
});

test.run();
