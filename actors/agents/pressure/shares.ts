// How much each pod holds of what the node is short of. Only that is freed by evicting it.

import type { PressureReading } from '../../../cluster/ports/pressure.ts';
import type { RuntimeUsage } from '../../../cluster/usage.ts';
import type { PodContext } from '../pod/context.ts';
import type { Shortage } from './conditions.ts';
import { useOf } from './measure.ts';
import type { MemoryTracker } from './memory-tracker.ts';
import { emptyDirBytes } from './victims.ts';
import type { PodUse } from './victims.ts';

/** `uses` are those of all disks together. A reading that doesn't tell the disks apart means that there is only one. */
export function diskShares(
  { disk = 'nodefs', resource }: Shortage,
  pods: readonly PodContext[],
  uses: readonly PodUse[],
  reading: PressureReading,
): PodUse[] {
  const { bytes = reading.diskBytes, inodes = {}, holdsPods = true } = reading.disks?.[disk] ?? {};
  return uses.flatMap((use) => {
    const facts = pods.find(({ pod }) => pod.metadata.uid === use.pod.metadata.uid);
    if (facts === undefined) return [];
    const { fileBytes = 0, imageBytes = 0, inodes: ownInodes = 0 } = use.footprint ?? {};
    const own = resource === 'inodes' ? ownInodes : emptyDirBytes(use) + fileBytes + imageBytes;
    return { ...useOf(facts, resource === 'inodes' ? inodes : bytes, {}), other: holdsPods ? own : 0 };
  });
}

export interface RuntimeShares {
  readonly measured: readonly PodUse[];
  /** A running container has no figure, as when the kernel has no memory controller. */
  readonly isIncomplete: boolean;
}

/** For memory and process IDs. `fileBytes` gives the size of a pod's Secrets and tokens. */
export function runtimeShares(
  { resource }: Shortage,
  pods: readonly PodContext[],
  usage: readonly Omit<RuntimeUsage['containers'][number], 'cpuUs'>[],
  fileBytes: (uid: string) => number,
  memory: MemoryTracker,
): RuntimeShares {
  // Where a runtime counts no threads, memory is the best sign of many processes.
  const byThreads = resource === 'pids' && usage.some(({ details }) => details?.threads !== undefined);
  const byId = Object.fromEntries(
    usage.map(({ id, memoryBytes, details }) => [
      id,
      (byThreads ? details?.threads : (memory.bytesOf(id) ?? memoryBytes)) ?? 0,
    ]),
  );
  const isMeasured = ({ containers }: PodContext): boolean =>
    containers.every(({ fact, gone }) => gone || fact.state !== 'running' || (byId[fact.id] ?? 0) > 0);
  const measured = pods
    .filter(isMeasured)
    .map((facts) => ({
      ...useOf(facts, byId, {}),
      other: resource === 'memory' ? fileBytes(facts.pod.metadata.uid) : 0,
      ...(resource === 'memory' && { growth: memory.growthOf(facts) }),
    }));
  return { measured, isIncomplete: measured.length < pods.length };
}
