// What simulated programs use: as much as their environment says. The
// machine uses that and a little for itself.

import type { ContainerFact } from '../../../../cluster/ports.ts';
import type { RuntimeUsage } from '../../../../cluster/usage.ts';
import type { Behaviour } from './behaviour.ts';
import type { SimContainer } from './host.ts';

export interface MemoryUser {
  readonly container: ContainerFact;
  /** Without page cache. */
  readonly bytes: number;
  readonly oomScoreAdj: number;
}

/** The machine's own: thousandths of a core, and bytes. */
const ownCpuMilli = 50;
export const ownMemoryBytes = 256 * 1024 * 1024;

export function usageOf(
  running: readonly SimContainer[], nowMs: number, detailed = false, loadCpuMs = (_id: string): number => 0,
): RuntimeUsage {
  const containers = running.map(({ id, startedAtMs, behaviour }) => ({
    id, cpuUs: Math.max(0, nowMs - startedAtMs) * behaviour.cpuMilli + Math.round(loadCpuMs(id) * 1000),
    memoryBytes: heldBytesAt(behaviour, nowMs - startedAtMs) + (behaviour.memoryCurve?.cacheBytes ?? 0),
    heldBytes: heldBytesAt(behaviour, nowMs - startedAtMs),
    ...detailed && {
      details: { threads: 1, disks: [{ device: '/dev/sda', readBytes: 0, writtenBytes: behaviour.diskBytes }] },
    },
  }));
  // Whole microseconds: a millisecond has as many of them as a core has thousandths.
  const cpuUs = containers.reduce((sum, each) => sum + each.cpuUs, nowMs * ownCpuMilli);
  const memoryBytes = containers.reduce((sum, each) => sum + each.heldBytes, ownMemoryBytes);
  const idle = { bytes: 0, packets: 0, errors: 0, dropped: 0 };
  const sandboxes = [...new Set(running.map(({ sandbox }) => sandbox))]
    .map((id) => ({ id, interfaces: [{ name: 'eth0', receive: idle, transmit: idle }] }));
  return { machine: { cpuUs, memoryBytes }, containers, ...detailed && { sandboxes } };
}

/** A program's memory without page cache, this long after its start. */
export function heldBytesAt({ memoryBytes, memoryCurve }: Behaviour, ageMs: number): number {
  if (memoryCurve === undefined) return memoryBytes;
  const { peakBytes, peakMs, rampMs, leakBytesPerSecond } = memoryCurve;
  const wanted = ageMs < peakMs ? Math.max(peakBytes, memoryBytes) : memoryBytes;
  const allocated = ageMs < rampMs ? (wanted * ageMs) / rampMs : wanted;
  return Math.round(allocated + (leakBytesPerSecond * ageMs) / 1000);
}
