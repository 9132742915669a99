// Three test hosts with Docker go through a restore, a power cut and a wiped directory. Needs root.

import { cpSync, renameSync, rmSync, writeFileSync } from 'node:fs';
import { dirname, join } from 'node:path';
import { setTimeout as sleep } from 'node:timers/promises';
import type { PeerStatus } from '../../actors/member/status/status.ts';
import { assert, present } from '../../cluster/assert.ts';
import { busybox } from '../docker.ts';
import { until } from '../e2e/cluster.ts';
import { patienceMs, shoalCommand, startHostCluster } from '../e2e/host-cluster.ts';
import type { HostCluster, HostPeer } from '../e2e/host-cluster.ts';
import { ms } from '../../bench/figures.ts';
import { runTrial } from './runner/trial.ts';

const apiName = 'api.shoal.test',
  nodePort = 30_080;

async function main(): Promise<void> {
  const cluster = await startHostCluster({ lans: [0, 0, 0], flags: ['--tls-san', apiName] });
  await runTrial({ cluster }, async () => {
    await deploy(cluster);
    await restoreVoter(cluster);
    await startAlone(cluster);
    await wipe(cluster.peer(3));
  });
}

async function deploy(cluster: HostCluster): Promise<void> {
  const labels = { app: 'web' };
  const command = ['/bin/busybox', 'httpd', '-f', '-h', '/etc'];
  const pods = cluster.peers.map(({ name }) => ({
    apiVersion: 'v1',
    kind: 'Pod',
    metadata: { name, labels },
    spec: { nodeName: name, containers: [{ name: 'web', image: busybox, command }] },
  }));
  await cluster
    .peer(1)
    .apply(...pods, {
      apiVersion: 'v1',
      kind: 'Service',
      metadata: { name: 'web' },
      spec: { type: 'NodePort', selector: labels, ports: [{ port: 80, nodePort }] },
    });
  await cluster.readyPods('app=web', 3);
}

async function restoreVoter(cluster: HostCluster): Promise<void> {
  const { members } = await statusOf(cluster.peer(1));
  const peer = present(
    cluster.peers.find(({ name }) => members.some((m) => m.name === name && !m.leader)),
    'a follower',
  );
  const log = join(dirname(peer.kubeconfig), 'log'),
    copy = join(peer.dir, 'copy');
  cpSync(log, copy, { recursive: true });
  await peer.apply(
    ...Array.from({ length: 20 }, (_, n) => ({ apiVersion: 'v1', kind: 'ConfigMap', metadata: { name: `c${n}` } })),
  );
  const before = await statusOf(peer);
  await peer.stop('SIGKILL');
  rmSync(log, { recursive: true });
  cpSync(copy, log, { recursive: true });
  await peer.start();
  await timed('a restored voter has every write and counts again', async () => {
    const { applied, survives } = await statusOf(peer);
    return applied >= before.applied && survives === 1;
  });
}

async function startAlone({ peers, peer, router }: HostCluster): Promise<void> {
  await Promise.all(peers.map((each) => each.stop('SIGKILL')));
  await Promise.all(
    peers.map(async ({ docker, ok }) => {
      for (const { Id } of await docker.listContainers()) await docker.getContainer(Id).kill();
      for (const table of (await ok(['nft', 'list', 'tables'])).match(/\w+ shoal\S*/g) ?? []) {
        await ok(['nft', 'delete', 'table', ...table.split(' ')]);
      }
    }),
  );
  const alone = peer(3),
    fetch = ['busybox', 'timeout', '2', 'busybox', 'wget', '-qO-'];
  await alone.start();
  await timed('after a power cut, one machine alone answers 10 of 10 requests on a node port', async () => {
    for (let n = 0; n < 10; n += 1) await router.ok([...fetch, `http://${alone.ip}:${nodePort}/hostname`]);
  });
  await timed('its pod resolves the Service', () =>
    alone.kubectl('exec', alone.name, '--', '/bin/busybox', 'nslookup', '-type=a', 'web.default.svc.cluster.local'),
  );

  const hostsFile = join(router.dir, 'hosts');
  writeFileSync(hostsFile, peers.map(({ ip }) => `${ip} ${apiName}\n`).join(''));
  await timed('kubectl reaches it by a name that lists the two dead machines first', () =>
    router.ok([
      'unshare',
      '--mount',
      'sh',
      '-c',
      'mount --bind "$0" /etc/hosts && exec "$@"',
      hostsFile,
      'kubectl',
      '--kubeconfig',
      peer(1).kubeconfig,
      '--server',
      `https://${apiName}:6443`,
      'get',
      '--raw',
      '/version',
    ]),
  );
}

async function wipe(peer: HostPeer): Promise<void> {
  const home = dirname(peer.kubeconfig);
  await peer.stop('SIGKILL');
  // Its pods still have mounts there, so the directory is moved away instead of deleted.
  renameSync(home, `${home}.wiped`);
  await peer.start();
  await timed('a new peer reports the containers of a wiped one', async () =>
    peer.log().includes('an earlier peer left'),
  );
  await peer.stop();
  await peer.ok([...shoalCommand, 'reset', '--yes', '--dir', home]);
  assert((await peer.docker.listContainers({ all: true })).length === 0, 'shoal reset left containers');
  assert(!(await peer.ok(['nft', 'list', 'tables'])).includes('shoal'), 'shoal reset left a table');
  console.log('shoal reset left no container and no table');
}

async function statusOf(peer: HostPeer): Promise<PeerStatus> {
  return JSON.parse(await peer.kubectl('get', '--raw', '/shoal/v1/status')) as PeerStatus;
}

/** Repeats `attempt` until it neither throws nor returns false. */
async function timed(what: string, attempt: () => Promise<unknown>): Promise<void> {
  const startMs = performance.now();
  await until(what, async () => (await attempt().finally(() => sleep(250))) !== false, patienceMs / 2);
  console.log(`${what}: ${ms(performance.now() - startMs)} ms`);
}

await main();
