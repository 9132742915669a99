// The room that a peer holds for the neighbours of a full disk.

import { mkdtempSync, readdirSync, readlinkSync, rmSync, statSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { test } from 'uvu';
import * as assert from 'uvu/assert';
import { withRestored } from '../../../../runtime/admin/backup/drill-scratch.ts';
import { heldReserve, noteReserve, spaceAtSync } from '../../../../runtime/host/reserve-size.ts';
import { createReserve } from '../../../../runtime/host/sharing/reserve.ts';
import { freeBytes } from '../../../../runtime/storage/room.ts';

const onLinux = process.platform === 'linux' ? test : test.skip;
const mib = 2 ** 20;

/** The allocated MiB of each file in the folder that this process has open. */
function openSizes(folder) {
  const links = readdirSync('/proc/self/fd').map((name) => `/proc/self/fd/${name}`);
  const own = links.filter(
    (link) => statSync(link, { throwIfNoEntry: false }) && readlinkSync(link).startsWith(folder),
  );
  return own.map((link) => Math.round((statSync(link).blocks * 512) / mib)).sort();
}

onLinux('the reserve takes real blocks and inodes, has no name, and gives them back', async () => {
  const folder = mkdtempSync(join(tmpdir(), 'reserve-'));
  const reserve = createReserve(folder);
  try {
    await reserve.resize({ bytes: 4 * mib, inodes: 2 });
    assert.equal([openSizes(folder), readdirSync(folder)], [[0, 0, 4], []]);
    assert.equal(heldReserve(), { bytes: 4 * mib, inodes: 2, diskBlocks: spaceAtSync(folder).blocks });
    await reserve.resize({ bytes: 3 * mib, inodes: 1 });
    assert.equal(openSizes(folder), [0, 3]);
  } finally {
    await reserve.resize({ bytes: 0, inodes: 0 });
    rmSync(folder, { recursive: true });
  }
  assert.equal(openSizes(folder), []);
});

onLinux('the reserve counts as room for a restore, on its own disk only', () => {
  const { blocks, bsize } = spaceAtSync(tmpdir());
  const bytes = 2 * blocks * bsize;
  try {
    noteReserve({ bytes, inodes: 0, diskBlocks: blocks });
    assert.ok(freeBytes(tmpdir()) >= bytes);
    noteReserve({ bytes, inodes: 0, diskBlocks: blocks + 1 });
    assert.ok(freeBytes(tmpdir()) < bytes);
  } finally {
    noteReserve(undefined);
  }
});

onLinux('the reserve counts as room for a drill', async () => {
  const dir = mkdtempSync(join(tmpdir(), 'reserve-'));
  const { blocks, bsize } = spaceAtSync(dir);
  const snapshot = { id: 'a', bytes: blocks * bsize };
  // The aborted signal ends the drill right after its check of the room.
  const drill = () => withRestored(dir, { snapshot, sizeBytes: null, signal: AbortSignal.abort() }).catch(String);
  try {
    assert.match(await drill(), 'there is no room');
    noteReserve({ bytes: 2 * snapshot.bytes, inodes: 0, diskBlocks: blocks });
    assert.not.match(await drill(), 'there is no room');
  } finally {
    noteReserve(undefined);
    rmSync(dir, { recursive: true });
  }
});

test.run();
