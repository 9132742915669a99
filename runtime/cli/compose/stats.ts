// `shoal compose stats`: each service's CPU and memory use, its memory peak, and a reservation that would cover the
// peak. Where services use GPUs, it adds the memory that each holds there, and the cards.

import { isActive } from '../../../cluster/objects/kinds/pod-state.ts';
import { wholeMebibytes } from '../../../cluster/objects/values/amounts.ts';
import { memoryPath } from '../../../cluster/protocol/memory.ts';
import type { NamespaceUse, WorkloadUse } from '../../../cluster/protocol/memory.ts';
import { openProject, servicesOf } from '../../admin/compose/project.ts';
import type { LiveService, ProjectFlags } from '../../admin/compose/project.ts';
import { computer } from '../../client/computer.ts';
import { table } from '../../client/table.ts';
import { gpuLines } from '../status/gpus.ts';
import { formatted } from './ps.ts';

export interface StatsFlags extends ProjectFlags {
  readonly all?: boolean;
  /** `table`, `json` or a template. */
  readonly format: string;
}

export async function stats(names: readonly string[], flags: StatsFlags): Promise<void> {
  const project = await openProject(flags);
  const [services, uses] = await Promise.all([
    servicesOf(project, names),
    project.client.request<NamespaceUse>('GET', `${memoryPath}/${project.namespace}`),
  ]);
  const shown = services.filter(({ pods }) => flags.all === true || names.length > 0 || pods.some(isActive));
  const cards = flags.format === 'table' && uses.gpus !== undefined ? ['', ...gpuLines(uses.gpus)] : [];
  for (const line of [...statsLines(shown, uses.items, flags.format), ...cards]) computer().console.log(line);
}

const columns = {
  Service: 'SERVICE',
  Replicas: 'REPLICAS',
  CPUPerc: 'CPU %',
  MemUsage: 'MEMORY',
  MemPeak: 'PEAK',
  MemReserved: 'RESERVED',
  GPUMemUsage: 'GPU MEMORY',
  MemSuggested: 'SUGGESTED',
} as const;

type Row = Record<string, string | number | null>;

export function statsLines(services: readonly LiveService[], uses: readonly WorkloadUse[], format: string): string[] {
  const rows = services.map((service) => rowOf(service, uses));
  if (format !== 'table') return formatted(rows, format);
  const hasGpus = uses.some(({ gpuBytes }) => gpuBytes !== undefined);
  const shown = Object.entries(columns).filter(([key]) => hasGpus || key !== 'GPUMemUsage');
  const titles = shown.map(([, title]) => title);
  const cells = rows.map((row) => shown.map(([key]) => String(row[key])));
  return [table(titles, cells)];
}

/** Builds a service's row. Services that share a network namespace run in one pod, so each shows that pod's totals. */
function rowOf({ name, workloads, pods }: LiveService, uses: readonly WorkloadUse[]): Row {
  const use = uses.find((each) =>
    workloads.some(({ kind, metadata }) => kind === each.kind && metadata.name === each.name),
  );
  const { cpuMilli = null, useBytes = null, peakBytes = null, requestBytes = null, suggestedBytes = null } = use ?? {};
  const text = (bytes: number | null): string => (bytes === null ? '-' : wholeMebibytes(bytes));
  return {
    Name: name,
    Service: name,
    Replicas: pods.filter(isActive).length,
    CPUPerc: cpuMilli === null ? '-' : `${(cpuMilli / 10).toFixed(2)}%`,
    MemUsage: text(useBytes),
    MemPeak: text(peakBytes),
    MemReserved: text(requestBytes),
    MemSuggested: suggestedBytes === null ? '-' : `mem_reservation: ${Math.floor(suggestedBytes / 2 ** 20)}m`,
    GPUMemUsage: text(use?.gpuBytes ?? null),
    UsageBytes: useBytes,
    PeakBytes: peakBytes,
    ReservedBytes: requestBytes,
    SuggestedBytes: suggestedBytes,
    GPUBytes: use?.gpuBytes ?? null,
  };
}
