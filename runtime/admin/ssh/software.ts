// What a machine needs installed, and the scripts that install it. Each can be cut off anywhere and run again.

import { quote } from './connection.ts';

export type Format = 'deb' | 'archive';

/** The command that each format installs. */
export const installPaths: Readonly<Record<Format, string>> = {
  deb: '/usr/lib/shoal/bin/shoal',
  archive: '/opt/shoal/bin/shoal',
};

/** The package that provides each need, by package manager. */
const packageNames = {
  nft: { 'apt-get': 'nftables', dnf: 'nftables' },
  ip: { 'apt-get': 'iproute2', dnf: 'iproute' },
  iptables: { 'apt-get': 'iptables', dnf: 'iptables-nft' },
  conntrack: { 'apt-get': 'conntrack', dnf: 'conntrack-tools' },
  wg: { 'apt-get': 'wireguard-tools', dnf: 'wireguard-tools' },
  'wireguard-go': { 'apt-get': 'wireguard-go', dnf: null },
  tar: { 'apt-get': 'tar', dnf: 'tar' },
  dockerd: { 'apt-get': 'docker.io', dnf: 'moby-engine' },
  containerd: { 'apt-get': 'containerd', dnf: 'containerd' },
  cni: { 'apt-get': 'containernetworking-plugins', dnf: 'containernetworking-plugins' },
} as const;

type Need = keyof typeof packageNames;
const managers = ['apt-get', 'dnf'] as const;

export const programs: readonly string[] = [...Object.keys(packageNames).filter((name) => name !== 'cni'), ...managers];

export interface Packages {
  readonly names: readonly string[];
  readonly script: string;
}

/** Null if nothing is missing. With the runtime `auto`, a machine keeps the engine that it has, or gets Docker. */
export function missingPackages(has: ReadonlySet<string>, runtime: string): Packages | null {
  const usesContainerd =
    runtime === 'containerd' || (runtime === 'auto' && !has.has('dockerd') && has.has('containerd'));
  const engine: Need[] = runtime === 'process' ? [] : usesContainerd ? ['containerd', 'cni'] : ['dockerd'];
  const manager = managers.find((name) => has.has(name));
  const wanted: Need[] = ['nft', 'ip', 'iptables', 'conntrack', 'wg', 'tar', ...engine];
  if (!has.has('wireguard') && manager === 'apt-get') wanted.push('wireguard-go');
  const missing = wanted.filter((need) => !has.has(need));
  if (missing.length === 0) return null;
  if (manager === undefined) {
    throw new Error(
      `it has neither apt-get nor dnf; install ${missing.map((need) => packageNames[need]['apt-get']).join(', ')} there first`,
    );
  }
  const names = missing.flatMap((need) => packageNames[need][manager] ?? []);
  // Docker needs what it recommends, such as AppArmor's parser. wireguard-tools would bring a kernel.
  const plain = names.filter((name) => name !== 'docker.io');
  const commands =
    manager === 'dnf'
      ? [`dnf install -y ${names.join(' ')}`]
      : [
          finishDpkg,
          `${aptGet} update || true`,
          ...(plain.length > 0 ? [`${aptGet} install --no-install-recommends ${plain.join(' ')}`] : []),
          ...(names.includes('docker.io') ? [`${aptGet} install docker.io`] : []),
        ];
  const service = missing.includes('dockerd') ? 'docker' : missing.includes('containerd') ? 'containerd' : null;
  return { names, script: logged([...commands, ...(service === null ? [] : [`systemctl enable --now ${service}`])]) };
}

/** Reads a release's file from standard input, and installs it if it has this checksum. */
export function installScript(format: Format, sha256: string | null): string {
  const file = `"$work/shoal.${format === 'deb' ? 'deb' : 'tar.gz'}"`;
  const check = sha256 === null ? `gzip -t ${file}` : `[ "$(sha256sum <${file})" = "${sha256}  -" ]`;
  return logged(
    format === 'deb' ? [finishDpkg, `${aptGet} install --no-install-recommends --reinstall ${file}`] : unpack(file),
    `cat >${file}\n${check} || { echo "the release arrived damaged" >&2; exit 1; }`,
  );
}

const unpack = (file: string): string[] => [
  'for path in /opt/shoal /usr/local/bin/shoal; do [ ! -e $path ] || [ -f $path/runtime/cli/shoal ] || [ -L $path -a ! -d $path ] ' +
    '|| { echo "$path is not Shoal; move it away"; exit 1; }; done',
  'rm -rf /opt/.shoal-new /opt/.shoal-old; mkdir -p /opt/.shoal-new /usr/local/bin',
  `tar -C /opt/.shoal-new --strip-components=1 --no-same-owner -xzf ${file}`,
  'chmod 755 /opt/.shoal-new; /opt/.shoal-new/bin/shoal --version; sync -f /opt',
  '[ ! -e /opt/shoal ] || mv /opt/shoal /opt/.shoal-old',
  'mv /opt/.shoal-new /opt/shoal; rm -rf /opt/.shoal-old',
  `ln -sfn ${installPaths.archive} /usr/local/bin/shoal`,
];

const aptGet = 'apt-get -y -o DPkg::Lock::Timeout=300 -o Dpkg::Options::=--force-confold';
/** After a power cut in the middle of an installation, apt refuses to work until this has run. */
const finishDpkg = '[ -z "$(ls /var/lib/dpkg/updates)" ] || dpkg --configure -a || true';

/** The output goes to a file, so that a lost connection can't kill the package manager halfway. */
const logged = (commands: readonly string[], before = ''): string => `
umask 022; work=$(mktemp -d /var/tmp/shoal-add.XXXXXX); trap 'rm -rf "$work"' EXIT; trap 'exit 1' HUP INT PIPE TERM; chmod 755 "$work"
${before}
work=$work DEBIAN_FRONTEND=noninteractive sh -ec ${quote(commands.join('\n'))} </dev/null >"$work/log" 2>&1 || { tail -n 15 "$work/log" >&2; exit 1; }`;
