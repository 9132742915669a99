// One TCP stream between pods on two hosts, beside the same stream over plain veth pairs and static routes, with no
// bridge, firewall or connection tracking on the hosts. Needs root, Docker and iperf3.

import { once } from 'node:events';
import type { Readable } from 'node:stream';
import { busybox } from '../../test/docker.ts';
import { startHostCluster } from '../../test/e2e/host-cluster.ts';
import type { HostCluster, HostPeer } from '../../test/e2e/host-cluster.ts';
import { startHosts } from '../../test/e2e/hosts.ts';
import type { Host } from '../../test/e2e/hosts.ts';
import type { Pair } from './report.ts';

/** `pid` is a process in the network namespace that has `ip`. */
export interface End {
  readonly host: Host;
  readonly pid: number;
  readonly ip: string;
}

const seconds = 2;

export async function* compareThroughput(rounds = 15): AsyncGenerator<Pair> {
  const cluster = await startHostCluster({ lans: [0, 0] });
  const plain = await startHosts({ lans: [0, 0], docker: false });
  try {
    const [first, second] = plain.all as [Host, Host];
    const pods = await Promise.all([podOn(cluster, cluster.peer(1)), podOn(cluster, cluster.peer(2))]);
    const veths = await Promise.all([vethOn(first, 1, second), vethOn(second, 2, first)]);
    for (let round = 0; round < rounds; round += 1) {
      yield {
        row: 'Gbit/s between hosts, beside plain veth',
        shoal: await gigabits(...pods),
        other: await gigabits(...veths),
      };
    }
  } finally {
    await Promise.all([cluster.close(), plain.close()]);
  }
}

export async function podOn(cluster: HostCluster, host: HostPeer): Promise<End> {
  const { name, docker } = host;
  const spec = { nodeName: name, containers: [{ name: 'main', image: busybox, command: ['sleep', '3600'] }] };
  await host.apply({ apiVersion: 'v1', kind: 'Pod', metadata: { name, labels: { name } }, spec });
  const [pod] = await cluster.readyPods(`name=${name}`, 1),
    [container] = await docker.listContainers();
  const { State } = await docker.getContainer(container?.Id ?? '').inspect();
  return { host, pid: State.Pid, ip: pod?.status?.podIP ?? '' };
}

export async function vethOn(host: Host, subnet: number, neighbour: Host): Promise<End> {
  // The namespace lives until its process sees the end of its input, which is when this one exits.
  const holder = host.spawn(['unshare', '--net', 'sh', '-c', 'echo ready; exec cat >/dev/null 2>&1']);
  await once(holder.stdout as Readable, 'data');
  holder.unref();
  const gateway = `10.244.${subnet}.1`,
    end = { host, pid: holder.pid ?? 0, ip: `10.244.${subnet}.2` };
  await host.ok(['tee', '/proc/sys/net/ipv4/ip_forward'], '1');
  await host.ok(
    ['ip', '-batch', '-'],
    [
      `link add pod up type veth peer name eth0 netns ${end.pid}`,
      `address add ${gateway}/24 dev pod`,
      `route add 10.244.0.0/16 via ${neighbour.ip}`,
      '',
    ].join('\n'),
  );
  await host.ok(
    inside(end, 'ip', '-batch', '-'),
    `address add ${end.ip}/24 dev eth0\nlink set eth0 up\nroute add default via ${gateway}\n`,
  );
  return end;
}

const inside = ({ pid }: End, ...command: readonly string[]): string[] => [
  'nsenter',
  '--net',
  `--target=${pid}`,
  ...command,
];

export async function gigabits(from: End, to: End): Promise<number> {
  await to.host.ok(['iperf3', '--version']);
  const server = to.host.spawn(inside(to, 'iperf3', '--server', '--one-off', '--forceflush'));
  try {
    await once(server.stdout as Readable, 'data');
    const report = await from.host.ok(inside(from, 'iperf3', '--client', to.ip, '--time', String(seconds), '--json'));
    return (
      (JSON.parse(report) as { end: { sum_received: { bits_per_second: number } } }).end.sum_received.bits_per_second /
      1e9
    );
  } finally {
    server.kill();
  }
}
