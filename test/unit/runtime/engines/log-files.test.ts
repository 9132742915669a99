// How a peer rotates the logs that containerd writes.

import fs from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { test } from 'uvu';
import * as assert from 'uvu/assert';
import { limits } from '../../../../cluster/limits.ts';
import { LogFiles } from '../../../../runtime/engines/containerd/log-files.ts';
import { containerState } from '../../../../runtime/engines/containerd/messages.ts';

/** Runs a peer until it has asked containerd so many times to reopen the log. Resolves to the file's size at each call. */
async function reopenings(logPath, count) {
  const sizes = [],
    asked = Promise.withResolvers(),
    timer = setTimeout(asked.resolve, 10_000);
  const logs = new LogFiles({
    async call() {
      if (sizes.push(fs.statSync(logPath, { throwIfNoEntry: false })?.size) === count) asked.resolve();
      throw new Error('containerd is down');
    },
  });
  logs.observe({ id: 'a', state: containerState.running, logPath, finishedAtNs: 0 });
  await asked.promise;
  clearTimeout(timer);
  logs.close();
  return sizes;
}

test('a collector finds the new log at once, and a rotation that stopped halfway is finished', async () => {
  const dir = fs.mkdtempSync(join(tmpdir(), 'shoal-logs-')),
    path = join(dir, '0.log');
  try {
    fs.writeFileSync(path, Buffer.alloc(limits.containerLogBytesMax));
    assert.equal(await reopenings(path, 2), [0, 0]);
    assert.equal(await reopenings(path, 1), [0], 'after a restart of the peer');
    assert.is(fs.statSync(`${path}.1`).size, limits.containerLogBytesMax);
  } finally {
    fs.rmSync(dir, { recursive: true });
  }
});

test.run();
