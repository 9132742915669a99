// Our handshake on the socket against the library's, which release 0.4.0 uses, in both roles.

import { once } from 'node:events';
import { yamux } from '@chainsafe/libp2p-yamux';
import { tcp } from '@libp2p/tcp';
import { tls } from '@libp2p/tls';
import { multiaddr } from '@multiformats/multiaddr';
import { createLibp2p } from 'libp2p';
import { test } from 'uvu';
import * as assert from 'uvu/assert';
import { channel } from '../../../../runtime/replication/libp2p/channel.ts';

const nodes = [];

async function start(encrypter) {
  const node = await createLibp2p({
    addresses: { listen: ['/ip4/127.0.0.1/tcp/0'] },
    transports: [tcp()],
    connectionEncrypters: [encrypter()],
    streamMuxers: [yamux()],
  });
  await node.handle('/echo', (stream) => stream.addEventListener('message', ({ data }) => stream.send(data)));
  nodes.push(node);
  return node;
}

test.after.each(() => Promise.all(nodes.splice(0).map((node) => node.stop())));

for (const [name, client, server] of [
  ['ours calls the library', channel, tls],
  ['the library calls ours', tls, channel],
  ['ours calls ours', channel, channel],
]) {
  test(`${name}: both learn who the other is, data passes, and either end notices an abort`, async () => {
    const [a, b] = await Promise.all([start(client), start(server)]);
    for (const aborting of [a, b]) {
      const stream = await a.dialProtocol(b.getMultiaddrs(), '/echo');
      assert.ok(a.getPeers()[0].equals(b.peerId));
      assert.ok(b.getPeers()[0].equals(a.peerId));
      const sent = Buffer.alloc(2 ** 20, 'shoal'),
        received = [];
      stream.send(sent);
      for await (const data of stream) {
        received.push(data.subarray());
        if (Buffer.concat(received).length >= sent.length) break;
      }
      assert.ok(Buffer.concat(received).equals(sent));
      const closed = [a, b].map((node) => once(node, 'connection:close'));
      aborting.getConnections()[0].abort(new Error('enough'));
      await Promise.all(closed);
    }
  });
}

test('a peer that proves another identity than the one dialled is refused', async () => {
  const [a, b, other] = await Promise.all([start(channel), start(channel), start(channel)]);
  const address = multiaddr(b.getMultiaddrs()[0].toString().replace(b.peerId.toString(), other.peerId.toString()));
  assert.is(await a.dial(address).catch(({ name }) => name), 'EncryptionFailedError');
  assert.equal(a.getConnections(), []);
});

test.run();
