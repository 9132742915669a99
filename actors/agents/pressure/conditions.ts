// The Node conditions that report pressure, and which new pods a node under pressure accepts.

import { pressureLimits } from '../../../cluster/limits/pressure.ts';
import { shoalKey } from '../../../cluster/objects/keys.ts';
import type { Condition, Pod } from '../../../cluster/objects/types.ts';
import type { Disk, PressureReading, Signal } from '../../../cluster/ports/pressure.ts';
import type { Verdict } from '../pod/context.ts';

export type Pressure = 'MemoryPressure' | 'DiskPressure' | 'PIDPressure';

export interface Shortage {
  readonly pressure: Pressure;
  readonly resource: 'memory' | 'ephemeral-storage' | 'inodes' | 'pids';
  readonly disk?: Disk;
  readonly available: number;
  readonly threshold: number;
}

/** The most urgent comes first. */
const signals: readonly (readonly [Signal, Pick<Shortage, 'pressure' | 'resource' | 'disk'>])[] = [
  ['memory.available', { pressure: 'MemoryPressure', resource: 'memory' }],
  ['pid.available', { pressure: 'PIDPressure', resource: 'pids' }],
  ...(
    [
      ['available', 'ephemeral-storage'],
      ['inodesFree', 'inodes'],
    ] as const
  ).flatMap(([figure, resource]) =>
    (['nodefs', 'imagefs', 'containerfs'] as const).map(
      (disk) => [`${disk}.${figure}`, { pressure: 'DiskPressure', resource, disk }] as const,
    ),
  ),
];

export function shortagesIn(reading: PressureReading): Shortage[] {
  return signals.flatMap(([signal, kind]) => {
    const supply = reading.signals[signal];
    return supply !== undefined && supply.available < supply.threshold ? [{ ...kind, ...supply }] : [];
  });
}

/**
 * Whether the available amount of the resource is safely above its eviction threshold. False if the reading has no
 * value for the resource, as after a timeout.
 */
export function isClearOf(pressure: Pressure, reading: PressureReading): boolean {
  const supplies = signals.flatMap(([signal, kind]) =>
    kind.pressure === pressure ? (reading.signals[signal] ?? []) : [],
  );
  return (
    supplies.length > 0 &&
    supplies.every(({ available, threshold }) => available >= threshold * (1 + pressureLimits.clearShare))
  );
}

/** The bytes that can be written before some disk is down to `times` its threshold. Negative if one is below that. */
export function roomAbove(reading: PressureReading, times: number): number {
  const rooms = signals.map(([signal, { disk, resource }]) => {
    const supply = disk && reading.signals[signal],
      room = supply === undefined ? Infinity : supply.available - supply.threshold * times;
    return resource === 'inodes' && room >= 0 ? Infinity : room;
  });
  return Math.min(...rooms);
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
  if (active.every((pressure) => pressure === 'DiskPressure') && mayCleanUp(pod)) return null;
  const tolerates = pod.spec.tolerations?.some(({ key }) => !key || key === 'node.kubernetes.io/memory-pressure');
  const onlyMemory = active.every((pressure) => pressure === 'MemoryPressure');
  if (onlyMemory && (pod.status?.qosClass !== 'BestEffort' || tolerates === true)) return null;
  return { reason: 'Evicted', message: `The node had condition: [${active.join(' ')}].` };
}

/** A one-off pod that asks for it may start on a full disk, so that its owner can delete data from a claim. */
const mayCleanUp = ({ metadata, spec }: Pod): boolean =>
  metadata.labels?.[shoalKey('one-off')] !== undefined &&
  spec.tolerations?.some(({ key }) => key === 'node.kubernetes.io/disk-pressure') === true;
