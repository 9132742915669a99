// Claims and volumes: matching, protection, reclaiming, and that data is neither lost nor invented (docs/guides/storage.md).

import { resources } from '../../../../cluster/objects/objects.ts';
import { storage } from '../../../../cluster/objects/kinds/storage.ts';
import type {
  PersistentVolume,
  PersistentVolumeClaim,
  StorageClass,
} from '../../../../cluster/objects/kinds/storage.ts';
import type { Node, Pod } from '../../../../cluster/objects/types.ts';
import { isOver } from '../facts/phases.ts';
import { firstFinding } from './audit.ts';
import type { Audit, AuditContext, Commit } from './audit.ts';
import { bytesOf, isDeleting, isLeaving, nameOf, ownerOf, selects, selectsNode } from '../facts/objects.ts';
import type { View } from '../facts/view.ts';

const oracle = 'claims-as-told';

export function auditClaims({ report, excuse, replication, history, nodes }: AuditContext): Audit {
  /** The directories of claims that a container has mounted. */
  const used = new Set<string>();
  return {
    committed(commit) {
      for (const { type, object: claim, before } of commit.of<PersistentVolumeClaim>(storage.claims)) {
        if (!commit.byLeader || before === null) continue;
        if (type === 'DELETED') {
          commit.justify(oracle, `claim ${nameOf(claim)} was removed`, (view) => stillUsed(view, claim));
        } else if (claim.status?.phase === 'Bound' && before.status?.phase === 'Pending')
          judgeBinding(commit, claim, before);
      }
      for (const { object: pod, before } of commit.of<Pod>(resources.pods)) {
        if (
          before === null ||
          before.spec.nodeName !== undefined ||
          pod.spec.nodeName === undefined ||
          claimNamesOf(pod).length === 0
        ) {
          continue;
        }
        commit.justify(oracle, `${nameOf(pod)} was bound to ${pod.spec.nodeName}`, (view) => unusableClaim(view, pod));
      }
    },
    runtimeCall(_, call) {
      if (call.call === 'create-container') for (const { source } of call.container.mounts ?? []) used.add(source);
    },
    volumeCall(node, call) {
      if (call.call === 'set-up' && call.source.kind === 'local' && call.source.mustExist !== true) {
        const path = `/volumes/${call.source.handle}`;
        if (used.has(path) && !node.storage.files.has(path)) {
          report(
            'data-is-not-invented',
            `${node.name} created ${path} again, empty; expected it to report that the data is missing`,
          );
        }
      }
      if (call.call !== 'delete-local') return;
      const volume = history
        .changes()
        .findLast(({ key }) => key.startsWith(storage.volumes) && key.endsWith(`/${call.handle}`))?.object;
      const policy = (volume as PersistentVolume | undefined)?.spec.persistentVolumeReclaimPolicy;
      if (policy !== 'Delete') {
        report(
          'volumes-are-kept',
          `${node.name} deleted the data of ${call.handle}, although its reclaim policy is ${policy}`,
        );
      }
    },
    unsettled(view) {
      const isUp = (name: string | undefined): boolean => nodes().some((node) => node.name === name && !node.lost);
      return (
        firstFinding(oracle, view.list<PersistentVolume>(storage.volumes), (volume) => {
          const flaw = unreclaimed(view, volume);
          if (flaw === null) return null;
          const node = volume.spec.csi?.volumeAttributes?.['node'];
          if (node !== undefined && !isUp(node)) excuse('local-volume-lost');
          else if (replication.filesOf(nameOf(volume)).some(({ isGone }) => isGone)) excuse('copy-on-lost-node');
          else return flaw;
          return null;
        }) ??
        firstFinding(oracle, view.list<PersistentVolumeClaim>(storage.claims), (claim) => unfinished(view, claim)) ??
        firstFinding(oracle, view.list<Pod>(resources.pods), (pod) => {
          const missing = pod.spec.volumes?.find(
            ({ name, ephemeral }) =>
              ephemeral && !view.get(storage.claims, pod.metadata.namespace, `${nameOf(pod)}-${name}`),
          );
          return missing === undefined || isOver(pod) || isLeaving(view, pod)
            ? null
            : `${nameOf(pod)} still has no claim for its ephemeral volume ${missing.name}`;
        })
      );
    },
  };
}

