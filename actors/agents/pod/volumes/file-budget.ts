// Bounds the files that the node generates for one pod. A pod can list one key any number of times, and the kernel
// charges those files to the peer that writes them, not to the pod.

import { memoryLimit } from '../../../../cluster/api/resources/volume-types/empty-dir.ts';
import { volumeLimits } from '../../../../cluster/limits/volumes.ts';
import type { Pod } from '../../../../cluster/objects/types.ts';
import { spaceFor } from '../../../../cluster/objects/kinds/volume-files.ts';
import { mebibytes } from '../../../../cluster/objects/values/amounts.ts';
import type { VolumeCall } from '../../../../cluster/ports/volumes.ts';

/** The function takes each of the pod's volumes in turn, and says why one doesn't fit. A `bytesMax` of 0 allows anything. */
export function createFileBudget(
  pod: Pod,
  bytesMax: number = volumeLimits.podFilesBytesMax,
): (call: VolumeCall) => string | null {
  let total = 0,
    inMemory = 0;
  return (call) => {
    if (bytesMax === 0 || call.call !== 'set-up' || call.source.kind !== 'files') return null;
    const bytes = spaceFor(call.source.files),
      memoryBytes = call.source.memory ? bytes : 0;
    if (total + bytes > bytesMax) {
      return (
        `the pod's ConfigMap, Secret, downward API and projected volumes would take ${mebibytes(total + bytes)}, and this ` +
        `node allows ${mebibytes(bytesMax)}; an administrator can raise that with --pod-volume-files-max`
      );
    }
    if (inMemory + memoryBytes > Math.max(memoryLimit(pod), volumeLimits.sharedMemoryBytesMax)) {
      return (
        `the pod's Secret, downward API and projected volumes would take ${mebibytes(inMemory + memoryBytes)} of memory, ` +
        `more than its memory limit of ${mebibytes(memoryLimit(pod))}; raise the limit or mount fewer files`
      );
    }
    total += bytes;
    inMemory += memoryBytes;
    return null;
  };
}
