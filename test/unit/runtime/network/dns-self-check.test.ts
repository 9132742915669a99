// A node's check of its own DNS server, on loopback.

import { createSocket } from 'node:dgram';
import { once } from 'node:events';
import packet from 'dns-packet';
import { test } from 'uvu';
import * as assert from 'uvu/assert';
import { startSelfCheck } from '../../../../runtime/network/dns/self-check.ts';
import { until } from '../../../e2e/cluster.ts';

test('fails when queries are dropped or another server answers them, and recovers', async () => {
  const server = createSocket('udp4').bind(0, '127.0.0.1'),
    closer = new AbortController();
  await once(server, 'listening');
  const { port } = server.address(),
    check = startSelfCheck('127.0.0.1', port, closer.signal, 20);
  let mode = 'dropped',
    queries = 0;
  server.on('message', (query, client) => {
    queries += 1;
    if (mode === 'ours') check.asked(packet.decode(query).questions?.[0]?.name ?? '');
    if (mode !== 'dropped') server.send(query, client.port, client.address);
  });
  try {
    await until('some queries', async () => queries > 6, 30_000);
    assert.is(check.problem(), null, 'on loopback, DNS is optional until it has worked');
    mode = 'ours';
    queries = 0;
    await until('some answers', async () => queries > 6, 30_000);
    for (mode of ['dropped', 'ours', 'another', 'ours']) {
      const expected = mode === 'ours' ? null : `queries to 127.0.0.1:${port} don't reach it`;
      await until(mode, async () => check.problem() === expected, 30_000);
    }
  } finally {
    closer.abort();
    server.close();
  }
});

test.run();
