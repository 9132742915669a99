// Notices when another controller keeps clearing a load balancer's status, as MetalLB does while it has no pool.
// Writing it back each time would flood the log and make the Service's rules flap on every node.

import { clearedStatusLimits } from '../../../../cluster/limits/floating-ip.ts';
import type { Service } from '../../../../cluster/objects/types.ts';
import type { Change } from '../../../../cluster/state/types.ts';
import { backoffMs } from '../../../core/backoff.ts';
import { ingressOf, isLoadBalancer, ownStatus } from './balanced-services.ts';

export interface ClearedStatuses {
  /** Call for each change of a Service. */
  observe(change: Change): void;
  /** Call once for each reconciliation. By uid, how long to leave the contested Services alone. */
  waits(services: readonly Service[], nowMs: number): ReadonlyMap<string, Wait>;
}

export interface Wait {
  readonly leftMs: number;
  readonly isNew: boolean;
}

interface Contest {
  readonly count: number;
  readonly untilMs: number;
}

export function trackClearedStatuses(): ClearedStatuses {
  const cleared = new Set<string>();
  let contests: ReadonlyMap<string, Contest> = new Map();

  function contestOf(uid: string, nowMs: number): Contest | undefined {
    const { backoffMsMin, backoffMsMax, forgetMs } = clearedStatusLimits,
      known = contests.get(uid);
    // The upper bound covers a clock that was set back.
    const current =
      known && nowMs < known.untilMs + forgetMs && known.untilMs <= nowMs + backoffMsMax ? known : undefined;
    if (!cleared.has(uid)) return current;
    const count = (current?.count ?? 0) + 1;
    // Once may be an accident, such as a manifest that was applied with its status.
    return { count, untilMs: nowMs + (count === 1 ? 0 : backoffMs(count - 1, backoffMsMin, backoffMsMax)) };
  }

  return {
    observe({ type, object, previous }) {
      const now = object as Service,
        before = previous as Service | null;
      if (type === 'DELETED' || before === null || !isLoadBalancer(now)) return;
      const lostAddresses = ownStatus(before) === 'True' && ingressOf(before).length > 0 && ownStatus(now) !== 'False';
      const lostCondition = ownStatus(before) === 'False' && ownStatus(now) === null;
      if (ingressOf(now).length === 0 && (lostAddresses || lostCondition)) cleared.add(now.metadata.uid);
    },
    waits(services, nowMs) {
      contests = new Map(
        services.flatMap(({ metadata: { uid } }) => {
          const contest = contestOf(uid, nowMs);
          return contest === undefined ? [] : [[uid, contest] as const];
        }),
      );
      const waits = new Map(
        [...contests]
          .filter(([, { untilMs }]) => untilMs > nowMs)
          .map(([uid, { untilMs }]) => [uid, { leftMs: untilMs - nowMs, isNew: cleared.has(uid) }]),
      );
      cleared.clear();
      return waits;
    },
  };
}
