// Measures what one step costs a site, its disk, its network and its peers.

import { spawnSync } from 'node:child_process';
import { mkdtempSync, rmSync, statfsSync } from 'node:fs';
import { loadavg, tmpdir } from 'node:os';
import { basename, join } from 'node:path';
import { setTimeout as sleep } from 'node:timers/promises';
import { until } from '../../../test/until.ts';
import { say } from '../../../test/trials/guestbook/stage.ts';
import type { Site } from './photos.ts';

export interface Figures {
  /** Until the step has ended and the site has answered again. */
  readonly ms: number;
  /** The longest time without an answered visit. There is one visit a second, so a second means no outage. */
  readonly outageMs: number;
  /** At the peak, with the backups' repository. */
  readonly extraDiskBytes: number;
  /** By all machines. The repository is a folder, so what it receives doesn't count. */
  readonly sentBytes: number;
  /** The resident memory of the largest peer, at its peak. */
  readonly peerBytes: number;
  readonly load: number;
  readonly hasFailed: boolean;
}

export const patienceMs = 600_000;
const sampleMs = 1_000;
const freeBytesMin = 15e9;
/** The machines take this much. The photos are in two copies, a snapshot and the repository, with room to spare. */
const neededBytes = (megabytes: number): number => 4e9 + 6 * megabytes * 1e6;

function freeBytes(): number {
  const { bavail, bsize } = statfsSync(tmpdir());
  return bavail * bsize;
}

export function diskObstacle(megabytes: number): string | null {
  const wantedBytes = freeBytesMin + neededBytes(megabytes);
  if (freeBytes() < wantedBytes)
    return `${megabytes} MB of photos need ${Math.ceil(wantedBytes / 1e9)} GB free in ${tmpdir()}.`;
  const cwd = mkdtempSync(join(tmpdir(), 'shoal-reflink-'));
  const { status } = spawnSync('sh', ['-c', 'echo >a; cp --reflink=always a b'], { cwd });
  rmSync(cwd, { recursive: true });
  return status === 0 ? 'Reflinks would hide the cost of copies. Set TMPDIR to a folder on ext4.' : null;
}

/** Resolves once a visit that starts from now on has been answered. */
export function served(site: Site): Promise<unknown> {
  const sinceMs = performance.now();
  return until('an answered visit', () => site.entries.some(({ startMs }) => startMs > sinceMs), patienceMs);
}

/** What the switch has received, by the index of each machine's port. A machine gets a new port when it boots. */
async function portCounters({ router, servers, laptop }: Site): Promise<[number, number][]> {
  const ports = [...servers, laptop].map(({ dir }) => basename(dir));
  const links = JSON.parse(await router.ok(['ip', '-json', '-statistics', 'link']));
  return links
    .filter(({ ifname }) => ports.includes(ifname))
    .map(({ ifindex, stats64 }) => [ifindex, stats64.rx.bytes]);
}

async function peerBytesOf(server: Site['servers'][number]): Promise<number> {
  if (!server.isOn()) return 0;
  const status = await server.run('read -r pid </run/shoal.pid; exec cat /proc/$pid/status').catch(() => '');
  return Number(/VmRSS:\s+(\d+)/.exec(status)?.[1] ?? 0) * 1024;
}

export async function measure(site: Site, step: () => Promise<unknown>): Promise<Figures> {
  const before = { freeBytes: freeBytes(), counters: new Map(await portCounters(site)), ms: performance.now() };
  const sent = new Map<number, number>();
  const peaks = { extraDiskBytes: 0, peerBytes: 0 };
  let endMs: number | null = null;
  let hasFailed = false;

  async function sample(): Promise<void> {
    while (endMs === null) {
      await sleep(sampleMs);
      if (freeBytes() < freeBytesMin) throw new Error(`less than ${freeBytesMin / 1e9} GB of the disk are free`);
      peaks.extraDiskBytes = Math.max(peaks.extraDiskBytes, before.freeBytes - freeBytes());
      peaks.peerBytes = Math.max(peaks.peerBytes, ...(await Promise.all(site.members.map(peerBytesOf))));
      for (const [port, bytes] of await portCounters(site)) sent.set(port, bytes - (before.counters.get(port) ?? 0));
    }
  }

  async function work(): Promise<void> {
    await step().catch((error: Error) => {
      say(`FAILED: ${error.message}`);
      hasFailed = true;
    });
    await served(site).finally(() => (endMs = performance.now()));
  }

  await Promise.all([sample(), work()]);
  const answersMs = site.entries.map((entry) => entry.endMs).filter((ms) => ms > before.ms);
  return {
    ...peaks,
    ms: endMs - before.ms,
    outageMs: Math.max(...answersMs.map((ms, at) => ms - (answersMs[at - 1] ?? before.ms))),
    sentBytes: [...sent.values()].reduce((sum, bytes) => sum + bytes, 0),
    load: loadavg()[0],
    hasFailed,
  };
}
