// Oracles of who belongs to whom: a controller deletes only what it owns, or what nobody owns any more, and
// adopts only what nobody controls. Owners are told by uid: a namesake owns nothing. What an owner let go of,
// or another owner still holds, stays. Judged from the committed history, and from the Events in which a
// controller says what it has done.

import { csiResources } from '../../../../cluster/objects/kinds/csi.ts';
import { floatingIps } from '../../../../cluster/objects/network/floating-ip.ts';
import { endOf } from '../../../../cluster/objects/kinds/job.ts';
import type { Job } from '../../../../cluster/objects/kinds/job.ts';
import { controllerOf, resources } from '../../../../cluster/objects/objects.ts';
import { nodeMemories, workloadMemories } from '../../../../cluster/objects/records/memory/memory-estimates.ts';
import { spareImages } from '../../../../cluster/objects/records/images/spare-images.ts';
import { pointRecords } from '../../../../cluster/objects/records/backups/restore-points.ts';
import { projectRuns } from '../../../../cluster/objects/records/projects/project-runs.ts';
import { storageNodes, volumeRecords } from '../../../../cluster/objects/records/volumes/replicated-volume.ts';
import { isFinished, volumeTasks } from '../../../../cluster/objects/records/backups/volume-task.ts';
import type { Task } from '../../../../cluster/objects/records/backups/volume-task.ts';
import type { VolumeRecord } from '../../../../cluster/objects/records/volumes/replicated-volume.ts';
import { storage } from '../../../../cluster/objects/kinds/storage.ts';
import type { PersistentVolume } from '../../../../cluster/objects/kinds/storage.ts';
import type { KubeEvent, KubeObject, Node, Pod, Secret } from '../../../../cluster/objects/types.ts';
import { networkPolicies } from '../../../../cluster/objects/kinds/network-policy.ts';
import { isClosingPolicy } from '../../../../cluster/objects/network/closed-namespace.ts';
import { resourceByKind } from '../../../../cluster/api/routing/builtin.ts';
import { definitions } from '../../../../cluster/api/routing/registry.ts';
import { objectKey, resourceName, splitKey } from '../../../../cluster/ids.ts';
import type { ObjectKey } from '../../../../cluster/ids.ts';
import { get, list } from '../../../../cluster/state/query.ts';
import type { State } from '../../../../cluster/state/state.ts';
import type { Change, Command } from '../../../../cluster/state/types.ts';
import type { History } from '../facts/history.ts';
import type { Report } from '../oracle.ts';
import { isOver } from '../facts/phases.ts';
import { makesRoom } from '../scheduling/preemption.ts';
import { versionsSince } from '../facts/seen.ts';
import { fencedPodAnnotation, fenceLeaseKey } from '../../../../cluster/objects/records/nodes/fencing.ts';
import { imageTags, storedImages } from '../../../../cluster/objects/records/images/stored-images.ts';
import type { ImageTag, StoredImage } from '../../../../cluster/objects/records/images/stored-images.ts';
import { overflowOf } from '../../../../cluster/state/volumes/enforced-sizes.ts';
import { deletedVolumes } from '../../../../cluster/objects/records/volumes/deleted-volume.ts';

export interface OwnershipOracle {
  /** What a command of the leader's actors did; `state` is that after it. */
  applied(state: State, command: Command, changes: readonly Change[]): void;
}

/** Kinds that the leader's actors remove by age or with their member, and not by ownership. */
const aged: readonly string[] = [resources.events, resources.nodes, resources.namespaces, resources.signingRequests];
/** Kinds whose owners are no controllers: only the collector of garbage removes them. */
const collected: readonly string[] = [resources.configMaps, resources.secrets];
const orphan = 'orphan';

