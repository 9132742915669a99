// Publishes on the Node whether it can hold floating addresses, so that the leader lists only nodes that can.

import { objectKey } from '../../../cluster/ids.ts';
import { floatingIpLimits } from '../../../cluster/limits/floating-ip.ts';
import { supportAnnotation } from '../../../cluster/objects/floating-ip.ts';
import type { FloatingIpSupport } from '../../../cluster/objects/floating-ip.ts';
import { resources, updateOp } from '../../../cluster/objects/objects.ts';
import type { Node } from '../../../cluster/objects/types.ts';
import { get } from '../../../cluster/state/query.ts';
import type { PeerServices } from '../../core/services.ts';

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
  let isWriting = false;

  function sync(): void {
    const node = get<Node>(services.state(), objectKey(resources.nodes, '', services.self.name));
    if (isWriting || text === null || node === null || node.metadata.annotations?.[supportAnnotation] === text) return;
    const annotations = { ...node.metadata.annotations, [supportAnnotation]: text };
    isWriting = true;
    services.submit(
      [updateOp(resources.nodes, node, { ...node, metadata: { ...node.metadata, annotations } })],
      null,
      (outcome) => {
        isWriting = false;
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
