// The condition by which a node says that an evicted pod was itself the cause of a shortage of memory.

import { conditionOf } from '../conditions.ts';
import type { Condition, Pod } from '../types.ts';

export const memoryShortageCondition = 'shoal.dev/CausedMemoryShortage';

/** The condition's reason. `DoesNotFit`: the pod had just started, or grew in one step. */
export type MemoryCause = 'KeepsGrowing' | 'DoesNotFit';

export const memoryShortageOf = ({ status }: Pod): Condition | null =>
  conditionOf(status?.conditions, memoryShortageCondition);

export const wasEvictedForGrowth = (pod: Pod): boolean => memoryShortageOf(pod)?.reason === 'KeepsGrowing';
