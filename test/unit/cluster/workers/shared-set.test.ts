// Which pods a member looks at again when a policy or a namespace changes.

import { test } from 'uvu';
import * as assert from 'uvu/assert';
import { networkPolicies } from '../../../../cluster/objects/kinds/network-policy.ts';
import { keyOf, resources } from '../../../../cluster/objects/objects.ts';
import { place } from '../../../../cluster/state/indexes.ts';
import { contentsOf, createState } from '../../../../cluster/state/state.ts';
import { podsSelectedAnew } from '../../../../cluster/workers/shared-set.ts';

function withObjects(state, ...entries) {
  const next = { ...state };
  for (const [resource, object] of entries) place(next, keyOf(resource, object), object);
  return next;
}

const namespace = (name, labels = {}) => [resources.namespaces, { metadata: { name, labels } }];
const pod = (home) => [resources.pods, { metadata: { name: 'web', namespace: home }, spec: {} }];
const policy = (home, peer) => [
  networkPolicies,
  { metadata: { name: 'only', namespace: home }, spec: { podSelector: {}, ingress: [{ from: [peer] }] } },
];

const names = ['a', 'b', 'c'];
const start = withObjects(
  contentsOf(createState()),
  ...names.flatMap((name) => [namespace(name), pod(name)]),
  policy('a', { podSelector: {} }),
);
const homesOf = (before, after) => podsSelectedAnew(before, after).map(({ metadata }) => metadata.namespace);

test('a policy that comes, changes or goes concerns only the namespaces that it selects from', () => {
  const closed = withObjects(start, policy('b', { podSelector: {} }));
  assert.equal([homesOf(start, closed), homesOf(closed, start)], [['b'], ['b']]);
  const narrowed = withObjects(start, policy('a', { podSelector: { matchLabels: { app: 'web' } } }));
  assert.equal(homesOf(start, narrowed), ['a']);
  assert.equal(homesOf(start, withObjects(start, policy('b', { namespaceSelector: {} }))), names);
});

test("a namespace's labels concern its pods only if a policy selects by them", () => {
  const watching = withObjects(start, policy('b', { namespaceSelector: { matchLabels: { role: 'monitor' } } }));
  assert.equal(homesOf(start, watching), []);
  assert.equal(homesOf(watching, withObjects(watching, namespace('c', { role: 'monitor' }))), ['c']);
  assert.equal(homesOf(watching, withObjects(watching, namespace('c', { role: 'other' }))), []);
});

test.run();
