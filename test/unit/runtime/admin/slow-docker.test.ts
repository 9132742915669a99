// A Docker engine that is slow or out of reach is not taken for one that is missing.

import { once } from 'node:events';
import { mkdtempSync, rmSync } from 'node:fs';
import { createServer } from 'node:http';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { test } from 'uvu';
import * as assert from 'uvu/assert';
import { chooseRuntime } from '../../../../runtime/admin/service/choose-runtime.ts';
import { resolveRuntime } from '../../../../runtime/admin/machine/dev-host.ts';
import { checkEngine } from '../../../../runtime/admin/doctor/engine.ts';
import { findEngine } from '../../../../runtime/engines/docker/discovery.ts';

const fresh = { runtime: 'auto', engine: null, membership: 'none' };

async function withEngine(respond, use) {
  const dir = mkdtempSync(join(tmpdir(), 'shoal-slow-')),
    socket = join(dir, 'docker.sock'),
    before = process.env.DOCKER_HOST;
  const server = createServer(respond);
  if (respond !== null) await once(server.listen(socket), 'listening');
  process.env.DOCKER_HOST = `unix://${socket}`;
  try {
    await use(socket, dir);
  } finally {
    if (before === undefined) delete process.env.DOCKER_HOST;
    else process.env.DOCKER_HOST = before;
    server.closeAllConnections();
    server.close();
    rmSync(dir, { recursive: true });
  }
}

test('an engine that takes the connection and stays silent is reported as slow', () =>
  withEngine(
    () => undefined,
    async (socket) => {
      assert.equal(await findEngine([socket], 50), { problem: 'Docker did not answer in time', isSlow: true });
    },
  ));

test('install, doctor and dev stop for such an engine', () =>
  withEngine(
    ({ socket }) => socket.destroy(),
    async (_, dir) => {
      assert.match((await chooseRuntime(fresh)).problem, 'Docker did not answer in time');
      assert.is((await checkEngine(dir, fresh)).status, 'fail');
      assert.match(await resolveRuntime('auto').catch(({ message }) => message), 'Docker did not answer in time');
      assert.equal(await chooseRuntime({ ...fresh, runtime: 'process' }), { runtime: 'process' });
    },
  ));

test('install settles on the engine that it finds', () =>
  withEngine(
    (_, response) => response.end('{"Version":"28.0.0"}'),
    async () => {
      assert.equal(await chooseRuntime(fresh), { runtime: 'docker' });
      assert.equal(await chooseRuntime({ ...fresh, membership: 'member' }), { runtime: 'auto' });
    },
  ));

test('without an engine, install stops, and dev says why it uses processes', () =>
  withEngine(null, async (_, dir) => {
    assert.match(
      (await chooseRuntime({ ...fresh, runtimeEndpoint: join(dir, 'containerd.sock') })).problem,
      '--runtime',
    );
    assert.match((await resolveRuntime('auto')).notice, 'no Docker socket was found');
  }));

test.run();
