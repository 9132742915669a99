// Copying a container's output off a host whose engine goes away and comes back.

import { once } from 'node:events';
import { mkdtempSync, rmSync } from 'node:fs';
import { createServer } from 'node:http';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { test } from 'uvu';
import * as assert from 'uvu/assert';
import { copyLog } from '../../../../sim/real/logs.ts';
import { createRealLoop } from '../../../../sim/real/loop.ts';
import { until } from '../../../until.ts';

function record(stream, nanoseconds, text) {
  const body = Buffer.from(`2027-01-01T00:00:01.${String(nanoseconds).padStart(9, '0')}Z ${text}`);
  const head = Buffer.of(stream, 0, 0, 0, 0, 0, 0, body.length);
  return Buffer.concat([head, body]);
}

test('each line arrives once and whole, wherever the connection broke', async () => {
  const log = Buffer.concat([
    record(1, 2, 'first\n'),
    record(2, 1, 'an error\r\n'),
    record(1, 3, 'a long '),
    record(1, 3, 'line\n'),
    record(1, 4, 'first\n'),
    record(1, 5, 'no line break'),
  ]);
  const dir = mkdtempSync(join(tmpdir(), 'shoal-logs-'));
  const socketPath = join(dir, 'engine');
  let breakAt = 0;
  const server = createServer(({ url }, response) => {
    if (url.includes('follow=false')) response.end(log);
    else response.write(log.subarray(0, breakAt), () => response.destroy());
  });
  await once(server.listen(socketPath), 'listening');
  try {
    for (; breakAt <= log.length; breakAt += 5) {
      const lines = [];
      const copy = copyLog({ socketPath, id: 'c', hasTerminal: false }, (_, text) => lines.push(text));
      await copy.follow(new AbortController().signal);
      assert.equal([await copy.catchUp(), await copy.catchUp()], [true, true]);
      assert.equal(lines, ['first', 'an error', 'a long line', 'first', 'no line break'], `broken at ${breakAt}`);
    }
  } finally {
    await once(server.close(), 'close');
    rmSync(dir, { recursive: true });
  }
  assert.not(await copyLog({ socketPath, id: 'c', hasTerminal: false }, assert.unreachable).catchUp());
});

test('lines that a follower skips at a rotation are fetched again, or else reported as a gap', async () => {
  const dir = mkdtempSync(join(tmpdir(), 'shoal-logs-'));
  const socketPath = join(dir, 'engine');
  let [files, kept] = [[], []];
  const server = createServer(async ({ url }, response) => {
    if (url.includes('follow=false')) return response.end(Buffer.concat(kept.map((index) => files[index])));
    const startMs = Date.now() + 1;
    const line = (afterMs, text) => Buffer.from(`${new Date(startMs + afterMs).toISOString()} ${text}\n`);
    files = [line(0, 'x'.repeat(1_000_000)), line(50, 'middle'), line(100, 'newest')];
    // The follower is behind: it gets the first file once the third has begun.
    await until('the third file', () => Date.now() > startMs + 101);
    response.end(Buffer.concat([files[0], files[2]]));
  });
  await once(server.listen(socketPath), 'listening');
  async function copyWith(indexes) {
    kept = indexes;
    const lines = [];
    const copy = copyLog({ socketPath, id: 'c', hasTerminal: true }, (_, text) => lines.push(text.slice(0, 6)));
    await copy.follow(new AbortController().signal);
    await copy.catchUp();
    return [lines.join(' '), copy.hasGap()];
  }
  try {
    assert.equal(await copyWith([0, 1, 2]), ['xxxxxx middle newest', false]);
    assert.equal(await copyWith([2]), ['xxxxxx newest', true]);
  } finally {
    await once(server.close(), 'close');
    rmSync(dir, { recursive: true });
  }
});

test('lines keep their order on the timeline, whenever they arrive', () => {
  const loop = createRealLoop();
  const wallMs = Date.now();
  const times = Array.from({ length: 1_000 }, (_, i) => loop.fromWallMs(wallMs + Math.floor(i / 100) / 100));
  assert.equal(
    times,
    times.toSorted((a, b) => a - b),
  );
  assert.is(new Set(times).size, 10);
});

test.run();
