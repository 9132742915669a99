// Tells a scheduled run that ended with its node from one whose command failed. Only the first is started again.

import { fencedReason } from '../../../cluster/objects/records/nodes/fencing.ts';
import { scheduleOf } from '../../../cluster/objects/records/projects/schedules.ts';
import { currentSandbox, newest } from './context.ts';
import type { PodContext, Verdict } from './context.ts';

/** What engines report for a container that was running when the host or the engine went down. */
const exitCodesOfLoss = [137, 255];

/**
 * The verdict on a scheduled run whose command was cut short. Null unless the run was lost. Call it as soon as the pod
 * has finished: a command that exits by itself leaves its sandbox running, but only until the kubelet stops that.
 */
export function lostRunVerdict(facts: PodContext): Verdict | null {
  if (scheduleOf(facts.pod) === undefined || facts.finished) return null;
  const commands = facts.pod.spec.containers.map(({ name }) => newest(facts, name));
  if (commands.every((run) => run?.fact.state === 'exited' && run.fact.exitCode === 0)) return null;
  const hasLostSandbox = currentSandbox(facts)?.fact.running !== true;
  const wasLost = facts.containers.some(({ cause, fact }) => {
    if (cause === fencedReason || cause === 'ContainerStatusUnknown') return true;
    return cause === null && hasLostSandbox && !fact.oomKilled && exitCodesOfLoss.includes(fact.exitCode ?? 0);
  });
  return wasLost ? { reason: 'RunLost', message: 'The run was lost with its node', disruption: true } : null;
}
