// Tests the `x-shoal` keys that apply to a service with a domain.

import { test } from 'uvu';
import * as assert from 'uvu/assert';
import { translate } from '../../../../../runtime/admin/deploy/translate/translate.ts';

function translated(options, service = {}, changes = {}) {
  const web = { ...service, 'x-shoal': { domain: 'example.com', port: 80, ...options } };
  const surroundings = { imageOf: () => 'app:1', claims: new Map(), headless: new Map(), ...changes };
  const { plan, refusals } = translate({ name: 'shop', services: { web } }, surroundings);
  return { ...plan.units[0], refused: refusals.join() };
}

test("the x-shoal keys www, sticky, check and password don't change the workload, and the password is stored only in a Secret", () => {
  const { workload, network, secrets, refused } = translated({
    www: true,
    sticky: 'true',
    check: '/up',
    password: 'ada:open sesame',
  });
  assert.equal([refused, workload], ['', translated({}).workload]);
  assert.equal(
    network.at(-1).spec.tls.flatMap(({ hosts }) => hosts),
    ['example.com', 'www.example.com'],
  );
  assert.equal(secrets[0].stringData, { username: 'ada', password: 'open sesame' });
  assert.not.match(JSON.stringify(network), 'sesame');
  assert.equal(translated({ www: false, sticky: 'false', password: 'false', check: true }), translated({}));
});

test("an invalid x-shoal value is refused with its key's name, and the error never shows the password", () => {
  const wrong = {
    password: ['', null, true, 1234, 'sesame', 'ada:', ':sesame', '{{a}}:sesame', 'ada:sesame\n', { ada: 'sesame' }],
    check: ['', null, 'health', '/a b', '/a\r\n', '/é', 'https://example.com/'],
    www: ['redirect', 1],
    sticky: [null, 'yes'],
  };
  for (const [key, values] of Object.entries(wrong))
    for (const value of values) {
      const { refused } = translated({ [key]: value });
      assert.match(refused, `x-shoal.${key}: expected`, JSON.stringify(value));
      assert.not.match(refused, 'sesame');
    }
  assert.match(translated({ domain: 'www.example.com', www: true }).refused, 'without www');
});

test("a site password that can't be enforced is refused", () => {
  const password = 'ada:sesame';
  const published = { target: 80, published: '8080' };
  for (const rest of [[{ ports: [published] }], [{ network_mode: 'host' }], [{}, { isPortable: true }]])
    assert.match(translated({ password }, ...rest).refused, "can't be enforced");
  assert.is(translated({ password }, { ports: [{ ...published, host_ip: '127.0.0.1' }] }).refused, '');
  assert.match(translated({ password, domain: [], port: undefined }).refused, 'add x-shoal.domain');
});

test("a service isn't served without a guard that its labels ask for", () => {
  const router = 'traefik.http.routers.web';
  const middleware = 'traefik.http.middlewares';
  const login = { [`${router}.middlewares`]: 'login@docker', [`${middleware}.login.BasicAuth.users`]: 'ada:hash' };
  const guarded = [
    login,
    { [`${router}.middlewares`]: 'lan', [`${middleware}.lan.ipallowlist.sourcerange`]: '192.168.1.0/24' },
    { [`${router}.middlewares`]: 'authelia@file' },
    { [`${router}.middlewares`]: 'all', [`${middleware}.all.chain.middlewares`]: 'all' },
    { ...login, [`${router}.middlewares`]: 'all', [`${middleware}.all.chain.middlewares`]: 'login' },
    { [`${router}.entryPoints`]: 'vpn' },
    { [`${router}.rule`]: 'Host(`example.com`) && ClientIP(`10.0.0.0/8`)' },
    { [`${router}.rule`]: 'Host(`example.com`) && !PathPrefix(`/admin`)' },
    { [`${router}.tls.options`]: 'mutual@file' },
    { 'traefik.frontend.auth.basic.users': 'ada:hash' },
    { 'caddy_0.1_basic_auth.ada': 'hash' },
    { 'caddy.@outside': 'not remote_ip private_ranges' },
    { 'caddy.@admin.path': '/admin*', 'caddy.respond': '@admin 403' },
    { 'caddy.abort': '/admin*' },
  ];
  for (const labels of guarded)
    for (const service of [{ labels }, { deploy: { labels } }]) {
      const { refused } = translated({}, service);
      assert.match(refused, "Shoal's ingress would serve the site without it", JSON.stringify(labels));
      assert.not.match(refused, 'hash');
    }
  const onPort80 = { labels: login, ports: [{ target: 80, published: '80' }] };
  const noDomain = { domain: undefined, port: undefined };
  assert.match(translated(noDomain, onPort80, { ingressHasPort80: true }).refused, 'the middleware login@docker');

  const open = {
    [`${router}.rule`]: 'Host(`example.com`)',
    [`${router}.entrypoints`]: 'web, websecure',
    [`${router}.middlewares`]: 'zip',
    [`${middleware}.zip.compress`]: 'true',
  };
  assert.is(translated({}, { labels: open }).refused, '');
  assert.is(translated({}, { labels: { ...login, 'traefik.enable': 'false' } }).refused, '');
  assert.is(translated({ password: 'ada:sesame' }, { labels: login }).refused, '');
  assert.match(translated({ password: 'ada:sesame' }, { labels: guarded[1] }).refused, 'the middleware lan');
  assert.is(translated(noDomain, { labels: login }).refused, '');
});

test.run();
