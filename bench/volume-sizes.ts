// How the engine's time and memory grow with a volume's size. A tenth of each volume holds data.

import { execFile } from 'node:child_process';
import { randomBytes } from 'node:crypto';
import { globSync, mkdirSync, readFileSync } from 'node:fs';
import { join } from 'node:path';
import { monitorEventLoopDelay } from 'node:perf_hooks';
import { promisify } from 'node:util';
import type { StorageResult, StoreTarget, VolumeCommand } from '../cluster/ports/replicated-storage.ts';
import { stopReplicatedVolumes } from '../runtime/storage/replicated.ts';
import { openEngine } from '../runtime/storage/replicated/engine.ts';
import { runDirectory } from '../runtime/storage/replicated/paths.ts';
import { count, printTable } from './figures.ts';
import { inScratch } from './scratch.ts';

export async function benchVolumeSizes(gibibytesMax: number): Promise<void> {
  const sizes = [...new Set([1, Math.ceil(gibibytesMax / 3), gibibytesMax])],
    columns: Map<string, string>[] = [];
  for (const size of sizes) columns.push(await inScratch('volume', (dir) => measure(dir, size * 2 ** 30)));
  printTable(
    'volume: the engine at several sizes, each a tenth full',
    ['', ...sizes.map((size) => `${size} GiB`)],
    [...(columns[0]?.keys() ?? [])].map((name) => [name, ...columns.map((column) => column.get(name) ?? '')]),
  );
}

/** `Pss` counts a share of the libraries that the daemons have in common. */
export const residentMegabytes = (pids: readonly number[], field: 'Rss' | 'Pss'): number =>
  pids.reduce(
    (sum, pid) =>
      sum +
      (Number(new RegExp(`^${field}:\\s*(\\d+)`, 'm').exec(readFileSync(`/proc/${pid}/smaps_rollup`, 'utf8'))?.[1]) *
        1024) /
        1e6,
    0,
  );

interface Node {
  readonly dir: string;
  run(command: VolumeCommand): Promise<StorageResult>;
  target(): Promise<StoreTarget>;
}

function nodeIn(root: string, node: string): Node {
  const dir = join(root, node),
    engine = openEngine(
      dir,
      () => '127.0.0.1',
      () => undefined,
    );
  mkdirSync(join(dir, 'volumes'), { recursive: true });
  async function run(command: VolumeCommand): Promise<StorageResult> {
    const reply = await engine.call({ ...command, volume: 'bench' });
    if (!reply.ok) throw new Error(reply.message);
    return reply;
  }
  async function target(): Promise<StoreTarget> {
    const store = (await run({ call: 'status' })).status?.store;
    if (!store) throw new Error(`the store of ${node} has ended`);
    return { node, address: store.address, export: 'e1' };
  }
  return { dir, run, target };
}

async function measure(root: string, sizeBytes: number): Promise<Map<string, string>> {
  const [a, b, c] = [nodeIn(root, 'a'), nodeIn(root, 'b'), nodeIn(root, 'c')],
    key = randomBytes(32).toString('hex');
  const figures = new Map<string, string>(),
    delay = monitorEventLoopDelay();
  async function time(name: string, work: () => Promise<unknown>): Promise<void> {
    const startMs = performance.now();
    await work();
    figures.set(`${name}, s`, ((performance.now() - startMs) / 1000).toFixed(1));
  }
  const table = { id: 'bench', unreadable: [] };
  const ranges = { kind: 'tables', table, isDisputed: false, hasAbsentCopy: false, sendsDoubtful: false } as const;
  async function catchUp(): Promise<void> {
    await c.run({ call: 'publish', since: null, hashes: true, table });
    await a.run({ call: 'resync', target: await c.target(), key, ranges, bytesPerSecond: null, stallMs: 60_000 });
  }
  delay.enable();
  try {
    await time('create, format and mount', async () => {
      await Promise.all(
        [a, b, c].map(async ({ run }) => {
          await run({ call: 'open-store', copy: 'copy', sizeBytes, create: true });
          await run({ call: 'serve', export: 'e1', key, sizeBytes });
        }),
      );
      await a.run({ call: 'start-writer', epoch: 1, key, stores: [await a.target(), await b.target()] });
      await a.run({ call: 'start-front', attachment: 'first' });
      await a.run({ call: 'format' });
      await a.run({ call: 'mount', grow: false });
    });
    await a.run({ call: 'mark', mark: 'empty' });
    const path = (await a.run({ call: 'status' })).status?.front?.path;
    await time('write the data to two copies', () =>
      promisify(execFile)('dd', [
        'if=/dev/urandom',
        `of=${path}/data`,
        'bs=1M',
        `count=${Math.round(sizeBytes / 10 / 2 ** 20)}`,
        'conv=fsync',
      ]),
    );
    const pids = globSync(join(runDirectory(a.dir), '*', '*.json')).map(
      (record) => (JSON.parse(readFileSync(record, 'utf8')) as { pid: number }).pid,
    );
    figures.set('memory of store, writer and front, MB', count(residentMegabytes(pids, 'Rss')));
    await a.run({ call: 'detach', force: false });
    await a.run({ call: 'mark', mark: 'full' });
    await time('rebuild a copy, at no limit', catchUp);
    await time('compare two copies', async () => {
      await Promise.all(
        [a, c].map(({ run }) => run({ call: 'publish', since: null, hashes: true, table: { ...table, round: 'all' } })),
      );
      const electorate = { node: 'a', targets: [await c.target()], abstaining: [], key, table };
      const { verdict } = await a.run({ call: 'compare', ...electorate, witnesses: [], since: 'full' });
      if (verdict?.blocks.length !== 0) throw new Error('the rebuilt copy differs');
    });
    for (const isClean of [true, false]) {
      await (isClean ? stopReplicatedVolumes(c.dir, console.log) : c.run({ call: 'close-store' }));
      await time(`catch up after a ${isClean ? 'clean stop' : 'crash'}`, async () => {
        await c.run({ call: 'open-store', copy: 'copy', sizeBytes, create: false });
        await c.run({ call: 'serve', export: 'e1', key, sizeBytes });
        await catchUp();
      });
    }
    return figures.set('longest delay of the event loop, ms', count(delay.max / 1e6));
  } finally {
    delay.disable();
    for (const { dir } of [a, b, c]) await stopReplicatedVolumes(dir, console.log);
  }
}
