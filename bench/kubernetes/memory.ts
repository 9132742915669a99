// Resident memory of one idle node, without the container runtime on either side.

import { spawnSync } from 'node:child_process';
import { setTimeout as sleep } from 'node:timers/promises';
import { residentBytes } from '../process.ts';
import type { Pair } from './report.ts';
import { startShoalNode } from './sides.ts';
import type { NodeRuntime } from './sides.ts';

/** One process of each counts, so one etcd member of three. */
const components = [
  'etcd',
  'kube-apiserver',
  'kube-controller-manager',
  'kube-scheduler',
  'kubelet',
  'kube-proxy',
  'coredns',
  'k3s',
];
const idleMs = 60_000;

export async function* compareMemory(runtime: NodeRuntime): AsyncGenerator<Pair> {
  const shoal = await startShoalNode(runtime);
  try {
    await sleep(idleMs);
    const found = components
      .map((name) => ({ name, size: megabytesOf(`^([^ ]*/)?${name}( |$)`) }))
      .filter(({ size }) => size > 0);
    if (found.length === 0) throw new Error('no Kubernetes process runs on this machine');
    console.log(found.map(({ name, size }) => `${name} ${Math.round(size)} MB`).join(', '));
    const other = found.reduce((sum, { size }) => sum + size, 0);
    yield { row: 'MB of an idle node', shoal: megabytesOf(`shoal.ts start .*--dir ${shoal.dir}`), other };
  } finally {
    await shoal.close();
  }
}

/** Of the oldest process whose command line matches, or 0. */
function megabytesOf(pattern: string): number {
  const pid = Number(spawnSync('pgrep', ['--oldest', '--full', pattern], { encoding: 'utf8' }).stdout);
  return (residentBytes(pid) ?? 0) / 2 ** 20;
}
