// The ways to run a guest, quickest first.

import { existsSync, readFileSync } from 'node:fs';
import type { Images } from './images.ts';

export interface Hardware {
  readonly name: string;
  readonly dir: string;
  readonly disk: string;
  readonly mac: string;
  /** The core that it keeps to, if that is quicker. */
  readonly core: number;
}

/** Returns a command that prints the guest's console, and ends when it is off. Its tap device has the guest's name. */
export type Hypervisor = (hardware: Hardware, images: Images) => string[];

export const hypervisors: Readonly<Record<string, Hypervisor>> = {
  kvm: qemu('-accel kvm -cpu host -smp 2'),
  uml: userModeLinux,
  emulation: qemu('-accel tcg -cpu Westmere'),
};

/** Some virtual machines have the device without the processor's support. A guest then hangs at its start. */
const hasKvm = existsSync('/dev/kvm') && /\b(vmx|svm)\b/.test(readFileSync('/proc/cpuinfo', 'utf8'));

export const defaultHypervisor = hasKvm ? 'kvm' : 'uml';

const memory = '1536M';
const bootFlags = (name: string): string =>
  `rw net.ifnames=0 systemd.hostname=${name} systemd.ssh_auto=no systemd.getty_auto=no lsm=apparmor`;

function qemu(processor: string): Hypervisor {
  return ({ name, disk, mac }, { kernel }) =>
    [
      `qemu-system-x86_64 ${processor} -m ${memory} -nodefaults -display none -serial stdio`.split(' '),
      ['-kernel', kernel, '-append', `root=/dev/nvme0n1 rootwait console=ttyS0 cryptomgr.notests ${bootFlags(name)}`],
      ['-drive', `file=${disk},format=raw,if=none,id=disk`, '-device', 'nvme,drive=disk,serial=1'],
      ['-netdev', `tap,id=lan,ifname=${name},script=no,downscript=no`],
      ['-device', `virtio-net,netdev=lan,romfile=,mac=${mac}`, '-device', 'virtio-rng'],
    ].flat();
}

/** Its seccomp mode doesn't confine a guest, so it is only for trusted programs. */
function userModeLinux({ name, dir, disk, mac, core }: Hardware, { umlRoot }: Images): string[] {
  const overlay = 'mount -t overlay overlay -o "lowerdir=$0$1:$1" "$1"; shift; exec "$@"';
  return [
    // The kernel and its processes take turns, and waking another core costs more than it gains.
    ['taskset', '--cpu-list', String(core)],
    // It needs a newer C library than this computer may have.
    ['unshare', '--mount', 'sh', '-ec', overlay, umlRoot, '/usr/lib/x86_64-linux-gnu'],
    ['env', 'TMPDIR=/dev/shm', `${umlRoot}/usr/bin/linux.uml`, `mem=${memory}`, 'seccomp=on'],
    [`ubd0=${disk}`, 'root=/dev/ubda', `uml_dir=${dir}`, `hostfs=${dir}`],
    [`vec0:transport=tap,ifname=${name},mac=${mac},vec=0`, 'con=null', 'con0=null,fd:1', 'ssl=null'],
    // Version 7.2 panics when a process with an io_uring forks, as Node does.
    ['sysctl.kernel.io_uring_disabled=2', ...bootFlags(name).split(' ')],
  ].flat();
}
