// Chooses the image store and the firewall backend of a test host's Docker.

import { spawnSync } from 'node:child_process';
import type { Namespace } from './hosts.ts';

export interface DockerSetup {
  /** `classic`, which is the default, or `containerd`. */
  readonly imageStore?: string | undefined;
  /** `iptables`, which is the default, or `nftables`. */
  readonly firewall?: string | undefined;
}

/** Docker 29 was the first to have it. */
export function hasNftablesBackend(dockerd: string): boolean {
  return spawnSync(dockerd, ['--help'], { encoding: 'utf8' }).stdout?.includes('--firewall-backend') === true;
}

/** Docker 28 was the first to say which images in that store are complete. */
export function hasContainerdStore(dockerd: string = 'dockerd'): boolean {
  const { stdout } = spawnSync(dockerd, ['--version'], { encoding: 'utf8' });
  return Number(/\d+/.exec(stdout ?? '')?.[0]) >= 28;
}

/** Prepares the host for its Docker, and returns the settings for daemon.json. */
export async function prepareDocker(host: Namespace, { imageStore, firewall }: DockerSetup): Promise<object> {
  const features = { 'containerd-snapshotter': imageStore === 'containerd' };
  if (firewall !== 'nftables') return { features };
  // With this backend, Docker doesn't turn forwarding on, and refuses to start without it.
  await host.ok(['tee', '/proc/sys/net/ipv4/ip_forward'], '1');
  return { features, 'firewall-backend': firewall };
}
