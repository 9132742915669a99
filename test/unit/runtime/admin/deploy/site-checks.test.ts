// How often a deployment requests a broken site's page.

import { test } from 'uvu';
import * as assert from 'uvu/assert';
import { visitAfter } from '../../../../../runtime/admin/deploy/site-checks.ts';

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

test.run();
