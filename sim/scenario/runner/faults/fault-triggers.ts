// Makes the faults of a scenario wait for their `when`.

import { isActive } from '../../../../cluster/objects/kinds/pod-state.ts';
import { keyOf, resources } from '../../../../cluster/objects/objects.ts';
import type { Pod } from '../../../../cluster/objects/types.ts';
import { get } from '../../../../cluster/state/query.ts';
import { aimedAt } from '../../file/faults.ts';
import type { Blow, TimedFault } from '../../file/faults.ts';
import { describePattern, lineMatcher } from '../../file/lines.ts';
import type { LabelledLine, LineWait } from '../../file/lines.ts';
import type { Wait } from '../../file/wait.ts';
import type { AnyCluster } from '../any-cluster.ts';
import type { OutputRecord } from '../judging/output.ts';
import { waitForCommit, waitingReason } from '../wait.ts';

export interface FaultTriggers {
  /** Calls `begin` once the fault's `when` has held, and its `after` has passed. */
  wait(fault: TimedFault, when: Wait | LineWait): void;
  /** The faults that still wait, each with the reason. */
  readonly waiting: ReadonlyMap<TimedFault, () => string | null>;
}

export function createFaultTriggers(
  cluster: AnyCluster,
  output: OutputRecord,
  begin: (blow: Blow) => void,
): FaultTriggers {
  const { loop } = cluster;
  const waiting = new Map<TimedFault, () => string | null>();
  /** So that the repetitions of a rule don't pile up on one line. */
  const listening = new Set<LineWait>();

  function beginLater(fault: TimedFault, blow: Blow): void {
    waiting.set(fault, () => 'the run ended within its "after"');
    loop.after(fault.afterMs ?? 0, () => {
      waiting.delete(fault);
      begin(blow);
    });
  }

  async function waitForState(fault: TimedFault, when: Wait): Promise<void> {
    const reason = (): string | null => waitingReason(cluster.state(), when);
    waiting.set(fault, reason);
    await waitForCommit(cluster, reason, Infinity);
    if (fault.afterMs !== undefined) return beginLater(fault, fault);
    waiting.delete(fault);
    begin(fault);
  }

  function isFromLivePod({ namespace, pod: name, node }: LabelledLine): boolean {
    const pod = get<Pod>(cluster.state(), keyOf(resources.pods, { metadata: { namespace, name } }));
    return pod !== null && isActive(pod) && pod.spec.nodeName === node;
  }

  function waitForLine(fault: TimedFault, when: LineWait): void {
    const { pattern, pod, looksBack } = when;
    const matches = lineMatcher(pattern, pod);
    const earlier = output.lines.findLast(matches);
    // A fault can't begin during the set-up, so one that waits from the start takes the lines of that time too.
    if (earlier !== undefined && (looksBack || fault.atMs === 0) && isFromLivePod(earlier))
      return beginLater(fault, aimedAt(fault, earlier));
    if (listening.has(when)) return;
    listening.add(when);
    const hint =
      earlier === undefined || looksBack ? '' : ` after ${fault.atMs / 1000} s; "printed" takes earlier lines`;
    waiting.set(fault, () => `no pod printed ${describePattern(pattern)}${hint}`);
    const stop = output.onLine((line) => {
      if (!matches(line)) return;
      stop();
      listening.delete(when);
      beginLater(fault, aimedAt(fault, line));
    });
  }

  return {
    waiting,
    wait: (fault, when) => ('pattern' in when ? waitForLine(fault, when) : loop.spawn(waitForState(fault, when))),
  };
}
