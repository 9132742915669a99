// Checks of the pod network that depend on the cluster: its range, its broken paths, WireGuard, and the MTU.

import type { PeerStatus } from '../../../actors/member/status/status.ts';
import { podNetworkLimits } from '../../../cluster/limits/pod-network.ts';
import { messageOf } from '../../../cluster/error-message.ts';
import { isLoopback } from '../../../cluster/objects/values/ipv4.ts';
import {
  defaultNetworkConfig,
  networkConfigPath,
  parseNetworkConfig,
  usesWireguard,
} from '../../../cluster/objects/network/network-config.ts';
import type { NetworkBackend } from '../../../cluster/objects/network/network-config.ts';
import type { ConfigMap } from '../../../cluster/objects/types.ts';
import { openLocalClient } from '../../client/requests.ts';
import { deviceOf } from '../../host/interfaces.ts';
import { canEndSockets } from '../../network/connections/sockets.ts';
import { vxlanOverhead } from '../../network/podnetwork/topology.ts';
import { initialNetworkConfig } from '../../peer/network-settings.ts';
import type { Settings } from '../../peer/settings.ts';
import { runningPeer } from '../../host/pid.ts';
import { findingsOf } from './finding.ts';
import type { Finding } from './finding.ts';
import type { Host } from './host.ts';

/** A member's is its cluster's. A machine that is about to join can only assume the default. */
export async function podRangeOf(dir: string, settings: Settings, joins: boolean): Promise<string> {
  const isMember = settings.membership === 'member';
  const stored = await askPeer<ConfigMap>(dir, `${networkConfigPath}?resourceVersion=0`);
  const known =
    stored?.data?.['clusterCIDR'] ?? (isMember ? settings.podRange : undefined) ?? settings.network?.clusterCIDR;
  return known ?? (isMember || joins ? defaultNetworkConfig : initialNetworkConfig(dir, settings)).clusterCIDR;
}

/** What the probes of the running peer and the other nodes have found. They include packets of the pods' MTU. */
export async function checkPaths(dir: string): Promise<Finding[]> {
  const { ok, warn } = findingsOf('paths');
  const status = await askPeer<PeerStatus>(dir, '/shoal/v1/status');
  if (status?.probesPaths !== true) return [];
  const broken = status.problems
    .filter(({ reason }) => reason === 'BrokenPath')
    .flatMap(({ parts }) => parts ?? [])
    .map(({ cause, fix }) => warn(cause, fix));
  return broken.length > 0 ? broken : [ok("no node reports a broken path, or one too narrow for the pods' MTU")];
}

/** Without WireGuard, only the backends `auto` and `vxlan`, and a cluster on one LAN, work. */
export async function checkWireguard(host: Host, backend: NetworkBackend | undefined): Promise<Finding[]> {
  if (backend !== undefined && !usesWireguard(backend)) return [];
  const { ok, warn, fail } = findingsOf('wireguard'),
    report = backend === 'wireguard' ? fail : warn;
  const effect =
    backend === 'wireguard'
      ? 'its pods reach no other node'
      : 'its pods reach only nodes on its LAN, and none in most clouds';
  if ((await host.run('wg', '--version')) === null)
    return [report(`wg is missing, so ${effect}`, 'install the package wireguard-tools')];
  if (host.exists('/sys/module/wireguard') || (await host.run('modprobe', '--dry-run', 'wireguard')) !== null)
    return [ok("wg, and the kernel's module")];
  if ((await host.run('wireguard-go', '--version')) !== null)
    return [ok("wg, and wireguard-go in place of the kernel's module")];
  return [
    report(
      `the kernel has no WireGuard, so ${effect}`,
      'install the package wireguard-go, or a kernel with the module wireguard',
    ),
  ];
}

/** Checks that the kernel can destroy sockets, which is how clients learn at once that their server's pod is gone. */
export async function checkSockets(tryEnding: () => Promise<boolean> = canEndSockets): Promise<Finding> {
  const { ok, warn } = findingsOf('sockets');
  const effect = "a client that is waiting for a lost pod's answer is not told, until it sends again";
  try {
    if (await tryEnding()) return ok('the kernel can end connections to lost pods');
  } catch (error) {
    return warn(`can't end sockets (${messageOf(error)}), so ${effect}`, 'install the package iproute2, which has ss');
  }
  return warn(
    `the kernel can't end sockets, so ${effect}`,
    'use a kernel with CONFIG_INET_DIAG_DESTROY and the module tcp_diag, or give clients a timeout or TCP keepalive',
  );
}

/** The running cluster's, or else the flag's. */
export async function backendFor(dir: string, settings: Settings): Promise<NetworkBackend | undefined> {
  return (
    parseNetworkConfig(await askPeer<ConfigMap>(dir, `${networkConfigPath}?resourceVersion=0`))?.backend ??
    settings.network?.backend
  );
}

/** Measures the path to a member with `ping`. There is no finding if that is missing, or gets no answer at all. */
export async function checkPathMtu(host: Host, member: string, hostIP: string): Promise<Finding[]> {
  const link = isLoopback(hostIP)
    ? null
    : await host.run('ip', '-oneline', 'link', 'show', 'dev', deviceOf(hostIP) ?? '');
  const mtu = / mtu (\d+) /.exec(link ?? '')?.[1];
  if (mtu === undefined) return [];
  const linkMtu = Math.min(Number(mtu), podNetworkLimits.mtuMax);
  const { ok, warn } = findingsOf('mtu'),
    icmpHeaderBytes = 28;
  const passes = async (bytes: number): Promise<boolean> =>
    (await host.run(
      'ping',
      '-4',
      '-n',
      '-M',
      'do',
      '-c',
      '2',
      '-i',
      '0.2',
      '-W',
      '1',
      '-s',
      String(bytes - icmpHeaderBytes),
      '--',
      member,
    )) !== null;
  if (await passes(linkMtu)) return [ok(`packets of ${linkMtu} bytes reach ${member}`)];
  let low: number = podNetworkLimits.mtuMin + vxlanOverhead,
    high = linkMtu;
  if (!(await passes(low))) return [];
  while (high - low > 1) {
    const middle = Math.floor((low + high) / 2);
    if (await passes(middle)) low = middle;
    else high = middle;
  }
  return [
    warn(
      `the path to ${member} carries packets of ${low} bytes, and this machine's interface has an MTU of ${linkMtu}`,
      `if the backend is auto or vxlan, set \`mtu: "${low - vxlanOverhead}"\` or less in the ConfigMap kube-system/shoal-network`,
    ),
  ];
}

/** The local peer's answer to a GET. Null unless the peer in `dir` runs and answers. */
export async function askPeer<Answer>(dir: string, path: string): Promise<Answer | null> {
  try {
    return runningPeer(dir) === null ? null : await openLocalClient(dir).json<Answer>('GET', path);
  } catch {
    return null;
  }
}
