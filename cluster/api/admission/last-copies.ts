// LastVolumeCopy: a drain waits while its node holds the last good copy of a replicated volume, and that Node can't be
// deleted. A cordon is allowed, because it is what makes the node hand its copies over.

import { objectKey } from '../../ids.ts';
import { isReadyNode } from '../../objects/conditions.ts';
import { resources } from '../../objects/objects.ts';
import { isHandingOver } from '../../objects/replicated-class.ts';
import type { Node, Pod } from '../../objects/types.ts';
import { problem } from '../../protocol/status.ts';
import type { Problem } from '../../protocol/status.ts';
import { lastCopyProblem } from '../../state/last-copies.ts';
import { get } from '../../state/query.ts';
import { denied } from '../policy/attributes.ts';
import type { Admission } from '../policy/attributes.ts';

const advice = 'Keep the node running until another one has a copy; `shoal volume` shows the progress';

export function checkLastCopies(write: Admission): Problem | null {
  const { route, state } = write.writing;
  if (route.resourceName === resources.pods && route.subresource === 'eviction') return checkEviction(write);
  if (route.resourceName !== resources.nodes || write.old === null) return null;
  const isCordon = write.object !== null && isHandingOver(write.object as Node) && !isHandingOver(write.old as Node);
  const found = isCordon || write.operation === 'DELETE' ? lastCopyProblem(state, write.name) : null;
  if (found === null) return null;
  if (!isCordon) return denied(write, `${found}; use \`shoal leave ${write.name}\``);
  write.warnings.push(`${found}. ${advice}`);
  return null;
}

function checkEviction({ writing: { route, state } }: Admission): Problem | null {
  const name = get<Pod>(state, objectKey(resources.pods, route.namespace, route.name))?.spec.nodeName ?? '';
  const node = get<Node>(state, objectKey(resources.nodes, '', name));
  const found = node !== null && isHandingOver(node) && isReadyNode(node) ? lastCopyProblem(state, name) : null;
  return found === null ? null : problem(429, 'TooManyRequests', `Cannot evict pod: ${found}. ${advice}.`);
}
