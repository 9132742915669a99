// The processes of one test host: everything in its network namespace.

import { execFileSync } from 'node:child_process';
import { basename, dirname } from 'node:path';
import { send } from '../../../runtime/host/proc.ts';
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
