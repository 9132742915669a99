// Turns a backup into the first state of a new cluster, without what tied it to the old machines.

import { revision, splitKey, term } from '../ids.ts';
import type { ObjectKey } from '../ids.ts';
import { tokenFromSecret } from '../join.ts';
import { backupLimits } from '../limits/backup.ts';
import { at } from '../objects/fields.ts';
import { controllerOf, keyOf, newborn, resources } from '../objects/objects.ts';
import type { Birth } from '../objects/objects.ts';
import { isActive } from '../objects/kinds/pod-state.ts';
import { claimNamesOf, storage } from '../objects/kinds/storage.ts';
import type { KubeObject, Pod } from '../objects/types.ts';
import { writesDns } from '../objects/network/zone.ts';
import { thisRelease } from '../release.ts';
import { place } from '../state/indexes.ts';
import type { Making } from '../state/indexes.ts';
import { everything, list } from '../state/query.ts';
import type { Keyed } from '../state/query.ts';
import { awaitedNodes, identityOf, restoreMarkKey } from '../state/backups/restore.ts';
import { contentsOf, emptyContents } from '../state/state.ts';
import type { State } from '../state/state.ts';
import { workerTokenIn } from '../workers/tokens.ts';
import { controllerObject, restoredPod } from './restored-pods.ts';
import { isDaemonPod, savedNodes } from './saved-nodes.ts';
import { isRecordResource, recordsWhere } from '../objects/record-kinds.ts';
import { withRestoredKeys } from '../objects/keys.ts';
import { notifySecretKey, withPause } from '../objects/records/notifications.ts';
import { choreLockKey } from '../state/nodes/chores.ts';

/** `fresh`: the new cluster's own objects, such as its keys. They replace any of the same name. */
export function firstState(
  saved: State,
  birth: () => Birth,
  fresh: readonly Keyed[],
  firstNode?: string,
  replacements: ReadonlyMap<ObjectKey, KubeObject | null> = new Map(),
): State {
  const first = revision(saved.revision + backupLimits.revisionBump);
  const made: Making = {
    ...emptyContents(contentsOf(saved).serviceCidr),
    revision: first,
    term: term(1),
    level: thisRelease.maxLevel,
    levelIndex: first,
  };
  const stamped = (object: KubeObject): KubeObject => ({
    ...object,
    metadata: { ...object.metadata, resourceVersion: String(first) },
  });
  for (const { key, object } of everything(saved)) {
    const kept = replacements.has(key) ? null : restored(saved, key, portable(object));
    if (kept !== null) place(made, key, kept === object ? object : stamped(kept));
  }
  for (const [key, object] of replacements) if (object !== null) place(made, key, stamped(portable(object)));
  for (const node of savedNodes(saved, birth, firstNode)) place(made, keyOf(awaitedNodes, node), stamped(node));
  const parent = identityOf(saved);
  const ancestors = [...parent.ancestors, { id: parent.id, untilMs: birth().nowWallMs }].slice(
    -backupLimits.ancestorsMax,
  );
  const mark = { apiVersion: 'v1', kind: 'Setting', metadata: { name: splitKey(restoreMarkKey).name }, ancestors };
  place(made, restoreMarkKey, stamped(newborn(mark, birth())));
  for (const { key, object } of fresh) place(made, key, stamped(object));
  return made;
}

const keptRecords = recordsWhere(({ restore }) => restore === 'keep');

function restored(saved: State, key: ObjectKey, object: KubeObject): KubeObject | null {
  const { resource, namespace, name } = splitKey(key);
  if (writesDns(object)) return null;
  if (key === notifySecretKey) return withPause(object);
  switch (resource) {
    case resources.nodes:
      return null;
    case resources.pods:
      return isDaemonPod(object as Pod) ? null : restoredPod(saved, object as Pod);
    case storage.claims:
      return restoredClaim(saved, object);
    case resources.leases:
      return namespace === 'kube-node-lease' || key === choreLockKey ? null : object;
    case resources.secrets:
      return namespace === 'kube-system' && (tokenFromSecret(object) ?? workerTokenIn(object)) !== null ? null : object;
    // Pods wait for the new one, and so never start with the old CA.
    case resources.configMaps:
      return name === 'kube-root-ca.crt' ? null : object;
    default:
      return isRecordResource(resource) && !keptRecords.includes(resource) ? null : object;
  }
}

function restoredClaim(saved: State, claim: KubeObject): KubeObject | null {
  // A replica's ephemeral volume is made anew, so that the replica doesn't wait for its old node.
  const owner = controllerOf(claim)?.kind === 'Pod' ? (controllerObject(saved, claim) as Pod | null) : null;
  const isEphemeral = owner?.spec.volumes?.some(
    (volume) =>
      at(volume, 'ephemeral') !== undefined && claim.metadata.name === `${owner.metadata.name}-${volume.name}`,
  );
  if (owner !== null && isEphemeral === true && controllerOf(owner) !== null) return null;
  if (!isHeldByPod(saved, claim)) return claim;
  const { deletionTimestamp: _, deletionGracePeriodSeconds: _grace, ...metadata } = claim.metadata;
  return { ...claim, metadata };
}

/** The claim was deleted, but lives on for a running pod. Left like that, the restore would erase its volume. */
export const isHeldByPod = (saved: State, { metadata }: KubeObject): boolean =>
  metadata.deletionTimestamp !== undefined &&
  list<Pod>(saved, resources.pods, metadata.namespace).some(
    (pod) => isActive(pod) && Boolean(pod.spec.nodeName) && claimNamesOf(pod).includes(metadata.name),
  );

const portable = (object: KubeObject): KubeObject => withRestoredKeys(withoutNodeOwners(object), 'original');

/** The old Nodes are gone, and the garbage collector would delete what they owned. */
function withoutNodeOwners(object: KubeObject): KubeObject {
  const { ownerReferences = [], ...metadata } = object.metadata;
  const kept = ownerReferences.filter(({ apiVersion, kind }) => apiVersion !== 'v1' || kind !== 'Node');
  if (kept.length === ownerReferences.length) return object;
  return { ...object, metadata: kept.length === 0 ? metadata : { ...metadata, ownerReferences: kept } };
}
