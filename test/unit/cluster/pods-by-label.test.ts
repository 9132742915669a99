// The label index gives what a scan would, whatever happened to the pods since its last use.

import { test } from 'uvu';
import * as assert from 'uvu/assert';
import { changesRules } from '../../../actors/agents/podnetwork/policy.ts';
import { filedUnder, selectorPaths } from '../../../cluster/objects/label-groups.ts';
import { resources } from '../../../cluster/objects/objects.ts';
import { matchesSelector } from '../../../cluster/objects/selector.ts';
import { createRandom } from '../../../cluster/random.ts';
import { objectsVisited } from '../../../cluster/state/work.ts';
import { Objects } from '../../../cluster/state/objects.ts';
import { anyNamespace, podsMatching } from '../../../cluster/state/pods-by-label.ts';
import { list } from '../../../cluster/state/query.ts';

const selectors = [
  undefined,
  {},
  { matchLabels: { app: 'a1' } },
  { matchLabels: { app: 'a2', tier: 't0' } },
  { matchLabels: { constructor: 'x' } },
  { matchExpressions: [{ key: 'app', operator: 'In', values: ['a3', 'a0', 'a3'] }] },
  { matchLabels: { tier: 't1' }, matchExpressions: [{ key: 'app', operator: 'NotIn', values: ['a1'] }] },
  { matchExpressions: [{ key: 'tier', operator: 'Exists' }] },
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
      const everywhere = new Set(podsMatching(state, anyNamespace, selector));
      const all = list(state, resources.pods).filter(({ metadata }) => matchesSelector(selector, metadata.labels));
      assert.ok(everywhere.size === all.length && all.every((pod) => everywhere.has(pod)), `${round}: everywhere`);
    }
  }
});

test('a search reads only its own pods, however many labels the selectors ask for', () => {
  const state = { objects: Objects.none };
  for (let number = 0; number < 200; number++) {
    const metadata = { namespace: 'ns', name: `p${number}`, labels: { [`own-${number}`]: 'yes' } };
    state.objects = state.objects.with(`core/pods/ns/p${number}`, { metadata });
  }
  const selectorsFor = (key) => [
    { matchLabels: { [key]: 'yes' } },
    { matchExpressions: [{ key, operator: 'Exists' }] },
  ];
  const search = () =>
    Array.from({ length: 200 }, (_, number) => selectorsFor(`own-${number}`))
      .flat()
      .flatMap((selector) => ['ns', anyNamespace].map((scope) => podsMatching(state, scope, selector).length));
  search();
  const before = objectsVisited();
  assert.equal(search(), Array(800).fill(1));
  assert.is(objectsVisited() - before, 800);
});

test('labels find every selector that matches them, and none that demands another label', () => {
  const random = createRandom(2);
  const someLabels = () =>
    Object.fromEntries(['a', 'a.b', 'b', 'c'].filter(() => random.below(2)).map((key) => [key, `${random.below(3)}`]));
  const operators = ['In', 'NotIn', 'Exists', 'DoesNotExist'];
  const someExpressions = () =>
    Object.entries(someLabels()).map(([key, value]) => ({
      key,
      operator: operators[random.below(4)],
      values: [value, '1'],
    }));
  const filed = Array.from({ length: 300 }, (_, at) => ({
    matchLabels: someLabels(),
    matchExpressions: at % 2 === 0 ? [] : someExpressions(),
  }));
  const groupAt = (path) => {
    const members = filed.filter((selector) => selectorPaths('ns', selector).includes(path));
    return { size: members.length, values: () => members };
  };
  for (let round = 0; round < 20; round++) {
    const labels = someLabels();
    const found = filedUnder(groupAt, 'ns', labels);
    assert.ok(filed.every((selector) => !matchesSelector(selector, labels) || found.includes(selector)));
    assert.ok(found.every(({ matchLabels }) => matchesSelector({ matchLabels }, labels)));
    assert.equal(filedUnder(groupAt, 'other', labels), []);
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
