// Whatever is asked for over weeks, the orders that the budget allows stay within its limits.

import { test } from 'uvu';
import * as assert from 'uvu/assert';
import { budgetObstacle, obsoleteAtMs } from '../../../../../../actors/leader/controllers/acme/budget.ts';
import { rfc3339 } from '../../../../../../cluster/objects/values/time.ts';
import { createRandom } from '../../../../../../cluster/random.ts';

const hourMs = 3_600_000,
  weekMs = 7 * 24 * hourMs;

function allowedOrders(seed, hosts, stepSecondsMax) {
  const random = createRandom(seed),
    all = [];
  let kept = [];
  for (let step = 0, nowMs = 0; step < 1_500; step++, nowMs += random.below(stepSecondsMax) * 1_000) {
    kept = kept.filter((order) => obsoleteAtMs(order) > nowMs);
    const host = random.below(hosts),
      purpose = ['first', 'retry', 'renewal'][random.below(3)];
    const request = { directory: 'one', names: [`host-${host}.example-${host % 2}.com`], purpose };
    if (budgetObstacle(kept, request, nowMs) !== null) continue;
    const phase = random.chance(1, 5) ? 'issued' : 'failed';
    const order = { ...request, phase, url: 'url', nowMs, metadata: { creationTimestamp: rfc3339(nowMs) } };
    for (const list of [all, kept]) list.push(order);
  }
  return all;
}

/** The most orders of one group in any window. */
function peak(orders, windowMs, groupOf) {
  const within = (first) => (other) => other.nowMs >= first.nowMs && other.nowMs < first.nowMs + windowMs;
  const groups = [...Map.groupBy(orders, groupOf).values()];
  return Math.max(...groups.flatMap((group) => group.map((first) => group.filter(within(first)).length)));
}

test('each limit is reached and never passed', () => {
  const runs = [allowedOrders(1, 4, 600), allowedOrders(2, 500, 30), allowedOrders(3, 500, 1_800)];
  const most = (picked, windowMs, groupOf) =>
    Math.max(...runs.map((run) => peak(run.filter(picked), windowMs, groupOf)));
  const hostOf = ({ names }) => names[0],
    isNew = ({ phase, purpose }) => phase === 'issued' && purpose !== 'renewal';
  assert.equal(
    {
      orders: most(Boolean, 3 * hourMs, () => 'all'),
      ofDomain: most(isNew, weekMs, (order) => hostOf(order).split('.')[1]),
      duplicates: most(({ phase }) => phase === 'issued', weekMs, hostOf),
      failures: most(({ phase }) => phase === 'failed', hourMs, hostOf),
    },
    { orders: 60, ofDomain: 20, duplicates: 3, failures: 2 },
  );
});

test('previews leave certificates for a confined production, also once they are closed', () => {
  const requestOf = (namespace) => ({
    directory: 'one',
    names: [`${namespace}.example.com`],
    purpose: 'first',
    tenant: { namespace, isConfined: () => true, isPreview: (name) => name.startsWith('pr-') },
  });
  const metadata = { creationTimestamp: rfc3339(0) };
  const orders = [];
  for (let number = 1; number <= 20; number++) {
    const request = requestOf(`pr-${number}`);
    if (budgetObstacle(orders, request, 4 * hourMs) === null)
      orders.push({ ...request, phase: 'issued', certificate: `pr-${number}.tls`, metadata });
  }
  assert.is(orders.length, 10);
  assert.is(budgetObstacle(orders, requestOf('shop'), 4 * hourMs), null);
});

test.run();
