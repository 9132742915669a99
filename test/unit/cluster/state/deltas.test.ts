// Updates as deltas, and the parts that stored objects share.

import { test } from 'uvu';
import * as assert from 'uvu/assert';
import { bindOp } from '../../../../actors/leader/scheduler/bind.ts';
import { index, objectKey, peerId, revision, term } from '../../../../cluster/ids.ts';
import type { DeltaOp, Op, Outcome } from '../../../../cluster/objects/commands.ts';
import { applyDelta, deltaOf } from '../../../../cluster/objects/values/delta.ts';
import type { Json } from '../../../../cluster/objects/values/json.ts';
import { createOp, resources, updateOp } from '../../../../cluster/objects/objects.ts';
import type { KubeObject, Pod } from '../../../../cluster/objects/types.ts';
import { createRandom } from '../../../../cluster/random.ts';
import { featureLevels } from '../../../../cluster/release.ts';
import { applyEntry } from '../../../../cluster/state/apply.ts';
import { withDeltas, withoutDeltas } from '../../../../cluster/state/deltas.ts';
import { digestOf } from '../../../../cluster/state/digest.ts';
import { shareParts } from '../../../../cluster/state/memory/sharing.ts';
import { decodeState, encodeState } from '../../../../cluster/state/snapshot.ts';
import { createState } from '../../../../cluster/state/state.ts';
import type { State } from '../../../../cluster/state/state.ts';
import { encodeCommand, encodeMembers } from '../../../../cluster/wire.ts';

const random = createRandom(40),
  origin = peerId('peer-1');
const pick = <T>(items: readonly T[]): T => items[random.below(items.length)] as T;
const times = <T>(length: number, make: () => T): T[] => Array.from({ length }, make);
const copy = <T>(value: T): T => JSON.parse(JSON.stringify(value)) as T;
const names = ['a', 'b', 'c', '0', '7', 'length', 'constructor', '__proto__'];

function someJson(depth: number): Json {
  switch (random.below(depth === 0 ? 1 : 4)) {
    case 0:
      return pick([null, true, 0, 1, '', 'a']);
    case 1:
      return times(random.below(4), () => someJson(depth - 1));
    default:
      return Object.fromEntries(times(random.below(4), () => [pick(names), someJson(depth - 1)]));
  }
}

/** Mostly the same value, with a few parts changed, added, dropped or moved. */
function varied(value: Json): Json {
  if (random.below(12) === 0) return someJson(2);
  if (typeof value !== 'object' || value === null) return value;
  const entries = Object.entries(value).map(([name, part]) => [name, varied(part as Json)] as const);
  if (random.below(6) === 0) entries.splice(random.below(4), 1);
  if (random.below(6) === 0) entries.splice(random.below(4), 0, [pick(names), someJson(1)]);
  if (random.below(8) === 0) entries.reverse();
  return Array.isArray(value) ? entries.map(([, part]) => part) : Object.fromEntries(entries);
}

test('a delta gives the exact JSON text of the new value, and leaves the old one alone', () => {
  for (const before of times(5_000, () => someJson(4))) {
    const after = varied(before),
      text = JSON.stringify(before),
      delta = deltaOf(before, after);
    const result = delta === undefined ? before : applyDelta(before, copy(delta), 64);
    assert.is(JSON.stringify(result), JSON.stringify(after));
    assert.is(JSON.stringify(before), text);
  }
});

test('deltas keep their stored form', () => {
  const before = { a: 1, list: [{ x: 1 }, { x: 2 }], gone: true, moved: { p: 1, q: 2 }, unset: 1 };
  const after = { a: 2, list: [{ x: 1 }, { x: 3 }, 4], moved: { q: 2, p: 1 }, unset: undefined, added: { b: [] } };
  assert.is(
    JSON.stringify(deltaOf(before, after as unknown as Json)),
    '{"a":2,"list":[{"1":{"x":3},"2":4},3],"moved":[{},["q","p"]],"added":[{"b":[]}],"gone":[],"unset":[]}',
  );
});

test('a malformed delta gives nothing, and no delta throws or changes a prototype', () => {
  const malformed = [
    '[]',
    '{"a":{"b":1}}',
    '{"list":[{},1e9]}',
    '{"list":[{"5":1},2]}',
    '[{},["x"]]',
    '{"__proto__":[{}]}',
    '{"a":[[[[[1]]]]]}',
  ];
  for (const text of malformed)
    assert.is(applyDelta({ a: 1, list: [1] }, JSON.parse(text) as Json, 4), undefined, text);
  for (const delta of times(5_000, () => someJson(3))) {
    const result = applyDelta(someJson(3), delta, 64);
    if (result !== undefined) assert.is(JSON.stringify(copy(result)), JSON.stringify(result));
  }
});

