// Publishes on the Node whether it can hold floating addresses, so that the leader lists only nodes that can.

import { floatingIpLimits } from '../../../cluster/limits/floating-ip.ts';
import { supportAnnotation } from '../../../cluster/objects/network/floating-ip.ts';
import type { FloatingIpSupport } from '../../../cluster/objects/network/floating-ip.ts';
import type { PeerServices } from '../../core/services.ts';
import { createSingleWriter } from '../../core/single-writer.ts';
import { annotateOp, ownNode } from '../own-node.ts';

export interface SupportReport {
  set(support: FloatingIpSupport): void;
  /** The work on this address keeps failing here. The leader gives it to other nodes for a while. */
  giveUp(ip: string): void;
  /** Updates the Node if it is out of date. Call it when the Node changes, which also makes up for a conflict. */
  sync(): void;
}

export function createSupportReport(services: PeerServices): SupportReport {
  /** When each address that was given up may be tried again. */
  const retryAtMs = new Map<string, number>();
  let inspected: FloatingIpSupport | null = null;
  let text: string | null = null;
  const write = createSingleWriter((ops, done) => services.submit(ops, null, done));

  function sync(): void {
    write(
      () => (text === null ? null : annotateOp(ownNode(services), supportAnnotation, text)),
      (outcome) => {
        if (!outcome.ok && outcome.refusal.reason === 'Conflict') sync();
      },
    );
  }

  function publish(): void {
    for (const [ip, atMs] of retryAtMs) if (services.nowMs() >= atMs) retryAtMs.delete(ip);
    if (inspected === null) return;
    text = JSON.stringify({ ...inspected, ...(retryAtMs.size > 0 && { failing: [...retryAtMs.keys()].sort() }) });
    sync();
  }

  return {
    sync,
    set(support) {
      const { problem } = support;
      if (problem !== undefined && problem !== inspected?.problem) {
        services.trace('floating-ip', 'unsupported', { problem });
      }
      inspected = support;
      publish();
    },
    giveUp(ip) {
      retryAtMs.set(ip, services.nowMs() + floatingIpLimits.failureMemoryMs);
      publish();
    },
  };
}
