// Shoal's CNI plugin, through which containerd connects a sandbox to the pod network.
//
// The peer picks the address and loads the pod's rules, and then leaves the link's settings in a file named after the
// pod. The plugin is therefore the same for all peers that share a containerd.

import { existsSync, mkdirSync, readdirSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { dirname, join } from 'node:path';
import { defectText } from '../../host/defect.ts';
import type { Defect } from '../../host/defect.ts';
import { firstAddress } from '../../../cluster/objects/values/ipv4.ts';
import { podIpv6Script, vethName } from '../../network/podnetwork/bridge.ts';
import { replaceFile } from '../../host/replace-file.ts';
import type { Bridge } from '../../network/podnetwork/bridge.ts';
import type { Lease } from '../../network/podnetwork/leases.ts';
import { macOf } from '../../network/podnetwork/names.ts';
import { settles } from './client.ts';
import type { CriClient } from './client.ts';
import { readDaemonConfig } from './daemon-config.ts';
import type { DaemonConfig } from './daemon-config.ts';
import { resolverRoute, resolverRules } from '../../network/podnetwork/docker-resolver.ts';

const name = 'shoal';
/** containerd uses the first file in alphabetical order. */
const configFile = '00-shoal.conflist';
const requestDir = '/run/shoal-cni';

/** DEL has nothing to do, because the kernel removes a veth pair together with its namespace. */
const plugin = `#!/bin/sh
# Installed by Shoal. Connects a pod's network namespace to its node's bridge.
[ "$CNI_COMMAND" != VERSION ] || echo '{"cniVersion":"0.4.0","supportedVersions":["0.4.0"]}'
[ "$CNI_COMMAND" = ADD ] || exit 0
set -e
PATH=$PATH:/usr/sbin:/sbin:/usr/bin:/bin
uid=\${CNI_ARGS##*K8S_POD_UID=}
request=${requestDir}/\${uid%%;*}
[ -f "$request" ] || { echo 'this network is only for the pods of Shoal' >&2; exit 1; }
read -r bridge veth mtu mac address gateway <"$request"
result() {
  printf '{"cniVersion":"0.4.0","interfaces":[{"name":"%s","sandbox":"%s"},' "$CNI_IFNAME" "$CNI_NETNS"
  # Chained plugins look here for the host's end of the link.
  printf '{"name":"%s"}],' "$veth"
  printf '"ips":[{"version":"4","interface":0,"address":"%s","gateway":"%s"}]}' "$address" "$gateway"
}
# containerd insists on an address, also for a pod that gets no link.
[ "$bridge" != - ] || { result; exit; }
create() {
  ip -batch - <<END
link add $veth mtu $mtu master $bridge type veth peer name $CNI_IFNAME address $mac mtu $mtu netns $CNI_NETNS
link set $veth type bridge_slave hairpin on
link set $veth alias $bridge/cni up
END
}
# The namespace of a dead sandbox may still hold this address's link.
create 2>/dev/null || { ip link delete "$veth" 2>/dev/null || true; create; }
nsenter --net="$CNI_NETNS" ip -batch - <<END
address add $address broadcast + dev $CNI_IFNAME
link set $CNI_IFNAME up
route add default via $gateway
END
[ ! -f "$request.ipv6" ] || nsenter --net="$CNI_NETNS" sh -e "$request.ipv6"
if [ -f "$request.resolver" ]; then
  printf '%s\\n' 'link set lo up' "${resolverRoute('${address%/*}')}" | nsenter --net="$CNI_NETNS" ip -batch -
  echo "${resolverRules('$gateway')}" | nsenter --net="$CNI_NETNS" nft -f -
fi
result
`;

const network = `${JSON.stringify({ cniVersion: '0.4.0', name, plugins: [{ type: name }] }, null, 2)}\n`;

const pluginPath = ({ cniBinDirs: [dir = ''] }: DaemonConfig): string => join(dir, name);

export const cniProblems = (config: DaemonConfig): string[] => cniDefects(config).map(defectText);

export function cniDefects({ cniBinDirs, cniConfDir, needsLoopbackPlugin }: DaemonConfig): Defect[] {
  const defects = [];
  if (needsLoopbackPlugin && !cniBinDirs.some((dir) => existsSync(join(dir, 'loopback')))) {
    defects.push({
      problem: `containerd needs the CNI plugin "loopback" in ${cniBinDirs.join(' or ')}`,
      fix:
        'install the package containernetworking-plugins, ' +
        'and link the plugin there if it is in /usr/lib/cni or /usr/libexec/cni',
    });
  }
  const files = existsSync(cniConfDir) ? readdirSync(cniConfDir) : [];
  const earlier = files.find((file) => /\.(conf|conflist|json)$/.test(file) && file < configFile);
  if (earlier !== undefined) {
    defects.push({
      problem: `containerd would use ${join(cniConfDir, earlier)} instead of Shoal's pod network`,
      fix: 'move that file away',
    });
  }
  return defects;
}

/** Installs the plugin and its network if they are missing, and waits until containerd uses them. */
export async function ensureCni(cri: CriClient, config: DaemonConfig): Promise<void> {
  const [problem] = cniProblems(config);
  if (problem !== undefined) throw new Error(problem);
  const configPath = join(config.cniConfDir, configFile);
  install(pluginPath(config), plugin, 0o755);
  if (!hasNetwork(configPath)) install(configPath, network, 0o644);
  const isLoaded = ({ networks }: DaemonConfig): boolean => networks.includes(name);
  if (isLoaded(config) || (await settles(() => readDaemonConfig(cri).then(isLoaded)))) return;
  throw new Error(`containerd has not loaded ${configPath}; check its log, and restart it`);
}

/**
 * Whether the CNI configuration already has Shoal's network. It is then not rewritten, because installers such as
 * Istio's and Linkerd's append their plugins to it.
 */
function hasNetwork(path: string): boolean {
  try {
    const found = JSON.parse(readFileSync(path, 'utf8')) as { name: string; plugins: { type: string }[] };
    return found.name === name && found.plugins.some(({ type }) => type === name);
  } catch {
    return false;
  }
}

export function removeCni(config: DaemonConfig): void {
  rmSync(join(config.cniConfDir, configFile), { force: true });
  rmSync(pluginPath(config), { force: true });
}

/** Lets the plugin connect this pod while `runSandbox` runs. A bridge named `-` leaves it unconnected. */
export async function withLink<Result>(
  bridge: Bridge,
  { uid, ip, dockerResolver }: Lease & { readonly dockerResolver?: true | undefined },
  runSandbox: () => Promise<Result>,
): Promise<Result> {
  const { subnet, mtu } = bridge;
  const request = join(requestDir, encodeURIComponent(uid));
  mkdirSync(requestDir, { recursive: true, mode: 0o700 });
  writeFileSync(
    request,
    `${bridge.name} ${vethName(ip)} ${mtu} ${macOf(ip)} ${ip}/${subnet.prefix} ${firstAddress(subnet)}\n`,
  );
  if (dockerResolver) writeFileSync(`${request}.resolver`, '');
  const ipv6 = podIpv6Script(bridge, ip);
  if (ipv6 !== null) writeFileSync(`${request}.ipv6`, ipv6);
  try {
    return await runSandbox();
  } finally {
    for (const path of [request, `${request}.resolver`, `${request}.ipv6`]) rmSync(path, { force: true });
  }
}

function install(path: string, text: string, mode: number): void {
  mkdirSync(dirname(path), { recursive: true });
  replaceFile(path, text, { mode });
}
