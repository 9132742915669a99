// The processes of one test host, which are everything in its network namespace, and what a reboot leaves of it.

import { execFileSync } from 'node:child_process';
import { globSync, rmSync } from 'node:fs';
import { basename, dirname, join } from 'node:path';
import { send } from '../../../runtime/host/proc.ts';
import { stopReplicatedVolumes } from '../../../runtime/storage/replicated.ts';
import { runDirectory } from '../../../runtime/storage/replicated/paths.ts';
import { until } from '../../e2e/cluster.ts';
import type { HostPeer } from '../../e2e/host-cluster.ts';

export function processesOf({ dir, name }: HostPeer): number[] {
  const listed = execFileSync('ip', ['netns', 'pids', `${basename(dirname(dir))}-${name}`], { encoding: 'utf8' });
  return (listed.match(/\d+/g) ?? []).map(Number);
}

/** Stops them all first, so that none sees another die. */
export async function killProcessesOf(peer: HostPeer): Promise<void> {
  for (const pid of processesOf(peer)) send(pid, 'SIGSTOP');
  await until(
    `the processes of ${peer.name} to end`,
    () => processesOf(peer).filter((pid) => send(pid, 'SIGKILL')).length === 0,
    60_000,
  );
  await peer.stop('SIGKILL');
}

/** What a reboot does to mounts, loop devices and /run. */
export async function forgetVolumes({ kubeconfig }: HostPeer): Promise<void> {
  await stopReplicatedVolumes(dirname(kubeconfig), () => undefined);
  rmSync(runDirectory(dirname(kubeconfig)), { recursive: true, force: true });
}

export const copiesOn = ({ kubeconfig }: HostPeer): string[] => globSync(join(dirname(kubeconfig), 'volumes', '*.img'));
