// At most one pod runs under a StatefulSet's ordinal, judged from the containers on the simulated hosts.

import type { ContainerFact } from '../../../../cluster/ports.ts';
import { objectKey } from '../../../../cluster/ids.ts';
import { controllerOf, resources } from '../../../../cluster/objects/objects.ts';
import type { ContainersOracle } from './containers.ts';
import type { History } from '../facts/history.ts';
import type { Report } from '../oracle.ts';
import { isLeftByRestore } from './restores.ts';
import type { Pod } from '../../../../cluster/objects/types.ts';

export function withIdentityCheck(containers: ContainersOracle, report: Report, history: History): ContainersOracle {
  /** Whoever removes a node vouches that it is off. If it isn't, its pods can run twice, as in Kubernetes. */
  function wasRemoved(node: string, podUid: string): boolean {
    const changes = history.changes(),
      nodeKey = objectKey(resources.nodes, '', node);
    const created = changes.findIndex(({ object }) => object.metadata.uid === podUid);
    return changes.findLastIndex(({ type, key }) => type === 'DELETED' && key === nodeKey) > created;
  }

  /** The leader vouches for such a pod, even if its node was removed. */
  const wasFailedOver = (podUid: string): boolean =>
    history
      .changes()
      .some(({ object }) => object.metadata.uid === podUid && (object as Pod).status?.reason === 'FencedFailover');

  function wasLeftByRestore(podUid: string): boolean {
    const end = history.changes().find(({ type, object }) => type === 'DELETED' && object.metadata.uid === podUid);
    return end !== undefined && isLeftByRestore(history, end.object as Pod, end.revision);
  }

  function check(machine: string, { pod }: ContainerFact): void {
    const object = history.lastVersion(objectKey(resources.pods, pod.namespace, pod.name), history.applied());
    if (object === null || controllerOf(object)?.kind !== 'StatefulSet') return;
    for (const {
      machine: elsewhere,
      container: { pod: other },
    } of containers.live()) {
      if (other.namespace !== pod.namespace || other.name !== pod.name || other.uid === pod.uid) continue;
      const isExcused = (node: string, uid: string): boolean => wasRemoved(node, uid) && !wasFailedOver(uid);
      report(
        'one-pod-per-ordinal',
        `${pod.name} (${pod.uid}) started on ${machine} while another pod of that name (${other.uid}) was running on ` +
          `${elsewhere}`,
        isExcused(elsewhere, other.uid) || isExcused(machine, pod.uid)
          ? 'node-given-up'
          : [other.uid, pod.uid].some(wasLeftByRestore) && 'restored-without-node',
      );
    }
  }

  return {
    ...containers,
    started(machine, container, state) {
      check(machine, container);
      containers.started(machine, container, state);
    },
  };
}
