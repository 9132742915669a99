// Lets a scenario's nodes run short of memory, and records the cause. The kubelet reacts to the pressure by itself.
// Memory is checked four times a second, once the scenario's clock has started.

import { keyOf, resources } from '../../../../cluster/objects/objects.ts';
import type { Pod } from '../../../../cluster/objects/types.ts';
import { mebibytes } from '../../../../cluster/objects/values/amounts.ts';
import { get } from '../../../../cluster/state/query.ts';
import { createSimMemory, memoryThresholdBytes, memoryTickMs } from '../../../world/ports/memory.ts';
import type { MemoryUser } from '../../../world/ports/containers/usage.ts';
import type { Cluster } from './cluster.ts';
import { displayName } from '../result.ts';

export function enforceMemory(cluster: Cluster): void {
  const { spec, events, world, programs } = cluster;
  if (spec.images.every(({ memory }) => memory === undefined)) return;
  const shortNodes = new Set<string>();

  const podOf = ({ container }: MemoryUser): Pod | null =>
    get<Pod>(cluster.state(), keyOf(resources.pods, { metadata: container.pod }));

  function describe({ container, bytes }: MemoryUser): string {
    const requests = programs.chargeRequests(container);
    const load = requests < 1 ? '' : ` while it holds ${Math.round(requests)} requests`;
    return `${displayName(container.pod)} uses ${mebibytes(bytes)}${load}`;
  }

  function tell(why: string, hog: MemoryUser, victim: MemoryUser | null): void {
    const pod = podOf(hog);
    if (pod === null) return;
    events.emit('memory', why, pod, victim && podOf(victim), programs.chargeRequests(hog.container) >= 1);
  }

  function tellShortage(node: string, victim: MemoryUser | null): void {
    const hog = cluster.machine(node).pressure.memory?.hog();
    if (hog === undefined) return;
    const why = `${node} runs out of memory: ${describe(hog)}${limitOf(hog) > 0 ? '' : ', and has no limit'}`;
    if (!shortNodes.has(node)) tell(why, hog, null);
    if (victim !== null) tell(why, hog, victim);
    shortNodes.add(node);
  }

  function review(node: string, roomBytes: number): void {
    const { host, pressure } = cluster.machine(node);
    pressure.memory ??= createSimMemory(host, roomBytes);
    for (const { container } of host.memoryUsers()) programs.chargeRequests(container);
    pressure.memory.enforce((victim, exceeded) => {
      if (exceeded === 'node') tellShortage(node, victim);
      else tell(`${describe(victim)}, above its limit of ${mebibytes(limitOf(victim), Math.floor)}`, victim, victim);
    });
    if (pressure.memory.availableBytes() < memoryThresholdBytes) tellShortage(node, null);
    else shortNodes.delete(node);
  }

  (function tick(): void {
    for (const { name, capacity } of cluster.nodes.values()) review(name, capacity.memoryBytes);
    world.heap.at(cluster.nowMs() + memoryTickMs, tick);
  })();
}

const limitOf = ({ container }: MemoryUser): number => container.resources?.memoryLimitBytes ?? 0;
