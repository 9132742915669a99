// The engine's part in growing a mounted volume, as far as any kernel allows it. test/machines/growth.ts has the rest.

import { mkdtempSync, readFileSync, rmSync, statSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { suite } from 'uvu';
import * as assert from 'uvu/assert';
import { copyFile } from '../../runtime/storage/replicated/paths.ts';
import { stopVolumes } from '../../runtime/storage/replicated/removal.ts';
import { beforeAll } from '../before-all.ts';
import { firstBytes, loneVolume, obstacle } from './lone-volume.ts';

const test = suite();
if (obstacle !== null) console.log(`SKIP ${obstacle}`);
const step = obstacle === null ? test : test.skip;

const grownBytes = 4 * firstBytes;
let root = '';
let volume;
let data = '';

const failureOf = (call, fields) => volume.must(call, fields).then(assert.unreachable, ({ message }) => message);

beforeAll(test, async () => {
  if (obstacle !== null) return;
  root = mkdtempSync(join(tmpdir(), 'shoal-growth-'));
  volume = loneVolume(root);
  data = await volume.attach(true);
  writeFileSync(join(data, 'before'), 'before', { flush: true });
});

test.after(async () => {
  if (root === '') return;
  await stopVolumes(root);
  rmSync(root, { recursive: true });
});

step('a reservation takes space but keeps the length, and can be given back', async () => {
  function sizes() {
    const { size, blocks } = statSync(copyFile(volume.paths, 'copy'));
    return [size, Math.round((blocks * 512) / firstBytes) * firstBytes];
  }
  await volume.must('reserve', { sizeBytes: grownBytes });
  assert.equal(sizes(), [firstBytes, grownBytes]);
  await volume.must('reserve', { sizeBytes: firstBytes });
  assert.equal(sizes(), [firstBytes, firstBytes]);
  assert.match(await failureOf('reserve', { sizeBytes: 2 ** 50 }), 'no room');
  assert.equal(sizes(), [firstBytes, firstBytes]);
});

step("a device that can't grow goes on working on a larger copy, and the next mount grows it", async () => {
  await volume.startWriter(true, grownBytes);
  assert.match(await failureOf('grow', { sizeBytes: grownBytes }), /nbd|device mapper/);
  writeFileSync(join(data, 'after'), 'after', { flush: true });
  assert.ok((await volume.status()).front.use.availableBytes < firstBytes);

  await volume.must('detach', { force: false });
  await volume.must('start-front', { attachment: 'next', writeThrough: true, canGrow: true });
  await volume.must('mount', { grow: true });
  const { path, use } = (await volume.status()).front;
  assert.ok(use.availableBytes > 3 * firstBytes);
  for (const name of ['before', 'after']) assert.is(readFileSync(join(path, name), 'utf8'), name);
});

test.run();
