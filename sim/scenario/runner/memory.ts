// What a scenario's programs take of their nodes' memory, and what the kernel does about it. The kubelet reacts to the
// pressure by itself.

import { keyOf, resources } from '../../../cluster/objects/objects.ts';
import type { Pod } from '../../../cluster/objects/types.ts';
import type { ContainerFact } from '../../../cluster/ports.ts';
import { get } from '../../../cluster/state/query.ts';
import type { Shortage } from '../../world/ports/pressure.ts';
import type { Cluster } from './cluster.ts';
import { displayName } from './result.ts';

const tickMs = 250;
/** The kubelet's default for `memory.available`. */
const thresholdBytes = 100 * 2 ** 20;
const killedCode = 137;

interface User {
  readonly container: ContainerFact;
  readonly pod: Pod;
  readonly bytes: number;
  readonly requests: number;
  readonly oomScoreAdj: number;
}

export function enforceMemory(cluster: Cluster): void {
  const { spec, events, world } = cluster;
  if (spec.images.every(({ memory }) => memory === undefined)) return;
  /** By node: ends its pressure. */
  const pressures = new Map<string, () => void>();

  function review(node: string, capacityBytes: number): void {
    const { host, pressure } = cluster.machine(node);
    const kill = ({ container, pod }: User, hog: User, why: string): void => {
      events.emit('memory', why, hog.pod, pod, hog.requests >= 1);
      host.exit(container.id, killedCode, true);
    };
    const users = host.inspect().containers.flatMap((container): User[] => {
      const pod = get<Pod>(cluster.state(), keyOf(resources.pods, { metadata: container.pod }));
      if (pod === null || container.state !== 'running') return [];
      const user = { container, pod, ...cluster.programs.memoryOf(container) },
        limit = container.resources?.memoryLimitBytes || Infinity;
      if (user.bytes <= limit) return [user];
      kill(user, user, `${describe(user)}, above its limit of ${mebibytes(limit, Math.floor)}`);
      return [];
    });
    const freeBytes = users.reduce((left, { bytes }) => left - bytes, capacityBytes);
    const [hog] = users.sort((a, b) => b.bytes - a.bytes);
    if (hog === undefined || freeBytes >= thresholdBytes) {
      pressures.get(node)?.();
      return void pressures.delete(node);
    }
    const why = `${node} runs out of memory: ${describe(hog)}${hog.container.resources?.memoryLimitBytes ? '' : ', and has no limit'}`;
    if (!pressures.has(node)) {
      events.emit('memory', why, hog.pod, null, hog.requests >= 1);
      pressures.set(node, pressure.begin('memory'));
    }
    // As in the kernel: the share of the node's memory, plus the adjustment that the kubelet gave the container.
    const badness = ({ bytes, oomScoreAdj }: User): number => (1000 * bytes) / capacityBytes + oomScoreAdj;
    if (freeBytes < 0)
      kill(
        users.reduce((a, b) => (badness(b) > badness(a) ? b : a)),
        hog,
        why,
      );
  }

  (function tick(): void {
    for (const { name, capacity } of cluster.nodes.values()) review(name, capacity.memoryBytes);
    world.heap.at(cluster.nowMs() + tickMs, tick);
  })();
}

/** What the pod's node is short of now. */
export const shortageAt = ({ world }: Cluster, { spec }: Pod): Shortage | undefined =>
  world.machines.find(({ name }) => name === spec.nodeName)?.pressure.current();

const mebibytes = (bytes: number, round = Math.ceil): string => `${round(bytes / 2 ** 20)}Mi`;
const describe = ({ pod, bytes, requests }: User): string =>
  `${displayName(pod.metadata)} uses ${mebibytes(bytes)}${requests < 1 ? '' : ` while it holds ${Math.round(requests)} requests`}`;
