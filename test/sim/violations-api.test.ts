// The oracles of what users know for certain: of their own objects, their rights, the grace they named, their
// quota. Each is silent where all is well, and speaks for the smallest thing that is wrong.

import { test } from 'uvu';
import * as assert from 'uvu/assert';
import { resources } from '../../cluster/objects/objects.ts';
import type { KubeObject } from '../../cluster/objects/types.ts';
import { objectKey } from '../../cluster/ids.ts';
import { createRandom } from '../../cluster/random.ts';
import { applyEntry } from '../../cluster/state/apply.ts';
import { createState } from '../../cluster/state/state.ts';
import type { Applied, Op } from '../../cluster/state/types.ts';
import { createBook, hear } from '../../sim/world/check/api/books.ts';
import { createCleanupOracle } from '../../sim/world/check/controllers/cleanup.ts';
import { createRepetitions } from '../../sim/world/check/facts/history.ts';
import type { OracleName, Report } from '../../sim/world/check/oracle.ts';
import { createOverdueOracle } from '../../sim/world/check/pods/overdue.ts';
import { createQuotasOracle } from '../../sim/world/check/api/quotas.ts';
import type { Call, Result, UserClient } from '../../sim/swarm/users/client.ts';
import { startGuest } from '../../sim/swarm/users/guest.ts';
import { startHasty } from '../../sim/swarm/users/hasty.ts';
import { drawTerm, picks, selectorOf } from '../../sim/swarm/users/selecting.ts';
import { saidOf, toldAs, wordings } from '../../sim/world/check/api/wording.ts';
import type { Fields } from '../../sim/world/check/api/wording.ts';
import { a, create, entryOf, namespace, pod, podKey, podOf } from './stage.ts';

function ears(): { readonly said: OracleName[]; readonly report: Report } {
  const said: OracleName[] = [];
  return { said, report: (oracle) => { if (!said.includes(oracle)) said.push(oracle); } };
}

// ── what is one's own ────────────────────────────────────────────────────────────────────────────────────

test('finds-its-own: all that was done is there, nothing else, and each once', () => {
  const found = (...names: readonly (readonly [string, Fields])[]): readonly OracleName[] => {
    const { said, report } = ears(), book = createBook(report);
    book.begin(new Map([['a', { v: 1 }], ['b', { v: 1 }]]))('done');
    book.begin(new Map([['a', { v: 2 }]]))('done');
    book.begin(new Map([['b', null]]))('refused');
    book.begin(new Map([['c', { v: 1 }]]))('unknown');
    book.read(names.map(([name, one]) => ({ name, said: one })), (_, { v }) => v !== 0, 'somebody');
    const sure = ['a', 'c', 'd'].map((name) => book.sure(name));
    assert.equal([sure, book.doubts()], [[{ v: 2 }, undefined, null], 1]);
    return said;
  };
  const [first, second] = [['a', { v: 2 }], ['b', { v: 1 }]] as const;
  assert.equal(found(first, second), []);
  assert.equal(found(first, second, ['c', { v: 1 }]), [], 'nobody knows of this one');
  assert.equal(found(first), ['finds-its-own'], 'one is missing');
  assert.equal(found(['a', { v: 1 }], second), ['finds-its-own'], 'one is old');
  assert.equal(found(first, second, ['d', { v: 1 }]), ['finds-its-own'], 'one is a stranger\'s');
  assert.equal(found(first, second, second), ['finds-its-own'], 'one is there twice');
});

test('finds-its-own: a watch tells of each object once, and then of what is newer', () => {
  const heard = (...events: readonly (readonly [string, number])[]): readonly OracleName[] => {
    const { said, report } = ears(), known = new Map();
    for (const [type, revision] of events) {
      hear(report, known, type, { name: 'a', resourceVersion: String(revision) }, 'somebody');
    }
    return said;
  };
  assert.equal(heard(['ADDED', 4], ['MODIFIED', 6], ['DELETED', 8], ['ADDED', 9]), []);
  assert.equal(heard(['ADDED', 4], ['ADDED', 4]), ['finds-its-own']);
  assert.equal(heard(['ADDED', 4], ['MODIFIED', 3]), ['finds-its-own']);
  assert.equal(heard(['DELETED', 4]), ['finds-its-own']);
});

