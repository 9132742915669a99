// The pods of a restored cluster. They are kept, not recreated from their owners' templates: a template may have
// changed since, and admission may refuse a new pod, for example because its webhook isn't running yet.

import { objectKey } from '../ids.ts';
import { registryOf } from '../api/routing/registry.ts';
import { nameOfResource } from '../api/routing/route.ts';
import { at, listAt } from '../objects/fields.ts';
import { controllerOf, resources } from '../objects/objects.ts';
import { isEnded, isTerminating } from '../objects/kinds/pod-state.ts';
import { qosClass } from '../objects/kinds/qos.ts';
import { tolerates } from '../objects/kinds/taints.ts';
import type { KubeObject, Node, Pod, Taint, Toleration } from '../objects/types.ts';
import { get } from '../state/query.ts';
import type { State } from '../state/state.ts';

/** The pod, waiting to be scheduled again; null if it was being deleted. */
export function restoredPod(saved: State, pod: Pod): Pod | null {
  // A Job may not have counted it yet.
  if (isEnded(pod)) return pod;
  if (isTerminating(pod)) return null;
  const { nodeName, ephemeralContainers: _, ...spec } = pod.spec;
  if (!nodeName) return pod;
  // A pod that names a missing node would be deleted. With a selector it waits for that node to join.
  const pin = namesItsNode(saved, pod)
    ? { nodeSelector: { ...spec.nodeSelector, 'kubernetes.io/hostname': nodeName } }
    : {};
  const added = missingTolerations(saved, pod);
  const tolerations = added.length === 0 ? {} : { tolerations: [...(spec.tolerations ?? []), ...added] };
  return { ...pod, spec: { ...spec, ...pin, ...tolerations }, status: { phase: 'Pending', qosClass: qosClass(spec) } };
}

export function controllerObject(state: State, object: KubeObject): KubeObject | null {
  const owner = controllerOf(object);
  const resource = owner === null ? null : registryOf(state).byKind(owner.apiVersion, owner.kind);
  if (owner === null || resource === null) return null;
  const namespace = resource.namespaced ? (object.metadata.namespace ?? '') : '';
  return get(state, objectKey(nameOfResource(resource), namespace, owner.name));
}

const namesItsNode = (saved: State, pod: Pod): boolean =>
  listAt(pod, 'metadata.managedFields').some((entry) => at(entry, 'fieldsV1.f:spec.f:nodeName')) ||
  Boolean(at(controllerObject(saved, pod), 'spec.template.spec.nodeName'));

/** The taints that a user set. The others describe the condition of the old machine. */
export const userTaints = (node: Node | null): readonly Taint[] =>
  (node?.spec?.taints ?? []).filter(({ key }) => !/^(node\.kubernetes\.io|(.*\.)?shoal\.dev)\//.test(key));

/** A NoSchedule taint spared the pods that already ran on its node, so it must not keep them from returning. */
function missingTolerations(saved: State, { spec }: Pod): readonly Toleration[] {
  return userTaints(get<Node>(saved, objectKey(resources.nodes, '', spec.nodeName ?? '')))
    .filter((taint) => taint.effect === 'NoSchedule' && !spec.tolerations?.some((one) => tolerates(one, taint)))
    .map(({ key, value, effect }) => ({ key, operator: 'Equal', ...(value === undefined ? {} : { value }), effect }));
}
