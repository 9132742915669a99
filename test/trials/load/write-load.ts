// One client per peer creates ConfigMaps. A pause is a time in which no peer acknowledged any.

import { setTimeout as sleep } from 'node:timers/promises';
import { connectClient } from '../../e2e/client.ts';
import type { HostCluster, HostPeer } from '../../e2e/host-cluster.ts';
import { startRole } from './traffic-load.ts';

export interface Ack {
  readonly name: string;
  readonly atMs: number;
}

const restMs = 150;

/** Appends each acknowledged write to `acks`. Returns a function that stops the clients. */
export function startWrites({ router, peers }: HostCluster, acks: Ack[]): () => void {
  return startRole(
    router,
    'writer',
    peers.map(({ kubeconfig }) => kubeconfig),
    acks,
  );
}

export function writer(): void {
  const kubeconfigs = JSON.parse(process.argv.at(-1) ?? '') as string[];
  for (const [n, kubeconfig] of kubeconfigs.entries()) void writeThrough(kubeconfig, `write-${n}`);
}

async function writeThrough(kubeconfig: string, prefix: string): Promise<never> {
  const client = connectClient(kubeconfig);
  for (let n = 0; ; n += 1) {
    const name = `${prefix}-${n}`;
    try {
      await client.json('POST', '/api/v1/namespaces/default/configmaps', {
        apiVersion: 'v1',
        kind: 'ConfigMap',
        metadata: { name },
      });
      console.log(JSON.stringify({ name, atMs: Date.now() }));
    } catch {
      // Not acknowledged, so it may or may not be stored.
    }
    await sleep(restMs);
  }
}

export async function lostWrites(peer: HostPeer, acks: readonly Ack[]): Promise<number> {
  const stored = new Set((await peer.kubectl('get', 'configmaps', '-o', 'name')).split('\n'));
  return acks.filter(({ name }) => !stored.has(`configmap/${name}`)).length;
}

/** The longest wait for any of the acknowledgements from position `from` on. */
export function longestPauseMs(acks: readonly Ack[], from: number): number {
  return acks
    .slice(from)
    .reduce((longest, { atMs }, n) => Math.max(longest, atMs - (acks[from + n - 1]?.atMs ?? atMs)), 0);
}
