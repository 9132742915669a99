// Real peer processes on loopback form one cluster, and its leader is killed. Every survivor must then accept a
// write and hold every earlier one. PEERS sets their number.
//
// Run it without root. As root, every peer loads its own Service rules into the one kernel after each join, and
// dozens of nft processes starve a small machine.

import { votersFor } from '../../cluster/log/voters.ts';
import { startCluster, until } from '../e2e/cluster.ts';
import type { TestPeer } from '../e2e/cluster.ts';
import { ms, printTable, sizeFrom } from '../../bench/figures.ts';

const path = '/api/v1/namespaces/default/configmaps';
const patienceMs = 180_000;

async function main(): Promise<void> {
  const size = Math.max(4, sizeFrom('PEERS', 40));
  const rows: string[][] = [];
  let sinceMs = performance.now();
  const reached = (what: string): number => rows.push([what, ms(performance.now() - sinceMs)]);
  const cluster = await startCluster({ peers: 1, runtime: 'process' });
  try {
    while (cluster.peers.length < size) await cluster.join();
    await until('a healthy cluster', () => isHealthy(cluster.peer(1), size), patienceMs);
    reached('from the first start until all are Ready, joining one by one');
    await Promise.all(cluster.peers.map((peer) => write(peer, 'before')));

    const leader = await cluster.leader();
    const survivors = cluster.peers.filter((peer) => peer !== leader);
    sinceMs = performance.now();
    await leader.kill();
    const writes = survivors.map((peer) => write(peer, 'after'));
    await Promise.race(writes);
    reached('from the kill to the first write');
    await Promise.all(writes);
    reached('to a write through every survivor');
    const next = await cluster.leader(survivors);
    await until('a full set of voters', () => isHealthy(next, size - 1), patienceMs);
    reached('to a full set of voters, with every survivor Ready');
    for (const peer of survivors) await expectWrites(peer, size + survivors.length);
    printTable(`peers: ${size} processes, the leader killed, no write lost`, ['', 'ms'], rows);
  } finally {
    await cluster.close();
  }
}

async function isHealthy(peer: TestPeer, live: number): Promise<boolean> {
  const voters = (await peer.status())?.members.filter(({ voter, keepsUp }) => voter && keepsUp) ?? [];
  const ready = (await peer.api.nodes()).filter((node) => node.ready === 'True');
  return voters.length >= votersFor(live) && ready.length === live;
}

async function write(peer: TestPeer, prefix: string): Promise<void> {
  const metadata = { name: `${prefix}-${peer.name}`, labels: { bench: 'peers' } };
  await until(
    `a write through ${peer.name}`,
    async () => {
      const { status } = await peer.api.send('POST', path, { apiVersion: 'v1', kind: 'ConfigMap', metadata });
      // 409: an earlier attempt timed out but was applied.
      return status === 201 || status === 409;
    },
    patienceMs,
  );
}

async function expectWrites(peer: TestPeer, expected: number): Promise<void> {
  const { body } = await peer.api.send('GET', `${path}?labelSelector=bench`);
  const { items = [] } = JSON.parse(body) as { items?: unknown[] };
  if (items.length !== expected) throw new Error(`${peer.name} has ${items.length} of ${expected} writes`);
}

await main();