export function createOwnershipOracle(
  report: Report, history: Pick<History, 'after' | 'lastVersion' | 'keyOfUid' | 'objectAt'>,
): OwnershipOracle {
  /** Nodes, and the last revision before which they had a taint that pods may not bear. */
  const tainted = new Map<string, number>();
  /** Owners that go and are to leave behind what they own, by uid: since when. */
  const releasing = new Map<string, number>();

  /** Why this object may go; null: for no reason that can be seen. */
  function reasonFor(state: State, { key, object, previous }: Change): string | null {
    const { resource, namespace, name } = splitKey(key);
    const before = previous ?? object;
    if (before.metadata.deletionTimestamp !== undefined) return 'it was to go';
    if (aged.includes(resource)) return 'by age';
    if (resource === floatingIps || /^_shoal\/(acme|domains|zones)/.test(resource)) return 'the leader made it';
    if (before.metadata.annotations?.['shoal.dev/copy-of'] !== undefined) return 'the leader made it';
    if (resource === networkPolicies && isClosingPolicy(before)) return 'the leader derives it from its namespace';
    const owners = before.metadata.ownerReferences ?? [];
    if (owners.length > 0 && !isKept(state, key, before)) return 'its owner decides, or is gone';
    const definition = get(state, objectKey(definitions, '', resource.split('/').reverse().join('.')));
    if (definition?.metadata.deletionTimestamp !== undefined) return 'its definition goes';
    const home = get(state, objectKey(resources.namespaces, '', namespace));
    if (namespace !== '' && (home === null || home.metadata.deletionTimestamp !== undefined)) {
      return 'its namespace goes';
    }
    if (resource === resources.endpoints) {
      // However long the deletion was on its way, and whatever has taken the Service's name since.
      const services = versionsSince(history, objectKey(resources.services, namespace, name),
        Number(before.metadata.resourceVersion));
      return services.includes(null) ? 'its Service was gone when that was decided' : null;
    }
    if (resource === resources.jobs) {
      const job = before as Job;
      return endOf(job) !== null && job.spec.ttlSecondsAfterFinished !== undefined ? 'its time is up' : null;
    }
    if (before.metadata.labels?.['kube-aggregator.kubernetes.io/automanaged'] !== undefined) return 'the leader registered it';
    if (before.metadata.labels?.['shoal.dev/volume-task'] !== undefined) return 'the leader made it for a volume task';
    if (resource === volumeTasks) return isFinished(before as Task) ? 'it has ended' : null;
    if (resource === storage.volumes) {
      const { spec, status } = before as PersistentVolume;
      return status?.phase === 'Released' && spec.persistentVolumeReclaimPolicy === 'Delete' ? 'it is reclaimed' : null;
    }
    if (resource === storedImages) {
      const isTagged = list<ImageTag>(state, imageTags).some(({ digest }) => digest === (before as StoredImage).digest);
      return isTagged ? null : 'it has no tag';
    }
    if (resource === volumeRecords) {
      const { copies, retained = [] } = before as VolumeRecord;
      return copies.length + retained.length === 0 ? 'its copies are deleted' : null;
    }
    if (resource === csiResources.attachments) return 'the simulated driver judges this';
    if (resource === spareImages || resource === projectRuns) return 'the leader derives it from pods';
    if (resource === nodeMemories || resource === workloadMemories) return 'the leader measures again';
    if (resource === pointRecords) return 'its restore points have expired';
    if (resource === deletedVolumes) return 'it has come back, or its nodes have erased it';
    if (resource === storageNodes) return 'its node reports again if it is there';
    if (resource === resources.leases) {
      const podName = before.metadata.annotations?.[fencedPodAnnotation];
      const pod = get<Pod>(state, `${resources.pods}/${podName}` as ObjectKey);
      const isInUse = pod !== null && !isOver(pod) && fenceLeaseKey(pod.metadata.uid) === key;
      return podName === undefined || isInUse ? null : 'its fenced pod is over';
    }
    // `identities-as-told` judges these.
    if (resource.startsWith('example.com/') || (before as Secret).type === 'kubernetes.io/service-account-token') {
      return 'what it belongs to is gone';
    }
    if (resource !== resources.pods) return null;
    if (makesRoom(object as Pod)) return 'it makes room';
    // However long the deletion was on its way: it is of this version of the pod, so it was decided later.
    const until = tainted.get((before as Pod).spec.nodeName ?? '') ?? 0;
    if (until > Number(before.metadata.resourceVersion)) return 'its node was tainted when that was decided';
    return reasonForPod(state, before as Pod);
  }

  /** Its owners have let go of it, or one that is to stay still has it. */
  function isKept(state: State, key: ObjectKey, { metadata }: KubeObject): boolean {
    const owners = metadata.ownerReferences ?? [];
    // What came to an owner that was going already may be overlooked.
    const isReleased = owners.every(({ uid }) => {
      const since = releasing.get(uid), then = since === undefined ? null : history.objectAt(key, since);
      return then?.metadata.uid === metadata.uid
        && then.metadata.ownerReferences?.some((owner) => owner.uid === uid) === true;
    });
    return isReleased || (collected.includes(splitKey(key).resource) && owners.some(({ uid }) => {
      const place = history.keyOfUid(uid), owner = place === null ? null : get(state, place);
      return owner?.metadata.uid === uid && owner.metadata.deletionTimestamp === undefined;
    }));
  }

  function checkAdoption({ key, object, previous, revision }: Change): void {
    const before = previous === null ? null : controllerOf(previous), now = controllerOf(object);
    if (now === null || previous === null || now.uid === before?.uid) return;
    // A StatefulSet hands a claim to the pod that it scales down, and takes it back if it scales up in time.
    const isHandOver = splitKey(key).resource === storage.claims && [before?.kind, now.kind].includes('Pod');
    if (before !== null && !isHandOver) {
      report('adopts-orphans-only',
        `${key} passed from ${before.kind} ${before.uid} to ${now.kind} ${now.uid} at revision ${revision}; only an `
        + 'object without a controller may be adopted');
    }
    // It may have gone since it was looked at, but it must have been there.
    const owner = ownerKey(now.apiVersion, now.kind, splitKey(key).namespace, now.name);
    if (owner !== null && history.keyOfUid(now.uid) !== owner) {
      report('adopts-orphans-only',
        `${key} was adopted at revision ${revision} by ${now.kind} ${now.name} (${now.uid}), which never existed`);
    }
  }

  /** `Deleted pod: web-1` of a ReplicaSet. */
  function checkWord({ object, revision }: Change): void {
    const { reason = '', message = '', involvedObject: by } = object as KubeEvent;
    const [, kind, name] = /^(?:Deleted|Created) (pod): (\S+)$/.exec(message) ?? [];
    if (kind === undefined || name === undefined || !reason.startsWith('Successful')) return;
    const key = objectKey(resources.pods, by.namespace ?? '', name), pod = history.lastVersion(key, revision);
    const owner = pod === null ? null : controllerOf(pod);
    if (pod === null || owner?.uid === by.uid) return;
    // It may have let go of the pod since.
    const owners = versionsSince(history, key, 0).map((one) => (one === null ? null : controllerOf(one)));
    if (owners.some((one) => one?.uid === by.uid)) return;
    report('no-foreign-deletion', `${by.kind} ${by.name} (${by.uid}) reported "${message}", but that pod's controller `
      + `is ${owner === null ? 'nobody' : `${owner.kind} ${owner.uid}`}`);
  }

  return {
    applied(state, { fence }, changes) {
      for (const { key, object, previous, revision } of changes) {
        const { resource, name } = splitKey(key), { uid, deletionTimestamp, finalizers } = object.metadata;
        if (deletionTimestamp !== undefined && finalizers?.includes(orphan) === true && !releasing.has(uid)) {
          releasing.set(uid, revision);
        }
        if (resource === resources.nodes && isTainted(previous as Node | null)) tainted.set(name, revision);
      }
      if (fence === undefined) return;
      for (const change of changes) {
        const { type, key, object, previous, revision } = change, { resource } = splitKey(key);
        if (resource === resources.events) {
          if (type === 'ADDED') checkWord(change);
          continue;
        }
        const goes = type === 'DELETED' || (previous !== null
          && object.metadata.deletionTimestamp !== undefined
          && previous.metadata.deletionTimestamp === undefined);
        if (goes && reasonFor(state, change) === null) {
          report('no-foreign-deletion',
            `a controller deleted ${key} at revision ${revision}, although it does not own it`);
        }
        if (type === 'MODIFIED') checkAdoption(change);
      }
    },
  };
}

/** Its node is gone, or has a taint that it may not bear, or it is over. */
function reasonForPod(state: State, pod: Pod): string | null {
  if (isOver(pod)) return 'it is over';
  if (overflowOf(state, pod.metadata.namespace ?? '', pod) !== null) return 'its volume has outgrown an enforced size';
  const node = get<Node>(state, objectKey(resources.nodes, '', pod.spec.nodeName ?? ''));
  if (node === null) return 'its node is gone';
  return isTainted(node) ? 'its node is tainted' : null;
}

const isTainted = (node: Node | null): boolean =>
  (node?.spec?.taints ?? []).some(({ effect }) => effect === 'NoExecute');

function ownerKey(apiVersion: string, kind: string, namespace: string, name: string): ObjectKey | null {
  const resource = resourceByKind(apiVersion, kind);
  if (resource === null) return null;
  const group = resource.group === '' ? 'core' : resource.group;
  return objectKey(resourceName(`${group}/${resource.resource}`), resource.namespaced ? namespace : '', name);
}
