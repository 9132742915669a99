// Tells a scheduled run that ended with its node from one whose command failed. Only the first is started again.

import { fencedReason } from '../../../cluster/objects/records/nodes/fencing.ts';
import { scheduleOf } from '../../../cluster/objects/records/projects/schedules.ts';
import type { ContainerStatus } from '../../../cluster/objects/types.ts';
import { currentSandbox } from './context.ts';
import type { PodContext } from './context.ts';

/** What engines report for a container that was running when the host or the engine went down. */
const exitCodesOfLoss = [137, 255];

export function wasRunLost(facts: PodContext, containers: readonly ContainerStatus[]): boolean {
  if (scheduleOf(facts.pod) === undefined || facts.finished) return false;
  // A command that exits by itself leaves its sandbox running.
  const hasLostSandbox = currentSandbox(facts)?.fact.running !== true;
  return containers.some(({ state }) => {
    const { reason, exitCode = 0 } = state?.terminated ?? {};
    if (reason === fencedReason || reason === 'ContainerStatusUnknown') return true;
    return reason === 'Error' && hasLostSandbox && exitCodesOfLoss.includes(exitCode);
  });
}
