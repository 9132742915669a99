// When a node begins to erase deleted data.

import { test } from 'uvu';
import * as assert from 'uvu/assert';
import { nextReading, noAmounts, outrunUnit, shortUnit } from '../../../../actors/agents/deleted-volumes/shortage.ts';
import { deletedVolumeLimits } from '../../../../cluster/limits/deleted-volumes.ts';

const gibibyte = 2 ** 30;

/** A writer takes all but `leftGiB` of what is free or deleted. Returns the free GiB as the erasure began, and the least. */
function race(deleted, bytesPerMs, freeGiB = 100, leftGiB = 3) {
  const stepMs = 100;
  const erasedPerStep = (deleted.bytes / deleted.inodes) * deletedVolumeLimits.filesErasedPerMs * stepMs;
  let free = freeGiB * gibibyte;
  let left = deleted.bytes;
  let least = free;
  let began = null;
  let reading = null;
  for (let atMs = 0; free + left > leftGiB * gibibyte; atMs += stepMs) {
    const erased = began === null ? 0 : Math.min(left, erasedPerStep);
    left -= erased;
    free += erased - bytesPerMs * stepMs;
    least = Math.min(least, free);
    const [room, capacity, threshold] = [free, 200 * gibibyte, gibibyte].map((bytes) => ({ bytes, inodes: 0 }));
    reading = nextReading(reading, { free: room, capacity, threshold }, atMs);
    if (shortUnit(reading.room, noAmounts, reading.fallPerMs) ?? outrunUnit(reading, () => [deleted])) began ??= free;
  }
  return { began: began && Math.round(began / gibibyte), least: Math.round(least / gibibyte) };
}

test('a writer does not outrun the erasure of many small files', () => {
  const smallFiles = { bytes: 8 * gibibyte, inodes: 1_000_000 };
  assert.equal(race(smallFiles, 250_000), { began: 41, least: 3 });
});

test('a burst that leaves most of the room erases nothing', () => {
  assert.equal(race({ bytes: 8 * gibibyte, inodes: 1_000_000 }, 250_000, 40, 38), { began: null, least: 30 });
});

test('large files, or a slow writer, leave the data until the disk is short', () => {
  assert.equal(race({ bytes: 8 * gibibyte, inodes: 100 }, 250_000), { began: 2, least: 2 });
  assert.equal(race({ bytes: 8 * gibibyte, inodes: 1_000_000 }, 20_000), { began: 2, least: 2 });
});

test.run();
