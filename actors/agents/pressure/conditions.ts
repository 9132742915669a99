// The Node conditions that report pressure, and which new pods a node under pressure accepts.

import type { Condition, Pod } from '../../../cluster/objects/types.ts';
import type { PressureReading, PressureSignal } from '../../../cluster/ports/pressure.ts';
import type { Verdict } from '../pod/context.ts';

export type Pressure = 'MemoryPressure' | 'DiskPressure' | 'PIDPressure';

export interface Shortage {
  readonly pressure: Pressure;
  readonly resource: 'memory' | 'ephemeral-storage' | 'inodes' | 'pids';
  readonly available: number;
  readonly threshold: number;
}

/** The most urgent comes first. */
const signals: readonly (readonly [PressureSignal, Pressure, Shortage['resource']])[] = [
  ['memory.available', 'MemoryPressure', 'memory'],
  ['pid.available', 'PIDPressure', 'pids'],
  ['nodefs.available', 'DiskPressure', 'ephemeral-storage'],
  ['imagefs.available', 'DiskPressure', 'ephemeral-storage'],
  ['nodefs.inodesFree', 'DiskPressure', 'inodes'],
  ['imagefs.inodesFree', 'DiskPressure', 'inodes'],
];

export function shortagesIn(reading: PressureReading): Shortage[] {
  return signals.flatMap(([signal, pressure, resource]) => {
    const supply = reading.signals[signal];
    return supply !== undefined && supply.available < supply.threshold ? [{ pressure, resource, ...supply }] : [];
  });
}

const wording = {
  MemoryPressure: {
    True: ['InsufficientMemory', 'insufficient memory available'],
    False: ['SufficientMemory', 'sufficient memory available'],
  },
  DiskPressure: { True: ['DiskPressure', 'disk pressure'], False: ['NoDiskPressure', 'no disk pressure'] },
  PIDPressure: {
    True: ['InsufficientPID', 'insufficient PID available'],
    False: ['SufficientPID', 'sufficient PID available'],
  },
} as const;

export const pressures = Object.keys(wording) as readonly Pressure[];

export function pressureConditions(active: readonly Pressure[]): Condition[] {
  return pressures.map((type) => {
    const status = active.includes(type) ? 'True' : 'False';
    const [reason, message] = wording[type][status];
    return { type, status, reason: `KubeletHas${reason}`, message: `kubelet has ${message}` };
  });
}

/** The priority of `system-cluster-critical`. Such pods are neither rejected nor evicted for pressure. */
export const isCritical = ({ spec }: Pod): boolean => (spec.priority ?? 0) >= 2_000_000_000;

/** The taints keep the scheduler away. This stops pods that name their node or were placed just before. */
export function pressureRejection(pod: Pod, active: readonly Pressure[]): Verdict | null {
  if (active.length === 0 || isCritical(pod)) return null;
  const tolerates = pod.spec.tolerations?.some(({ key }) => !key || key === 'node.kubernetes.io/memory-pressure');
  const onlyMemory = active.every((pressure) => pressure === 'MemoryPressure');
  if (onlyMemory && (pod.status?.qosClass !== 'BestEffort' || tolerates === true)) return null;
  return { reason: 'Evicted', message: `The node had condition: [${active.join(' ')}].` };
}
