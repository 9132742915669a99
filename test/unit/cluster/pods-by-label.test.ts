// The label index gives what a scan would, whatever happened to the pods since its last use.

import { test } from 'uvu';
import * as assert from 'uvu/assert';
import { changesRules } from '../../../actors/agents/podnetwork/policy.ts';
import { resources } from '../../../cluster/objects/objects.ts';
import { matchesSelector } from '../../../cluster/objects/selector.ts';
import { createRandom } from '../../../cluster/random.ts';
import { Objects } from '../../../cluster/state/objects.ts';
import { podsMatching } from '../../../cluster/state/pods-by-label.ts';
import { list } from '../../../cluster/state/query.ts';

const selectors = [
  undefined,
  {},
  { matchLabels: { app: 'a1' } },
  { matchLabels: { app: 'a2', tier: 't0' } },
  { matchLabels: { constructor: 'x' } },
  { matchExpressions: [{ key: 'app', operator: 'In', values: ['a3', 'a0', 'a3'] }] },
  { matchLabels: { tier: 't1' }, matchExpressions: [{ key: 'app', operator: 'NotIn', values: ['a1'] }] },
];

test('selectors find the same pods as a scan while thousands come, change and go', () => {
  const random = createRandom(1),
    state = { objects: Objects.none };
  for (let round = 0; round < 120; round += 1) {
    const deletions = round % 60 < 30 ? 1 : 10;
    for (let writes = random.below(round % 2 === 0 ? 1_500 : 4); writes > 0; writes -= 1) {
      const namespace = `ns${random.below(2)}`,
        name = `p${random.below(1_000)}`;
      const labels = { app: `a${random.below(5)}`, ...(random.below(2) === 0 && { tier: `t${random.below(2)}` }) };
      state.objects = state.objects.with(
        `core/pods/${namespace}/${name}`,
        random.below(10) < deletions ? null : { metadata: { namespace, name, labels } },
      );
    }
    for (const selector of selectors) {
      const scanned = list(state, resources.pods, 'ns0').filter(({ metadata }) =>
        matchesSelector(selector, metadata.labels),
      );
      const found = podsMatching(state, 'ns0', selector);
      assert.ok(
        found.length === scanned.length && found.every((pod, at) => pod === scanned[at]),
        `${round}: ${JSON.stringify(selector)}`,
      );
    }
  }
});

test('policies are compiled again only when a pod that they name gains or loses its place', () => {
  const pod = (app, status) => ({ metadata: { uid: 'u', labels: { app } }, spec: {}, status });
  const up = { phase: 'Running', podIP: '10.244.0.2' };
  const matters = (previous, object, type = 'MODIFIED') =>
    changesRules([({ metadata }) => metadata.labels.app === 'web'], { type, previous, object });
  assert.equal(
    [
      matters(pod('web', {}), pod('web', up)),
      matters(pod('web', up), pod('db', up)),
      matters(pod('web', up), pod('web', up), 'DELETED'),
      matters(pod('web', up), pod('web', { ...up, phase: 'Failed' })),
    ],
    [true, true, true, true],
  );
  assert.equal(
    [
      matters(null, pod('web', {}), 'ADDED'),
      matters(pod('db', {}), pod('db', up)),
      matters(pod('web', up), pod('web', { ...up, conditions: [] })),
    ],
    [false, false, false],
  );
});

test.run();