test('a change is told in five ways, each of which says no more than it', () => {
  const items = { by: 'name', of: { name: 'plain', v: 'plain' } } as const;
  const shapes = { metadata: { of: { labels: 'plain' } }, items } as const;
  const before = {
    metadata: { labels: { 'x/y': '1', 'b': '1' } }, items: [{ name: 'a', v: 1 }, { name: 'b' }],
  };
  const after = { metadata: { labels: { b: '1' } }, items: [{ name: 'a', v: 2 }, { name: 'c' }] };
  const head = { kind: 'K', metadata: { name: 'n' } };
  const told = wordings.map((how) => toldAs(how, shapes, head, before, after).body);
  const labels = { metadata: { labels: { 'x/y': null } } };
  assert.equal(told, [
    { kind: 'K', metadata: { name: 'n', labels: { b: '1' } }, items: after.items },
    { ...labels, items: after.items },
    { ...labels, items: [{ name: 'b', $patch: 'delete' }, { name: 'a', v: 2 }, { name: 'c' }] },
    { ...labels, items: [...after.items, { $patch: 'replace' }] },
    [{ op: 'remove', path: '/metadata/labels/x~1y' }, { op: 'replace', path: '/items', value: after.items }],
  ]);
  const stored = {
    status: {}, items: [{ name: 'c', by: 'default' }, { name: 'a', v: 2 }], metadata: { labels: {} },
  };
  assert.equal(saidOf(shapes, stored), { items: after.items });
});

test('what a selector picks, as the documentation has it', () => {
  const all = [{}, { k: '1' }, { k: '2' }, { k: '3' }];
  const picked = (op: '=' | '!=' | 'in' | 'notin' | 'exists' | 'lacks'): string => {
    const terms = [{ key: 'k', op, values: op === 'in' || op === 'notin' ? ['1', '2'] : ['1'] }];
    const found = all.filter((labels) => picks(terms, labels)).map(({ k = '-' }) => k);
    return `${selectorOf(terms)}: ${found.join('')}`;
  };
  assert.equal((['=', '!=', 'in', 'notin', 'exists', 'lacks'] as const).map(picked),
    ['k=1: 1', 'k!=1: -23', 'k in (1,2): 12', 'k notin (1,2): -3', 'k: 123', '!k: -']);
  assert.is(drawTerm(createRandom(1), 'k', ['1', '2']).key, 'k');
});

// ── users and what they are told ─────────────────────────────────────────────────────────────────────────

/** A client whose calls are answered in no time, and whose time goes on by itself, for so many turns. */
function clientOf(answer: (call: Call) => Partial<Result>) {
  const pending: { readonly atMs: number; readonly work: () => void }[] = [];
  let nowMs = 0;
  const later = (ms: number, work: () => void): void => {
    pending.push({ atMs: nowMs + ms, work });
    pending.sort((one, other) => one.atMs - other.atMs);
  };
  const client: UserClient = {
    name: 'somebody', random: createRandom(3), mark() { /* Nothing rare. */ },
    later,
    call: (call, done) => later(0, () => done({
      status: 200, object: { metadata: {} } as KubeObject, warning: null, peer: 'peer-1', ...answer(call),
    })),
    watch: () => ({ close() { /* Nobody watches. */ } }), stream() { /* Nor this. */ },
  };
  const run = (turns: number): void => {
    for (; turns > 0; turns -= 1) {
      const { atMs, work } = pending.shift() ?? { atMs: nowMs, work() { /* Nothing is left to do. */ } };
      nowMs = atMs;
      work();
    }
  };
  return { client, run };
}

test('rights-have-walls: a guest is served at home, once he may, and nowhere else', () => {
  const heard = (statusOf: (call: Call, isBound: boolean) => number): readonly OracleName[] => {
    const { said, report } = ears();
    let isBound = false;
    const { client, run } = clientOf((call) => {
      if (call.path.includes('/rolebindings')) isBound = call.method === 'POST';
      return { status: call.as === undefined ? 201 : statusOf(call, isBound) };
    });
    startGuest(client, { report, untilMs: 1, nowMs: () => 0 });
    run(400);
    return said;
  };
  const isHis = ({ path, method }: Call): boolean => /guesthouse.configmaps/.test(path) && method === 'GET';
  assert.equal(heard((call, isBound) => (isHis(call) && isBound ? 200 : 403)), []);
  assert.equal(heard(() => 403), ['rights-have-walls']);
  assert.equal(heard((call) => (isHis(call) ? 200 : 403)), ['rights-have-walls'], 'before he may, or after');
  const everywhere = heard((call, isBound) => (isBound && call.method === 'GET' ? 200 : 403));
  assert.equal(everywhere, ['rights-have-walls']);
});

