// What a peer lets go of after a burst of writes, and when.

import { test } from 'uvu';
import * as assert from 'uvu/assert';
import type { Core } from '../../../actors/core/core.ts';
import { createCompaction } from '../../../actors/member/replication/compaction.ts';
import { expireHistory } from '../../../actors/member/replication/history.ts';
import { index, objectKey, peerId, revision, term } from '../../../cluster/ids.ts';
import { memoryLimits } from '../../../cluster/limits/memory.ts';
import { dropUnusedTexts, jsonOf, keptBytes } from '../../../cluster/objects/values/encoded.ts';
import { resources } from '../../../cluster/objects/objects.ts';
import { alone } from '../../../cluster/ports.ts';
import { applyEntry } from '../../../cluster/state/apply.ts';
import { createState } from '../../../cluster/state/state.ts';
import { changesSince, oldestWatchable } from '../../../cluster/state/watch.ts';
import { encodeCommand } from '../../../cluster/wire.ts';
import { createIdleDetector } from '../../../runtime/host/idle-memory.ts';

const reviewsKept = memoryLimits.changesKeptMs / memoryLimits.reviewMs;

test('after a burst, the log is compacted once, and changes expire after 75 s except for the newest', () => {
  const state = createState(),
    snapshots: number[] = [];
  let review = (): void => {};
  const core = {
    state,
    config: {},
    once: alone,
    arm: (_key: string, _ms: number, work: () => void) => {
      review = work;
    },
    ports: { disk: { saveSnapshot: (meta: { index: number }) => snapshots.push(meta.index) } },
  } as unknown as Core;
  const compaction = createCompaction(core, 0, () => ({ index: index(state.revision), term: term(1), members: [] }));
  expireHistory(core, compaction.quiet);
  const key = objectKey(resources.namespaces, '', 'n');
  const object = {
    apiVersion: 'v1',
    kind: 'Namespace',
    metadata: { name: 'n', uid: 'u', resourceVersion: '', creationTimestamp: '' },
  };
  for (let at = 1; at <= 6_000; at++) {
    const ops = [at % 2 === 1 ? ({ op: 'create', key, object } as const) : ({ op: 'delete', key } as const)];
    const data = encodeCommand({ id: { origin: peerId('p'), incarnation: 1, sequence: at }, ops });
    const entry = { index: index(at), term: term(1), kind: 'command', data } as const;
    applyEntry(state, entry, alone);
    compaction.applied(entry);
  }
  review();
  assert.equal(snapshots, [], 'not while it is busy');
  for (let n = 1; n < reviewsKept; n++) review();
  assert.is(oldestWatchable(state), 0);
  compaction.saved(index(6_000));
  for (let n = 0; n < reviewsKept; n++) review();
  assert.equal(snapshots, [6_000]);
  assert.is(changesSince(state, revision(3_999)), 'expired');
  assert.is(changesSince(state, revision(4_000)).length, memoryLimits.changesKeptMin);
});

test('cached JSON is dropped when nobody asks for it, and made again', () => {
  const object = { a: 1 };
  for (let n = 0; n < 5; n++) {
    jsonOf(object);
    dropUnusedTexts(2);
  }
  assert.is(keptBytes(), 7);
  for (let n = 0; n < 2; n++) dropUnusedTexts(2);
  assert.is(keptBytes(), 0);
  assert.is(jsonOf(object), '{"a":1}');
});

test('an idle peer collects once after it has grown, and never with a large heap or on an overloaded host', () => {
  const megabyte = 2 ** 20,
    grown = { residentBytes: 400 * megabyte, heapBytes: 100 * megabyte, utilization: 0.01, loadPerCore: 0.1 };
  function collections(changed: Partial<typeof grown>): number[] {
    const isDue = createIdleDetector(180 * megabyte);
    return Array.from({ length: 20 }, (_, n) => n).filter(() => isDue({ ...grown, ...changed }));
  }
  assert.equal(collections({}), [reviewsKept]);
  for (const changed of [
    { residentBytes: 200 * megabyte },
    { heapBytes: 900 * megabyte },
    { utilization: 0.5 },
    { loadPerCore: 8 },
  ]) {
    assert.equal(collections(changed), []);
  }
});

test.run();
