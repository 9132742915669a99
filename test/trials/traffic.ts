// What clients of two applications see while three hosts are maintained or damaged. Planned work may fail no request.
// Hosts 1 and 2 share a LAN, and host 3 is reached through VXLAN. Needs root and Docker.

import { setTimeout as sleep } from 'node:timers/promises';
import { patienceMs, startHostCluster } from '../e2e/host-cluster.ts';
import type { HostCluster, HostPeer } from '../e2e/host-cluster.ts';
import { measure, rollOut, settled, web } from './load/applications.ts';

const lans = [0, 0, 1],
  steadyMs = 5_000,
  cutMs = 8_000;
const readinessProbe = { tcpSocket: { port: 8080 }, periodSeconds: 1 };
const graceful = { containers: [{ ...web, readinessProbe, lifecycle: { preStop: { sleep: { seconds: 3 } } } }] };

async function main(): Promise<void> {
  const cluster = await startHostCluster({ lans, inMemory: true, flags: ['--pod-network', 'auto'] });
  const first = cluster.peer(1),
    second = cluster.peer(2),
    third = cluster.peer(3);
  await measure(
    'Two applications on three hosts, 200 requests a second',
    cluster,
    graceful,
    {
      steady: () => sleep(steadyMs),
      'host 1 (the leader) cut off': () => cutOff(first),
      'host 1 back': () => heal(cluster, first),
      'restart of the peer on host 2': () => restart(second, 'SIGTERM'),
      'kill -9 and restart of that peer': () => restart(second, 'SIGKILL'),
      'drain of host 3': async () => {
        await first.kubectl('drain', third.name);
        await settled(cluster);
        await first.kubectl('uncordon', third.name);
      },
      'rolling update, preStop 3 s': () => rollOut(cluster),
      'host 3 cut off': () => cutOff(third),
    },
    ['steady', 'restart of the peer on host 2', 'drain of host 3', 'rolling update, preStop 3 s'],
  );
}

async function restart(peer: HostPeer, signal: NodeJS.Signals): Promise<void> {
  await peer.stop(signal);
  await peer.start();
  await sleep(steadyMs);
}

async function cutOff(peer: HostPeer): Promise<void> {
  const pods = await peer.kubectl('get', 'pods', '-o', 'name', `--field-selector=spec.nodeName=${peer.name}`);
  if (pods === '') throw new Error(`${peer.name} runs no pods, so cutting it off would show nothing`);
  peer.cut();
  await sleep(cutMs);
}

async function heal(cluster: HostCluster, peer: HostPeer): Promise<void> {
  peer.heal();
  await cluster.peer(2).kubectl('wait', '--for=condition=Ready', `node/${peer.name}`, `--timeout=${patienceMs}ms`);
  await settled(cluster);
}

await main();
