// Nodes with no machine behind them. They stay Ready by their Leases, as KWOK's do.

import { setTimeout as sleep } from 'node:timers/promises';
import type { Api } from './api.ts';
import { inParallel } from './workload.ts';

export const hostnameLabel = 'kubernetes.io/hostname',
  zoneLabel = 'topology.kubernetes.io/zone';
export const fakeNodeLabels = { 'shoal.dev/bench': 'fake' };

const nodes = '/api/v1/nodes',
  leases = '/apis/coordination.k8s.io/v1/namespaces/kube-node-lease/leases';
const zones = 10,
  clients = 64;
const capacity = { cpu: '32', memory: '256Gi', pods: '110' };
/** Both sides give a node 50 s. A kubelet renews every 10 s; this is a lighter load that still allows for delays. */
const renewMs = 25_000;

/** `keep` leaves the nodes in a cluster that is about to be thrown away. */
export async function withFakeNodes<T>(
  api: Api,
  count: number,
  work: () => Promise<T>,
  { keep = false } = {},
): Promise<T> {
  const renewedMs = new Map<string, number>(),
    stop = new AbortController();
  async function keepReady(): Promise<void> {
    while (await sleep(1_000, true, { signal: stop.signal }).catch(() => false)) {
      const due = [...renewedMs].filter(([, atMs]) => Date.now() - atMs > renewMs).map(([name]) => name);
      for (const name of due) renewedMs.set(name, Date.now());
      await inParallel(due.length, clients, (n) => api.call('PATCH', `${leases}/${due[n]}`, { spec: leaseSpec() }));
    }
  }
  const renewing = keepReady();
  try {
    await inParallel(count, clients, async (n) => renewedMs.set(await addNode(api, n), Date.now()));
    return await work();
  } finally {
    stop.abort();
    await renewing;
    const paths = [...renewedMs.keys()].flatMap((name) => [`${leases}/${name}`, `${nodes}/${name}`]);
    if (!keep) await inParallel(paths.length, clients, (n) => api.call('DELETE', paths[n] as string));
  }
}

const leaseSpec = (): object => ({
  leaseDurationSeconds: 40,
  renewTime: new Date().toISOString().replace('Z', '000Z'),
});

async function addNode(api: Api, n: number): Promise<string> {
  const name = `shoal-bench-${n}`,
    now = new Date().toISOString();
  const labels = { ...fakeNodeLabels, [hostnameLabel]: name, [zoneLabel]: `zone-${n % zones}` };
  const ready = {
    type: 'Ready',
    status: 'True',
    reason: 'KubeletReady',
    lastHeartbeatTime: now,
    lastTransitionTime: now,
  };
  const status = { capacity, allocatable: capacity, conditions: [ready] };
  await api.call('POST', nodes, { apiVersion: 'v1', kind: 'Node', metadata: { name, labels }, status });
  // Kubernetes taints a new node as not ready.
  await api.call('PATCH', `${nodes}/${name}`, { spec: { taints: null } });
  await api.call('POST', leases, {
    apiVersion: 'coordination.k8s.io/v1',
    kind: 'Lease',
    metadata: { name },
    spec: leaseSpec(),
  });
  return name;
}
