// What a worker learns of other nodes' pod addresses, and when.

import { test } from 'uvu';
import * as assert from 'uvu/assert';
import { alone } from '../../../../cluster/ports.ts';
import { place } from '../../../../cluster/state/indexes.ts';
import { addressBookOf, addressesOf } from '../../../../cluster/state/pod-addresses.ts';
import { emptyContents } from '../../../../cluster/state/state.ts';
import { applyUpdate, linesOf, nothingHeld } from '../../../../cluster/workers/held-set.ts';
import { createSharedFeed } from '../../../../cluster/workers/shared-feed.ts';

const podKey = 'core/pods/default/payroll';
const pod = (status) => ({
  kind: 'Pod',
  metadata: { name: 'payroll', namespace: 'default', uid: 'uid-of-payroll' },
  spec: { nodeName: 'n', containers: [] },
  status: { podIP: '10.244.1.5', ...status },
});

/** Simulates a worker node that receives state updates from a member. The cluster has one other node, with one pod. */
function follow(level) {
  let state = { ...emptyContents('10.96.0.0/16'), level };
  let held = nothingHeld;
  const feed = createSharedFeed(state);
  function write(key, object, newLevel = state.level) {
    const previous = state.objects.get(key) ?? null;
    const from = state.revision;
    state = { ...state, revision: from + 1, level: newLevel };
    place(state, key, object);
    const type = previous === null ? 'ADDED' : 'MODIFIED';
    feed.advance(state, [{ type: object === null ? 'DELETED' : type, key, object: object ?? previous, previous }]);
    const pieces = [...feed.current().since(from, 'patched')].map((data) => ({ section: 'shared', data }));
    held = applyUpdate(held, { complete: {} }, pieces, alone).held;
    return pieces.length;
  }
  function addresses() {
    const known = addressesOf(addressBookOf(held.contents, true), 'n');
    return known === 'unknown' ? known : known.holders.map(([ip]) => ip).join();
  }
  const metadata = { name: 'n', uid: 'n', annotations: { 'shoal.dev/peer-id': 'peer' } };
  write('core/nodes//n', { kind: 'Node', metadata, spec: { podCIDR: '10.244.1.0/24' } });
  write(podKey, pod());
  return { feed, write, addresses, text: () => JSON.stringify([...linesOf(held.shared)]) };
}

test("a worker learns when a remote pod's address is assigned and released, but not the pod's name or other changes", () => {
  const { write, addresses, text } = follow(7);
  assert.is(addresses(), '10.244.1.5');
  assert.not.match(text(), 'payroll');
  assert.is(write(podKey, pod({ conditions: [{ type: 'Ready', status: 'True' }] })), 0);
  write(podKey, null);
  assert.is(addresses(), '');
});

test('a worker knows no remote pod addresses below feature level 7, and receives them all when the level rises', () => {
  const { feed, write, addresses } = follow(6);
  assert.is(addresses(), 'unknown');
  write('core/configmaps/default/other', { kind: 'ConfigMap', metadata: { name: 'other', uid: 'c' } }, 7);
  assert.is(addresses(), '10.244.1.5');
  assert.not.ok(feed.canResume(2));
});

test.run();