test('sharing parts never changes the JSON text of any object', () => {
  for (const spec of times(5_000, () => someJson(4))) {
    const [object, previous, neighbour] = times(3, () => ({ spec: varied(spec) }) as unknown as KubeObject);
    const text = JSON.stringify([object, previous, neighbour]);
    shareParts(object!, previous!, neighbour);
    assert.is(JSON.stringify([object, previous, neighbour]), text);
  }
});

const meta = (name: string) => ({
  name,
  uid: `uid-${name}`,
  resourceVersion: '',
  creationTimestamp: '2026-11-24T08:00:00Z',
});
const env = Array.from({ length: 50 }, (_, n) => ({ name: `E${n}`, value: 'value' }));
const podNamed = (name: string): Pod =>
  ({
    apiVersion: 'v1',
    kind: 'Pod',
    metadata: { ...meta(name), namespace: 'n' },
    spec: { containers: [{ name: 'main', image: 'web:1', env }] },
    status: { phase: 'Pending' },
  }) as Pod;
const keyOf = (name: string) => objectKey(resources.pods, 'n', name);
const stored = (state: State, name: string): Pod => state.objects.get(keyOf(name)) as Pod;
const encoded = (ops: readonly (Op | DeltaOp)[], sequence = 1) =>
  encodeCommand({ id: { origin, incarnation: 1, sequence }, ops });

function commit(state: State, ops: readonly (Op | DeltaOp)[]): Outcome {
  const at = state.revision + 1;
  return applyEntry(state, { index: index(at), term: term(1), kind: 'command', data: encoded(ops, at) }).outcome;
}

function stateWithPods(level: number): State {
  const state = createState();
  applyEntry(state, { index: index(1), term: term(1), kind: 'config', data: encodeMembers([], level) });
  commit(state, [createOp(resources.namespaces, { apiVersion: 'v1', kind: 'Namespace', metadata: meta('n') })]);
  for (const name of ['a', 'b']) commit(state, [createOp(resources.pods, podNamed(name))]);
  return state;
}

test('a binding as a delta is a fraction of the pod, and gives the same state', () => {
  const [whole, compact] = times(2, () => stateWithPods(featureLevels.deltas)) as [State, State];
  const ops = [bindOp(stored(whole, 'a'), 'node-1', 0)],
    deltas = withDeltas(compact, ops);
  assert.ok(encoded(deltas).length < encoded(ops).length / 6);
  assert.equal(withoutDeltas(compact, { id: { origin, incarnation: 1, sequence: 1 }, ops: deltas }).ops, ops);
  assert.equal(commit(compact, deltas), commit(whole, ops));
  assert.is(stored(compact, 'a').spec.nodeName, 'node-1');
  assert.is(digestOf(compact), digestOf(whole));
});

test('a delta is refused as its update would be, and a second write of its key stays whole', () => {
  const state = stateWithPods(featureLevels.deltas),
    pod = stored(state, 'a');
  const ops = [bindOp(pod, 'node-1', 0)],
    deltas = withDeltas(state, ops);
  assert.equal(
    withDeltas(state, [...ops, ...ops]).map(({ op }) => op),
    ['delta', 'update'],
  );
  const { status: _, ...bare } = pod;
  for (const change of [updateOp(resources.pods, pod, bare), { op: 'delete', key: keyOf('a') } as const]) {
    assert.ok(commit(state, [change]).ok);
    assert.equal(withDeltas(state, ops), ops);
    const outcome = commit(state, deltas);
    assert.not(outcome.ok);
    assert.equal(outcome, commit(state, ops));
  }
  for (const delta of [7, { metadata: [] }, { metadata: { labels: [{ a: 1 }] } }, { metadata: { name: 'c' } }]) {
    const outcome = commit(state, [{ op: 'delta', key: keyOf('b'), delta, expect: { revision: revision(4) } }]);
    assert.is(!outcome.ok && outcome.refusal.reason, 'Invalid');
  }
});

test('below feature level 3, deltas are neither written nor applied', () => {
  const state = stateWithPods(featureLevels.podResize),
    ops = [bindOp(stored(state, 'a'), 'node-1', 0)];
  assert.is(withDeltas(state, ops), ops);
  assert.not(commit(state, withDeltas(stateWithPods(featureLevels.deltas), ops)).ok);
});

test('pods that are alike share their containers, also after an update and a snapshot', () => {
  const state = stateWithPods(featureLevels.podResize);
  commit(state, [bindOp(stored(state, 'a'), 'node-1', 0)]);
  for (const each of [state, decodeState(encodeState(state)) as State]) {
    assert.is(stored(each, 'a').spec.containers, stored(each, 'b').spec.containers);
  }
});

test.run();
