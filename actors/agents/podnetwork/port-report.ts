// Publishes the ports that this node's host programs listen on. The load balancer and the other nodes leave them alone.

import { listeningPortsAnnotation } from '../../../cluster/objects/network/node-ports.ts';
import type { PeerServices } from '../../core/services.ts';
import { createSingleWriter } from '../../core/single-writer.ts';
import { annotateOp, ownNode } from '../own-node.ts';

/** Returns a function that updates the Node if it is out of date. A failed update is made up for by the next call. */
export function createPortReport(services: PeerServices): (ports: readonly string[]) => void {
  const write = createSingleWriter((ops, done) => services.submit(ops, null, done));
  return (ports) => {
    write(() => annotateOp(ownNode(services), listeningPortsAnnotation, ports.join(',')));
  };
}
