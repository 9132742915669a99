// What a peer says of where it can be reached.

import { syncBuiltinESMExports } from 'node:module';
import os from 'node:os';
import { generateKeyPair } from '@libp2p/crypto/keys';
import { test } from 'uvu';
import * as assert from 'uvu/assert';
import { createNetwork } from '../../../../runtime/replication/libp2p.ts';

test('a public address is told to others as it is', async () => {
  const { networkInterfaces } = os, own = networkInterfaces();
  const [loopback] = own['lo'] ?? [];
  if (loopback?.family !== 'IPv4') return;
  const outside = { ...loopback, address: '198.51.100.7', internal: false };
  os.networkInterfaces = () => ({ lo: [loopback], eth0: [outside] });
  syncBuiltinESMExports();
  try {
    const network = await createNetwork({
      privateKey: await generateKeyPair('Ed25519'), listen: ['0.0.0.0:0'], deliver: () => undefined,
    });
    const told = network.addresses();
    await network.close();
    assert.equal(told.map((address) => address.split(':')[0]), ['198.51.100.7']);
  } finally {
    os.networkInterfaces = networkInterfaces;
    syncBuiltinESMExports();
  }
});

test.run();
