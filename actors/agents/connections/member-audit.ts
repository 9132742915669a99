// Asks a worker's member which addresses are free, when the worker may have missed a loss. It can't tell by itself,
// because its records list no pods of live nodes.

import { workerLimits } from '../../../cluster/limits/workers.ts';
import type { AddressRange } from '../../../cluster/objects/values/address-ranges.ts';
import { backoffMs } from '../../core/backoff.ts';
import type { PeerServices } from '../../core/services.ts';

/** A pod may wait for ever to report its address, and its node can't be audited until then. */
const retryMsMax = 30_000;

/** Returns a function that starts an audit of all nodes, in place of any that is under way. */
export function createMemberAudit(services: PeerServices, end: (lost: readonly AddressRange[]) => void): () => void {
  let latest = 0;

  function ask(audit: number, nodes: readonly string[], attempt: number): void {
    if (audit !== latest) return;
    services.auditAddresses?.(nodes, (answer) => {
      if (audit !== latest) return;
      if (answer !== null) end(answer.free);
      if (answer?.unfinished.length === 0) return;
      const pauseMs = backoffMs(attempt, workerLimits.auditIntervalMs, retryMsMax);
      services.clock.setTimeout(() => ask(audit, answer?.unfinished ?? nodes, attempt + 1), pauseMs);
    });
  }

  return () => {
    latest += 1;
    ask(latest, [], 1);
  };
}