test('goes-as-asked: a pod has no more grace than its deletion named', () => {
  const heard = (left: (asked: number) => number | null): readonly OracleName[] => {
    const { said, report } = ears();
    let asked = Infinity;
    const { client, run } = clientOf(({ method, query = '' }) => {
      if (method === 'POST') asked = Infinity;
      if (method === 'DELETE') asked = Math.min(asked, Number(/gracePeriodSeconds=(\d+)/.exec(query)?.[1]));
      const seconds = left(asked);
      if (method !== 'GET') return {};
      if (seconds === null) return { status: 404 };
      const metadata = { deletionTimestamp: 'soon', deletionGracePeriodSeconds: seconds };
      return { object: { metadata } as KubeObject };
    });
    startHasty(client, { report, untilMs: 10_000, nowMs: () => 0 });
    run(200);
    return said;
  };
  assert.equal(heard((asked) => (asked === 0 ? null : asked)), []);
  assert.equal(heard((asked) => asked), ['goes-as-asked'], 'what has no time left is gone');
  assert.equal(heard((asked) => (asked === 0 ? null : 15)), ['goes-as-asked']);
});

test('grace-is-kept: who is given less time while it goes has that from then on', () => {
  const lateAfter = (endMs: number): readonly OracleName[] => {
    const { said, report } = ears(), state = createState(), one = podOf('p', 'n'), { uid } = one.metadata;
    const container = { id: 'c', pod: { namespace: 'default', name: 'p', uid } };
    const live = () => [{ machine: 'n', container }] as never;
    let nowMs = 0;
    const oracle = createOverdueOracle(report, { live }, [], () => nowMs);
    const leave = (at: number, deletionGracePeriodSeconds: number): void => {
      const metadata = { ...one.metadata, deletionTimestamp: 'soon', deletionGracePeriodSeconds };
      applyEntry(state, entryOf(at, [{ op: 'update', key: podKey('p'), object: { ...one, metadata } }]));
    };
    applyEntry(state, entryOf(1, [namespace]));
    applyEntry(state, entryOf(2, [pod('p', 'n')]));
    leave(3, 20);
    for (; nowMs <= endMs; nowMs += 1_000) {
      if (nowMs === 15_000) leave(4, 2);
      oracle.look([{ name: 'n', number: 1, state }]);
    }
    return said;
  };
  assert.equal(lateAfter(25_000), [], 'two seconds from the fifteenth, and some to act');
  assert.equal(lateAfter(27_000), ['grace-is-kept']);
});

// ── judged from the history ──────────────────────────────────────────────────────────────────────────────

test('nobody-moves-in: nothing is made in a namespace that is being deleted', () => {
  const { said, report } = ears(), oracle = createCleanupOracle(report), state = createState();
  const home = objectKey(resources.namespaces, '', 'default');
  applyEntry(state, entryOf(1, [namespace]));
  const { changes } = applyEntry(state, entryOf(2, [pod('p', '')]));
  oracle.applied(state, changes);
  assert.equal(said, []);
  const stored = state.objects.get(home) as KubeObject;
  const metadata = { ...stored.metadata, deletionTimestamp: 'now', finalizers: ['kept'] };
  applyEntry(state, entryOf(3, [{ op: 'update', key: home, object: { ...stored, metadata } }]));
  oracle.applied(state, changes);
  assert.equal(said, ['nobody-moves-in']);
});

test('within-quota: pods that a command makes many of at once', () => {
  const heard = (used: number, most: number): readonly OracleName[] => {
    const { said, report } = ears(), oracle = createQuotasOracle(report), state = createState();
    const apply = (at: number, ...ops: readonly Op[]): void =>
      oracle.applied(state, applyEntry(state, entryOf(at, ops)).changes);
    apply(1, namespace, pod('p', ''), pod('q', ''));
    apply(2, create(objectKey(resources.resourceQuotas, 'default', 'quota'), {
      apiVersion: 'v1', kind: 'ResourceQuota',
      status: { hard: { pods: String(most) }, used: { pods: String(used) } },
    } as never));
    return said;
  };
  assert.equal(heard(2, 5), []);
  assert.equal(heard(3, 5), [], 'one may be on its way out');
  assert.equal(heard(1, 5), ['within-quota']);
});

test('applied-once: what is taken for a repetition was there before', () => {
  const { said, report } = ears(), oracle = createRepetitions(report), state = createState();
  const applied = (sequence: number, duplicate: boolean): Applied => ({
    index: sequence, id: { origin: a, incarnation: 1, sequence }, duplicate, changes: [],
    outcome: duplicate ? { ok: false, refusal: { reason: 'TooOld' } } : { ok: true, objects: [] },
  } as unknown as Applied);
  oracle.applied(applied(1, false), state);
  oracle.applied(applied(1, true), state);
  assert.equal(said, []);
  oracle.applied(applied(2, true), state);
  assert.equal(said, ['applied-once']);
});

test.run();
