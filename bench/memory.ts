// `npm run bench memory [FOLDER…]`: the resident memory of idle members and workers, with every process that they
// have started but without the engine. Each folder is another checkout or an unpacked release. Needs root and Docker.

import { execFileSync } from 'node:child_process';
import { readFileSync } from 'node:fs';
import { join, resolve } from 'node:path';
import { setTimeout as sleep } from 'node:timers/promises';
import { startHostCluster } from '../test/e2e/host-cluster.ts';
import type { HostCluster, HostPeer } from '../test/e2e/host-cluster.ts';
import { printTable, spread } from './figures.ts';
import { childrenOf, residentBytes } from './process.ts';
import { inScratch } from './scratch.ts';

/** A peer returns what start-up took after 90 s of rest. */
const restMs = 120_000;

export function benchMemory(others: readonly string[]): Promise<void> {
  const folders = [...new Set([join(import.meta.dirname, '..'), ...others].map((folder) => resolve(folder)))];
  return inScratch('memory', async (scratch) => {
    const clusters = new Map<string, HostCluster>();
    try {
      for (const folder of folders) {
        const cache = `NODE_COMPILE_CACHE=${join(scratch, `cache-${clusters.size}`)}`;
        const shoal = ['env', cache, join(folder, 'runtime', 'cli', 'shoal')];
        // A checkout builds its bundle in the first command, which must not be a peer.
        execFileSync('env', [...shoal.slice(1), '--version']);
        clusters.set(folder, await startHostCluster({ lans: [0, 0, 0, 0], workers: 1, shoal }));
      }
      await sleep(restMs);
      printTable(
        `resident MB after ${restMs / 1_000} s of rest; the founder had no compiled code to start from`,
        ['', 'founder', 'other members', 'worker'],
        [...clusters].map(([folder, { peer }]) => [
          folder,
          ...[[1], [2, 3], [4]].map((hosts) => spread(hosts.map((n) => megabytesOf(peer(n))))),
        ]),
      );
    } finally {
      for (const cluster of clusters.values()) await cluster.close();
    }
  });
}

const treeBytes = (pid: number): number =>
  childrenOf(pid).reduce((sum, child) => sum + treeBytes(child), residentBytes(pid) ?? 0);

const megabytesOf = (peer: HostPeer): number =>
  treeBytes(Number(readFileSync(join(peer.dir, 'shoal', 'pid'), 'utf8'))) / 2 ** 20;
