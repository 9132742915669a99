// Tests how a copy is hashed for a comparison, and how its progress reaches the volume's health.

import { spawnSync } from 'node:child_process';
import { createHash, randomBytes } from 'node:crypto';
import { mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { test } from 'uvu';
import * as assert from 'uvu/assert';
import { withOwnReports } from '../../../../actors/agents/replicated/reports.ts';
import { emptyMemory } from '../../../../actors/agents/replicated/view.ts';
import { newCopy, newRecord } from '../../../../cluster/objects/records/volumes/replicated-volume.ts';
import { volumeHealth } from '../../../../cluster/state/volumes/replicated-volumes.ts';
import { createState } from '../../../../cluster/state/state.ts';
import { createGauge } from '../../../../runtime/storage/replicated/transfer-list.ts';

const hasher = join(import.meta.dirname, '../../../../runtime/storage/replicated/hasher-main.ts');

test('several threads hash each listed block once, and fail on a copy that is too short', () => {
  const blockBytes = 65_536;
  const dir = mkdtempSync(join(tmpdir(), 'shoal-hasher-'));
  const file = join(dir, 'copy');
  const bytes = randomBytes(58.5 * blockBytes);
  const blocks = Array.from({ length: 30 }, (_, at) => 2 * at);
  const lineOf = (block) =>
    `${createHash('blake2b512')
      .update(bytes.subarray(block * blockBytes, (block + 1) * blockBytes))
      .digest('hex')} ${block}`;
  function hash(sizeBytes) {
    // The limit leaves blocks for the threads that start later.
    const options = { file, isDirect: false, sizeBytes, blockBytes, threads: 3, bytesPerSecond: 20 * blockBytes };
    return spawnSync(process.execPath, [hasher, JSON.stringify(options)], {
      input: JSON.stringify(blocks),
      encoding: 'utf8',
    });
  }
  writeFileSync(file, bytes);
  const [whole, short] = [bytes.length, bytes.length + 512].map(hash);
  rmSync(dir, { recursive: true });
  assert.equal(whole.stdout.trim().split('\n').sort(), blocks.map(lineOf).sort());
  assert.equal([whole.status, short.status], [0, 1]);
  assert.match(short.stderr, 'shorter than the volume');
});

test('the time left follows the rate of the current stage, and is reported once for each step', () => {
  let nowMs = 0;
  const gauge = createGauge(null, () => nowMs);
  const copy = { ...newCopy('a', 'copy', true), session: { export: 'e1', resync: 'none', pass: 0 } };
  const blank = newRecord('pvc-1', { sizeBytes: 1, wantedCopies: 1, requiredCopies: 1 }, { uid: 'u', nowWallMs: 0 });
  let record = { ...blank, openedEpoch: 0, copies: [copy] };
  function afterSecond(doneBytes, totalBytes) {
    nowMs += 1_000;
    gauge.advance(doneBytes, totalBytes);
    const store = { copy: 'copy', marks: {}, progress: [gauge.progress()] };
    record = withOwnReports({ node: 'a', record, status: { store }, memory: emptyMemory }, record);
    const { percent, amount } = volumeHealth(createState(), record).copies[0].progress;
    return [percent, amount?.leftMs];
  }
  assert.equal(afterSecond(0, 100), [0, undefined]);
  assert.equal(afterSecond(10, 100), [10, 9_000]);
  assert.equal(afterSecond(14, 100), [10, 9_000]);
  assert.equal(afterSecond(50, 100), [50, 3_000]);
  assert.equal(afterSecond(0, 8), [0, undefined]);
  assert.equal(afterSecond(2, 8), [25, 3_000]);
  assert.equal(afterSecond(4, 8), [50, 2_000]);
});

test.run();
