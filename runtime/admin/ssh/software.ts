// What a machine needs installed, and the scripts that install it. Each can be cut off anywhere and run again.

import { shellWord } from '../../../cluster/shell-word.ts';
import { finishDpkg, patientAptGet } from './apt.ts';
import { containerdCdiScript, dockerCdiScript } from './engine-cdi.ts';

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
  libatomic: { 'apt-get': 'libatomic1', dnf: 'libatomic' },
  dockerd: { 'apt-get': 'docker.io', dnf: 'moby-engine' },
  containerd: { 'apt-get': 'containerd', dnf: 'containerd' },
  cni: { 'apt-get': 'containernetworking-plugins', dnf: 'containernetworking-plugins' },
  'qemu-storage-daemon': { 'apt-get': 'qemu-system-common', dnf: 'qemu-img' },
  'qemu-img': { 'apt-get': 'qemu-utils', dnf: 'qemu-img' },
  'mkfs.ext4': { 'apt-get': 'e2fsprogs', dnf: 'e2fsprogs' },
  dmsetup: { 'apt-get': 'dmsetup', dnf: 'device-mapper' },
  restic: { 'apt-get': 'restic', dnf: 'restic' },
  arping: { 'apt-get': 'iputils-arping', dnf: 'iputils' },
} as const;

type Need = keyof typeof packageNames;
const managers = ['apt-get', 'dnf'] as const;
type Manager = (typeof managers)[number];

/** Every machine needs these. Node links to libatomic. */
const basics: readonly Need[] = ['nft', 'ip', 'iptables', 'conntrack', 'wg', 'tar', 'libatomic'];

/** A machine is still set up if its distribution lacks the package for one of these. */
const features: Readonly<Record<string, readonly Need[]>> = {
  'replicated volumes': ['qemu-storage-daemon', 'qemu-img', 'mkfs.ext4'],
  'growing mounted volumes': ['dmsetup'],
  'backups of volumes': ['restic'],
  'floating addresses': ['arping'],
};

/** The programs for which a name on the PATH is proof enough. */
export const programs: readonly string[] = [
  ...Object.keys(packageNames).filter((name) => !['cni', 'arping', 'libatomic'].includes(name)),
  ...managers,
];

export interface Packages {
  readonly names: readonly string[];
  readonly script: string;
}

export const managerOf = (has: ReadonlySet<string>): Manager | undefined => managers.find((name) => has.has(name));

function packagesFor(needs: readonly Need[], has: ReadonlySet<string>): string[] {
  const missing = needs.filter((need) => !has.has(need));
  return [...new Set(missing.flatMap((need) => packageNames[need][managerOf(has) ?? 'apt-get'] ?? []))];
}

/**
 * The packages that a machine lacks. Null if there is nothing to install. With the runtime `auto`, a machine keeps the
 * engine that it has, or gets Docker.
 */
export function missingPackages(has: ReadonlySet<string>, runtime: string): Packages | null {
  const manager = managerOf(has),
    engine = engineFor(has, runtime);
  const tunnel: Need[] = !has.has('wireguard') && manager === 'apt-get' ? ['wireguard-go'] : [];
  const required = packagesFor([...basics, ...engine, ...tunnel], has);
  if (manager === undefined) {
    if (required.length === 0) return null;
    throw new Error(`it has neither apt-get nor dnf; install ${required.join(', ')} there first`);
  }
  // A witness serves none of these.
  const optional = Object.values(runtime === 'none' ? {} : features)
    .map((needs) => packagesFor(needs, has))
    .filter((names) => names.length > 0);
  if (required.length + optional.length === 0) return null;
  // Docker needs what it recommends, such as AppArmor's parser. wireguard-tools would bring a kernel.
  const plain = required.filter((name) => name !== 'docker.io');
  const install = (names: readonly string[]): string =>
    manager === 'dnf'
      ? `dnf install -y ${names.join(' ')}`
      : patientAptGet(`install --no-install-recommends ${names.join(' ')}`);
  const [daemon] = engine,
    startsEngine = daemon !== undefined && !has.has(daemon);
  const commands = [
    ...(manager === 'dnf' ? [] : [finishDpkg, `${patientAptGet('update')} || true`]),
    ...(startsEngine && daemon === 'dockerd' ? [dockerCdiScript()] : []),
    ...(plain.length > 0 ? [install(plain)] : []),
    ...(required.includes('docker.io') ? [patientAptGet('install docker.io')] : []),
    ...(startsEngine && daemon === 'containerd' ? [containerdCdiScript()] : []),
    ...(startsEngine ? [`systemctl enable --now ${daemon === 'dockerd' ? 'docker' : daemon}`] : []),
    ...optional.map((names) => `${install(names)} || true`),
  ];
  return { names: [...required, ...optional.flat()], script: logged(commands) };
}

