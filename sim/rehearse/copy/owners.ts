// Groups pods into applications by their owners. Owners are found by name, because a dump may lack some of them.

import {
  directController,
  enclosingWorkload,
  groupKindOf,
  presumedWorkload,
  workloadId,
} from '../../../cluster/objects/kinds/applications.ts';
import type { ControllerName } from '../../../cluster/objects/kinds/applications.ts';
import { controllerOf } from '../../../cluster/objects/objects.ts';
import type { KubeObject, Pod } from '../../../cluster/objects/types.ts';
import { applicationId } from '../../scenario/runner/applications.ts';
import type { Workload } from '../../scenario/runner/applications.ts';
import type { Controller } from './types.ts';

export const workloadKinds = ['ReplicaSet', 'Deployment', 'StatefulSet', 'DaemonSet', 'ReplicationController'];

export interface Owner {
  readonly id: string;
  readonly kind: string;
  readonly namespace: string;
  readonly name: string;
  readonly controller: Controller;
  /**
   * Undefined for Jobs, bare pods and pods that an operator creates itself, and if the input lacks it. For an operator
   * that runs its pods through ReplicaSets, this is one of them.
   */
  readonly workload: Workload | undefined;
}

/** By group and kind. Other projects have kinds of the same names, with other rules. */
const controllers = new Map<string, Controller>([
  ['apps/Deployment', 'replicas'],
  ['apps/ReplicaSet', 'replicas'],
  ['v1/ReplicationController', 'replicas'],
  ['apps/StatefulSet', 'ordinals'],
  ['apps/DaemonSet', 'daemon'],
  ['batch/Job', 'job'],
]);

/** The kubelet runs it from a file: it belongs to its node, and no drain evicts it. */
export const isStaticPod = (pod: Pod): boolean => controllerOf(pod)?.kind === 'Node';

/** Returns a function that finds the application of a pod or workload. */
export function ownersAmong(workloads: readonly Workload[]): (object: KubeObject) => Owner {
  const byId = new Map(workloads.map((workload) => [applicationId(workload), workload]));

  function ownerNamed(named: ControllerName): Owner {
    const { kind, namespace, name } = named;
    const id = workloadId(named);
    const controller = controllers.get(groupKindOf(named)) ?? (kind === 'Pod' ? 'none' : 'operator');
    return { id, kind, namespace, name, controller, workload: controller === 'operator' ? undefined : byId.get(id) };
  }

  return function ownerOf(object): Owner {
    if (object.kind === 'Pod') {
      const { workload } = ownerNamed(directController(object as Pod));
      return workload === undefined ? ownerNamed(presumedWorkload(object as Pod)) : ownerOf(workload);
    }
    const owner = ownerNamed(enclosingWorkload(object));
    // A ReplicaSet replaces its lost pods itself, without its operator.
    const isOperatedSet = owner.controller === 'operator' && object.kind === 'ReplicaSet';
    return isOperatedSet ? { ...owner, controller: 'replicas', workload: object as Workload } : owner;
  };
}

/** Returns a function that finds the workload from whose template a pod's replacement would be made. */
export function makersAmong(workloads: readonly Workload[]): (pod: Pod) => Workload | undefined {
  const byId = new Map(workloads.map((workload) => [applicationId(workload), workload]));
  const ownerOf = ownersAmong(workloads);
  return (pod) => {
    const { workload } = ownerOf(pod);
    return workload && (byId.get(workloadId(directController(pod))) ?? workload);
  };
}
