// Interrupts a follower's engine, DNS or link for a short while. The broken part must be named, the node must
// recover, and no replica may move. Arguments select interruptions by name.
// Needs root and Docker.

import { readFileSync } from 'node:fs';
import { join } from 'node:path';
import { setTimeout as sleep } from 'node:timers/promises';
import type { PeerStatus } from '../../actors/member/status/status.ts';
import { printTable } from '../../bench/figures.ts';
import { assert } from '../../cluster/assert.ts';
import { until } from '../e2e/cluster.ts';
import { patienceMs, startHostCluster } from '../e2e/host-cluster.ts';
import type { HostPeer } from '../e2e/host-cluster.ts';
import { web } from './load/applications.ts';
import { runTrial } from './runner/trial.ts';

/** `named` waits until `shoal status` on another host has this text. */
type Interruption = (victim: HostPeer, named: (text: string) => Promise<void>) => Promise<void>;

const enginePid = ({ dir }: HostPeer): number => Number(readFileSync(join(dir, 'docker.pid'), 'utf8'));

const interruptions: Readonly<Record<string, Interruption>> = {
  async flap(victim) {
    for (let round = 0; round < 5; round++) {
      victim.cut();
      await sleep(4_000);
      victim.heal();
      await sleep(6_000);
    }
  },
  async 'hung-engine'(victim, named) {
    process.kill(enginePid(victim), 'SIGSTOP');
    await named('the container runtime is down').finally(() => process.kill(enginePid(victim), 'SIGCONT'));
  },
  async dns(victim, named) {
    const table =
      'table inet firewall { chain input { type filter hook input priority 0; udp dport { 53, 7053 } drop; }; }';
    await victim.ok(['nft', '-f', '-'], table);
    await named('cluster DNS is down');
    await victim.ok(['nft', 'delete table inet firewall']);
  },
  async 'engine-restart'(victim, named) {
    const pid = enginePid(victim);
    process.kill(pid, 'SIGTERM');
    await named('the container runtime is down');
    await sleep(15_000);
    await until(
      'Docker to exit',
      async () => (await victim.run(['test', '-d', `/proc/${pid}`])).code !== 0,
      patienceMs,
    );
    victim.spawn(['dockerd', '--config-file', join(victim.dir, 'daemon.json')], join(victim.dir, 'docker.log'));
  },
};

const chosen = process.argv.length > 2 ? process.argv.slice(2) : Object.keys(interruptions);
assert(
  chosen.every((name) => name in interruptions),
  `choose from ${Object.keys(interruptions).join(', ')}`,
);

const cluster = await startHostCluster({ lans: [0, 0, 0], inMemory: true });
const statusOf = async (peer: HostPeer): Promise<PeerStatus> =>
  JSON.parse(await peer.kubectl('get', '--raw', '/shoal/v1/status')) as PeerStatus;
const whenProblems = (peer: HostPeer, matches: (text: string) => boolean): Promise<unknown> =>
  until(
    'a status',
    async () => matches((await statusOf(peer)).problems.map(({ message }) => message).join('\n')) || sleep(500, false),
    patienceMs,
  );
const podNames = async (): Promise<string[]> =>
  (await cluster.readyPods('app', 6)).map(({ metadata }) => metadata.name);

const rows: string[][] = [];
const trial = {
  cluster,
  report: () => printTable('Short interruptions', ['interruption', 'named after (s)', 'replicas moved'], rows),
};

await runTrial(trial, async () => {
  const labels = { app: 'shop' },
    template = { metadata: { labels }, spec: { containers: [web] } };
  const spec = { replicas: 6, selector: { matchLabels: labels }, template };
  await cluster.peer(1).apply({ apiVersion: 'apps/v1', kind: 'Deployment', metadata: { name: 'shop' }, spec });
  for (const name of chosen) {
    const before = await podNames(),
      leads = (await statusOf(cluster.peer(1))).members.find(({ leader }) => leader)?.name;
    const [victim, witness] = cluster.peers.filter((peer) => peer.name !== leads);
    assert(victim !== undefined && witness !== undefined, 'a host is missing');
    const beganMs = Date.now();
    let namedAfter = '-';
    await interruptions[name]?.(victim, async (text) => {
      await whenProblems(witness, (problems) => problems.includes(`${victim.name} is not ready: ${text}`));
      namedAfter = ((Date.now() - beganMs) / 1000).toFixed(1);
    });
    await whenProblems(witness, (problems) => problems === '');
    const after = await podNames();
    rows.push([name, namedAfter, String(before.filter((pod) => !after.includes(pod)).length)]);
  }
  assert(
    rows.every((row) => row.at(-1) === '0'),
    'a replica moved',
  );
});
