// Checks the operating system: network tools, kernel modules, cgroups and the clock.

import { limits } from '../../../cluster/limits.ts';
import { findingsOf } from './finding.ts';
import type { Finding } from './finding.ts';
import type { Host } from './host.ts';

const tools = [
  { program: 'nft', flag: '--version', from: 'nftables', severity: 'fail', needs: 'Services and NetworkPolicies' },
  { program: 'ip', flag: '-V', from: 'iproute2', severity: 'fail', needs: 'pod addresses and routes' },
  {
    program: 'conntrack',
    flag: '--version',
    from: 'conntrack',
    severity: 'warn',
    needs: 'UDP Services and the clients of lost pods',
  },
] as const;

export async function checkTools(host: Host): Promise<Finding[]> {
  const report = findingsOf('tools'),
    problems: Finding[] = [];
  for (const { program, flag, from, severity, needs } of tools) {
    if ((await host.run(program, flag)) !== null) continue;
    problems.push(report[severity](`${program} is missing; ${needs} need it`, `install the package ${from}`));
  }
  return problems.length > 0 ? problems : [report.ok(tools.map(({ program }) => program).join(', '))];
}

const modules = ['bridge', 'veth', 'br_netfilter', 'nf_tables', 'nf_conntrack', 'nf_nat', 'vxlan'];

export async function checkModules(host: Host): Promise<Finding> {
  const { ok, warn, fail } = findingsOf('modules'),
    missing: string[] = [];
  for (const name of modules) {
    if (!host.exists(`/sys/module/${name}`) && (await host.run('modprobe', '--dry-run', name)) === null)
      missing.push(name);
  }
  if (missing.length === 0) return ok(modules.join(', '));
  const release = host.read('/proc/sys/kernel/osrelease')?.trim();
  // Only the index lists the modules that are built in.
  if (!host.exists(`/lib/modules/${release}/modules.dep`)) {
    return warn(
      `can't tell whether the kernel has ${missing.join(', ')}, because /lib/modules/${release} has no index`,
      'reboot if the kernel was upgraded; in a container, load these modules on the host',
    );
  }
  const fix = `install kmod and the kernel's extra modules (on Ubuntu, linux-modules-extra-${release})`;
  if (missing.join() === 'vxlan') return warn('vxlan is missing, so all nodes must share a LAN', fix);
  return fail(`the pod network needs ${missing.join(', ')}`, fix);
}

const controllers = ['cpu', 'memory', 'pids'];

export function checkCgroups(host: Host): Finding {
  const { ok, warn } = findingsOf('cgroups');
  const unified = host.read('/sys/fs/cgroup/cgroup.controllers')?.split(/\s+/);
  const missing = controllers.filter(
    (name) => !(unified?.includes(name) ?? host.exists(`/sys/fs/cgroup/${name}/tasks`)),
  );
  if (missing.length === 0) return ok(`${unified === undefined ? 'v1' : 'v2'} with ${controllers.join(', ')}`);
  return warn(
    `no controller for ${missing.join(', ')}, so such limits of pods are not enforced`,
    'remove cgroup_disable from the kernel command line (on a Raspberry Pi, add cgroup_enable=memory) and reboot',
  );
}

export async function checkClock(host: Host): Promise<Finding> {
  const { ok, warn } = findingsOf('clock');
  const synchronized = await host.run('timedatectl', 'show', '--value', '--property=NTPSynchronized');
  if (synchronized === 'yes') return ok('synchronized');
  const state = synchronized === null ? 'not known to be synchronized' : 'not synchronized';
  return warn(
    `${state}; peers whose clocks are an hour apart refuse to connect`,
    'install chrony or systemd-timesyncd, and run `timedatectl set-ntp true`',
  );
}

/** The kernel's table is shared by all network namespaces. It needs an entry for each other node, and two for each pod. */
export function checkNeighbourTable(host: Host): Finding[] {
  const limit = Number(host.read('/proc/sys/net/ipv4/neigh/default/gc_thresh3') ?? NaN);
  const [titles = [], ...processors] = (host.read('/proc/net/stat/arp_cache') ?? '')
    .trim()
    .split('\n')
    .map((line) => line.trim().split(/\s+/));
  const column = (title: string): number[] =>
    processors.map((row) => Number.parseInt(row[titles.indexOf(title)] ?? '0', 16));
  const [entries] = column('entries');
  if (entries === undefined || Number.isNaN(limit)) return [];
  const { ok, warn } = findingsOf('arp');
  // A node talks to few others at first, so its table fills only later. Its routes show how many there are.
  const routes = (host.read('/proc/net/route') ?? '').trim().split('\n').length - 1;
  const needed = Math.max(entries, routes + 2 * limits.podsPerNodeMax);
  if (needed <= 0.8 * limit) return [ok(`${entries} of ${limit} entries are in use`)];
  const raised = 2 ** Math.ceil(Math.log2(4 * needed));
  return [
    warn(
      `this node may need ${needed} ARP entries, and the kernel drops packets to new neighbours at ${limit}`,
      `set net.ipv4.neigh.default.gc_thresh2=${raised / 2} and net.ipv4.neigh.default.gc_thresh3=${raised} in /etc/sysctl.d/, and run \`sysctl --system\``,
    ),
  ];
}

/** By default, systemd-networkd deletes the routes of other programs whenever it restarts. */
export async function checkRouteManager(host: Host): Promise<Finding[]> {
  if ((await host.run('systemctl', 'is-active', 'systemd-networkd')) === null) return [];
  const { ok, warn } = findingsOf('routes'),
    config = (await host.run('systemd-analyze', 'cat-config', 'systemd/networkd.conf')) ?? '';
  const value = [...config.matchAll(/^\s*ManageForeignRoutes\s*=\s*(\S*)/gm)].at(-1)?.[1] ?? '';
  if (/^(no?|f(alse)?|off|0)$/i.test(value)) return [ok('systemd-networkd leaves the routes to pods alone')];
  return [
    warn(
      'a restart of systemd-networkd cuts pods off from other nodes until the peer restores its routes',
      'set ManageForeignRoutes=no under [Network] in /etc/systemd/networkd.conf',
    ),
  ];
}
