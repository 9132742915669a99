// What `shoal reset` and `shoal join` may remove from a machine.

import { randomUUID } from 'node:crypto';
import { existsSync, mkdtempSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { test } from 'uvu';
import * as assert from 'uvu/assert';
import { prepareToRejoin } from '../../../../runtime/admin/machine/emptied.ts';
import { createNetworkIdentity } from '../../../../runtime/replication/libp2p/identity.ts';
import { isAbandoned } from '../../../../runtime/network/podnetwork/cleanup.ts';
import { tableName } from '../../../../runtime/network/podnetwork/names.ts';
import { createTraffic } from '../../../../runtime/network/traffic.ts';
import { defaultSettings, writeSettings } from '../../../../runtime/peer/settings.ts';
import { beforeAll } from '../../../before-all.ts';

// A peer without root leaves the host's network alone.
const { getuid } = process;
beforeAll(test, () => {
  process.getuid = () => 1000;
});
test.after(() => {
  process.getuid = getuid;
});

const onLinux = process.platform === 'linux' ? test : test.skip;

onLinux('a running peer without the pod network does not count as abandoned', async () => {
  const owner = randomUUID();
  const traffic = createTraffic({ owner, hostIP: '127.0.0.1', log() {} });
  assert.is(await isAbandoned(tableName(owner)), false);
  await traffic.close();
  assert.is(await isAbandoned(tableName(owner)), true);
});

for (const membership of ['left', 'given-up']) {
  test(`a former member (${membership}) keeps its identity until its containers are removed`, async () => {
    const dir = mkdtempSync(join(tmpdir(), 'shoal-removal-')),
      { env } = process;
    process.env = { ...env, DOCKER_HOST: `unix://${dir}/stopped.sock` };
    const rejoin = (runtime) => {
      const settings = { ...defaultSettings(), membership, ...runtime };
      writeSettings(dir, settings);
      return prepareToRejoin(dir, settings, () => {});
    };
    try {
      await createNetworkIdentity(dir);
      assert.match(
        await rejoin({ runtime: 'docker', engine: '28.0.0' }).catch(String),
        'some pods could not be removed',
      );
      assert.ok(existsSync(join(dir, 'identity.key')));
      assert.is((await rejoin({ runtime: 'process' })).membership, 'none');
      assert.not(existsSync(join(dir, 'identity.key')));
    } finally {
      process.env = env;
      rmSync(dir, { recursive: true });
    }
  });
}

test.run();
