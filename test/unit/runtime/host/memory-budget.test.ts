// A peer's memory budget, and the bounds on request bodies and unread events that follow from it.

import { mkdirSync, mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { dirname, join } from 'node:path';
import { test } from 'uvu';
import * as assert from 'uvu/assert';
import { createBodies } from '../../../../runtime/api/http/bodies.ts';
import { boundUnread } from '../../../../runtime/api/http/unread.ts';
import { budgetFrom, cgroupMemoryMax } from '../../../../runtime/host/memory-budget.ts';

const mebibyte = 2 ** 20;

function limitWith(membership, files) {
  const root = mkdtempSync(join(tmpdir(), 'shoal-cgroup-'));
  const all = Object.entries(files).map(([path, text]) => [`sys/fs/cgroup/${path}`, text]);
  try {
    for (const [path, text] of [['proc/self/cgroup', membership], ...all]) {
      mkdirSync(dirname(join(root, path)), { recursive: true });
      writeFileSync(join(root, path), `${text}\n`);
    }
    return cgroupMemoryMax(root);
  } finally {
    rmSync(root, { recursive: true });
  }
}

test("the budget is the heap's limit or half of the memory, rounded down", () => {
  assert.is(budgetFrom(448 * mebibyte, 8_000 * mebibyte), 448 * mebibyte);
  assert.is(budgetFrom(4_144 * mebibyte, 780 * mebibyte), 384 * mebibyte);
});

test('the lowest limit of a cgroup and those above it counts', () => {
  assert.is(limitWith('0::/a/b', { 'a/b/memory.max': 'max', 'a/memory.max': 700 }), 700, 'a slice');
  assert.is(limitWith('0::/a', { 'a/memory.max': 700, 'a/memory.high': 600 }), 600, 'memory.high');
  assert.is(limitWith('0::/a', { 'a/memory.max': 'max' }), Infinity, 'no limit');
  assert.is(limitWith('4:memory:/a\n0::/', { 'memory/a/memory.limit_in_bytes': 500 }), 500, 'version 1');
  assert.is(limitWith('4:cpu,memory:/docker/a', { 'memory/memory.limit_in_bytes': 400 }), 400, 'in a container');
  assert.is(limitWith('', {}), Infinity, 'no cgroups');
});

test('watchers that are furthest behind are cut off, and what a group shares counts once', () => {
  const waiting = new Map();
  const queued = boundUnread(1_000, { waiting: (id) => waiting.get(id) ?? 0, cutOff: (id) => waiting.delete(id) });
  function tell(ids, bytes) {
    for (const id of ids) waiting.set(id, (waiting.get(id) ?? 0) + bytes);
    queued(ids, bytes);
  }
  tell(['a', 'b', 'c', 'd'], 300);
  tell(['slow'], 400);
  assert.is(waiting.size, 5);
  tell(['slow'], 300);
  assert.equal([...waiting.keys()], ['a', 'b', 'c', 'd']);
});

test('large bodies count until they are answered, and small ones still get through', async () => {
  const bodies = createBodies(2 * mebibyte);
  const closers = [];
  const send = (bytes) =>
    new Promise((resolve) => {
      const exchange = {
        method: 'POST',
        target: '/api/v1/namespaces',
        onClose: (done) => closers.push(done),
        onBody(take, end) {
          take(Buffer.alloc(bytes));
          end();
        },
      };
      bodies.read(exchange, true, (_body, error) => resolve(error?.status ?? 'read'));
    });
  assert.is(await send(mebibyte), 'read');
  assert.is(await send(mebibyte), 'read');
  assert.is(await send(mebibyte), 429);
  assert.is(await send(1_000), 'read');
  for (const close of closers.splice(0)) close();
  assert.is(await send(2 * mebibyte), 'read');
});

test.run();
