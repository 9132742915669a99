// How fast the HTTPS API of three peers takes creates of ConfigMaps with 1 KB of data, at the leader and at
// any peer, beside puts of 1 KB into three members of etcd on the same disk in the same run; and whether what
// it acknowledged is there after the leader was killed in the middle of them.
// Peers are started as a user would, by the command line; the load is a process of its own that shares a few
// HTTP/2 connections among its clients, for etcd and for Shoal alike. All that travels is encrypted, for
// both: etcd without any TLS took 12 % more at one client and 80 % more at 256 (at the leader).
//
// What dominated, found with `--cpu-prof` and `perf`, in µs of the leader's CPU a create at 256 clients, from
// 250 to about 140: Node's compatibility layer over HTTP/2 and answers in two pieces (40), a weak map that
// kept every answer's text for the garbage collector to trace (15), the scheduler's machine woken by changes
// that don't concern it (at one client 45). What is left is flat: a quarter system calls, a tenth garbage
// collection, 50 for the API's function, the command's encoding and `apply`; compiling, for the first ten
// thousand requests; and, while the state grows, its snapshots.

import { startCluster } from '../test/e2e/cluster.ts';
import type { Cluster } from '../test/e2e/cluster.ts';
import { startEtcd } from './etcd.ts';
import type { Etcd } from './etcd.ts';
import { count, ms, printTable } from './figures.ts';
import { headOf, rowOf, runLoad } from './load.ts';
import type { LoadResult, LoadTarget } from './load.ts';
import { connectionsMax, etcdTarget } from './log.ts';
import { endpointOf } from './rest.ts';
import { inScratch } from './scratch.ts';
import { writesOverKill } from './writes.ts';

const valueBytes = 1_024, writes = 10_000;
/** Of Shoal and of etcd by turns, so that a slow minute of the machine hits both. */
const rounds = 5;
/** `each`: writes of a round. One client is slow. */
const loads = [
  { clients: 1, each: writes / 5 }, { clients: 32, each: writes }, { clients: 256, each: writes },
] as const;
const wheres = ['leader', 'any'] as const;

export async function benchApi(): Promise<void> {
  await inScratch('api', besideEtcd);
  await benchKill();
}

async function besideEtcd(dir: string): Promise<void> {
  const rows: string[][] = [];
  let etcd: Etcd | null = null;
  try {
    etcd = await startEtcd(dir, true);
    for (const load of loads) rows.push(...await measure(load, etcd));
  } finally {
    await etcd?.close();
  }
  printTable('api: creates of 1 KB ConfigMaps over three peers, HTTPS (min to max of rounds)',
    ['clients', 'at', ...headOf('shoal', etcd?.version)], rows);
}

/** One load on a fresh cluster, so that none pays for what another left. */
async function measure(
  { clients, each }: (typeof loads)[number], etcd: Etcd | null,
): Promise<string[][]> {
  const cluster = await startCluster({ peers: 3, runtime: 'process' });
  try {
    const rows: string[][] = [];
    await warmUp(cluster);
    for (const where of wheres) {
      const ours: LoadResult[] = [], theirs: LoadResult[] = [];
      for (let round = 0; round < rounds; round += 1) {
        const prefix = `c${clients}-${where}-${round}-`;
        const spec = { clients, writes: each, warmup: each / 10, valueBytes, prefix };
        const pids = cluster.peers.map((peer) => peer.pid());
        ours.push(await runLoad({ ...spec, target: await peersOf(cluster, clients, where) }, pids));
        if (etcd === null) continue;
        theirs.push(await runLoad({ ...spec, target: etcdTarget(etcd, clients, where) }, etcd.pids));
      }
      rows.push([count(clients), where, ...rowOf(ours, theirs)]);
    }
    return rows;
  } finally {
    await cluster.close();
  }
}

/** Peers have served for a while before anything is measured: their code is compiled, as it is in use. */
async function warmUp(cluster: Cluster): Promise<void> {
  const clients = 32, target = await peersOf(cluster, clients, 'any');
  await runLoad({ target, clients, writes: 10_000, warmup: 0, valueBytes, prefix: 'first-' }, []);
}

async function peersOf(cluster: Cluster, clients: number, where: 'leader' | 'any'): Promise<LoadTarget> {
  const leader = await cluster.leader();
  const peers = where === 'leader' ? [leader] : cluster.peers;
  const { identity } = endpointOf(leader);
  const connections = Math.min(clients, connectionsMax);
  return { kind: 'api', peers: peers.map((peer) => endpointOf(peer).endpoint), identity, connections };
}

// ── the leader killed ────────────────────────────────────────────────────────────────────────────────────

async function benchKill(): Promise<void> {
  const rows: string[][] = [], wrong: string[] = [];
  for (const clients of [1, 256]) {
    const cluster = await startCluster({ peers: 3, runtime: 'process' });
    try {
      const namespace = `kill-${clients}`;
      const result = await writesOverKill(cluster, { namespace, writes, clients, valueBytes });
      rows.push([
        count(clients), count(result.acknowledged.size), count(result.uncertain), count(result.foundDone),
        String(result.wrong.length), ms(result.outageMs), count(writes / result.seconds),
      ]);
      wrong.push(...result.wrong);
    } finally {
      await cluster.close();
    }
  }
  printTable(`api: ${count(writes)} creates at any peer, the leader killed in the middle`,
    ['clients', 'acknowledged', 'outcome unknown', 'already applied', 'lost or duplicated', 'ms without writes',
      'writes/s'], rows);
  if (wrong.length === 0) return;
  console.log(wrong.slice(0, 10).join('\n'));
  throw new Error(`${wrong.length} writes were lost or duplicated`);
}
