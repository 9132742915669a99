// Gives a test host a stand-in NVIDIA driver, which NVIDIA's real toolkit accepts, and an Intel render device.
// The host's programs run in a mount namespace of their own, so this machine's /dev, /sys and /run stay as they are.

import { execFileSync, spawn } from 'node:child_process';
import { once } from 'node:events';
import { existsSync, mkdirSync, rmdirSync, rmSync, symlinkSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';

const source = (name) => join(import.meta.dirname, name);
const libraryDir = `usr/lib/${execFileSync('gcc', ['-print-multiarch'], { encoding: 'utf8' }).trim() || 'x86_64-linux-gnu'}`;

/** FUSE's numbers: such a file opens, but only in a container that was given the device. */
const isolate = `mount -t tmpfs -o mode=755 tmpfs /run/cdi
  if [ -n "$1" ]; then
    mkdir dev class; mount -t tmpfs -o mode=755 tmpfs dev; cp -ax /dev/. dev
    for name in pts shm mqueue; do ! mountpoint -q /dev/$name || mount --rbind /dev/$name dev/$name; done
    mount --move dev /dev
    for n in $(seq 0 255); do [ -e /dev/loop$n ] || mknod /dev/loop$n b 7 $n; done
    rm -rf /dev/nvidia* /dev/dri; mkdir /dev/dri
    for name in nvidia0 nvidiactl nvidia-uvm nvidia-uvm-tools; do mknod -m 666 /dev/$name c 10 229; done
    mknod -m 660 /dev/dri/renderD128 c 10 229; chgrp "$1" /dev/dri/renderD128
    for path in /sys/class/*; do
      [ $path = /sys/class/drm ] || { mkdir class/\${path##*/}; mount --bind $path class/\${path##*/}; }
    done
    device=class/drm/renderD128/device; mkdir -p $device
    echo 0x8086 >$device/vendor; echo 0x46d1 >$device/device; ln -s drivers/i915 $device/driver
    mount --rbind class /sys/class
  fi
  mount --make-rshared /; echo ready; exec cat`;

/** Each process that has a card's file open counts as holding 1,024 MiB. */
const smi = `#!/bin/sh
cd "$(dirname "$0")/../.."
read -r state version uuid <state
case $state in
  mismatch) echo 'Failed to initialize NVML: Driver/library version mismatch'; exit 18 ;;
  late) echo "NVIDIA-SMI has failed because it couldn't communicate with the NVIDIA driver."; exit 9 ;;
esac
holders=$(find /proc/[0-9]*/fd -lname /dev/nvidia0 2>/dev/null | cut -d/ -f3 | sort -u)
used=$(($(echo $holders | wc -w) * 1024))
for argument; do case $argument in
  --query-compute-apps=gpu_uuid,pid,used_gpu_memory) for pid in $holders; do echo "$uuid, $pid, 1024"; done ;;
  --query-gpu=*)
  echo "\${argument#*=}" | sed "s/,/, /g; s/uuid/$uuid/; s/driver_version/$version/; s/memory.total/24576/; s/memory.used/$used/
    s/utilization.gpu/0/; s/index/0/; s/name/NVIDIA Stand-in/" ;;
esac; done
`;

/** Without `card`, the host only gets a CDI folder of its own. */
export async function isolateHost(dir, card?: { uuid: string; version: string; renderGroup: number }) {
  const root = join(dir, 'driver');
  const hadCdiDir = existsSync('/run/cdi');
  for (const path of ['/run/cdi', join(root, 'usr/bin')]) mkdirSync(path, { recursive: true });
  const command = ['--mount', '--propagation', 'private', 'sh', '-ec', isolate, 'sh', `${card?.renderGroup ?? ''}`];
  // It holds the namespace until its input ends, at the latest with this process.
  const holder = spawn('unshare', command, { cwd: dir, stdio: ['pipe', 'pipe', 'inherit'] });
  const [first] = await Promise.race([once(holder.stdout, 'data'), once(holder, 'exit')]);
  if (String(first) !== 'ready\n') throw new Error(`can't give ${dir} a mount namespace`);
  let version = card?.version;

  const setState = (state) => writeFileSync(join(root, 'state'), `${state} ${version} ${card.uuid}\n`);

  function install(next) {
    version = next;
    const lib = join(root, libraryDir);
    rmSync(lib, { recursive: true, force: true });
    mkdirSync(lib, { recursive: true });
    for (const [name, file] of Object.entries({ 'libnvidia-ml': 'nvml.c', libcuda: 'cuda.c' })) {
      const flags = ['-shared', '-fPIC', `-DVERSION="${version}"`, `-DUUID="${card.uuid}"`, `-Wl,-soname,${name}.so.1`];
      execFileSync('gcc', [...flags, '-o', join(lib, `${name}.so.${version}`), source(file)]);
      symlinkSync(`${name}.so.${version}`, join(lib, `${name}.so.1`));
    }
  }

  if (card !== undefined) {
    writeFileSync(join(root, 'usr/bin/nvidia-smi'), smi, { mode: 0o755 });
    install(version);
    setState('ready');
  }
  const variables = [
    `PATH=${root}/usr/bin:${process.env.PATH}`,
    `NVIDIA_CTK_DRIVER_ROOT=${root}`,
    'NVIDIA_CTK_DEV_ROOT=/',
  ];
  return {
    prefix: ['nsenter', `--target=${holder.pid}`, '--mount', `--wdns=${process.cwd()}`, 'env', ...variables],
    /** The packages replace the libraries, while the old kernel module stays loaded. */
    upgrade(next) {
      install(next);
      setState('mismatch');
    },
    /** `ready`, `late` or `mismatch`. */
    setState,
    async close() {
      holder.stdin.end();
      await once(holder, 'exit');
      if (!hadCdiDir) rmdirSync('/run/cdi');
    },
  };
}

/** The files of an image with busybox, the C library and `gpu-load`, as a tar archive. */
export function loadImageLayer(dir) {
  const script = `mkdir -p image/bin image/etc/ld.so.conf.d image/tmp image/data; cd image; chmod 1777 tmp data
    cp "$(command -v busybox)" bin; for name in $(busybox --list); do [ -e bin/$name ] || ln -s busybox bin/$name; done
    gcc -std=c23 -o bin/gpu-load "$0"; ldd bin/gpu-load | grep -o '/[^ ]*' | xargs cp -L --parents -t .
    echo 'include /etc/ld.so.conf.d/*.conf' >etc/ld.so.conf; PATH=$PATH:/sbin ldconfig -r .; tar -c .`;
  return execFileSync('sh', ['-ec', script, source('load.c')], { cwd: dir, maxBuffer: 2 ** 26 });
}
