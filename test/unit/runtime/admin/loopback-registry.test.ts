// The listener to which the user's Docker pushes.

import { mkdtempSync, rmSync, statSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { text } from 'node:stream/consumers';
import { test } from 'uvu';
import * as assert from 'uvu/assert';
import { openLoopbackRegistry } from '../../../../runtime/admin/images/loopback-registry.ts';
import { digestOf } from '../../../../runtime/engines/images/store/streams.ts';

async function withRegistry(use, onReceive) {
  const dir = mkdtempSync(join(tmpdir(), 'shoal-registry-'));
  const { env } = process;
  process.env = { ...env, NODE_COMPILE_CACHE: dir };
  const registry = await openLoopbackRegistry(onReceive).finally(() => (process.env = env));
  const { username, password, serveraddress } = registry.login;
  function ask(method, path, { body, secret = password } = {}) {
    const headers = { authorization: `Basic ${btoa(`${username}:${secret}`)}`, connection: 'close' };
    return fetch(`http://${serveraddress}/v2/${username}/${path}`, { method, headers, body });
  }
  try {
    await use({ registry, ask, dir });
  } finally {
    await registry.close();
    rmSync(dir, { recursive: true });
  }
}

const digest = digestOf(Buffer.from('layer'));

test('without the secret, which only the user can read, nothing is stored or served', () =>
  withRegistry(async ({ registry, ask, dir }) => {
    assert.is(statSync(join(dir, 'export-secret')).mode & 0o777, 0o600);
    assert.is((await ask('PUT', 'blobs/uploads/a', { body: 'layer', secret: '' })).status, 401);
    assert.is(registry.contents.size, 0);
    await ask('PUT', 'blobs/uploads/a', { body: 'layer' });
    assert.is((await ask('GET', `blobs/${digest}`, { secret: 'wrong' })).status, 401);
    assert.is(await (await ask('GET', `blobs/${digest}`)).text(), 'layer');
  }));

test('it claims to have every blob but the wanted ones, until those arrive', () =>
  withRegistry(async ({ registry, ask }) => {
    const status = async () => (await ask('HEAD', `blobs/${digest}`)).status;
    assert.is(await status(), 200);
    registry.wanted.add(digest);
    assert.is(await status(), 404);
    await ask('PATCH', 'blobs/uploads/a', { body: 'lay' });
    await ask('PUT', 'blobs/uploads/a', { body: 'er' });
    assert.equal([await status(), await text(registry.contents.get(digest).read())], [200, 'layer']);
  }));

test('a refused transfer ends the export, and a second export gets a name of its own', () =>
  withRegistry(
    async ({ registry, ask }) => {
      await ask('PUT', 'blobs/uploads/a', { body: 'layer' }).catch(() => undefined);
      assert.is(registry.failed.reason.message, 'too much');
      await withRegistry(({ registry: second }) => assert.is.not(second.repository, registry.repository));
    },
    () => assert.unreachable('too much'),
  ));

test.run();
