// Starts a containerd of a test's own, with all its files in one directory and the busybox test image.

import { execFileSync, spawn, spawnSync } from 'node:child_process';
import type { ChildProcess } from 'node:child_process';
import { once } from 'node:events';
import { existsSync, mkdirSync, symlinkSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { Readable } from 'node:stream';
import { buffer } from 'node:stream/consumers';
import { checkContainerd } from '../runtime/engines/containerd/check.ts';
import { removeLeftovers } from '../runtime/engines/containerd/leftovers.ts';
import { architecture, layerArchive, sandboxImage } from '../runtime/engines/images/archive.ts';
import { busybox, busyboxFiles } from './docker.ts';
import { until } from './e2e/cluster.ts';
import { hostsObstacle } from './e2e/hosts.ts';

const loopbackPlugin = ['/usr/lib/cni', '/usr/libexec/cni', '/opt/cni/bin']
  .map((dir) => join(dir, 'loopback'))
  .find(existsSync);

type Register = (name: string, body: () => Promise<void>) => void;

/** Skips the tests where containerd can't run, unless SHOAL_DOCKER is `required`. */
export function needingContainerd(test: Register & { skip(name: string): void }): Register {
  const installed = spawnSync('containerd', ['--version']).status === 0 && loopbackPlugin !== undefined;
  const obstacle = installed ? hostsObstacle() : 'containerd or containernetworking-plugins is not installed';
  if (obstacle === null || process.env['SHOAL_DOCKER'] === 'required') return test;
  console.log(`SKIP ${obstacle}`);
  return (name) => test.skip(name);
}

export interface Containerd {
  readonly socket: string;
  ctr(...args: readonly string[]): string;
  /** `edit` changes the text of the configuration for this run. */
  start(edit?: (config: string) => string): Promise<void>;
  /** Containers keep running. */
  stop(): Promise<void>;
  /** Removes all pods, and stops. */
  close(): Promise<void>;
}

const runHere = ([program = '', ...args]: readonly string[]): ChildProcess => spawn(program, args, { stdio: 'ignore' });

export async function startContainerd(dir: string, run = runHere): Promise<Containerd> {
  const socket = join(dir, 'containerd.sock');
  let child: ChildProcess | null = null;
  const daemon: Containerd = {
    socket,
    ctr: (...args) =>
      execFileSync('ctr', ['--address', socket, '--namespace', 'k8s.io', ...args], { encoding: 'utf8' }),
    async start(edit = (config) => config) {
      writeFileSync(join(dir, 'config.toml'), edit(configFor(dir, socket)));
      child = run(['containerd', '--config', join(dir, 'config.toml')]);
      await until(
        'containerd',
        async () => !(await checkContainerd(socket)).problems[0]?.includes('does not answer'),
        90_000,
      );
    },
    async stop() {
      if (child?.kill()) await once(child, 'exit');
    },
    close: () => removeLeftovers(socket, () => true).then(daemon.stop, daemon.stop),
  };
  mkdirSync(join(dir, 'cni-bin'), { recursive: true });
  symlinkSync(loopbackPlugin ?? '', join(dir, 'cni-bin/loopback'));
  await daemon.start();
  const layer = await buffer(Readable.from(busyboxFiles()));
  const { archive } = await layerArchive(busybox, layer, architecture() ?? '', {
    Env: ['PATH=/bin'],
    Cmd: ['/bin/sh'],
  });
  writeFileSync(join(dir, 'busybox.tar'), archive);
  daemon.ctr('images', 'import', join(dir, 'busybox.tar'));
  return daemon;
}

const configFor = (dir: string, socket: string): string => `version = 2
root = "${dir}/root"
state = "${dir}/state"
grpc.address = "${socket}"

[plugins."io.containerd.grpc.v1.cri"]
sandbox_image = "${sandboxImage.name}"
restrict_oom_score_adj = true
netns_mounts_under_state_dir = true
cni.bin_dir = "${dir}/cni-bin"
cni.conf_dir = "${dir}/cni"

[plugins."io.containerd.grpc.v1.cri".containerd.runtimes.runc]
runtime_type = "io.containerd.runc.v2"
options.SystemdCgroup = false
`;
