// What a log collector sees while a log is rotated.

import { once } from 'node:events';
import fs from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { Worker } from 'node:worker_threads';
import { test } from 'uvu';
import * as assert from 'uvu/assert';
import { rotateLog, warnOfFallback } from '../../../../runtime/engines/shared/log-rotation.ts';

let dir, path;
test.before.each(() => {
  dir = fs.mkdtempSync(join(tmpdir(), 'shoal-rotation-'));
  path = join(dir, '0.log');
  fs.writeFileSync(path, '');
});
test.after.each(() => fs.rmSync(dir, { recursive: true }));

function rotateWith(text, programDir, onFallback) {
  fs.appendFileSync(path, text);
  const { ino } = fs.statSync(path);
  rotateLog(path, programDir, onFallback);
  assert.is(fs.statSync(`${path}.1`).ino, ino, 'the writer keeps its file');
  assert.equal(
    [`${path}.1`, path].map((file) => fs.readFileSync(file, 'utf8')),
    [text, ''],
  );
}

(process.platform === 'linux' ? test : test.skip)(
  'there is a file under the name of the log at every moment',
  async () => {
    const stop = new Int32Array(new SharedArrayBuffer(4));
    const collector = new Worker(
      `
    const { parentPort, workerData: { path, stop } } = require('node:worker_threads'), { existsSync } = require('node:fs');
    let misses = 0;
    parentPort.postMessage('looking');
    while (Atomics.load(stop, 0) === 0) if (!existsSync(path)) misses += 1;
    parentPort.postMessage(misses);
  `,
      { eval: true, workerData: { path, stop } },
    );
    await once(collector, 'message');
    try {
      for (let i = 0; i < 100; i++) rotateWith(`line ${i}\n`, join(dir, 'runtime'));
    } finally {
      Atomics.store(stop, 0, 1);
    }
    assert.equal(await once(collector, 'message'), [0]);
  },
);

test("a log is still rotated if the program that swaps files can't be written or run", () => {
  fs.writeFileSync(join(dir, 'file'), '');
  rotateWith('first\n', join(dir, 'file'));
  rotateWith('second\n', dir);
  if (process.platform === 'linux') fs.chmodSync(join(dir, 'exchange'), 0o644);
  rotateWith('third\n', dir);
  rotateWith('fourth\n');
});

(process.platform === 'linux' ? test : test.skip)('the first rotation in two steps is logged, with its cause', () => {
  const lines = [],
    onFallback = warnOfFallback((line) => lines.push(line));
  rotateWith('first\n', dir, onFallback);
  assert.equal(lines, []);
  fs.chmodSync(join(dir, 'exchange'), 0o644);
  for (const text of ['second\n', 'third\n']) rotateWith(text, dir, onFallback);
  assert.equal(lines, [
    `warning: container logs are rotated in two steps, so a log collector may miss lines: can't run ${dir}/exchange (EACCES)`,
  ]);
});

test.run();
