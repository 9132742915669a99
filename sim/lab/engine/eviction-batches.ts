// The leader's limit on how many failed nodes lose their pods at a time. See actors/leader/node/failover.ts.

import { evictionBatchSize } from '../../../actors/leader/node/eviction-rules.ts';

/** Returns how long a node's evictions must wait. An answer of 0 adds the node to the current batch. */
export type BatchGate = (nowMs: number) => number;

export function evictionBatches(nodes: number, intervalMs: number): BatchGate {
  const size = evictionBatchSize(nodes);
  let endMs = -Infinity,
    admitted = 0;
  return (nowMs) => {
    if (nowMs >= endMs) {
      endMs = nowMs + intervalMs;
      admitted = 0;
    }
    admitted += 1;
    return admitted <= size ? 0 : endMs - nowMs;
  };
}
