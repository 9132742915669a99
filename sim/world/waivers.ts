// Checks whose claim doesn't hold under some setups and faults.

import type { ExcuseName } from './check/excuses.ts';
import type { OracleName } from './check/oracle.ts';
import type { FaultPlan } from './faults/plan.ts';
import { stallsUnit } from './faults/throws.ts';

/** An eviction that was decided during a shortage may be carried out this much later. */
const evictionMs = 35_000;

/** The excuse for a report of this check, if the plan gives one. */
export function waiverOf(oracle: OracleName, { setup, faults }: FaultPlan, nowMs: number): ExcuseName | null {
  // Only the default policy promises to spread replicas.
  if (oracle === 'spreads-out') return setup?.scheduler === undefined ? null : 'other-scheduling-policy';
  // While the DNS agent restarts, its port is closed and pods ask another node.
  if (oracle === 'dns-matches-state') {
    const isDown = faults.some((fault) => fault.kind === 'throws' && stallsUnit(fault, 'agents/dns', nowMs));
    return isDown ? 'agent-restarting' : null;
  }
  if (oracle !== 'grace-is-given') return null;
  // A node that is short of resources or shutting down cuts grace periods short.
  const isHurried = faults.some(
    ({ kind, atMs, forMs }) =>
      (kind === 'pressure' || kind === 'shutdown') && nowMs >= atMs && nowMs <= atMs + forMs + evictionMs,
  );
  return isHurried ? 'grace-cut-short' : null;
}
