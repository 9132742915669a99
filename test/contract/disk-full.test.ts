// The log on a disk that something else keeps full.

import { execFileSync, spawnSync } from 'node:child_process';
import fs from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { setTimeout as sleep } from 'node:timers/promises';
import { test } from 'uvu';
import * as assert from 'uvu/assert';
import { limits } from '../../cluster/limits.ts';
import { writeOwnFile } from '../../runtime/host/ownership.ts';
import { openDisk } from '../../runtime/replication/disk.ts';

const mayMount = spawnSync('unshare', ['--mount', 'true']).status === 0;
if (!mayMount) console.log('SKIP a full disk: mounting one needs root');

(mayMount ? test : test.skip)('the log goes on through many snapshots, and opens again, on a full disk', async () => {
  const dir = fs.mkdtempSync(join(tmpdir(), 'shoal-full-'));
  execFileSync('mount', ['-t', 'tmpfs', '-o', 'size=160m', 'tmpfs', dir]);
  let told = Promise.withResolvers(),
    disk = null;
  const open = () => openDisk(dir, (event) => told.resolve(event), { keepsReserve: true });
  function fill() {
    assert.throws(() => {
      for (;;) fs.appendFileSync(join(dir, 'hog'), Buffer.alloc(2 ** 20));
    }, /ENOSPC/);
  }
  async function onFullDisk(write, expected) {
    fill();
    told = Promise.withResolvers();
    write();
    const event = await told.promise;
    assert.is(event.type, expected, event.message);
  }
  try {
    disk = await open();
    while (fs.readdirSync(join(dir, 'log')).filter((name) => name.startsWith('reserve-')).length < 6) await sleep(20);
    // More than the whole disk holds.
    const data = new Uint8Array(3 * 2 ** 20).fill(7),
      count = 60;
    for (let index = 1; index <= count; index += 1) {
      await onFullDisk(
        () =>
          disk.port.write({
            token: index,
            hard: { term: 1, vote: null },
            entries: [{ index, term: 1, kind: 'command', data }],
          }),
        'persisted',
      );
      if (index % 8 === 0)
        await onFullDisk(() => disk.port.saveSnapshot({ index, term: 1, members: [] }, [data], 0), 'snapshot-saved');
    }
    await disk.close();
    disk = null;
    fill();
    disk = await open();
    fill();
    writeOwnFile(dir, 'pid', '1\n');
    const { log, snapshot } = disk.recovery;
    assert.equal([log.snapshot.index, log.entries.at(-1).index, snapshot.length], [56, count, data.length]);
    assert.ok(fs.statfsSync(dir).bavail * 4096 < limits.segmentBytes);
  } finally {
    await disk?.close();
    execFileSync('umount', [dir]);
    fs.rmdirSync(dir);
  }
});

test.run();