/** Throws if installing the engine would fail, or do harm. */
export function engineFor(has: ReadonlySet<string>, runtime: string): Need[] {
  if (runtime === 'process' || runtime === 'none') return [];
  if (runtime !== 'containerd' && has.has('docker-snap') && !has.has('dockerd')) {
    throw new Error(
      "its Docker is a snap, which can't mount pods' files or share the machine with another Docker; " +
        'remove it with `snap remove docker`, or pass --runtime containerd',
    );
  }
  const usesContainerd =
    runtime === 'containerd' || (runtime === 'auto' && !has.has('dockerd') && has.has('containerd'));
  if (has.has('enterprise-linux') && !has.has(usesContainerd ? 'containerd' : 'dockerd')) {
    throw new Error(
      `its distribution has no ${usesContainerd ? 'containerd' : 'Docker'}; ` +
        "install it from Docker's repository first (https://docs.docker.com/engine/install/rhel/)",
    );
  }
  return usesContainerd ? ['containerd', 'cni'] : ['dockerd'];
}

/** One line for each feature that the machine can't serve. */
export function missingFeatures(has: ReadonlySet<string>): string[] {
  return Object.entries(features).flatMap(([feature, needs]) => {
    const names = packagesFor(needs, has);
    return names.length === 0 ? [] : [`${feature} won't work there until you install ${names.join(' and ')}`];
  });
}

/** Reads a release's file from standard input, and installs it if it has this checksum. */
export function installScript(format: Format, sha256: string | null): string {
  const file = `"$work/shoal.${format === 'deb' ? 'deb' : 'tar.gz'}"`;
  const check = sha256 === null ? `gzip -t ${file}` : `[ "$(sha256sum <${file})" = "${sha256}  -" ]`;
  return logged(
    format === 'deb'
      ? [finishDpkg, patientAptGet(`install --no-install-recommends --reinstall ${file}`)]
      : unpack(file),
    `cat >${file}\n${check} || { echo "the release arrived damaged" >&2; exit 1; }`,
  );
}

const unpack = (file: string): string[] => [
  'for path in /opt/shoal /usr/local/bin/shoal; do [ ! -e $path ] || [ -f $path/runtime/cli/shoal ] || [ -L $path -a ! -d $path ] ' +
    '|| { echo "$path is not Shoal; move it away"; exit 1; }; done',
  'rm -rf /opt/.shoal-new /opt/.shoal-old; mkdir -p /opt/.shoal-new /usr/local/bin',
  // Without -P, tar makes the link in bin/ last, and fails if that directory's inode number has changed by then, as it
  // can on an overlay root. The archive is trusted anyway: the next line runs it.
  `tar -P -C /opt/.shoal-new --strip-components=1 --no-same-owner -xzf ${file}`,
  'chmod 755 /opt/.shoal-new; /opt/.shoal-new/bin/shoal --version; sync -f /opt',
  '[ ! -e /opt/shoal ] || mv /opt/shoal /opt/.shoal-old',
  'mv /opt/.shoal-new /opt/shoal; rm -rf /opt/.shoal-old',
  `ln -sfn ${installPaths.archive} /usr/local/bin/shoal`,
];

/** Nothing else syncs the last renames and links, or what packages' scripts write. */
const flush = 'for path in /etc /opt /usr /usr/local /var; do [ ! -d $path ] || sync -f $path; done';

/** The output goes to a file, so that a lost connection can't kill the package manager halfway. */
const logged = (commands: readonly string[], before = ''): string => `
umask 022; work=$(mktemp -d /var/tmp/shoal-add.XXXXXX); trap 'rm -rf "$work"' EXIT; trap 'exit 1' HUP INT PIPE TERM; chmod 755 "$work"
${before}
work=$work DEBIAN_FRONTEND=noninteractive sh -ec ${shellWord([...commands, flush].join('\n'))} </dev/null >"$work/log" 2>&1 || { tail -n 15 "$work/log" >&2; exit 1; }`;
