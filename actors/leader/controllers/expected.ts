// How many pods there should be, by what controls those that there are: the whole that a disruption budget
// names a part of.
// Source: Kubernetes, "Specifying a Disruption Budget: Arbitrary workloads and arbitrary selectors", and
// pkg/controller/disruption (getExpectedScale and its finders).
//
// What always holds: a controller counts once, however many of its pods are there, and the ReplicaSets of one
// Deployment count as the Deployment.

import { controllerOf } from '../../../cluster/objects/objects.ts';
import { registryOf } from '../../../cluster/api/routing/registry.ts';
import { nameOfResource } from '../../../cluster/api/routing/route.ts';
import type { KubeObject, OwnerReference, Pod } from '../../../cluster/objects/types.ts';
import { objectKey } from '../../../cluster/ids.ts';
import { get } from '../../../cluster/state/query.ts';
import type { State } from '../../../cluster/state/state.ts';

export interface Expected {
  readonly count: number;
  /** Pods that nothing controls; they do not count. */
  readonly unmanaged: number;
}

/** Text: why it can't be told. */
export function expectedPods(state: State, pods: readonly Pod[]): Expected | string {
  const scales = new Map<string, number>(), known = new Set<string>();
  let unmanaged = 0;
  for (const pod of pods) {
    const owner = controllerOf(pod);
    if (owner === null) unmanaged += 1;
    if (owner === null || known.has(owner.uid)) continue;
    known.add(owner.uid);
    const found = controllerAt(state, pod.metadata.namespace ?? '', owner);
    if (typeof found === 'string') return found;
    const controller = found === null ? null : deploymentOf(state, found) ?? found;
    const replicas = controller === null ? null : replicasOf(state, controller);
    if (controller === null || replicas === null) {
      return `found no controllers for pod "${pod.metadata.name}"`;
    }
    scales.set(controller.metadata.uid, replicas);
  }
  return { count: [...scales.values()].reduce((sum, scale) => sum + scale, 0), unmanaged };
}

/** As its scale has it; null where its kind has none. */
export function replicasOf(state: State, object: KubeObject): number | null {
  return registryOf(state).byKind(object.apiVersion, object.kind)?.scale?.specReplicas(object) ?? null;
}

/** Null: it is gone, or another one has its name. Text: nothing of its kind can be scaled. */
function controllerAt(
  state: State, namespace: string, owner: OwnerReference,
): KubeObject | null | string {
  const { apiVersion, kind, name, uid } = owner, resource = registryOf(state).byGroupKind(apiVersion, kind);
  if (resource === null) return `no matches for kind "${kind}" in version "${apiVersion}"`;
  if (resource.scale === undefined) {
    const { group, resource: plural } = resource;
    return `${group === '' ? plural : `${plural}.${group}`} does not implement the scale subresource`;
  }
  const found = get(state, objectKey(nameOfResource(resource), resource.namespaced ? namespace : '', name));
  return found?.metadata.uid === uid ? found : null;
}

/** The Deployment that a ReplicaSet is of. */
function deploymentOf(state: State, set: KubeObject): KubeObject | null {
  const owner = set.kind === 'ReplicaSet' ? controllerOf(set) : null;
  if (owner?.kind !== 'Deployment') return null;
  const found = controllerAt(state, set.metadata.namespace ?? '', owner);
  return typeof found === 'string' ? null : found;
}
