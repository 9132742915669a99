// Preallocating a file on a disk whose free space includes deleted data.

import { execFileSync, spawnSync } from 'node:child_process';
import { mkdtempSync, rmdirSync, rmSync, statfsSync, statSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { test } from 'uvu';
import * as assert from 'uvu/assert';
import { noteErasable } from '../../runtime/host/reserve-size.ts';
import { preallocate } from '../../runtime/storage/tasks/allocation.ts';
import { until } from '../until.ts';

const mebibyte = 2 ** 20;
const mayMount = spawnSync('unshare', ['--mount', 'true']).status === 0;
if (!mayMount) console.log('SKIP a small disk: mounting one needs root');

(mayMount ? test : test.skip)(
  'a file takes the room of deleted data as that is erased, and never fills the disk',
  async () => {
    const dir = mkdtempSync(join(tmpdir(), 'shoal-small-'));
    execFileSync('mount', ['-t', 'tmpfs', '-o', 'size=64m', 'tmpfs', dir]);
    const diskBlocks = statfsSync(dir).blocks;
    const freeMiB = () => (statfsSync(dir).bavail * statfsSync(dir).bsize) / mebibyte;
    try {
      writeFileSync(join(dir, 'deleted'), Buffer.alloc(40 * mebibyte));
      noteErasable({ bytes: 40 * mebibyte, inodes: 1, diskBlocks });
      const allocating = preallocate(join(dir, 'image'), 48 * mebibyte, 8 * mebibyte, new AbortController().signal);
      await until('the first step', () => freeMiB() <= 4);
      assert.is(freeMiB(), 4);
      rmSync(join(dir, 'deleted'));
      await allocating;
      assert.is(statSync(join(dir, 'image')).blocks * 512, 48 * mebibyte);
    } finally {
      noteErasable({ bytes: 0, inodes: 0, diskBlocks });
      execFileSync('umount', ['--lazy', dir]);
      rmdirSync(dir);
    }
  },
);

test.run();
