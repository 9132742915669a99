// Copying a project's bind mounts, which may hold the data of an earlier run.

import { chmodSync, mkdirSync, mkdtempSync, rmSync, truncateSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { test } from 'uvu';
import * as assert from 'uvu/assert';
import { Volume } from '../../../../sim/programs/kernel/volume.ts';
import { programLimits } from '../../../../sim/programs/limits.ts';
import { copyBindSource } from '../../../../sim/programs/linux/bind-copies.ts';

const dir = mkdtempSync(join(tmpdir(), 'shoal-binds-'));
chmodSync(dir, 0o755);
test.after(() => rmSync(dir, { recursive: true }));

const newVolume = () => new Volume({ nowMs: () => 0, model: 'ext4', capacityBytes: Infinity, writeBack: null });
const remedy = 'move it away, or test a fresh checkout: a missing folder starts empty';

test("a folder of the database's user is refused with the remedy, which works", () => {
  const data = join(dir, 'unreadable');
  mkdirSync(data, { mode: 0 });
  const uid = process.geteuid();
  if (uid === 0) process.seteuid(65_534);
  try {
    assert.throws(() => copyBindSource(newVolume(), data), new RegExp(`bind mount ${data}: EACCES.*${remedy}`));
  } finally {
    process.seteuid(uid);
    chmodSync(data, 0o700);
  }
  rmSync(data, { recursive: true });
  assert.not.throws(() => copyBindSource(newVolume(), data));
});

test('a folder that exceeds a simulated volume is refused with the remedy', () => {
  const data = join(dir, 'large');
  mkdirSync(data);
  writeFileSync(join(data, 'table'), '');
  truncateSync(join(data, 'table'), programLimits.volumeBytesMax + 1);
  assert.throws(() => copyBindSource(newVolume(), data), new RegExp(`larger than a simulated volume.*${remedy}`));
});

test.run();
