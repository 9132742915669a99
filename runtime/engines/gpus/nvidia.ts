// One look at a node's NVIDIA cards: whether the driver answers, and whether the engine can hand them over.

import type { CardUse } from '../../../cluster/objects/records/nodes/gpu-choice.ts';
import type { GpuCard, NvidiaDriver } from '../../../cluster/objects/records/nodes/gpus.ts';
import type { CdiFile } from './cdi-file.ts';
import { csvRows } from './nvidia-smi.ts';
import type { NvidiaTool } from './nvidia-smi.ts';
import { nvidiaPciAddresses } from './sysfs.ts';

export interface NvidiaLook {
  /** Absent on a node without an NVIDIA card. */
  readonly driver?: NvidiaDriver;
  readonly cards: readonly GpuCard[];
  readonly use: readonly CardUse[];
  /** A container needs them to open the cards' device files. */
  readonly groups: readonly number[];
}

export interface NvidiaHost {
  readonly root: string;
  readonly hasCdi: boolean;
  readonly smi: NvidiaTool;
  readonly cdiFile: CdiFile;
}

export const noNvidia: NvidiaLook = { cards: [], use: [], groups: [] };

/** The name is last, because it may contain a comma. */
const query = ['--query-gpu=uuid,driver_version,memory.total,memory.used,name', '--format=csv,noheader,nounits'];

export async function lookAtNvidia(host: NvidiaHost, before: NvidiaLook): Promise<NvidiaLook> {
  const answer = await host.smi(query);
  if (!answer.ok) return withoutAnswer(host, before, { state: answer.state, detail: answer.detail });
  const listed = parseCards(answer.output);
  if (listed === null)
    return withoutAnswer(host, before, { state: 'failed', detail: "nvidia-smi didn't list every card's UUID" });
  const { version, cards, use } = listed;
  if (!host.hasCdi) return { driver: { state: 'cdi-off', version }, cards, use, groups: [] };
  const file = await host.cdiFile([version, ...cards.map(({ id }) => id)].join());
  if (file.state === 'ready') return { driver: { state: 'ready', version }, cards, use, groups: file.groups };
  return { driver: { ...file, version }, cards, use, groups: [] };
}

async function withoutAnswer({ root }: NvidiaHost, before: NvidiaLook, trouble: NvidiaDriver): Promise<NvidiaLook> {
  const version = before.driver?.version;
  if (version !== undefined && trouble.state !== 'missing')
    return { ...noNvidia, driver: { ...trouble, version }, cards: before.cards };
  const cards = (await nvidiaPciAddresses(root)).map((id) => ({ vendor: 'nvidia', id, model: 'NVIDIA GPU' }));
  // Some images of machines bring the driver's packages to every host.
  const isLoaded = trouble.state === 'mismatch' || trouble.state === 'hung';
  return cards.length > 0 || isLoaded ? { ...noNvidia, driver: trouble, cards } : noNvidia;
}

/** Null if no card is listed, or one has no UUID. The indexes of the others would then be wrong. */
export function parseCards(output: string): { version: string; cards: GpuCard[]; use: CardUse[] } | null {
  const bytesOf = (mebibytes: string | undefined): number => Math.max(0, Number(mebibytes) * 2 ** 20 || 0);
  // Warnings, such as that of a corrupted infoROM, are lines without cells.
  const rows = csvRows(output).filter((cells) => cells.length >= 5);
  if (rows.length === 0 || rows.some(([id]) => id?.startsWith('GPU-') !== true)) return null;
  return {
    version: rows[0]?.[1] ?? 'unknown',
    cards: rows.map(([id = '', , total, , ...name]) => ({
      vendor: 'nvidia',
      id,
      model: name.join(', ') || 'NVIDIA GPU',
      memoryBytes: bytesOf(total) || undefined,
    })),
    use: rows.map(([id = '', , , used]) => ({ id, usedBytes: bytesOf(used) })),
  };
}
