// Reads the host's routes and network interfaces.

import { existsSync, readFileSync } from 'node:fs';
import { readFile } from 'node:fs/promises';
import { endianness } from 'node:os';
import { formatAddress, subnetAround } from '../../../cluster/objects/values/ipv4.ts';
import type { Subnet } from '../../../cluster/objects/values/ipv4.ts';
import { run } from '../../host/command.ts';
import { floatingAmong, labelledAddresses } from '../../host/interfaces.ts';
import { bridgePrefix, routeMetrics } from './names.ts';

export interface HostRoute {
  readonly to: Subnet;
  readonly device: string;
  /** Null for a directly connected network. */
  readonly via: string | null;
  readonly metric: number;
}

export interface HostLink {
  readonly name: string;
  readonly mtu: number;
  readonly up: boolean;
  readonly ethernet: boolean;
  readonly master: string | undefined;
  readonly alias: string | undefined;
  readonly addresses: readonly string[];
  /** Of a bridge, by their names in `ip link`. */
  readonly options?: Readonly<Record<string, unknown>> | undefined;
}

const routeTable = '/proc/net/route';

/** The main IPv4 routing table. Needs no privileges, and is empty on systems other than Linux. */
export function readRoutes(): readonly HostRoute[] {
  return existsSync(routeTable) ? parseRoutes(readFileSync(routeTable, 'utf8')) : [];
}

/** With a route for each of thousands of nodes, the kernel takes too long to list them on the main thread. */
export async function readRoutesInBackground(): Promise<readonly HostRoute[]> {
  return parseRoutes(await readFile(routeTable, 'utf8'));
}

/** Ignores their order. */
export function sameRoutes(a: readonly HostRoute[], b: readonly HostRoute[]): boolean {
  const describe = ({ to, device, via, metric }: HostRoute): string =>
    `${to.base}/${to.prefix} ${device} ${via} ${metric}`;
  const known = new Set(a.map(describe));
  return a.length === b.length && b.every((route) => known.has(describe(route)));
}

function parseRoutes(table: string): readonly HostRoute[] {
  const number = (hex = ''): number => Buffer.from(hex, 'hex')[`readUInt32${endianness()}`]();
  return table
    .trim()
    .split('\n')
    .slice(1)
    .map((line) => {
      const [device = '', destination, gateway, , , , metric, mask] = line.split(/\s+/);
      return {
        to: subnetAround(number(destination), Math.clz32(~number(mask))),
        device,
        via: number(gateway) === 0 ? null : formatAddress(number(gateway)),
        metric: Number(metric),
      };
    });
}

/** Whether the route was added by something other than a Shoal peer. */
export function isForeignRoute({ device, metric }: HostRoute): boolean {
  const { first, count } = routeMetrics;
  return !device.startsWith(bridgePrefix) && (metric < first - count || metric >= first + 2 * count);
}

/** Without the floating addresses that it holds. */
export function hostAddresses(): ReadonlySet<string> {
  return new Set(labelledAddresses().flatMap(({ address, isFloating }) => (isFloating ? [] : [address])));
}

interface ListedLink {
  readonly ifname: string;
  readonly mtu: number;
  readonly flags: readonly string[];
  readonly master?: string;
  readonly ifalias?: string;
  readonly link_type?: string;
  readonly linkinfo?: { readonly info_data?: Readonly<Record<string, unknown>> };
  readonly addr_info?: readonly {
    readonly family: string;
    readonly local: string;
    readonly prefixlen: number;
    readonly label?: string;
  }[];
}

export async function readLinks(): Promise<readonly HostLink[]> {
  const listed = JSON.parse(await run('ip', ['-json', '-details', 'address', 'show'])) as readonly ListedLink[];
  const isFloating = floatingAmong(
    listed.flatMap(({ addr_info: addresses = [] }) =>
      addresses.map(({ local, label = '' }) => ({ address: local, label })),
    ),
  );
  return listed.map(
    ({ ifname, mtu, flags, master, ifalias, link_type: type, linkinfo, addr_info: addresses = [] }) => ({
      name: ifname,
      mtu,
      up: flags.includes('UP'),
      ethernet: type === 'ether',
      master,
      alias: ifalias,
      options: linkinfo?.info_data,
      addresses: addresses
        .filter(
          ({ family, local, prefixlen, label = '' }) =>
            family === 'inet' && !isFloating({ address: local, label }, prefixlen === 32),
        )
        .map(({ local }) => local),
    }),
  );
}
