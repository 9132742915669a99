// Publishes the ports that this node's host programs listen on. The load balancer and the other nodes leave them alone.

import { objectKey } from '../../../cluster/ids.ts';
import { listeningPortsAnnotation } from '../../../cluster/objects/node-ports.ts';
import { resources, updateOp } from '../../../cluster/objects/objects.ts';
import type { Node } from '../../../cluster/objects/types.ts';
import { featureLevels } from '../../../cluster/release.ts';
import { levelOf } from '../../../cluster/state/level.ts';
import { get } from '../../../cluster/state/query.ts';
import type { PeerServices } from '../../core/services.ts';

/** Returns a function that updates the Node if it is out of date. A failed update is made up for by the next call. */
export function createPortReport(services: PeerServices): (ports: readonly string[]) => void {
  let isWriting = false;
  return (ports) => {
    const state = services.state(),
      text = ports.join(',');
    const node = get<Node>(state, objectKey(resources.nodes, '', services.self.name));
    if (isWriting || node === null || levelOf(state) < featureLevels.nodeHealth) return;
    if (node.metadata.annotations?.[listeningPortsAnnotation] === text) return;
    const annotations = { ...node.metadata.annotations, [listeningPortsAnnotation]: text };
    isWriting = true;
    services.submit(
      [updateOp(resources.nodes, node, { ...node, metadata: { ...node.metadata, annotations } })],
      null,
      () => {
        isWriting = false;
      },
    );
  };
}
