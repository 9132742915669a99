// What a thin worker says that it uses. Every pod uses half of the CPU that it requests, and a steady 100 MiB.

import type { Pod } from '../../cluster/objects/types.ts';
import type { NodeUsage } from '../../cluster/usage.ts';

const ofPod = { cpuNano: 50_000_000, memoryBytes: 100 * 2 ** 20 };

export function usageOf(running: readonly Pod[], withPods: boolean, nowWallMs: number): NodeUsage {
  const pods = running.map(({ metadata: { namespace = '', name, uid } }) => ({ namespace, name, uid }));
  const held = { bytes: ofPod.memoryBytes, peakBytes: ofPod.memoryBytes, isGrowing: false };
  return {
    takenAtMs: nowWallMs,
    windowMs: 15_000,
    node: { cpuNano: pods.length * ofPod.cpuNano, memoryBytes: pods.length * ofPod.memoryBytes },
    pods: withPods ? pods.map((pod) => ({ ...pod, containers: [{ name: 'main', ...ofPod }] })) : [],
    memory: {
      totalBytes: 2 ** 36,
      thresholdBytes: 2 ** 30,
      outsideBytes: 2 ** 30,
      pods: pods.map((pod) => ({ ...pod, ...held })),
    },
  };
}
