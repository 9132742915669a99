// Takes one sample of the node's cards: NVIDIA's from `nvidia-smi`, and AMD's from sysfs.
//
// Sources: nvidia-smi(1), "SELECTIVE QUERY OPTIONS"; the kernel's "amdgpu driver" documentation.

import { readFile } from 'node:fs/promises';
import { basename, join } from 'node:path';
import { gpuUseLimits } from '../../../cluster/limits/gpu-use.ts';
import type { GpuCard } from '../../../cluster/objects/records/nodes/gpus.ts';
import type { GpuProcess, GpuSample } from '../../../cluster/ports/gpu-use.ts';
import type { CardSample } from '../../../cluster/protocol/gpu-use.ts';
import { containerIdsIn } from '../watchdog/processes.ts';
import { csvRows, nvidiaSmi } from './nvidia-smi.ts';
import type { NvidiaTool } from './nvidia-smi.ts';

const format = '--format=csv,noheader,nounits';

export async function sampleGpus(
  cards: readonly GpuCard[],
  smi: NvidiaTool = nvidiaSmi,
  root: string = '/',
): Promise<GpuSample> {
  const [nvidia, amd] = await Promise.all([
    cards.some(({ vendor }) => vendor === 'nvidia') ? sampleNvidia(smi, root) : { cards: [] },
    sampleAmdCards(cards, root),
  ]);
  return { ...nvidia, cards: [...nvidia.cards, ...amd] };
}

async function sampleNvidia(smi: NvidiaTool, root: string): Promise<GpuSample> {
  const [cards, apps] = await Promise.all([
    smi(['--query-gpu=uuid,utilization.gpu,memory.used', format]),
    smi(['--query-compute-apps=gpu_uuid,pid,used_gpu_memory', format]),
  ]);
  async function withContainers({ pid, ...rest }: ComputeApp): Promise<GpuProcess> {
    // It may have ended since.
    const cgroups = await readFile(join(root, `proc/${pid}/cgroup`), 'utf8').catch(() => '');
    return { ...rest, containers: [...new Set(containerIdsIn(cgroups))] };
  }
  const listed = apps.ok ? parseComputeApps(apps.output).slice(0, gpuUseLimits.processesMax) : undefined;
  return {
    cards: cards.ok ? parseCardSamples(cards.output) : [],
    processes: listed && (await Promise.all(listed.map(withContainers))),
  };
}

/** Parses the columns `uuid,utilization.gpu,memory.used`. */
export const parseCardSamples = (output: string): CardSample[] =>
  cardRows(output).map(([id, load, used]) => ({ id, loadPercent: percentIn(load), usedBytes: mebibytesIn(used) }));

interface ComputeApp extends Omit<GpuProcess, 'containers'> {
  readonly pid: number;
}

/** Parses the columns `gpu_uuid,pid,used_gpu_memory`. */
export const parseComputeApps = (output: string): ComputeApp[] =>
  cardRows(output).flatMap(([card, process, used]) => {
    const pid = countIn(process);
    return pid === undefined ? [] : [{ card, pid, bytes: mebibytesIn(used) }];
  });

type Cell = string | undefined;

/** The rows of three cells that begin with a card's UUID. Warnings are printed among them. */
const cardRows = (output: string): [string, Cell, Cell][] =>
  csvRows(output).flatMap(([id = '', ...cells]): [string, Cell, Cell][] =>
    /^GPU-[\da-f-]+$/.test(id) && cells.length === 2 ? [[id, cells[0], cells[1]]] : [],
  );

/** One read at a time, because one that hangs holds a thread of the pool that all the peer's file operations need. */
async function sampleAmdCards(cards: readonly GpuCard[], root: string): Promise<CardSample[]> {
  const samples: CardSample[] = [];
  for (const { vendor, id } of cards) if (vendor === 'amd') samples.push(await sampleAmd(id, root));
  return samples;
}

async function sampleAmd(id: string, root: string): Promise<CardSample> {
  // A card that sleeps refuses the read.
  const read = (name: string): Promise<Cell> =>
    readFile(join(root, 'sys/class/drm', basename(id), 'device', name), 'utf8').then(
      (text) => text.trim(),
      () => undefined,
    );
  const [load, used] = [await read('gpu_busy_percent'), await read('mem_info_vram_used')];
  return { id, loadPercent: percentIn(load), usedBytes: countIn(used) };
}

function countIn(cell: Cell = '', max: number = Number.MAX_SAFE_INTEGER): number | undefined {
  return /^\d+$/.test(cell) && Number(cell) <= max ? Number(cell) : undefined;
}

const percentIn = (cell: Cell): number | undefined => countIn(cell, 100);

/** The bound also rejects NVML's "not available", the largest 64-bit number of bytes. */
function mebibytesIn(cell: Cell): number | undefined {
  const count = countIn(cell, 2 ** 30);
  return count === undefined ? undefined : count * 2 ** 20;
}
