// The simulator's port `gpuUse`. Its cards are idle until a test says otherwise.

import type { GpuSample, GpuUsePort } from '../../../cluster/ports/gpu-use.ts';
import type { Host, Process } from './surroundings.ts';

export interface SimGpuUse {
  open(process: Process): GpuUsePort;
  /** What the machine's driver reports from now on. */
  set(machine: Host, sample: GpuSample): void;
}

const latencyMs = 50;

export function createSimGpuUse(): SimGpuUse {
  const samples = new WeakMap<Host, GpuSample>();
  return {
    open: ({ machine, later, deliver }) => ({
      measure(op, cards) {
        const idle = { cards: cards.map(({ id }) => ({ id, loadPercent: 0, usedBytes: 0 })), processes: [] };
        later(latencyMs, () => deliver({ type: 'host', port: 'gpuUse', op, event: samples.get(machine) ?? idle }));
      },
    }),
    set: (machine, sample) => void samples.set(machine, sample),
  };
}
