// Routes beyond the plain ones: through WireGuard, with a lower MTU, or to nowhere. A rule leads to the table that
// holds those for pods' packets to nodes.

import { run, runBatch } from '../../host/command.ts';
import type { HostRoute } from './host.ts';
import { tunnelMark } from './names.ts';
import type { KernelNames } from './names.ts';

export interface OverlayRoute {
  readonly type: 'unicast' | 'blackhole' | 'local';
  readonly to: string;
  /** `pods` is this peer's own table, for the packets that pods send to nodes' addresses. */
  readonly table: 'main' | 'local' | 'pods';
  readonly device?: string;
  readonly via?: string;
  readonly source?: string;
  readonly mtu?: number;
}

interface ListedRoute {
  readonly type?: string;
  readonly dst: string;
  readonly table?: string;
  readonly dev?: string;
  readonly gateway?: string;
  readonly prefsrc?: string;
  readonly metric?: number;
  readonly metrics?: readonly { readonly mtu?: number }[];
}

/** Just before the main table. */
const rulePriority = 32_700;

/** Adds before it deletes, so that a destination that changes its way is never without a route. */
export async function ensureOverlayRoutes(names: KernelNames, routes: readonly OverlayRoute[]): Promise<void> {
  const podsTable = String(names.metric);
  const listed = JSON.parse(
    await run('ip', ['-4', '-json', 'route', 'show', 'table', 'all']),
  ) as readonly ListedRoute[];
  const present = new Map(
    listed.filter(({ metric }) => metric === names.overlayMetric || metric === names.blackholeMetric).map(spell),
  );
  const wanted = new Map(
    routes.map(({ type, to, table, device, via, source, mtu }) =>
      spell({
        type,
        dst: to,
        table: table === 'pods' ? podsTable : table,
        metric: type === 'blackhole' ? names.blackholeMetric : names.overlayMetric,
        ...(device && { dev: device }),
        ...(via && { gateway: via }),
        ...(source && { prefsrc: source }),
        ...(mtu && { metrics: [{ mtu }] }),
      }),
    ),
  );
  const rule = `fwmark ${tunnelMark}/${tunnelMark} lookup ${podsTable}`;
  const hasRule = (await run('ip', ['-4', 'rule', 'show'])).includes(rule),
    needsRule = routes.some(({ table }) => table === 'pods');
  await runBatch('ip', [
    ...[...wanted].filter(([key, hop]) => present.get(key) !== hop).map(([key, hop]) => `route replace ${key}${hop}`),
    ...(hasRule === needsRule ? [] : [`rule ${needsRule ? 'add' : 'delete'} ${rule} priority ${rulePriority}`]),
    ...[...present.keys()].filter((key) => !wanted.has(key)).map((key) => `route delete ${key}`),
  ]);
}

/** By the main table alone. The other tables have none unless it does. */
export function hasOverlayRoutes(
  { overlayMetric, blackholeMetric }: KernelNames,
  routes: readonly HostRoute[],
): boolean {
  return routes.some(({ metric }) => metric === overlayMetric || metric === blackholeMetric);
}

/** What identifies a route, and where it leads, as arguments of `ip route`. */
function spell({
  type = 'unicast',
  dst,
  table = 'main',
  dev,
  gateway,
  prefsrc,
  metric,
  metrics,
}: ListedRoute): readonly [string, string] {
  const mtu = metrics?.[0]?.mtu;
  const hop = [
    dev && ` dev ${dev}`,
    gateway && ` via ${gateway} onlink`,
    prefsrc && ` src ${prefsrc}`,
    mtu && ` mtu ${mtu}`,
  ];
  return [`${type} ${dst.includes('/') ? dst : `${dst}/32`} table ${table} metric ${metric}`, hop.join('')];
}
