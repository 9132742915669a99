// Deletes many objects after one scan. A scan for each command would take quadratic time in a large cluster.

import type { ResourceName } from '../../../cluster/ids.ts';
import { limits } from '../../../cluster/limits.ts';
import { deleteOp } from '../../../cluster/objects/objects.ts';
import type { KubeObject } from '../../../cluster/objects/types.ts';
import type { Step } from './controller.ts';

/** Reads only as many objects as one reconciliation may delete. */
export function deletionSteps(resource: ResourceName, objects: IteratorObject<KubeObject>): Step[] {
  const ops = objects.take(limits.collectedPerScan).map((object) => deleteOp(resource, object));
  const commands = Map.groupBy(ops, (_, at) => Math.floor(at / limits.collectedPerCommand));
  return [...commands.values()].map((part) => ({ ops: part, independent: true }));
}
