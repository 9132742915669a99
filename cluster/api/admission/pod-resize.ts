// PodResize: refuses a resize that the pod's node could never grant.

import { objectKey } from '../../ids.ts';
import { requestOf } from '../../objects/kinds/requests.ts';
import { resources } from '../../objects/objects.ts';
import { cpuMilli, memoryBytes } from '../../objects/quantity.ts';
import type { Node, Pod, ResourceList } from '../../objects/types.ts';
import { problem } from '../../protocol/status.ts';
import type { Problem } from '../../protocol/status.ts';
import { get } from '../../state/query.ts';
import { denied } from '../policy/attributes.ts';
import type { Admission } from '../policy/attributes.ts';
import { sameJson } from '../resources/shared/validate.ts';

export function checkPodResize(write: Admission): Problem | null {
  const { route, state } = write.writing;
  if (route.resourceName !== resources.pods || route.subresource !== 'resize') return null;
  const pod = write.object as Pod;
  const old = write.old as Pod;
  if (!pod.spec.nodeName || sameJson(pod.spec, old.spec)) return null;
  const allocatable = get<Node>(state, objectKey(resources.nodes, '', pod.spec.nodeName))?.status?.allocatable;
  const shortages = allocatable === undefined ? [] : shortagesOf(pod, allocatable);
  if (shortages.length === 0) return null;
  const why = `node didn't have enough allocatable resources: ${shortages.join('; ')}`;
  const { message, details } = denied(write, why).problem;
  // A client can tell by the cause that it must replace the pod instead.
  return problem(403, 'Forbidden', message ?? why, { ...details, causes: [{ reason: 'NodeCapacity', message: why }] });
}

function shortagesOf({ spec }: Pod, allocatable: ResourceList): string[] {
  const request = requestOf({ spec });
  const amounts = [
    ['cpu', request.cpuMilli, cpuMilli(allocatable)],
    ['memory', request.memoryBytes, memoryBytes(allocatable)],
  ] as const;
  return amounts
    .filter(([, requested, offered]) => requested > offered)
    .map(([name, requested, offered]) => `${name}, requested: ${requested}, allocatable: ${offered}`);
}
