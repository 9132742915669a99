// A deployment of a site with Traefik's labels: what needs consent, what Traefik is given, and how it is checked.

import { test } from 'uvu';
import * as assert from 'uvu/assert';
import { get, list } from '../../../cluster/state/query.ts';
import { composeFile, withShop } from './deployed-shop.ts';

const host = 'web.example.com';
function site(middlewares, more) {
  const labels = {
    'traefik.enable': 'true',
    'traefik.http.routers.web.rule': `Host(\`${host}\`)`,
    'traefik.http.routers.web.middlewares': middlewares,
    'traefik.http.middlewares.lan.ipallowlist.sourcerange': '192.168.1.0/24',
    'traefik.http.middlewares.sso.forwardauth.address': 'http://db:4180/check',
    'traefik.http.middlewares.note.headers.customResponseHeaders.X-Note': '{{{ env "HOME" }}',
  };
  return composeFile({ web: { image: 'shop/web:1', expose: ['80'], deploy: { labels }, ...more } });
}

const fileOf = ({ cluster }) =>
  atob(get(cluster.state(), 'core/secrets/shoal-ingress/middlewares').data['middlewares.yaml']);

function chainOf(shop) {
  const { middlewares } = JSON.parse(fileOf(shop)).http;
  const own = middlewares.shoal_shop_web_options;
  return own.chain?.middlewares.slice(1).map((name) => middlewares[name]) ?? own;
}

test('a new domain from labels and a lost guard need consent, and a guard that lets a stranger in fails', () =>
  withShop(composeFile({}), async (shop) => {
    await shop.cluster.reportPodNetworks();
    assert.match(await shop.fails('deploy --yes', site('lan,sso,note')), `web would be served at ${host}`);
    const said = await shop.succeeds('deploy --confirm shop', site('lan,sso,note'));
    assert.match(said, `it guards ${host} by allowlist, sign-in`);
    assert.match(said, 'turns strangers away');
    const { annotations } = get(shop.cluster.state(), 'networking.k8s.io/ingresses/shop/web').metadata;
    assert.is(annotations['traefik.ingress.kubernetes.io/router.middlewares'], 'shoal_shop_web_options@file');
    assert.equal(chainOf(shop), [
      { ipAllowList: { sourceRange: ['192.168.1.0/24'] } },
      { forwardAuth: { address: 'http://db.shop.svc.cluster.local.:4180/check' } },
      { headers: { customResponseHeaders: { 'X-Note': '{{{ env "HOME" }}' } } },
    ]);
    assert.not.match(fileOf(shop), '{{');

    assert.match(await shop.fails('deploy', site('sso')), `${host} would no longer have its allowlist`);
    shop.visits.pages.set(`${host}/`, 200);
    assert.match(await shop.fails('deploy --confirm shop', site('sso')), 'status 200, in spite of its sign-in');
    shop.visits.pages.clear();
    await shop.succeeds('deploy --rollback --yes');
    assert.is(chainOf(shop).length, 3);
    shop.visits.pages.set(`${host}/`, 200);
    const unchecked = await shop.succeeds('deploy', site('lan,sso', { 'x-shoal': { check: false } }));
    assert.match(unchecked, 'its middlewares change');
    assert.not.match(unchecked, 'turns strangers away');

    shop.visits.pages.set(`${host}/?shoal-check=options`, 404);
    assert.match(await shop.fails('deploy', site('lan,sso')), 'not served with the middlewares that it should have');
  }));

test("a site is closed while its options are missing or name another project's service", () =>
  withShop(site('sso'), async (shop) => {
    const closed = { ipAllowList: { sourceRange: ['255.255.255.255'], rejectStatusCode: 503 } };
    const secrets = list(shop.cluster.state(), 'core/secrets', 'shop');
    const { type, metadata } = secrets.find((each) => each.type === 'shoal.dev/site-options');
    async function send(method, path, object) {
      const body = object && Buffer.from(JSON.stringify(object));
      const request = { method, path: `/api/v1/namespaces/shop/secrets${path}`, body, contentType: 'application/json' };
      shop.cluster.deliver(1, request, { answer: ({ status }) => assert.ok(status < 300), broken: assert.unreachable });
      await shop.sleep(3_000);
    }
    const forwardAuth = (address) => JSON.stringify([{ kind: 'forwardAuth', settings: { address } }]);
    for (const text of [forwardAuth('http://db.other/'), '[{"kind":"errors"}]', '[{"shared":"gone"}]', '{']) {
      await send('DELETE', `/${metadata.name}`);
      assert.equal(chainOf(shop), closed);
      await send('POST', '', { metadata: { name: metadata.name }, type, stringData: { 'options.json': text } });
      assert.equal(chainOf(shop), closed, text);
    }
    assert.match(shop.problem('DomainNotServed'), 'is closed');
  }));

test.run();
