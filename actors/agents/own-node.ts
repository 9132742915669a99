// This peer's Node, on which agents publish what the other nodes need to know.

import { objectKey } from '../../cluster/ids.ts';
import { resources, updateOp } from '../../cluster/objects/objects.ts';
import type { Node } from '../../cluster/objects/types.ts';
import { get } from '../../cluster/state/query.ts';
import type { Op } from '../../cluster/state/types.ts';
import type { PeerServices } from '../core/services.ts';

export const ownNode = (services: PeerServices): Node | null =>
  get<Node>(services.state(), objectKey(resources.nodes, '', services.self.name));

/** This peer's Node. Null until the state has caught up after a restart. */
export const currentOwnNode = (services: PeerServices): Node | null =>
  services.isStale?.() === true ? null : ownNode(services);

/** Sets an annotation, or removes it if `value` is undefined. Null if there is nothing to change. */
export function annotateOp(node: Node | null, key: string, value: string | undefined): Op | null {
  if (node === null || node.metadata.annotations?.[key] === value) return null;
  const annotations = { ...node.metadata.annotations };
  if (value === undefined) delete annotations[key];
  else annotations[key] = value;
  return updateOp(resources.nodes, node, { ...node, metadata: { ...node.metadata, annotations } });
}
