// What a worker learns of other nodes' pod addresses, and when.

import { test } from 'uvu';
import * as assert from 'uvu/assert';
import { alone } from '../../../../cluster/ports.ts';
import { assumedLevel } from '../../../../cluster/release.ts';
import { place } from '../../../../cluster/state/indexes.ts';
import { addressBookOf, addressesOf } from '../../../../cluster/state/network/pod-addresses.ts';
import { emptyContents } from '../../../../cluster/state/state.ts';
import { applyUpdate, linesOf, nothingHeld } from '../../../../cluster/workers/held-set.ts';
import { createSharedFeed } from '../../../../cluster/workers/shared-feed.ts';
import { framesOf, headIn } from '../../../../cluster/workers/lines.ts';

const podKey = 'core/pods/default/payroll';
const pod = (status) => ({
  kind: 'Pod',
  metadata: { name: 'payroll', namespace: 'default', uid: 'uid-of-payroll' },
  spec: { nodeName: 'n', containers: [] },
  status: { podIP: '10.244.1.5', ...status },
});

/** Simulates a worker node that receives state updates from a member. The cluster has one other node, with one pod. */
function follow() {
  let state = { ...emptyContents('10.96.0.0/16') };
  let held = nothingHeld;
  const feed = createSharedFeed(state);
  const steps = [];
  function write(key, object) {
    const previous = state.objects.get(key) ?? null;
    const from = state.revision;
    state = { ...state, revision: from + 1 };
    place(state, key, object);
    const type = previous === null ? 'ADDED' : 'MODIFIED';
    const { revision } = state;
    const change = { type: object === null ? 'DELETED' : type, key, revision, object: object ?? previous, previous };
    steps.push({ state, change });
    feed.advance(state, [change]);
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
  return { feed, steps, write, addresses, text: () => JSON.stringify([...linesOf(held.shared)]) };
}

test("a worker learns neither a remote pod's name nor its other changes", () => {
  const { write, text } = follow();
  assert.not.match(text(), 'payroll');
  assert.is(write(podKey, pod({ conditions: [{ type: 'Ready', status: 'True' }] })), 0);
});

test('no worker resumes from data below the assumed level, whose address records differ', () => {
  const stateAt = (revision, level) => ({ ...emptyContents('10.96.0.0/16'), revision, level });
  const feed = createSharedFeed(stateAt(5, 7));
  assert.not.ok(feed.canResume(5));
  feed.advance(stateAt(6, assumedLevel), []);
  feed.advance(stateAt(7, assumedLevel + 1), []);
  assert.equal([5, 6, 7].map(feed.canResume), [false, true, true]);
});

const lostSince = (feed, revision) =>
  feed
    .current()
    .lossesSince(revision)
    .flatMap(({ ips }) => ips);

test("a pod's start tells a worker nothing, and its end only the address", () => {
  const { feed, write, addresses } = follow();
  assert.equal([feed.revision(), addresses()], [1, '']);
  assert.is(write(podKey, pod({ phase: 'Succeeded' })), 0);
  assert.equal([feed.revision(), lostSince(feed, 2), lostSince(feed, 3)], [3, ['10.244.1.5'], []]);
  write(podKey, null);
  assert.is(feed.revision(), 3);
});

test('a worker gets each loss once, in whatever batches its next member has applied the log', () => {
  const { feed, steps, write } = follow();
  write(podKey, null);
  write(podKey, pod({ podIP: '10.244.1.6' }));
  write(podKey, null);
  const other = createSharedFeed(steps[1].state);
  other.advance(
    steps.at(-1).state,
    steps.slice(2).map(({ change }) => change),
  );
  for (const each of [feed, other]) {
    assert.equal(
      [2, 3, 4, 5].map((revision) => lostSince(each, revision).join()),
      ['10.244.1.5,10.244.1.6', '10.244.1.6', '10.244.1.6', ''],
    );
  }
});

test("a deleted node loses its pods' addresses once, and an address outside its subnet is never lost", () => {
  const { feed, write } = follow();
  const stray = { ...pod({ podIP: '10.0.0.1' }), metadata: { name: 'stray', namespace: 'default', uid: 'stray' } };
  write('core/pods/default/stray', stray);
  write('core/pods/default/stray', null);
  write('core/nodes//n', null);
  write(podKey, null);
  assert.equal(lostSince(feed, 0), ['10.244.1.5']);
});

test('an address that another pod has had all along is not lost', () => {
  const { feed, write } = follow();
  write('core/pods/default/heir', { ...pod(), metadata: { name: 'heir', namespace: 'default', uid: 'heir' } });
  write(podKey, null);
  assert.equal(lostSince(feed, 0), []);
});

test("an update's losses are compressed, and its tokens are not", () => {
  const ips = Array.from({ length: 200 }, (_, n) => `100.64.1.${n}`);
  const head = {
    revision: 7,
    health: [],
    tokens: [{ token: 'secret' }],
    losses: [{ subnet: { base: 1, size: 256 }, ips }],
  };
  const [{ pieces }] = framesOf('session', 1, { head, own: [], shared: [] });
  const bytes = Buffer.concat(pieces.map(({ data }) => data));
  assert.ok(bytes.length < JSON.stringify(ips).length / 3);
  assert.ok(bytes.includes('"secret"'));
  const { revision, health, tokens, losses } = headIn(pieces);
  assert.equal({ revision, health, tokens, losses }, head);
});

test.run();
