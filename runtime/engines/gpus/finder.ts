// Keeps the list of a node's GPUs current. Nothing waits for it, because a driver may load late or hang.

import { existsSync } from 'node:fs';
import { join } from 'node:path';
import { gpuLimits } from '../../../cluster/limits/gpus.ts';
import { cdiNamePattern } from '../../../cluster/objects/kinds/gpu-requests.ts';
import type { NodeGpus } from '../../../cluster/objects/records/nodes/gpus.ts';
import { messageOf } from '../shared/errors.ts';
import { createCdiFile } from './cdi-file.ts';
import { nvidiaSmi } from './nvidia-smi.ts';
import { lookAtNvidia, noNvidia } from './nvidia.ts';
import type { NvidiaHost, NvidiaLook } from './nvidia.ts';
import { renderDevices } from './sysfs.ts';

export interface GpuFinder {
  readonly root: string;
  /** Undefined until the first look has ended. */
  gpus(): NodeGpus | undefined;
  /** Asks the driver now, and repairs the CDI file. Callers at the same time share one look. */
  nvidia(): Promise<NvidiaLook>;
  close(): void;
}

export interface FinderOptions extends Partial<NvidiaHost> {
  /** Whether the engine reads CDI files. */
  readonly hasCdi: boolean;
}

export const standardCdiDirs: readonly string[] = ['/etc/cdi', '/var/run/cdi'];

/** Names that would get around the count of held cards: Shoal's own, NVIDIA's, and those that device plugins write. */
const countedNames = /^(shoal\.dev\/|[^=]*nvidia\.com\/gpu=|k8s\.|[^/]*\.k8s\.io\/)/;

/** `looked` is called after every look. */
export function findGpus(options: FinderOptions, looked: () => void, log: (line: string) => void): GpuFinder {
  const { root = '/', hasCdi, smi = nvidiaSmi, cdiFile = createCdiFile(root) } = options;
  let nvidia: NvidiaLook | undefined;
  let others: NodeGpus | undefined;
  let asking: Promise<NvidiaLook> | null = null;
  let failures = 0;
  let timer: NodeJS.Timeout | undefined;
  let isClosed = false;

  function askNvidia(): Promise<NvidiaLook> {
    asking ??= lookAtNvidia({ root, hasCdi, smi, cdiFile }, nvidia ?? noNvidia)
      .then(noteNvidia)
      .finally(() => {
        asking = null;
        plan();
      });
    return asking;
  }

  function noteNvidia(found: NvidiaLook): NvidiaLook {
    const { state, detail } = found.driver ?? {};
    const isWell = state === undefined || state === 'ready';
    if (state !== undefined && state !== nvidia?.driver?.state) {
      if (isWell) log(`found ${found.cards.map(({ model }) => model).join(', ')}`);
      else log(`warning: new containers can't get an NVIDIA GPU (${state})${detail ? `: ${detail}` : ''}`);
    }
    failures = isWell ? 0 : failures + 1;
    nvidia = found;
    if (!isClosed) looked();
    return found;
  }

  function plan(): void {
    clearTimeout(timer);
    const retryMs = failures === 0 ? Infinity : gpuLimits.retryMsMin * 2 ** (failures - 1);
    if (!isClosed) timer = setTimeout(look, Math.min(retryMs, gpuLimits.lookMs)).unref();
  }

  function look(): void {
    void Promise.all([renderDevices(root), cdiNames(root)])
      .then(([devices, cdi]) => {
        others = { ...devices, cdi };
      })
      .then(askNvidia)
      .catch((error: unknown) => {
        log(`warning: can't look for GPUs: ${messageOf(error)}`);
        plan();
      });
  }

  look();
  return {
    root,
    nvidia: askNvidia,
    gpus() {
      if (nvidia === undefined || others === undefined) return undefined;
      return {
        cards: [...nvidia.cards, ...others.cards].slice(0, gpuLimits.listedMax),
        nvidia: nvidia.driver,
        files: others.files.slice(0, gpuLimits.listedMax),
        cdi: others.cdi.slice(0, gpuLimits.listedMax),
      };
    },
    close() {
      isClosed = true;
      clearTimeout(timer);
    },
  };
}

async function cdiNames(root: string): Promise<string[]> {
  const dirs = standardCdiDirs.map((dir) => join(root, dir)).filter((dir) => existsSync(dir));
  if (dirs.length === 0) return [];
  const { listCdi } = await import('../devices/cdi.ts');
  return (await listCdi(dirs)).filter((name) => cdiNamePattern.test(name) && !countedNames.test(name));
}
