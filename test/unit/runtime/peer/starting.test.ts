// What a peer finds out before it starts: whether its ports are free, and which engine its containers are in.

import { mkdtempSync, rmSync } from 'node:fs';
import { createServer } from 'node:net';
import type { AddressInfo } from 'node:net';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { test } from 'uvu';
import * as assert from 'uvu/assert';
import type { ContainersEvent } from '../../../../cluster/ports.ts';
import { mustBeFree } from '../../../../runtime/host/free-port.ts';
import { openContainers } from '../../../../runtime/engines/containers.ts';

test('a port that somebody holds is named, and the flag that chooses another', async () => {
  const server = createServer();
  await new Promise<void>((done) => server.listen(0, '127.0.0.1', done));
  const at = `127.0.0.1:${(server.address() as AddressInfo).port}`;
  const why = await mustBeFree(at, 'the API', '--api-port').catch((error: Error) => error.message);
  assert.is(why, `the API can't be served at ${at}: the port is already in use; `
    + 'choose another address with --api-port');
  await new Promise((done) => server.close(done));
  await mustBeFree(at, 'the API', '--api-port');
});

test('an engine that ran this peer\'s containers is waited for; one that never did is not', async () => {
  const dir = mkdtempSync(join(tmpdir(), 'shoal-engine-')), before = process.env['DOCKER_HOST'];
  const events: ContainersEvent[] = [], log: string[] = [];
  const open = (choice: 'auto' | 'docker', engine: string | null) => openContainers({
    choice, engine, dir, owner: 'nobody', hostIP: '127.0.0.1',
    deliver: (event) => events.push(event), log: (line) => log.push(line),
  });
  process.env['DOCKER_HOST'] = `unix://${join(dir, 'no.sock')}`;
  try {
    const waiting = await open('auto', '20.10');
    assert.is(waiting.version, 'docker://20.10');
    assert.match(log.join(), /does not answer: the node is not ready until it does/);
    while (!events.some((event) => event.type === 'runtime-health')) await new Promise(setImmediate);
    assert.ok(events.every((event) => event.type !== 'runtime-health' || !event.up));
    await waiting.close();
    const alone = await open('auto', null);
    assert.is(alone.version, 'process://1');
    await alone.close();
    const why = await open('docker', null).then(() => 'it was opened', String);
    assert.match(why, /no Docker engine answers/);
  } finally {
    if (before === undefined) delete process.env['DOCKER_HOST'];
    else process.env['DOCKER_HOST'] = before;
    rmSync(dir, { recursive: true });
  }
});

test.run();
