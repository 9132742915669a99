// The flags of `shoal add` that describe the whole cluster's network. A running cluster ignores a peer's own values,
// so each is either written to the cluster's settings or refused.

import { networkConfigPath, parseNetworkConfig } from '../../../cluster/objects/network/network-config.ts';
import type { NetworkConfig } from '../../../cluster/objects/network/network-config.ts';
import type { ConfigMap } from '../../../cluster/objects/types.ts';
import { nullIfMissing } from '../../../sdk/client.ts';
import { clause, statusOf, waitFor } from './site.ts';
import type { ChoreContext } from './site.ts';
import type { Step } from './steps.ts';

export const networkFlags: Readonly<Record<keyof NetworkSettings, string>> = {
  virtualIP: '--virtual-ip',
  loadBalancerRange: '--load-balancer-range',
  clusterCIDR: '--cluster-cidr',
  backend: '--pod-network',
  mtu: '--pod-mtu',
  loadBalancer: '--load-balancer',
};

export type NetworkSettings = Partial<
  Record<'virtualIP' | 'loadBalancerRange' | 'clusterCIDR' | 'backend' | 'mtu' | 'loadBalancer', string>
>;

const keys = Object.keys(networkFlags) as (keyof NetworkSettings)[];
const addressNames: NetworkSettings = { virtualIP: 'the virtual IP', loadBalancerRange: 'the load balancer range' };

/** The arguments have the form `--flag=value`. */
export const networkSettingsIn = (peerArguments: readonly string[]): NetworkSettings =>
  Object.fromEntries(
    peerArguments.flatMap((argument) => {
      const key = keys.find((each) => argument.startsWith(`${networkFlags[each]}=`));
      return key === undefined ? [] : [[key, argument.slice(argument.indexOf('=') + 1).trim()]];
    }),
  );

/**
 * Removes the flags that set cluster-wide addresses from a joining peer's arguments. The cluster's configuration gets
 * those addresses only after the join, so the peer would warn that its flags differ from it.
 */
export const withoutAddressFlags = (peerArguments: readonly string[]): string[] =>
  peerArguments.filter((argument) => !Object.keys(networkSettingsIn([argument])).some((key) => key in addressNames));

export const differingKeys = (wanted: NetworkSettings, known: Partial<NetworkConfig>): (keyof NetworkSettings)[] =>
  keys.filter((key) => wanted[key] !== undefined && wanted[key] !== (known[key] ?? ''));

export async function changeNetwork(
  site: ChoreContext,
  wanted: NetworkSettings,
  mayReplace: boolean | undefined,
): Promise<Step[]> {
  if (Object.keys(wanted).length === 0) return [];
  const stored = await site.api
    .request<ConfigMap>('GET', `${networkConfigPath}?resourceVersion=0`)
    .catch(nullIfMissing);
  const known: Partial<NetworkConfig> = parseNetworkConfig(stored) ?? {};
  const changed = differingKeys(wanted, known);
  const fixed = changed.find((key) => addressNames[key] === undefined);
  if (fixed !== undefined) {
    throw new Error(
      `nothing was changed: ${networkFlags[fixed]} sets up a new cluster, and this one's ${fixed} is ${known[fixed] ?? 'not set'}. ` +
        'Leave the flag out, or first run `kubectl -n kube-system edit configmap shoal-network`.',
    );
  }
  const write = (values: NetworkSettings, query = ''): Promise<unknown> => {
    const data = Object.fromEntries(changed.map((key) => [key, values[key] || null]));
    return site.api.request('PATCH', networkConfigPath + query, { data }, 'application/merge-patch+json');
  };
  if (changed.length > 0 && (await statusOf(site)).quorum) await write(wanted, '?dryRun=All');
  const replaced = changed.filter((key) => known[key] !== undefined);
  const consent = {
    flag: '--change-address',
    isGiven: mayReplace,
    action: `stop answering at ${replaced.map((key) => known[key]).join(' and ')}`,
    need: replaced.map((key) => `${addressNames[key]} is ${known[key]}`).join(', and '),
  };
  const lines = changed.map((key) =>
    wanted[key] === ''
      ? `remove ${addressNames[key]} ${known[key]}`
      : `set ${addressNames[key]} to ${wanted[key]}${known[key] === undefined ? '' : `, in place of ${known[key]}`}`,
  );
  // The last check counts a domain as served if the nodes answer for it, wherever its visitors are sent.
  const warnings = replaced.includes('virtualIP')
    ? [
        `warning: visitors get no answer at ${known.virtualIP}; change the DNS records and port forwards that lead there`,
      ]
    : [];
  async function run(): Promise<void> {
    if (changed.length > 0) await write(wanted);
    const { virtualIP } = wanted;
    if (!virtualIP) return;
    const obstacle = await awaitHolder(site, virtualIP, replaced.includes('virtualIP'));
    if (obstacle === null) return site.print([`The cluster answers at ${virtualIP}.`, ...warnings].join('\n'));
    if (changed.length > 0) await write(known);
    throw new Error(`${clause(obstacle)}. The cluster's addresses are as they were.`);
  }
  return [{ lines: [...lines, ...warnings], consent: replaced.length > 0 ? consent : undefined, run }];
}

/** Resolves with null, or with why no node holds it. If it replaces an address, the site is down meanwhile. */
async function awaitHolder(site: ChoreContext, address: string, isUrgent: boolean): Promise<string | null> {
  let obstacle: string | null = null;
  async function look(): Promise<string | null> {
    const { floatingIPs = [], problems } = await statusOf(site);
    const { holder = null, phase } = floatingIPs.find(({ ip }) => ip === address) ?? {};
    const cause = problems.find(({ subject }) => subject === `address/${address}`)?.message;
    obstacle = holder === null ? `no node holds ${address}${cause === undefined ? '' : `. ${cause}`}` : null;
    return isUrgent && phase === 'refused' ? null : obstacle;
  }
  await waitFor(site, look, site.timing.settleMs * 6);
  return obstacle;
}
