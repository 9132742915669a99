// At most one pod runs under a StatefulSet's ordinal, judged from the containers on the simulated hosts.

import type { ContainerFact } from '../../cluster/ports.ts';
import { objectKey } from '../../cluster/ids.ts';
import { controllerOf, resources } from '../../cluster/objects/objects.ts';
import type { ContainersOracle } from './containers.ts';
import type { History } from './history.ts';
import type { Report } from './oracle.ts';

export function withIdentityCheck(containers: ContainersOracle, report: Report, history: History): ContainersOracle {
  /** Whoever removes a node vouches that it is off. If it isn't, its pods can run twice, as in Kubernetes. */
  function wasRemoved(node: string, podUid: string): boolean {
    const changes = history.changes(), nodeKey = objectKey(resources.nodes, '', node);
    const created = changes.findIndex(({ object }) => object.metadata.uid === podUid);
    return changes.findLastIndex(({ type, key }) => type === 'DELETED' && key === nodeKey) > created;
  }

  function check(machine: string, { pod }: ContainerFact): void {
    const object = history.lastVersion(objectKey(resources.pods, pod.namespace, pod.name), history.applied());
    if (object === null || controllerOf(object)?.kind !== 'StatefulSet') return;
    for (const { machine: elsewhere, container: { pod: other } } of containers.live()) {
      if (other.namespace !== pod.namespace || other.name !== pod.name || other.uid === pod.uid) continue;
      if (wasRemoved(elsewhere, other.uid) || wasRemoved(machine, pod.uid)) continue;
      report('one-pod-per-ordinal',
        `${pod.name} (${pod.uid}) starts on ${machine} while ${other.uid} runs on ${elsewhere}`);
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
