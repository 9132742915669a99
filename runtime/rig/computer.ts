// Checks that this computer can hold a rig, and works out how much of it the rig may use.

import { existsSync, readFileSync, statfsSync } from 'node:fs';
import { release } from 'node:os';
import { basename, join } from 'node:path';
import { bytesText } from '../../cluster/objects/values/amounts.ts';
import { cgroupRoot, hostCgroups } from '../engines/shared/host-cgroups.ts';
import { readMemoryInfo } from '../host/memory-info.ts';
import { v1Controllers } from './cgroups.ts';
import { ledgerFolder } from './ledger.ts';
import { routerNumber } from './network.ts';
import { attempt, findProgram } from './programs.ts';
import { shoalEntry } from './root-files.ts';
import type { ComputerNeeds } from './types.ts';

/** The most that a rig may take. Its disks are sparse files, so it usually takes far less. */
export interface Allowance {
  readonly memoryBytes: number;
  readonly imagesDiskBytes: number;
  readonly rootDiskBytes: number;
  readonly engineDiskBytes: number;
}

const gibibyte = 2 ** 30;

/** A peer, an engine and a few small pods. */
const hostMemoryBytesMin = 0.4 * gibibyte;
/** The rest of the available memory stays with the computer. */
const memoryShare = 0.9;
const hostDiskBytesMin = 2 * gibibyte;
/** A pod that fills its volume takes this much of the computer's disk, at most. */
const usualHostDiskGiB = 16;
/** What stays free even if this rig's hosts fill their disks. */
const spareDiskBytes = gibibyte;

/** The Debian package of each program. */
const packages = {
  dockerd: 'docker.io',
  docker: 'docker-cli',
  ip: 'iproute2',
  nft: 'nftables',
  conntrack: 'conntrack',
  unshare: 'util-linux',
  nsenter: 'util-linux',
  flock: 'util-linux',
  pivot_root: 'util-linux',
  losetup: 'mount',
  'mkfs.ext4': 'e2fsprogs',
  python3: 'python3',
  tar: 'tar',
};

const slowLinkPackages = { tc: 'iproute2' };
const replicationPackages = { 'qemu-storage-daemon': 'qemu-system-common', 'qemu-img': 'qemu-utils' };

/** What the kernel would load by itself for the rig, the engines and the peers. */
const modules = `loop ext4 overlay fuse veth bridge br_netfilter nf_tables nf_conntrack nf_conntrack_netlink nf_nat
  nft_chain_nat nft_ct nft_nat nft_masq nft_redir nft_numgen nft_hash nft_limit nft_fib_ipv4 nft_fib_inet
  nft_reject_ipv4 nft_reject_inet nft_dup_ipv4 nft_meta_bridge vxlan inet_diag tcp_diag udp_diag`.split(/\s+/);
const slowLinkModules = ['tun', 'sch_ingress', 'cls_u32', 'act_mirred'];

/** Throws one error that lists everything that is missing. It changes nothing. */
export async function checkComputer(needs: ComputerNeeds): Promise<Allowance> {
  if (process.platform !== 'linux') throw new Error('real hosts need Linux; run this in a Linux virtual machine');
  if (process.getuid?.() !== 0) {
    // sudo has a PATH of its own, which may lack this Node.
    const command = `sudo --preserve-env=DOCKER_HOST,SHOAL_RIG_DIR ${process.execPath} ${shoalEntry}`;
    throw new Error(
      `real hosts need root, to make their namespaces and disks; in place of \`shoal\`, type: ${command}`,
    );
  }
  if (needs.hosts >= routerNumber) throw new Error(`there can be at most ${routerNumber - 1} real hosts`);
  const folder = ledgerFolder();
  const { bavail, bsize } = statfsSync(folder);
  const free = { diskBytes: bavail * bsize, memoryBytes: readMemoryInfo().availableBytes };
  const problems = [
    ...programProblems(needs),
    ...moduleProblems(needs),
    ...cgroupProblems(),
    ...(await permissionProblems()),
    ...roomProblems(needs, free, folder),
  ];
  if (problems.length > 0) {
    throw new Error(["this computer can't run real hosts:", ...problems.map((each) => `- ${each}`)].join('\n'));
  }
  return allowanceOf(needs, free);
}

function programProblems({ hasSlowLinks, hasReplicatedClaims }: ComputerNeeds): string[] {
  const wanted = {
    ...packages,
    ...(hasSlowLinks && slowLinkPackages),
    ...(hasReplicatedClaims && replicationPackages),
  };
  const missing = Object.entries(wanted).filter(([program]) => findProgram(program) === null);
  if (missing.length === 0) return [];
  const names = new Set(missing.map(([, name]) => name));
  // docker.io brings the CLI, which older releases have no package for.
  if (names.has(packages.dockerd)) names.delete(packages.docker);
  const programs = missing.map(([program]) => program).join(', ');
  return [`it lacks ${programs}; on Debian, run: apt-get install ${[...names].join(' ')}`];
}

