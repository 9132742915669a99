// Delay and loss on the hosts' links, by vde's wirefilter, which needs no kernel module. It lasts until the hosts close.

import { join } from 'node:path';
import { until } from '../../e2e/cluster.ts';
import type { HostCluster } from '../../e2e/host-cluster.ts';

/** Figures are for the path between two hosts, which crosses two links. The loss is in each direction. */
export async function slowLinks(
  { router, peers }: Pick<HostCluster, 'router' | 'peers'>,
  roundTripMs: number,
  lossPercent: number,
): Promise<void> {
  const ip = (...commands: readonly string[]): Promise<string> =>
    router.ok(['ip', '-batch', '-'], `${commands.join('\n')}\n`);
  for (const { name, ip: address } of peers) {
    const [near, far, bridge] = [`a-${name}`, `b-${name}`, `br-${name}`],
      socket = join(router.dir, name),
      log = `${socket}.log`;
    await ip(
      `tuntap add ${near} mode tap`,
      `tuntap add ${far} mode tap`,
      `link add ${bridge} up type bridge`,
      `link set ${near} master ${bridge} up`,
      `link set ${far} master lan${address.split('.')[2]} up`,
    );
    const hasCarrier = async (tap: string): Promise<boolean> =>
      (await router.ok(['ip', 'link', 'show', tap])).includes('LOWER_UP');
    router.spawn(['vde_switch', '--daemon', '--hub', '--tap', near, '--sock', socket], log);
    await until('vde_switch (Debian: vde-switch)', () => hasCarrier(near), 20_000);
    const filter = 'sleep infinity | wirefilter -v "$0" -d "$1" -l "$2"';
    router.spawn(['sh', '-c', filter, `${socket}:tap://${far}`, String(roundTripMs / 4), String(lossPercent / 2)], log);
    await until('wirefilter (Debian: vde-wirefilter)', () => hasCarrier(far), 20_000);
    await ip(`link set ${name} master ${bridge}`);
  }
}
