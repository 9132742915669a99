// Checks whose claim doesn't hold under some setups and faults.

import type { OracleName } from '../check/oracle.ts';
import type { FaultPlan } from '../faults/plan.ts';

/** An eviction that was decided during a shortage may be carried out this much later. */
const evictionMs = 35_000;

export function isWaived(oracle: OracleName, { setup, faults }: FaultPlan, nowMs: number): boolean {
  // Only the default policy promises to spread replicas.
  if (oracle === 'spreads-out') return setup?.scheduler !== undefined;
  // A node that is short of resources or shutting down cuts grace periods short.
  return (
    oracle === 'grace-is-given' &&
    faults.some(
      ({ kind, atMs, forMs }) =>
        (kind === 'pressure' || kind === 'shutdown') && nowMs >= atMs && nowMs <= atMs + forMs + evictionMs,
    )
  );
}
