// What an operator test counts as a difference between runs, and what it passes over.

import { test } from 'uvu';
import * as assert from 'uvu/assert';
import { junitXml } from '../../../../sim/operator/junit.ts';
import { project } from '../../../../sim/operator/projection.ts';
import { mergeTrees, mismatches, pathText, shapeOf } from '../../../../sim/operator/shape.ts';

const liveUid = '11111111-1111-4111-8111-111111111111',
  deadUid = '22222222-2222-4222-8222-222222222222';
const context = {
  nodes: new Set(['node-1', 'node-2']),
  nameOfUid: (uid) => (uid === liveUid ? 'Database orders' : undefined),
};
const tree = (fields) =>
  project({ apiVersion: 'example.com/v1', kind: 'Thing', metadata: { name: 'a' }, ...fields }, context);
const differing = (clean, actual) =>
  [...mismatches(shapeOf(clean.map(tree)), tree(actual))].map(({ path }) => pathText(path));

test('times, addresses, nodes, versions and the reasons of conditions are not compared', () => {
  const thing = (n, time) => ({
    metadata: { name: 'a', resourceVersion: `${n}`, generation: n, annotations: n === 1 ? { restartedAt: time } : {} },
    status: {
      observedGeneration: n,
      node: `node-${n}`,
      url: `http://100.64.${n}.2:80`,
      note: `since ${time}`,
      conditions: [{ type: 'Ready', status: 'True', reason: `Reason${n}`, lastTransitionTime: time }],
    },
  });
  assert.equal(differing([thing(1, '2026-01-01T00:00:00Z')], thing(2, '2026-03-04T05:06:07.5+02:00')), []);
});

test('values, conditions, stale owners and a status that lags are compared', () => {
  const thing = (size, status, uid, observedGeneration) => ({
    metadata: { name: 'a', generation: 2, ownerReferences: [{ name: 'orders', uid }] },
    spec: { size },
    status: { observedGeneration, conditions: [{ type: 'Ready', status }] },
  });
  assert.equal(differing([thing('15Gi', 'True', liveUid, 2)], thing('10Gi', 'False', deadUid, 1)), [
    'metadata.ownerReferences[orders].uid',
    'spec.size',
    'status.observedGeneration',
    'status.conditions[Ready]',
  ]);
});

test('a value that varies between clean runs may be anything, but must be there', () => {
  const clean = [{ data: { password: 'a' } }, { data: { password: 'b' } }];
  assert.equal(differing(clean, { data: { password: 'c' } }), []);
  assert.equal(differing(clean, {}), ['data.password']);
});

test('new keys are a difference, unless keys vary between clean runs too', () => {
  const volumes = (...names) => ({ spec: { volumes: names.map((name) => ({ name })) } });
  assert.equal(differing([volumes('data', 'token-a'), volumes('data', 'token-b')], volumes('token-c', 'data')), []);
  assert.equal(differing([volumes('data'), volumes('data')], volumes('data', 'extra')), ['spec.volumes[extra].name']);
});

test('objects with random names are compared whatever their order', () => {
  const [a, b] = [tree({ spec: { role: 'primary' } }), tree({ spec: { role: 'replica' } })];
  assert.equal(mergeTrees([a, b]), mergeTrees([b, a]));
  assert.not.equal(mergeTrees([a, b]), mergeTrees([a, a]));
});

test("JUnit XML keeps a program's output as text", () => {
  const finding = { symptom: { headline: 'a "b" <c>', type: 'exits' } };
  const xml = junitXml(
    's&s',
    [
      { title: 't', outcome: 'failed', ms: 1500, finding },
      { title: 'u', outcome: 'not-tried', ms: 0 },
    ],
    () => '</failure>\u0000\n',
  );
  assert.match(xml, 'name="s&#38;s" tests="2" failures="1" errors="0" skipped="1" time="1.500"');
  assert.match(xml, '<failure message="a &#34;b&#34; &#60;c&#62;" type="exits">&#60;/failure&#62; \n</failure>');
});

test.run();
