// Plugins register through sockets that come and go.

import { EventEmitter, once } from 'node:events';
import { mkdtempSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { test } from 'uvu';
import * as assert from 'uvu/assert';
import { serve, serveGrpc } from '../../../../runtime/host/grpc/server.ts';
import { registrationService, watchPlugins } from '../../../../runtime/host/plugin-registry.ts';

test('a plugin is registered, told the outcome, and unregistered with its socket; other types are left alone', async () => {
  const dir = mkdtempSync(join(tmpdir(), 'shoal-plugins-')),
    events = new EventEmitter(),
    told = [];
  const next = async (name) => (await once(events, name, { signal: AbortSignal.timeout(60_000) }))[0];
  const start = (name, type) =>
    serveGrpc(join(dir, `${name}.sock`), [
      serve(registrationService, {
        GetInfo: () => ({ type, name, supportedVersions: ['1.0.0'] }),
        NotifyRegistrationStatus(status) {
          told.push(name);
          events.emit(name, status);
          return {};
        },
      }),
    ]);
  const stops = [await start('gpu', 'DevicePlugin'), await start('disk', 'CSIPlugin')];
  stops.push(
    watchPlugins({
      dir,
      type: 'CSIPlugin',
      log: () => {},
      register: async ({ name }) => assert.is(name, 'disk', 'too old'),
      unregister: (plugin) => events.emit('gone', plugin),
    }),
  );
  try {
    assert.equal(await next('disk'), { registered: true, error: '' });
    const refusal = next('old');
    stops.push(await start('old', 'CSIPlugin'));
    assert.equal(await refusal, { registered: false, error: 'too old' });
    const socket = join(dir, 'disk.sock'),
      gone = next('gone');
    rmSync(socket);
    assert.equal(await gone, { name: 'disk', endpoint: socket, supportedVersions: ['1.0.0'], socket });
    assert.not.ok(told.includes('gpu'));
  } finally {
    for (const stop of stops) stop();
    rmSync(dir, { recursive: true });
  }
});

test.run();
