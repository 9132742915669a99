// Publishes on the Node whether it can hold floating addresses, so that the leader lists only nodes that can.

import { objectKey } from '../../../cluster/ids.ts';
import { supportAnnotation } from '../../../cluster/objects/floating-ip.ts';
import type { FloatingIpSupport } from '../../../cluster/objects/floating-ip.ts';
import { resources, updateOp } from '../../../cluster/objects/objects.ts';
import type { Node } from '../../../cluster/objects/types.ts';
import { get } from '../../../cluster/state/query.ts';
import type { PeerServices } from '../../core/services.ts';

export interface SupportReport {
  set(support: FloatingIpSupport): void;
  /** Updates the Node if it is out of date. Call it when the Node changes, which also makes up for a conflict. */
  sync(): void;
}

export function createSupportReport(services: PeerServices): SupportReport {
  let text: string | null = null,
    isWriting = false;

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

  return {
    sync,
    set(support) {
      const next = JSON.stringify(support);
      if (next !== text && support.problem !== undefined)
        services.trace('floating-ip', 'unsupported', { problem: support.problem });
      text = next;
      sync();
    },
  };
}
