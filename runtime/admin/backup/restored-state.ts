// Turns a backup into the first state of a new cluster, without what tied it to the old machines.

import { revision, splitKey, term } from '../../../cluster/ids.ts';
import type { ObjectKey } from '../../../cluster/ids.ts';
import { tokenFromSecret } from '../../../cluster/join.ts';
import { backupLimits } from '../../../cluster/limits/backup.ts';
import { at, listAt } from '../../../cluster/objects/fields.ts';
import { controllerOf, resources } from '../../../cluster/objects/objects.ts';
import { isEnded, isTerminating } from '../../../cluster/objects/pod-state.ts';
import { qosClass } from '../../../cluster/objects/qos.ts';
import type { KubeObject, Pod } from '../../../cluster/objects/types.ts';
import { thisRelease } from '../../../cluster/release.ts';
import { place } from '../../../cluster/state/indexes.ts';
import type { Making } from '../../../cluster/state/indexes.ts';
import { everything } from '../../../cluster/state/query.ts';
import type { Keyed } from '../../../cluster/state/query.ts';
import { contentsOf, emptyContents } from '../../../cluster/state/state.ts';
import type { State } from '../../../cluster/state/state.ts';

/** `fresh`: the new cluster's own objects, such as its keys. They replace any of the same name. */
export function restoredState(saved: State, fresh: readonly Keyed[]): State {
  const first = revision(saved.revision + backupLimits.revisionBump);
  const made: Making = {
    ...emptyContents(contentsOf(saved).serviceCidr),
    revision: first, term: term(1), level: thisRelease.maxLevel, levelIndex: first,
  };
  const stamped = (object: KubeObject): KubeObject =>
    ({ ...object, metadata: { ...object.metadata, resourceVersion: String(first) } });
  for (const { key, object } of everything(saved)) {
    const kept = restored(key, object);
    if (kept !== null) place(made, key, kept === object ? object : stamped(kept));
  }
  for (const { key, object } of fresh) place(made, key, stamped(object));
  return made;
}

function restored(key: ObjectKey, object: KubeObject): KubeObject | null {
  const { resource, namespace, name } = splitKey(key);
  switch (resource) {
    case resources.nodes: return null;
    case resources.pods: return restoredPod(object as Pod);
    case resources.leases: return namespace === 'kube-node-lease' ? null : object;
    case resources.secrets: return namespace === 'kube-system' && tokenFromSecret(object) !== null ? null : object;
    // Pods wait for the new one, and so never start with the old CA.
    case resources.configMaps: return name === 'kube-root-ca.crt' ? null : object;
    default: return resource.startsWith('_shoal/') ? null : object;
  }
}

function restoredPod(pod: Pod): Pod | null {
  // A Job may not have counted it yet.
  if (isEnded(pod)) return pod;
  if (isTerminating(pod) || controllerOf(pod) !== null) return null;
  const { nodeName, ephemeralContainers: _, ...spec } = pod.spec;
  if (!nodeName) return pod;
  // A pod that names a missing node would be deleted. With a selector it waits for that node to join.
  const isPinned = listAt(pod, 'metadata.managedFields').some((entry) => at(entry, 'fieldsV1.f:spec.f:nodeName'));
  const pin = isPinned ? { nodeSelector: { ...spec.nodeSelector, 'kubernetes.io/hostname': nodeName } } : {};
  return { ...pod, spec: { ...spec, ...pin }, status: { phase: 'Pending', qosClass: qosClass(spec) } };
}