function moduleProblems({ hasSlowLinks = false }: ComputerNeeds): string[] {
  // This kernel can't load modules.
  if (!existsSync('/proc/modules')) return [];
  const wanted = [...modules, ...(hasSlowLinks ? slowLinkModules : [])];
  // Peers that are cut off from each other look for a detour.
  if (findProgram('wg') !== null) wanted.push('wireguard');
  const index = join('/lib/modules', release(), 'modules.dep');
  const loadable = existsSync(index) ? readFileSync(index, 'utf8') : '';
  const missing = unloadedModules(wanted, readFileSync('/proc/modules', 'utf8'), loadable);
  if (missing.length === 0) return [];
  return [`kernel modules are not loaded, and Shoal loads none here; run: modprobe -a ${missing.join(' ')}`];
}

/** Takes the texts of /proc/modules and modules.dep. A module that is in neither is built in, or part of another. */
export function unloadedModules(wanted: readonly string[], loaded: string, loadable: string): string[] {
  const loadedNames = new Set(loaded.match(/^\w+/gm));
  const files = loadable.match(/^[^:\n]+(?=\.ko)/gm) ?? [];
  const loadableNames = new Set(files.map((file) => basename(file).replaceAll('-', '_')));
  return wanted.filter((name) => loadableNames.has(name) && !loadedNames.has(name));
}

function cgroupProblems(): string[] {
  const { isV2, missing } = hostCgroups();
  const absent = isV2 ? missing : v1Controllers.filter((name) => !existsSync(join(cgroupRoot, name, 'tasks')));
  if (absent.length === 0) return [];
  return [`it has no cgroup controller for ${absent.join(', ')}; enable them on the kernel's command line`];
}

async function permissionProblems(): Promise<string[]> {
  if (findProgram('unshare') === null) return [];
  const script = `test -w ${cgroupRoot}`;
  const { code } = await attempt(['unshare', '--mount', '--net', '--pid', '--cgroup', '--fork', 'sh', '-c', script]);
  return code === 0 ? [] : ['root may not make namespaces and cgroups here; run this outside of a container'];
}

interface FreeRoom {
  readonly diskBytes: number;
  readonly memoryBytes: number;
}

/** An engine stores an archive before it unpacks it. */
const imagesDiskBytesMin = (imageBytes: number): number => 2 * imageBytes + gibibyte / 2;

export function roomProblems({ hosts, imageBytes }: ComputerNeeds, free: FreeRoom, folder: string): string[] {
  const diskBytes = imagesDiskBytesMin(imageBytes) + hosts * hostDiskBytesMin + spareDiskBytes;
  const memoryBytes = (hosts * hostMemoryBytesMin) / memoryShare;
  const problems: string[] = [];
  if (free.diskBytes < diskBytes) {
    problems.push(
      `the hosts and their images need ${bytesText(diskBytes)} in ${folder}, which has ${bytesText(free.diskBytes)} free; ` +
        'free some, or set SHOAL_RIG_DIR to a folder on a larger disk',
    );
  }
  if (free.memoryBytes < memoryBytes) {
    problems.push(
      `the hosts need ${bytesText(memoryBytes)} of memory, and ${bytesText(free.memoryBytes)} is available; ` +
        'stop other programs, or use fewer nodes',
    );
  }
  return problems;
}

function hostDiskBytesMax(): number {
  const given = process.env['SHOAL_RIG_DISK_GIB'] || usualHostDiskGiB;
  const bytes = Number(given) * gibibyte;
  if (bytes >= hostDiskBytesMin) return bytes;
  throw new Error(`SHOAL_RIG_DISK_GIB must be a number of at least ${hostDiskBytesMin / gibibyte}, not "${given}"`);
}

/** The disks together fit into the free space. */
export function allowanceOf({ hosts, imageBytes }: ComputerNeeds, free: FreeRoom): Allowance {
  const usable = free.diskBytes - spareDiskBytes;
  // Some engines report an image's compressed size, so its disk gets room to spare where there is some.
  const imagesDiskBytes = Math.min(4 * imagesDiskBytesMin(imageBytes), usable - hosts * hostDiskBytesMin);
  const hostBytes = Math.min(hostDiskBytesMax(), (usable - imagesDiskBytes) / hosts);
  return {
    memoryBytes: free.memoryBytes * memoryShare,
    imagesDiskBytes,
    rootDiskBytes: Math.floor(hostBytes * 0.75),
    engineDiskBytes: Math.floor(hostBytes * 0.25),
  };
}
