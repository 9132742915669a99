// Publishes on the Node which sites its Traefik has turned visitors away from, and whether it had to be restarted. The
// Node changes only when one of these begins or ends.

import { ingressLoadLimits } from '../../../cluster/limits/ingress-load.ts';
import { ingressLoadAnnotation } from '../../../cluster/objects/network/ingress-load.ts';
import type { IngressLoad } from '../../../cluster/objects/network/ingress-load.ts';
import type { UsageHistoryEvent } from '../../../cluster/ports/usage-history.ts';
import type { PeerServices } from '../../core/services.ts';
import { createSingleWriter } from '../../core/single-writer.ts';
import { annotateOp, currentOwnNode } from '../own-node.ts';

export interface IngressReport {
  event(event: UsageHistoryEvent): void;
  restarted(): void;
  /** Ends old entries, and repeats a write that has failed. Call it at each reading of the node's use. */
  publish(): void;
}

const { reportMs, reportedBackendsMax } = ingressLoadLimits;

export function createIngressReport(services: PeerServices): IngressReport {
  const write = createSingleWriter((ops, done) => services.submit(ops, null, done));
  /** When each backend last turned a visitor away. */
  const lastFullMs = new Map<string, number>();
  let restartedMs = -Infinity;

  function publish(): void {
    for (const [backend, atMs] of lastFullMs) if (services.nowMs() - atMs >= reportMs) lastFullMs.delete(backend);
    const load: IngressLoad = {
      fullBackends: [...lastFullMs.keys()].sort(),
      wasRestarted: services.nowMs() - restartedMs < reportMs,
    };
    const text = load.wasRestarted || load.fullBackends.length > 0 ? JSON.stringify(load) : undefined;
    write(() => annotateOp(currentOwnNode(services), ingressLoadAnnotation, text));
  }

  return {
    publish,
    event(event) {
      if (event === null || typeof event === 'string') return;
      const nowMs = services.nowMs();
      for (const backend of event.fullBackends) {
        if (lastFullMs.has(backend) || lastFullMs.size < reportedBackendsMax) lastFullMs.set(backend, nowMs);
      }
      publish();
    },
    restarted() {
      restartedMs = services.nowMs();
      publish();
    },
  };
}
