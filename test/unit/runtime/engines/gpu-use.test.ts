// Sampling the use of GPUs. No real card has produced these outputs for Shoal. Their shapes follow nvidia-smi's manual
// and the outputs in public reports: gpustat 5, i3pystatus 776, StableSwarmUI 388 and dcgm-exporter 604.

import { mkdirSync, mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { dirname, join } from 'node:path';
import { test } from 'uvu';
import * as assert from 'uvu/assert';
import { createRandom } from '../../../../cluster/random.ts';
import { createGpuUse } from '../../../../runtime/engines/gpu-use.ts';
import { parseCardSamples, parseComputeApps, sampleGpus } from '../../../../runtime/engines/gpus/sample.ts';

const mebibyte = 2 ** 20;
const uuid = (number) => `GPU-${String(number).padStart(8, '0')}-0000-4000-8000-00000000abcd`;
const absent = ['[N/A]', 'N/A', '[Not Supported]', '[Insufficient Permissions]', '[Unknown Error]', '[GPU is lost]'];
const noise = [
  '',
  'WARNING: infoROM is corrupted at gpu 0000:3B:00.0',
  'Unable to determine the device handle for GPU0000:07:00.0: Unknown Error',
  'Failed to initialize NVML: Driver/library version mismatch',
  'No devices were found',
  'uuid, utilization.gpu [%], memory.used [MiB]',
  '[GPU requires reset], [N/A], [N/A]',
];

test('a figure that a card lacks is unknown, and not zero', () => {
  assert.equal(parseCardSamples(`${uuid(0)}, 86, 10032\n${uuid(1)}, 0, 0\n${uuid(2)}, [N/A], [Not Supported]\n`), [
    { id: uuid(0), loadPercent: 86, usedBytes: 10_032 * mebibyte },
    { id: uuid(1), loadPercent: 0, usedBytes: 0 },
    { id: uuid(2), loadPercent: undefined, usedBytes: undefined },
  ]);
  assert.equal(parseComputeApps(`${uuid(0)}, 4711, 17592186044415\n${uuid(0)}, [N/A], 5\n`), [
    { card: uuid(0), pid: 4711, bytes: undefined },
  ]);
  assert.equal(parseComputeApps(''), []);
});

test('rows are read back whatever is printed among them, and damaged output gives no impossible figure', () => {
  for (let seed = 1; seed <= 300; seed += 1) {
    const random = createRandom(seed);
    const below = (count) => random.below(count);
    const pick = (items) => items[below(items.length)];
    const figure = (max) => (below(4) === 0 ? undefined : below(max + 1));
    const rows = Array.from({ length: below(9) }, (_, index) => [uuid(index), figure(100), figure(300_000)]);
    const lines = rows.flatMap((row) => [
      ...(below(3) === 0 ? [pick(noise)] : []),
      row.map((cell) => cell ?? pick(absent)).join(pick([', ', ','])),
    ]);
    const output = lines.join(pick(['\n', '\r\n']));
    const bytes = (used) => (used === undefined ? undefined : used * mebibyte);
    assert.equal(
      parseCardSamples(output),
      rows.map(([id, loadPercent, used]) => ({ id, loadPercent, usedBytes: bytes(used) })),
      `seed ${seed}`,
    );
    assert.equal(
      parseComputeApps(output),
      rows.flatMap(([card, pid, used]) => (pid === undefined ? [] : { card, pid, bytes: bytes(used) })),
      `seed ${seed}`,
    );

    const damaged = output.replace(/./gs, (each) => (below(12) === 0 ? pick(['', ',', '\n', '-', '9e9', '.']) : each));
    const isAmount = (value) => value === undefined || (Number.isSafeInteger(value) && value >= 0);
    for (const { loadPercent = 0, usedBytes } of parseCardSamples(damaged))
      assert.ok(isAmount(loadPercent) && loadPercent <= 100 && isAmount(usedBytes), `seed ${seed}`);
    for (const app of parseComputeApps(damaged)) assert.ok(isAmount(app.pid) && isAmount(app.bytes), `seed ${seed}`);
  }
});

test("a process is traced to its container under either cgroup driver, and AMD's cards are read from sysfs", async () => {
  const root = mkdtempSync(join(tmpdir(), 'shoal-gpu-use-'));
  const [a, b] = ['a', 'b'].map((digit) => digit.repeat(64));
  const files = {
    'proc/10/cgroup': `0::/shoal.slice/shoal-kubepods-pod1.slice/docker-${a}.scope\n`,
    'proc/11/cgroup': `5:memory:/docker/${b}\n4:devices:/docker/${b}\n`,
    'proc/12/cgroup': '0::/user.slice/user-1000.slice/session-2.scope\n',
    'sys/class/drm/renderD128/device/gpu_busy_percent': '12\n',
    'sys/class/drm/renderD128/device/mem_info_vram_used': '4096\n',
  };
  for (const [path, text] of Object.entries(files)) {
    mkdirSync(dirname(join(root, path)), { recursive: true });
    writeFileSync(join(root, path), text);
  }
  const apps = [10, 11, 12, 13].map((pid) => `${uuid(0)}, ${pid}, 1`).join('\n');
  const smi = async ([query]) => ({ ok: true, output: query.includes('apps') ? apps : `${uuid(0)}, 5, 4` });
  const amd = ['renderD128', 'renderD129'].map((name) => ({ vendor: 'amd', id: `/dev/dri/${name}` }));
  const cards = [{ vendor: 'nvidia', id: uuid(0) }, ...amd];
  try {
    const sample = await sampleGpus(cards, smi, root);
    assert.equal(
      sample.processes.map(({ containers }) => containers),
      [[a], [b], [], []],
    );
    assert.equal(
      sample.cards.map(({ loadPercent, usedBytes }) => [loadPercent, usedBytes]),
      [
        [5, 4 * mebibyte],
        [12, 4096],
        [undefined, undefined],
      ],
    );
    const failed = await sampleGpus(cards, async () => ({ ok: false, state: 'mismatch' }), root);
    assert.equal([failed.processes, failed.cards.length], [undefined, 2]);
    assert.is((await sampleGpus(amd, () => assert.unreachable(), root)).cards.length, 2);
  } finally {
    rmSync(root, { recursive: true });
  }
});

function portWith(limits) {
  const samples = [];
  const replies = new Map();
  function sample() {
    samples.push(Promise.withResolvers());
    return samples.at(-1).promise;
  }
  const port = createGpuUse(({ op, event }) => replies.get(op).resolve(event), sample, limits);
  function ask() {
    const op = String(replies.size);
    replies.set(op, Promise.withResolvers());
    port.measure(op, []);
    return replies.get(op).promise;
  }
  return { samples, ask };
}

test('requests share a sample', async () => {
  const { samples, ask } = portWith({ freshMs: 60_000, waitMs: 60_000, keptMs: 60_000 });
  const busy = { cards: [{ id: uuid(0), loadPercent: 99 }] };
  const answers = Promise.all([ask(), ask()]);
  samples[0].resolve(busy);
  assert.equal([...(await answers), await ask(), samples.length], [busy, busy, busy, 1]);
});

test('while the driver hangs, requests get the last sample if it is recent, and start no further one', async () => {
  const alive = setInterval(() => undefined, 1_000);
  const busy = { cards: [{ id: uuid(0), loadPercent: 99 }] };
  try {
    for (const [keptMs, expected] of [
      [60_000, busy],
      [0, { cards: [] }],
    ]) {
      const { samples, ask } = portWith({ freshMs: 0, waitMs: 1, keptMs });
      const first = ask();
      samples[0].resolve(busy);
      await first;
      assert.equal([await ask(), await ask(), samples.length], [expected, expected, 2]);
    }
  } finally {
    clearInterval(alive);
  }
});

test.run();
