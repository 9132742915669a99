// Routes to the pods of other nodes: through the node itself on the same LAN, and through VXLAN elsewhere.
// A node's end of the tunnel has the network address of its subnet, such as 10.244.3.0.

import { formatAddress, formatSubnet } from '../../../cluster/objects/values/ipv4.ts';
import { run, runBatch } from '../../host/command.ts';
import { readRoutes } from './host.ts';
import type { HostLink, HostRoute } from './host.ts';
import { macOf, vxlanPort } from './names.ts';
import type { KernelNames } from './names.ts';
import type { Remote, Topology } from './topology.ts';

/** Differs from flannel's 1, so that both can share the UDP port. */
const vxlanId = 83;

/** `known` are the host's routes. Returns them as they are afterwards. */
export async function ensureRoutes(
  names: KernelNames,
  remotes: readonly Remote[],
  known: readonly HostRoute[] = readRoutes(),
): Promise<readonly HostRoute[]> {
  const { metric } = names;
  const routes = remotes.map(({ address, subnet, device, nextHop = address }): HostRoute => ({
    to: subnet,
    device: device ?? names.tunnel,
    via: device === null ? formatAddress(subnet.base) : nextHop,
    metric,
  }));
  const describe = ({ to, via, device }: HostRoute): string => `${formatSubnet(to)} via ${via} dev ${device}`;
  const present = new Set(known.filter((route) => route.metric === metric).map(describe)),
    wanted = new Set(routes.map(describe));
  await runBatch('ip', [
    ...missingFrom(wanted, present).map((route) => `route delete ${route} metric ${metric}`),
    ...missingFrom(present, wanted).map((route) => `route replace ${route} metric ${metric} onlink`),
  ]);
  return [...known.filter((route) => route.metric !== metric), ...routes];
}

/**
 * The tunnel exists only while some node needs it. If it was last set up for the nodes `before`, only the difference
 * is written, and its tables aren't listed. Returns whether a tunnel was removed, and with it the routes through it.
 */
export async function ensureTunnel(
  name: string,
  topology: Topology,
  links: readonly HostLink[],
  before?: readonly Remote[],
): Promise<boolean> {
  const { subnet, source, mtu } = topology;
  const remotes = topology.remotes.filter(({ device }) => device === null);
  const found = links.find((link) => link.name === name);
  const removal = found === undefined ? [] : [`link delete ${name}`];
  if (subnet === null || remotes.length === 0) return runBatch('ip', removal).then(() => found !== undefined);
  const ip = formatAddress(subnet.base),
    alias = `from-${source ?? 'any'}`;
  const isNew = found?.up !== true || found.alias !== alias || found.mtu !== mtu || !found.addresses.includes(ip);
  const known = isNew ? [] : before?.filter(({ device }) => device === null);
  if (isNew) {
    const local = source === null ? '' : `local ${source}`;
    await runBatch('ip', removal);
    await runBatch('ip', [
      `link add ${name} address ${macOf(ip)} type vxlan id ${vxlanId} dstport ${vxlanPort} nolearning ${local}`,
      `address add ${ip}/32 dev ${name}`,
      `link set ${name} mtu ${mtu} alias ${alias} up`,
    ]);
  }
  const endOf = (remote: Remote): string => formatAddress(remote.subnet.base);
  const forwarding = (remote: Remote): string => `${macOf(endOf(remote))} dst ${remote.address}`;
  const neighbour = (remote: Remote): string => `${endOf(remote)} lladdr ${macOf(endOf(remote))}`;
  await ensureEntries('bridge', 'fdb', name, remotes.map(forwarding), known?.map(forwarding));
  await ensureEntries('ip', 'neighbour', name, remotes.map(neighbour), known?.map(neighbour));
  return isNew && found !== undefined;
}

/** Makes `entries` the permanent entries of the device's forwarding or neighbour table. */
async function ensureEntries(
  program: 'ip' | 'bridge',
  table: string,
  device: string,
  entries: readonly string[],
  known?: readonly string[],
): Promise<void> {
  const present = new Set(
    known ?? (await run(program, [table, 'show', 'dev', device])).match(/^\S+ (dst|lladdr) \S+(?=.* permanent)/gim),
  );
  const wanted = new Set(entries);
  await runBatch(program, [
    ...missingFrom(wanted, present).map((entry) => `${table} delete ${entry} dev ${device}`),
    ...missingFrom(present, wanted).map((entry) => `${table} replace ${entry} dev ${device}`),
  ]);
}

function missingFrom(set: ReadonlySet<string>, items: ReadonlySet<string>): readonly string[] {
  return [...items].filter((item) => !set.has(item));
}
