// Repairs after a power cut, on an engine that can't verify its images. All images here share their first layer.

import { mkdtempSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { text } from 'node:stream/consumers';
import { test } from 'uvu';
import * as assert from 'uvu/assert';
import { leasesOutside } from '../../../../runtime/engines/images/abandoned-leases.ts';
import { chainIdsOf, createLoadOrder } from '../../../../runtime/engines/images/partial-loads.ts';
import { DurableImages } from '../../../../runtime/engines/images/durable-images.ts';

const idOf = (tag) => `sha256:${tag[0].repeat(64)}`;
const tagOf = (id) => `${id.at(-1)}:1`;

/** The images a:1 and b:1 were arriving when the power failed. */
async function afterCut({ inUse = [], unexportable = [] }, use) {
  const dir = mkdtempSync(join(tmpdir(), 'shoal-suspects-'));
  const present = new Set(['a:1', 'b:1']);
  writeFileSync(join(dir, 'image-journal.json'), JSON.stringify({ suspects: [...present].map(idOf) }));
  const store = {
    list: async () => [...present].map((tag) => ({ id: idOf(tag), tags: [tag] })),
    find: async (tag) => (present.has(tag) ? { id: idOf(tag) } : null),
    inUse: async () => inUse.map(idOf),
    load: async (_, archive) => present.add(await text(archive)),
    remove: async ({ id }) => present.delete(tagOf(id)),
  };
  const pulled = {
    all: () => [],
    get: (id) => ({ tags: [tagOf(id)], names: [tagOf(id)] }),
    async saved() {},
    add() {},
  };
  const disk = {
    verify: async () => 'unknown',
    firstLayerOf: async () => 'base',
    async *export({ tags: [tag] }) {
      assert.not.ok(unexportable.includes(tag));
      yield tag;
    },
    async flush() {},
    async release() {},
  };
  const images = new DurableImages({ store, pulled, disk }, dir, 'boot');
  /** The registry answers only once. */
  function pull(tag) {
    let calls = 0;
    return images.bring(tag, tag, async () => {
      assert.is(++calls, 1);
      present.add(tag);
      return idOf(tag);
    });
  }
  try {
    await use({ images, present, pull, isTrusted: async (tag) => (await images.find(tag)) !== null });
    await images.flush();
  } finally {
    await images.close();
    rmSync(dir, { recursive: true });
  }
}

test('a repair needs no second download, and also mends the images that nobody asks for', () =>
  afterCut({}, async ({ pull, isTrusted }) => {
    assert.is(await pull('c:1'), idOf('c:1'));
    for (const tag of ['a:1', 'b:1', 'c:1']) assert.ok(await isTrusted(tag), tag);
  }));

test("an image without a replacement stays, and others on its layers aren't trusted", () =>
  afterCut({ unexportable: ['b:1'] }, async ({ present, pull, isTrusted }) => {
    for (const tag of ['a:1', 'b:1']) {
      await pull(tag);
      assert.equal([present.size, await isTrusted(tag)], [2, false]);
    }
  }));

test("an image isn't trusted if a container kept its doubtful layers during the repair", () =>
  afterCut({ inUse: ['b:1'] }, async ({ pull, isTrusted }) => {
    await pull('b:1');
    await pull('a:1');
    assert.not.ok(await isTrusted('a:1'));
  }));

test('with the registry down, an image is never removed, and is left for pods to try', async () => {
  for (const unexportable of [[], ['a:1']]) {
    await afterCut({ unexportable }, async ({ images, isTrusted }) => {
      assert.is(await images.bring('a:1', 'a:1', () => Promise.reject(new Error('down'))).catch(String), 'Error: down');
      assert.equal([await isTrusted('a:1'), await images.lastResort('a:1')], [false, idOf('a:1')]);
    });
  }
});

/** A load of the layers `lower` and `upper` has begun on a base that the engine had, and then the power has failed. */
async function afterPartialLoad(use) {
  const dir = mkdtempSync(join(tmpdir(), 'shoal-suspects-'));
  const [base, lower, upper, other] = [...'1234'].map(idOf);
  const present = new Set(['a:1']);
  const removed = [];
  const store = {
    list: async () => [...present].map((tag) => ({ id: idOf(tag), tags: [tag] })),
    find: async (name) => ([...present].some((tag) => [tag, idOf(tag)].includes(name)) ? { id: name } : null),
    inUse: async () => [],
    remove: async ({ id }) => removed.push(tagOf(id)) && present.delete(tagOf(id)),
  };
  const pulled = {
    all: () => [{ id: idOf('a:1'), layers: [base] }],
    get: (id) => ({ tags: [tagOf(id)], names: [tagOf(id)] }),
    async saved() {},
    noteLayers() {},
  };
  const disk = { verify: async () => 'unknown', firstLayerOf: async () => base, async flush() {}, async release() {} };
  writeFileSync(join(dir, 'image-journal.json'), '{}');
  const before = new DurableImages({ store, pulled, disk }, dir, 'first');
  const journal = await new Promise((begun) => {
    const hang = () => new Promise(() => begun(readFileSync(join(dir, 'image-journal.json'), 'utf8')));
    void before.bring('b:1', 'b:1', hang, { digests: [base, lower, upper], reused: 1 });
  });
  await before.close();
  const images = new DurableImages({ store, pulled, disk }, dir, 'second');
  const load = (tag, digests) =>
    images.bring(`shoal.dev/${tag}`, tag, async () => present.add(tag) && idOf(tag), { digests, reused: 0 });
  try {
    await use({ images, journal, load, removed, layers: { base, lower, upper, other } });
    await images.flush();
  } finally {
    await images.close();
    rmSync(dir, { recursive: true });
  }
}

test("a load's new layers are in the journal before the engine gets them", () =>
  afterPartialLoad(({ journal, layers: { base, lower, upper } }) => {
    assert.equal(JSON.parse(journal).arrivals[0].layers, chainIdsOf([base, lower, upper]).slice(1));
  }));

test('after an interrupted load, only an image with one of its layers is loaded whole and replaced', () =>
  afterPartialLoad(async ({ images, load, removed, layers: { base, lower, other } }) => {
    const reusable = (...digests) => images.reusableLayers(idOf('c:1'), digests);
    assert.equal([await reusable(base, other), await reusable(base, lower)], [1, 0]);
    await load('c:1', [base, other]);
    await load('d:1', [base, lower]);
    assert.equal(removed, ['d:1']);
  }));

test('the same layer on another base leaves the interrupted one in doubt', () =>
  afterPartialLoad(async ({ load, removed, layers: { base, lower, upper, other } }) => {
    await load('c:1', [other, lower, upper]);
    await load('b:1', [base, lower, upper]);
    assert.equal(removed, ['b:1']);
  }));

test('a load that waits for another on the same base can be cancelled', async () => {
  const inTurn = createLoadOrder();
  const build = { layers: [{ digest: 'base', size: 100 }] };
  const [first, second] = [new AbortController(), new AbortController()];
  const noneReusable = () => Promise.resolve(0);
  void inTurn(build, first.signal, noneReusable, () => new Promise(() => {}));
  const waiting = inTurn(build, second.signal, noneReusable, () => assert.unreachable('it has not waited'));
  second.abort(new Error('cancelled'));
  assert.is(await waiting.catch(({ message }) => message), 'cancelled');
});

test("a lease is abandoned if it is from before containerd's start, even within that second, or from the future", () => {
  const label = 'containerd.io/gc.expire=2027-01-11T06:51:30Z';
  const listing = `ID             CREATED AT           LABELS
92200179-sTgs  2027-01-10T06:51:30Z ${label}
953672731-ra27 2027-01-10T06:51:30Z ${label}
995000000-just 2027-01-10T06:52:00Z ${label}
1-late         2027-01-10T07:00:00Z ${label}
2-more         2027-01-10T06:00:00Z ${label},owner=me
owners         2027-01-10T06:00:00Z ${label} `;
  const [startedMs, nowMs] = ['06:51:30.914', '06:52:00'].map((time) => Date.parse(`2027-01-10T${time}Z`));
  assert.equal(leasesOutside(listing, startedMs, nowMs), ['92200179-sTgs', '1-late']);
});

test.run();