export const claimNamesOf = (pod: Pod): readonly string[] =>
  (pod.spec.volumes ?? []).flatMap(({ name, ephemeral, persistentVolumeClaim }) =>
    ephemeral === undefined ? (persistentVolumeClaim?.claimName ?? []) : `${nameOf(pod)}-${name}`,
  );

const usersOf = (view: View, claim: PersistentVolumeClaim): readonly Pod[] =>
  view
    .list<Pod>(resources.pods, claim.metadata.namespace)
    .filter((pod) => pod.spec.nodeName !== undefined && claimNamesOf(pod).includes(nameOf(claim)));

const sizeOf = ({ spec }: PersistentVolume): number => bytesOf(spec.capacity?.['storage']);
const requestOf = ({ spec }: PersistentVolumeClaim): number => bytesOf(spec.resources?.requests?.['storage']);

/** As in Kubernetes, a volume that is reserved for a claim may be of another class. */
const fits = (volume: PersistentVolume, claim: PersistentVolumeClaim): boolean =>
  sizeOf(volume) >= requestOf(claim) &&
  (volume.spec.claimRef !== undefined ||
    (volume.spec.storageClassName ?? '') === (claim.spec.storageClassName ?? '')) &&
  volume.spec.volumeMode === claim.spec.volumeMode &&
  (claim.spec.accessModes ?? []).every((mode) => volume.spec.accessModes?.includes(mode));

const freeFor = (view: View, claim: PersistentVolumeClaim): readonly PersistentVolume[] =>
  view
    .list<PersistentVolume>(storage.volumes)
    .filter(
      (volume) =>
        volume.spec.claimRef === undefined &&
        !isDeleting(volume) &&
        fits(volume, claim) &&
        selects(claim.spec.selector ?? {}, volume),
    );

function stillUsed(view: View, claim: PersistentVolumeClaim): string | null {
  const user = usersOf(view, claim).find((pod) => pod.metadata.deletionGracePeriodSeconds !== 0 && !isOver(pod));
  return user === undefined ? null : `pod ${nameOf(user)} still uses it`;
}

function judgeBinding(commit: Commit, claim: PersistentVolumeClaim, before: PersistentVolumeClaim): void {
  const edit = commit
    .of<PersistentVolume>(storage.volumes)
    .find(({ object }) => nameOf(object) === claim.spec.volumeName);
  if (edit === undefined) return;
  const { object: volume, before: free } = edit;
  // The controller binds several claims from one state, each to the best volume that the others leave.
  const isContested = (view: View): boolean =>
    view
      .list<PersistentVolumeClaim>(storage.claims)
      .some(
        (other) =>
          other.metadata.uid !== claim.metadata.uid &&
          other.spec.volumeName === undefined &&
          other.spec.storageClassName === claim.spec.storageClassName,
      );
  commit.justify(oracle, `claim ${nameOf(claim)} was bound to ${nameOf(volume)}`, (view) => {
    if (!fits(free ?? volume, claim)) return 'the volume does not fit';
    const kind = view.get<StorageClass>(storage.classes, '', claim.spec.storageClassName);
    const node = view.get<Node>(
      resources.nodes,
      '',
      claim.metadata.annotations?.['volume.kubernetes.io/selected-node'],
    );
    if (free === null) {
      if (node === null || !selectsNode(volume.spec.nodeAffinity?.required, node)) {
        return 'the volume is not on the selected node';
      }
      return volume.spec.persistentVolumeReclaimPolicy === kind?.reclaimPolicy
        ? null
        : `the volume's reclaim policy differs from that of its class`;
    }
    const reserved = free.spec.claimRef;
    if (reserved !== undefined) {
      return reserved.name === nameOf(claim) ? null : `the volume is reserved for ${reserved.name}`;
    }
    if (before.spec.volumeName !== undefined) return null;
    if (!selects(claim.spec.selector ?? {}, volume)) return 'the selector does not match';
    if (kind?.volumeBindingMode === 'WaitForFirstConsumer') {
      return node === null ? 'the claim has no consumer yet' : null;
    }
    const smaller = freeFor(view, claim).find(
      (other) => sizeOf(other) < sizeOf(volume) && other.spec.accessModes?.length === volume.spec.accessModes?.length,
    );
    return smaller === undefined || isContested(view) ? null : `the smaller volume ${nameOf(smaller)} fits too`;
  });
}

