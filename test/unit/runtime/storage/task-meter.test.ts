// The progress of a volume task's step, and when it counts as stalled.

import { mock } from 'node:test';
import { test } from 'uvu';
import * as assert from 'uvu/assert';
import { volumeTaskLimits } from '../../../../cluster/limits/volume-tasks.ts';
import { createMeter, whileProgressing } from '../../../../runtime/storage/tasks/meter.ts';

const { meterMs, stallMsMax } = volumeTaskLimits;

function measuring(name) {
  const clock = { ms: 0 };
  const io = { pid: 1, name, readBytes: 0, writtenBytes: 0, diskReadBytes: 0, diskWrittenBytes: 0 };
  return {
    clock,
    io,
    meter: createMeter(
      () => clock.ms,
      () => [io],
    ),
  };
}

test("a step's bytes are those that it has finished and those of its running program", () => {
  const { clock, io, meter } = measuring('cp');
  meter.begin('copying', 1_000);
  assert.is(meter.read().progress.leftMs, null);
  meter.reach(200);
  io.diskWrittenBytes = 50;
  clock.ms = 10_000;
  assert.equal(meter.read().progress, { step: 'copying', doneBytes: 250, totalBytes: 1_000, leftMs: 30_000 });
});

test("a program's first few bytes give no time left", () => {
  const { clock, io, meter } = measuring('restic');
  meter.begin('downloading', 250e6);
  io.writtenBytes = 1;
  clock.ms = 2_000;
  assert.is(meter.read().progress.leftMs, null);
});

test('a download is followed by its verification', () => {
  const { io, meter } = measuring('restic');
  meter.begin('downloading', 1_000);
  Object.assign(io, { readBytes: 700, writtenBytes: 1_010 });
  assert.is(meter.read().progress.doneBytes, 1_000);
  io.readBytes += 100;
  const { step, doneBytes } = meter.read().progress;
  assert.equal([step, doneBytes], ['verifying', 100]);
});

test('slow work goes on however long it takes, and work that only idles fails', async () => {
  const { clock, io, meter } = measuring('restic');
  function outcomeAt(bytesPerReading) {
    const work = Promise.withResolvers();
    const watched = whileProgressing(work.promise, meter, () => {});
    for (let ms = 0; ms < 3 * stallMsMax; ms += meterMs) {
      clock.ms += meterMs;
      io.readBytes += bytesPerReading;
      mock.timers.tick(meterMs);
    }
    work.resolve('done');
    return watched.catch(String);
  }
  mock.timers.enable({ apis: ['setInterval'] });
  try {
    meter.begin('uploading', 2 ** 30);
    assert.is(await outcomeAt(1_000), 'done');
    assert.match(await outcomeAt(20), 'no progress for 30 minutes (uploading, 2.6 MiB of 1 GiB)');
  } finally {
    mock.timers.reset();
  }
});

test.run();
