// LastVolumeCopy: a drain waits until every replicated volume can spare its node, and the Node with a volume's last
// good copy can't be deleted. A cordon is allowed, because it is what makes the node hand its copies over.

import { objectKey } from '../../ids.ts';
import { resources } from '../../objects/objects.ts';
import { isHandingOver } from '../../objects/kinds/replicated-class.ts';
import type { Node, Pod } from '../../objects/types.ts';
import { nodeIsNeeded, noNodeForCopy } from '../../protocol/dependencies.ts';
import { problem } from '../../protocol/status.ts';
import type { Problem } from '../../protocol/status.ts';
import { drainObstacle, lastCopyProblem } from '../../state/volumes/last-copies.ts';
import { get } from '../../state/query.ts';
import { denied } from '../policy/attributes.ts';
import type { Admission } from '../policy/attributes.ts';

export function checkLastCopies(write: Admission): Problem | null {
  const { route, state } = write.writing;
  if (route.resourceName === resources.pods && route.subresource === 'eviction') return checkEviction(write);
  if (route.resourceName !== resources.nodes || write.old === null) return null;
  if (write.operation === 'DELETE') {
    const found = lastCopyProblem(state, write.name);
    return found === null ? null : denied(write, `${found}; use \`shoal leave ${write.name}\``);
  }
  if (write.object === null || isHandingOver(write.old as Node) || !isHandingOver(write.object as Node)) return null;
  const found = drainObstacle(state, write.object as Node)?.message ?? lastCopyProblem(state, write.name);
  if (found !== null) write.warnings.push(found);
  return null;
}

function checkEviction({ writing: { route, state } }: Admission): Problem | null {
  const name = get<Pod>(state, objectKey(resources.pods, route.namespace, route.name))?.spec.nodeName ?? '';
  const node = get<Node>(state, objectKey(resources.nodes, '', name));
  const found = node === null ? null : drainObstacle(state, node);
  if (found === null) return null;
  const hopeless = found.isHopeless ? [{ reason: noNodeForCopy, message: 'no other node can take a copy' }] : [];
  const causes = [...hopeless, { reason: nodeIsNeeded, message: found.summary }];
  return problem(429, 'TooManyRequests', `Cannot evict pod: ${found.message}.`, { causes });
}
