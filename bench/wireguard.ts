// One TCP stream between pods on two hosts with `--pod-network wireguard`, beside the same stream over a WireGuard
// tunnel that is set up by hand: between two bare hosts, and between namespaces that plain veth pairs attach to them.
// The three take turns. Needs root, Docker, iperf3 and WireGuard's tools.

import { writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { until } from '../test/e2e/cluster.ts';
import { patienceMs, startHostCluster } from '../test/e2e/host-cluster.ts';
import { startHosts } from '../test/e2e/hosts.ts';
import type { Host } from '../test/e2e/hosts.ts';
import { median, printTable, ratio, sizeFrom, spread } from './figures.ts';
import { gigabits, podOn, vethOn } from './kubernetes/throughput.ts';
import type { End } from './kubernetes/throughput.ts';

export async function benchWireguard(): Promise<void> {
  const cluster = await startHostCluster({ lans: [0, 0], inMemory: true, flags: ['--pod-network', 'wireguard'] });
  const bare = await startHosts({ lans: [0, 0], docker: false });
  try {
    const pods = await Promise.all([podOn(cluster, cluster.peer(1)), podOn(cluster, cluster.peer(2))]);
    const ends = await plainTunnel(bare.all as [Host, Host]);
    const [near, far] = ends,
      through = ({ host, ip }: End): Host => ({ ...host, ip });
    const veths = await Promise.all([vethOn(near.host, 1, through(far)), vethOn(far.host, 2, through(near))]);
    const ping = ['nsenter', '--net', `--target=${pods[0].pid}`, 'busybox', 'ping', '-c', '1', '-W', '1', pods[1].ip];
    await until('the tunnel between the pods', async () => (await pods[0].host.run(ping)).code === 0, patienceMs);
    const shoal: number[] = [],
      plain: number[] = [],
      forwarded: number[] = [];
    for (let round = sizeFrom('ROUNDS', 9); round > 0; round -= 1) {
      shoal.push(await gigabits(...pods));
      plain.push(await gigabits(...ends));
      forwarded.push(await gigabits(...veths));
    }
    const show = (value: number): string => value.toFixed(3);
    printTable(
      'wireguard: one TCP stream',
      ['', 'Gbit/s', 'pods reach'],
      [
        ['between pods', spread(shoal, show), ''],
        ['between hosts, plain tunnel', spread(plain, show), ratio(median(shoal), median(plain))],
        ['between namespaces, plain tunnel', spread(forwarded, show), ratio(median(shoal), median(forwarded))],
      ],
    );
  } finally {
    await Promise.all([cluster.close(), bare.close()]);
  }
}

/** With the same implementation and MTU as the cluster's. */
async function plainTunnel(hosts: readonly [Host, Host]): Promise<[End, End]> {
  const privateKeys = await Promise.all(hosts.map((host) => host.ok(['wg', 'genkey'])));
  async function setUp(at: 0 | 1): Promise<End> {
    const host = hosts[at],
      other = hosts[at === 0 ? 1 : 0],
      device = `plain${process.pid}-${at}`,
      keyFile = join(host.dir, 'key');
    writeFileSync(keyFile, privateKeys[at] ?? '', { mode: 0o600 });
    await host.ok(['sh', '-c', 'ip link add "$0" type wireguard || setsid wireguard-go "$0"', device]);
    await host.ok([
      'wg',
      'set',
      device,
      'private-key',
      keyFile,
      'listen-port',
      '51820',
      'peer',
      await host.ok(['wg', 'pubkey'], privateKeys[1 - at]),
      'endpoint',
      `${other.ip}:51820`,
      'allowed-ips',
      '10.0.0.0/8',
    ]);
    const ip = `10.99.0.${at + 1}`;
    await host.ok(['ip', '-batch', '-'], `address add ${ip}/24 dev ${device}\nlink set ${device} mtu 1440 up\n`);
    // It marks the host's namespace, and ends with it.
    return { host, ip, pid: host.spawn(['sleep', 'infinity'], join(host.dir, 'log')).pid ?? 0 };
  }
  return Promise.all([setUp(0), setUp(1)]);
}
