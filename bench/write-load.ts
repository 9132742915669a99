// A client that creates ConfigMaps one after the other, and moves to the next peer when one fails.

import { setTimeout as sleep } from 'node:timers/promises';
import { present } from '../cluster/assert.ts';
import { connectClient } from '../test/e2e/client.ts';
import type { HostCluster, HostPeer } from '../test/e2e/host-cluster.ts';
import { startRole } from './traffic-load.ts';

export interface Ack { readonly name: string; readonly atMs: number }

const restMs = 20;

/** Appends each acknowledged write to `acks`. Returns a function that stops the client. */
export function startWrites({ router, peers }: HostCluster, acks: Ack[]): () => void {
  return startRole(router, 'writer', peers.map(({ kubeconfig }) => kubeconfig), acks);
}

export async function writer(): Promise<void> {
  const clients = (JSON.parse(process.argv.at(-1) ?? '') as string[]).map(connectClient);
  for (let n = 0, failures = 0; ; n += 1) {
    const name = `write-${n}`, client = present(clients[failures % clients.length], 'a peer');
    try {
      await client.json('POST', '/api/v1/namespaces/default/configmaps', { apiVersion: 'v1', kind: 'ConfigMap', metadata: { name } });
      console.log(JSON.stringify({ name, atMs: Date.now() }));
    } catch {
      failures += 1;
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
  return acks.slice(from).reduce((longest, { atMs }, n) => Math.max(longest, atMs - (acks[from + n - 1]?.atMs ?? atMs)), 0);
}