function unusableClaim(view: View, pod: Pod): string | null {
  const node = view.get<Node>(resources.nodes, '', pod.spec.nodeName);
  for (const name of claimNamesOf(pod)) {
    const claim = view.get<PersistentVolumeClaim>(storage.claims, pod.metadata.namespace, name);
    if (claim === null || isDeleting(claim)) return `claim ${name} is missing or being deleted`;
    const volume = view.get<PersistentVolume>(storage.volumes, '', claim.spec.volumeName);
    if (volume === null || node === null || !selectsNode(volume.spec.nodeAffinity?.required, node)) {
      return `claim ${name} has no volume that this node can use`;
    }
    const rival = usersOf(view, claim).find((other) => !isOver(other));
    if (rival !== undefined && claim.spec.accessModes?.includes('ReadWriteOncePod')) {
      return `claim ${nameOf(rival)} is ReadWriteOncePod, and ${name} uses it`;
    }
  }
  return null;
}

function unreclaimed(view: View, volume: PersistentVolume): string | null {
  const { claimRef, persistentVolumeReclaimPolicy: policy, csi } = volume.spec,
    phase = volume.status?.phase;
  const claim = view.get<PersistentVolumeClaim>(storage.claims, claimRef?.namespace, claimRef?.name);
  if (claimRef?.uid !== undefined && claim?.metadata.uid === claimRef.uid) return null;
  const wanted =
    claimRef?.uid === undefined
      ? 'Available'
      : policy === 'Retain'
        ? 'Released'
        : csi === undefined
          ? 'Failed'
          : 'gone';
  return phase === wanted && !isDeleting(volume)
    ? null
    : `volume ${nameOf(volume)} is ${phase}; expected it to be ${isDeleting(volume) ? 'gone' : wanted}`;
}

function unfinished(view: View, claim: PersistentVolumeClaim): string | null {
  const subject = `claim ${nameOf(claim)}`,
    owner = ownerOf(claim);
  if (isDeleting(claim)) {
    return usersOf(view, claim).length > 0 ? null : `${subject} is still being deleted, although no pod uses it`;
  }
  if (isLeaving(view, claim)) return null;
  if (
    owner?.kind === 'Pod' &&
    view.get(resources.pods, claim.metadata.namespace, owner.name)?.metadata.uid !== owner.uid
  ) {
    return `${subject} still exists, although the pod that owns it is gone`;
  }
  const volume = view.get<PersistentVolume>(storage.volumes, '', claim.spec.volumeName);
  if (claim.status?.phase === 'Bound') {
    if (claim.status.conditions?.some(({ type }) => type === 'FileSystemResizePending')) return null;
    return volume?.spec.csi !== undefined && bytesOf(claim.status.capacity?.['storage']) < requestOf(claim)
      ? `${subject} has not been expanded to the size it requests`
      : null;
  }
  const waits =
    view.get<StorageClass>(storage.classes, '', claim.spec.storageClassName)?.volumeBindingMode ===
    'WaitForFirstConsumer';
  const [free] = waits || claim.spec.volumeName !== undefined ? [] : freeFor(view, claim);
  return free === undefined ? null : `${subject} is still pending, although volume ${nameOf(free)} fits it`;
}
