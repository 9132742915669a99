// How often a deployment requests a broken site's page.

import { test } from 'uvu';
import * as assert from 'uvu/assert';
import { visitAfter } from '../../../../../runtime/admin/deploy/rollout/site-checks.ts';
import { visitPages } from '../../../../../runtime/admin/chores/pages.ts';

test("`shoal deploy` retries a failing site for 30 s, with few enough requests not to flood the site's log", async () => {
  let nowMs = 0;
  const clock = { nowMs: () => nowMs, wallMs: () => nowMs, sleep: async (ms) => (nowMs += ms) };
  const visits = [];
  async function request() {
    visits.push(nowMs);
    return { path: '/', status: 500, isRouted: true, hasBackend: true };
  }
  const site = { host: 'shop.test', ingress: { metadata: { namespace: 'shop' } }, answeredBefore: true };
  const [{ state }] = await visitAfter({ request, patch: async () => {} }, [site], clock, () => {});
  assert.equal([state, visits.length, visits.at(-1) - visits[0]], ['broken', 11, 30_000]);
});

/** Answers with these statuses in turn. */
function clientOf(statuses) {
  let turn = 0;
  const request = async () => ({
    path: '/',
    status: statuses[turn++ % statuses.length],
    isRouted: true,
    hasBackend: true,
  });
  return { request, patch: async () => {} };
}

test("a strict check passes a rate limit or one node's broken proxy, but not recurring errors of the application", async () => {
  let nowMs = 0;
  const clock = { nowMs: () => nowMs, wallMs: () => nowMs, sleep: async (ms) => (nowMs += ms) };
  const site = { host: 'shop.test', ingress: { metadata: { namespace: 'shop' } }, answeredBefore: true };
  for (const status of [null, 500, 502, 503, 504]) {
    const [{ state }] = await visitAfter(clientOf([status, 200]), [site], clock, () => {}, 60_000);
    assert.is(state, status === 500 ? 'broken' : 'answers');
  }
});

test('a chore tries a failed page through other nodes', async () => {
  const hosts = ['a.test', 'b.test', 'c.test'];
  const http = { paths: [{ path: '/', backend: { service: { name: 'web', port: { number: 80 } } } }] };
  const labels = { 'app.kubernetes.io/managed-by': 'shoal-deploy', 'app.kubernetes.io/name': 'web' };
  const ingress = { metadata: { namespace: 'shop', labels }, spec: { rules: hosts.map((host) => ({ host, http })) } };
  const api = { ...clientOf([null, 200, 200]), list: async () => ({ items: [ingress] }) };
  const pages = await visitPages({ api }, hosts, 3);
  assert.equal(
    pages.map(({ works }) => works),
    [true, true, true],
  );
});

test.run();
