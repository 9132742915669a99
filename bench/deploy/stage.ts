// The computers of `npm run bench deploy`: three nodes, and a desk that runs both Shoal's commands and Docker Compose.

import { execFileSync } from 'node:child_process';
import { globSync, readFileSync, writeFileSync } from 'node:fs';
import { basename, dirname, join, resolve } from 'node:path';
import { setTimeout as sleep } from 'node:timers/promises';
import { hostArchitecture } from '../../runtime/host/architecture.ts';
import { slowDown } from '../../runtime/rig/slow-link.ts';
import { startHostCluster } from '../../test/e2e/host-cluster.ts';
import type { HostCluster } from '../../test/e2e/host-cluster.ts';
import type { Host } from '../../test/e2e/hosts.ts';
import { makeTraefik } from '../../test/trials/acme/traefik.ts';
import { childrenCpuMs, cpuMs, writtenBytes } from '../process.ts';

export interface Stage {
  readonly cluster: HostCluster;
  readonly desk: Host;
  readonly shoal: readonly string[];
  readonly kubeconfig: string;
  /** For each node, the bytes that its peer and its engine have written to disk so far. */
  writtenBytes(): number[];
  /** The TCP connections that the desk has opened so far. */
  connections(): Promise<number>;
  /** Waits until the nodes have finished what the last command has left them to do, such as loading spare images. */
  calm(): Promise<void>;
  /** Runs `work` while a round trip from the desk takes this much longer. */
  withLatency<T>(ms: number, work: () => Promise<T>): Promise<T>;
}

/** Three idle nodes use a fifth of this. */
const calmCpuShare = 0.4;
const calmMsMax = 60_000;

/** The caller closes the cluster. */
export async function openStage(scratch: string): Promise<Stage> {
  const shoal = [resolve(process.env['SHOAL'] ?? buildRelease(scratch))];
  const cluster = await startHostCluster({ lans: [0, 0, 0, 0], outsiders: 1, shoal });
  const desk = cluster.outsiders[0] as Host;
  const first = cluster.peer(1);
  const kubeconfig = join(desk.dir, 'kubeconfig');
  try {
    writeFileSync(kubeconfig, readFileSync(first.kubeconfig, 'utf8').replace('//127.0.0.1:', `//${first.ip}:`));
    await Promise.all(cluster.peers.map(({ docker }) => makeTraefik(docker)));
    await desk.ok([...shoal, 'ingress', 'enable', '--kubeconfig', kubeconfig]);
  } catch (error) {
    await cluster.close();
    throw error;
  }
  const usedMs = (): number => cluster.peers.reduce((sum, node) => sum + total(node, cpuMsWithChildren), 0);
  return {
    cluster,
    desk,
    shoal,
    kubeconfig,
    writtenBytes: () => cluster.peers.map((node) => total(node, writtenBytes)),
    async connections() {
      const [names = [], values = []] = (await desk.ok(['grep', '^Tcp:', '/proc/net/snmp']))
        .split('\n')
        .map((line) => line.split(' '));
      return Number(values[names.indexOf('ActiveOpens')]);
    },
    async calm() {
      for (let waitedMs = 0; waitedMs < calmMsMax; waitedMs += 1000) {
        const before = usedMs();
        await sleep(1000);
        if (usedMs() - before < 1000 * calmCpuShare) return;
      }
    },
    async withLatency(ms, work) {
      const end = { enter: ['nsenter', `--net=/run/netns/${netnsOf(desk)}`], device: 'eth0' };
      const link = await slowDown([end], { delayMs: ms, lossPercent: 0 });
      return work().finally(link.remove);
    },
  };
}

/** Returns the path of the release's command. */
function buildRelease(dir: string): string {
  const builder = join(import.meta.dirname, '../../tools/release/main.ts');
  execFileSync(process.execPath, [builder, '--arch', hostArchitecture(), '--out', dir], { stdio: ['ignore', 2, 2] });
  execFileSync('tar', ['-C', dir, '-xf', ...globSync(`${dir}/shoal-*-linux-*.tar.gz`)]);
  return join(dir, 'shoal/bin/shoal');
}

const netnsOf = ({ dir, name }: Host): string => `${basename(dirname(dir))}-${name}`;

/** Adds up a figure of the host's processes, which is null for one that has just ended. */
function total(host: Host, figureOf: (pid: number) => number | null): number {
  const pids = execFileSync('ip', ['netns', 'pids', netnsOf(host)], { encoding: 'utf8' }).match(/\d+/g) ?? [];
  return pids.reduce((sum, pid) => sum + (figureOf(Number(pid)) ?? 0), 0);
}

const cpuMsWithChildren = (pid: number): number => (cpuMs(pid) ?? 0) + (childrenCpuMs(pid) ?? 0);
