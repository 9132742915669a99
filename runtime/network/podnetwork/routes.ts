// Routes to the pods of other nodes: through the node itself on the same LAN, and through VXLAN elsewhere.
// A node's end of the tunnel has the network address of its subnet, such as 10.244.3.0.

import { formatAddress, formatSubnet } from '../../../cluster/objects/ipv4.ts';
import { run, runBatch } from '../../host/command.ts';
import { readRoutes } from './host.ts';
import type { HostLink } from './host.ts';
import { macOf, vxlanPort } from './names.ts';
import type { KernelNames } from './names.ts';
import type { Remote, Topology } from './topology.ts';

/** Differs from flannel's 1, so that both can share the UDP port. */
const vxlanId = 83;

export async function ensureRoutes(names: KernelNames, remotes: readonly Remote[]): Promise<void> {
  const present = new Set(readRoutes().filter(({ metric }) => metric === names.metric)
    .map(({ to, via, device }) => `${formatSubnet(to)} via ${via} dev ${device}`));
  const wanted = new Set(remotes.map(({ address, subnet, device, nextHop = address }) => {
    const via = device === null ? formatAddress(subnet.base) : nextHop;
    return `${formatSubnet(subnet)} via ${via} dev ${device ?? names.tunnel}`;
  }));
  await runBatch('ip', [
    ...missingFrom(wanted, present).map((route) => `route delete ${route} metric ${names.metric}`),
    ...missingFrom(present, wanted).map((route) => `route replace ${route} metric ${names.metric} onlink`),
  ]);
}

/** The tunnel exists only while some node needs it. */
export async function ensureTunnel(name: string, topology: Topology, links: readonly HostLink[]): Promise<void> {
  const { subnet, source, mtu } = topology;
  const remotes = topology.remotes.filter(({ device }) => device === null);
  const found = links.find((link) => link.name === name);
  const removal = found === undefined ? [] : [`link delete ${name}`];
  if (subnet === null || remotes.length === 0) return runBatch('ip', removal);
  const ip = formatAddress(subnet.base), alias = `from-${source ?? 'any'}`;
  if (found?.up !== true || found.alias !== alias || found.mtu !== mtu || !found.addresses.includes(ip)) {
    const local = source === null ? '' : `local ${source}`;
    await runBatch('ip', removal);
    await runBatch('ip', [
      `link add ${name} address ${macOf(ip)} type vxlan id ${vxlanId} dstport ${vxlanPort} nolearning ${local}`,
      `address add ${ip}/32 dev ${name}`,
      `link set ${name} mtu ${mtu} alias ${alias} up`,
    ]);
  }
  const ends = remotes.map((remote) => ({ end: formatAddress(remote.subnet.base), address: remote.address }));
  await ensureEntries('bridge', 'fdb', name, ends.map(({ end, address }) => `${macOf(end)} dst ${address}`));
  await ensureEntries('ip', 'neighbour', name, ends.map(({ end }) => `${end} lladdr ${macOf(end)}`));
}

/** Makes `entries` the permanent entries of the device's forwarding or neighbour table. */
async function ensureEntries(
  program: 'ip' | 'bridge', table: string, device: string, entries: readonly string[],
): Promise<void> {
  const listing = await run(program, [table, 'show', 'dev', device]);
  const present = new Set(listing.match(/^\S+ (dst|lladdr) \S+(?=.* permanent)/gim));
  const wanted = new Set(entries);
  await runBatch(program, [
    ...missingFrom(wanted, present).map((entry) => `${table} delete ${entry} dev ${device}`),
    ...missingFrom(present, wanted).map((entry) => `${table} replace ${entry} dev ${device}`),
  ]);
}

function missingFrom(set: ReadonlySet<string>, items: ReadonlySet<string>): readonly string[] {
  return [...items].filter((item) => !set.has(item));
}
