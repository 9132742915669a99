// `npm run bench startup [FOLDER…]`: the CPU time that a new peer takes until its node is Ready, and that of
// `shoal status`. This checkout takes turns with each folder, which is another checkout or an unpacked release.

import { spawn, spawnSync } from 'node:child_process';
import { once } from 'node:events';
import { existsSync, mkdirSync } from 'node:fs';
import { join, resolve } from 'node:path';
import { setTimeout as sleep } from 'node:timers/promises';
import type { Node } from '../cluster/objects/types.ts';
import { removePods } from '../runtime/admin/machine/remove-pods.ts';
import { openClient } from '../runtime/client/requests.ts';
import { endWithUs, forget } from '../test/ending.ts';
import { freePorts } from '../test/ports.ts';
import { count, median, printTable, ratio, sizeFrom, spread } from './figures.ts';
import { childrenCpuMs, cpuMs, residentBytes } from './process.ts';
import { inScratch } from './scratch.ts';

const host = '127.0.0.1';
const readyTimeoutMs = 60_000;
/** Each look costs the peer a TLS handshake, so it is rare. */
const pollMs = 250;
/** The kernel counts CPU time in steps of 10 ms, so a sample is the mean of a few calls. */
const statusCalls = 4;

interface Sample {
  readonly peerMs: number;
  readonly statusMs: number;
  readonly residentMB: number;
}

export function benchStartup(others: readonly string[]): Promise<void> {
  const folders = [...new Set([join(import.meta.dirname, '..'), ...others].map((folder) => resolve(folder)))];
  const rounds = sizeFrom('SHOAL_BENCH_ROUNDS', 5);
  return inScratch('startup', async (scratch) => {
    const subjects = folders.map((folder) => ({ folder, samples: [] as Sample[] }));
    // The first round fills the cache of compiled code.
    for (let round = 0; round <= rounds; round++) {
      for (const [at, { folder, samples }] of subjects.entries()) {
        samples.push(await measure(folder, join(scratch, `peer-${at}-${round}`), join(scratch, `cache-${at}`)));
      }
    }
    const rows = (name: string, pick: (samples: Sample[]) => number[]): string[][] =>
      subjects.map(({ folder, samples }) => {
        const values = pick(samples);
        return [
          name,
          folder,
          spread(values, count),
          ratio(median(values), median(pick(subjects.at(-1)?.samples ?? []))),
        ];
      });
    const warm = (field: keyof Sample) => (samples: Sample[]) => samples.slice(1).map((sample) => sample[field]);
    printTable(
      `start-up: median and range of ${rounds} rounds`,
      ['', 'folder', '', 'of the last'],
      [
        ...rows('peer until Ready, CPU ms', warm('peerMs')),
        ...rows('the same with an empty cache', (samples) => samples.slice(0, 1).map(({ peerMs }) => peerMs)),
        ...rows('resident MB at that time', warm('residentMB')),
        ...rows('shoal status, CPU ms', warm('statusMs')),
      ],
    );
  });
}

async function measure(folder: string, dir: string, cache: string): Promise<Sample> {
  const shoal = join(folder, 'runtime', 'cli', 'shoal');
  if (!existsSync(shoal)) throw new Error(`${folder} is neither a checkout nor an unpacked release`);
  mkdirSync(cache, { recursive: true });
  const env = { ...process.env, NODE_COMPILE_CACHE: undefined, XDG_CACHE_HOME: cache, SHOAL_SHARED_HOST: '1' };
  const run = (...args: string[]): void => {
    const { status, stderr } = spawnSync(shoal, [...args, '--dir', dir], { env });
    if (status !== 0) throw new Error(`shoal ${args.join(' ')} failed: ${String(stderr)}`);
  };
  const [port, apiPort] = await freePorts(2, host);
  const addresses = ['--node-ip', host, '--listen', `${host}:${port}`, '--api-host', host, '--api-port', `${apiPort}`];
  const peer = spawn(shoal, ['start', '--dir', dir, '--name', 'bench', '--runtime', 'process', ...addresses], {
    env,
    stdio: ['ignore', 'pipe', 'pipe'],
  });
  let output = '';
  for (const stream of [peer.stdout, peer.stderr]) stream.on('data', (data) => (output += data));
  const exited = once(peer, 'close');
  const started = {
    async close() {
      forget(started);
      peer.kill();
      await exited;
      await removePods(dir, console.log);
    },
    kill: () => void peer.kill('SIGKILL'),
  };
  endWithUs(started);
  try {
    const deadline = performance.now() + readyTimeoutMs;
    while (!(await isReady(dir))) {
      if (peer.exitCode !== null || performance.now() > deadline) throw new Error(`the peer is not Ready:\n${output}`);
      await sleep(pollMs);
    }
    const pid = peer.pid ?? 0;
    const peerMs = (cpuMs(pid) ?? 0) + (childrenCpuMs(pid) ?? 0);
    const residentMB = (residentBytes(pid) ?? 0) / 2 ** 20;
    const before = childrenCpuMs(process.pid) ?? 0;
    for (let call = 0; call < statusCalls; call++) run('status');
    return { peerMs, residentMB, statusMs: ((childrenCpuMs(process.pid) ?? 0) - before) / statusCalls };
  } finally {
    await started.close();
  }
}

async function isReady(dir: string): Promise<boolean> {
  try {
    const node = await openClient({ dir }).json<Node>('GET', '/api/v1/nodes/bench');
    return node.status?.conditions?.some(({ type, status }) => type === 'Ready' && status === 'True') ?? false;
  } catch {
    return false;
  }
}
