// Checks whose claim doesn't hold under some setups and faults.

import { supervisionLimits } from '../../cluster/limits/supervision.ts';
import type { OracleName } from './check/oracle.ts';
import type { Fault, FaultPlan } from './faults/plan.ts';

/** An eviction that was decided during a shortage may be carried out this much later. */
const evictionMs = 35_000;

export function isWaived(oracle: OracleName, { setup, faults }: FaultPlan, nowMs: number): boolean {
  // Only the default policy promises to spread replicas.
  if (oracle === 'spreads-out') return setup?.scheduler !== undefined;
  // While the DNS agent restarts, its port is closed and pods ask another node.
  if (oracle === 'dns-matches-state') return faults.some((fault) => mayBeDown('agents/dns', fault, nowMs));
  // A node that is short of resources or shutting down cuts grace periods short.
  return (
    oracle === 'grace-is-given' &&
    faults.some(
      ({ kind, atMs, forMs }) =>
        (kind === 'pressure' || kind === 'shutdown') && nowMs >= atMs && nowMs <= atMs + forMs + evictionMs,
    )
  );
}

/** Whether the fault has made this agent fail, and it may not be back yet. */
function mayBeDown(agent: string, fault: Fault, nowMs: number): boolean {
  if (fault.kind !== 'throws' || !agent.startsWith(fault.unit)) return false;
  return nowMs >= fault.atMs && nowMs <= fault.atMs + fault.forMs + supervisionLimits.restartMsMax;
}
