// PersistentVolumes, claims and StorageClasses, as the binder, the scheduler and the kubelet read them.

import { objectKey, resourceName } from '../../ids.ts';
import type { ObjectKey } from '../../ids.ts';
import { at, listAt, textAt } from '../fields.ts';
import { compareQuantities } from '../quantity.ts';
import { matchesSelector } from '../selector.ts';
import type { NodeSelector } from '../placement-types.ts';
import type { Condition, KubeObject, LabelSelector, ObjectReference, Pod, ResourceList } from '../types.ts';

export const storage = {
  claims: resourceName('core/persistentvolumeclaims'),
  volumes: resourceName('core/persistentvolumes'),
  classes: resourceName('storage.k8s.io/storageclasses'),
} as const;

/** The built-in provisioner, which backs each volume with a directory on one node. */
export const localProvisioner = 'local.shoal.dev';
export const noProvisioner = 'kubernetes.io/no-provisioner';
/** Set on a WaitForFirstConsumer claim by the scheduler. */
export const selectedNodeAnnotation = 'volume.kubernetes.io/selected-node';
export const claimProtection = 'kubernetes.io/pvc-protection';
export const volumeProtection = 'kubernetes.io/pv-protection';
/** Keeps a local volume until its node has deleted the directory. */
export const localDataFinalizer = 'shoal.dev/local-data';

export interface PersistentVolumeClaim extends KubeObject {
  readonly spec: {
    readonly accessModes?: readonly string[];
    readonly resources?: { readonly requests?: ResourceList };
    readonly selector?: LabelSelector;
    readonly storageClassName?: string;
    readonly volumeAttributesClassName?: string;
    readonly volumeMode?: 'Filesystem' | 'Block';
    readonly volumeName?: string;
    readonly dataSourceRef?: ObjectReference;
  };
  readonly status?: {
    readonly phase?: 'Pending' | 'Bound' | 'Lost';
    readonly accessModes?: readonly string[];
    readonly capacity?: ResourceList;
    readonly conditions?: readonly Condition[];
    readonly allocatedResourceStatuses?: Readonly<Record<string, string>>;
    readonly currentVolumeAttributesClassName?: string;
  };
}

export interface PersistentVolume extends KubeObject {
  readonly spec: {
    readonly accessModes?: readonly string[];
    readonly capacity?: ResourceList;
    readonly claimRef?: ObjectReference;
    readonly mountOptions?: readonly string[];
    readonly nodeAffinity?: { readonly required?: NodeSelector };
    readonly persistentVolumeReclaimPolicy?: 'Retain' | 'Delete' | 'Recycle';
    readonly storageClassName?: string;
    readonly volumeAttributesClassName?: string;
    readonly volumeMode?: 'Filesystem' | 'Block';
    readonly csi?: {
      readonly driver: string;
      readonly volumeHandle: string;
      readonly readOnly?: boolean;
      readonly volumeAttributes?: Readonly<Record<string, string>>;
      readonly fsType?: string;
      readonly nodeStageSecretRef?: SecretReference;
      readonly nodePublishSecretRef?: SecretReference;
      readonly nodeExpandSecretRef?: SecretReference;
    };
    readonly hostPath?: { readonly path: string; readonly type?: string };
    readonly local?: { readonly path: string; readonly fsType?: string };
    readonly nfs?: { readonly server: string; readonly path: string; readonly readOnly?: boolean };
  };
  readonly status?: {
    readonly phase?: 'Pending' | 'Available' | 'Bound' | 'Released' | 'Failed';
    readonly message?: string;
    readonly lastPhaseTransitionTime?: string;
  };
}

export interface SecretReference {
  readonly namespace?: string;
  readonly name?: string;
}

export interface StorageClass extends KubeObject {
  readonly provisioner: string;
  readonly parameters?: Readonly<Record<string, string>>;
  readonly mountOptions?: readonly string[];
  readonly reclaimPolicy?: 'Retain' | 'Delete';
  readonly volumeBindingMode?: 'Immediate' | 'WaitForFirstConsumer';
  readonly allowVolumeExpansion?: boolean;
  readonly allowedTopologies?: readonly {
    readonly matchLabelExpressions?: readonly { readonly key: string; readonly values: readonly string[] }[];
  }[];
}

export const claimKey = (namespace: string | undefined, name: string): ObjectKey =>
  objectKey(storage.claims, namespace ?? '', name);
export const volumeKey = (name: string): ObjectKey => objectKey(storage.volumes, '', name);
export const classKey = (name: string): ObjectKey => objectKey(storage.classes, '', name);

export const ephemeralClaimName = (pod: Pod, volumeName: string): string => `${pod.metadata.name}-${volumeName}`;

/** The claims that a pod mounts, including those of its ephemeral volumes. */
export function claimNamesOf(pod: Pod): readonly string[] {
  return listAt(pod.spec, 'volumes').flatMap((volume) => {
    if (at(volume, 'ephemeral') !== undefined) return [ephemeralClaimName(pod, textAt(volume, 'name'))];
    return textAt(volume, 'persistentVolumeClaim.claimName') || [];
  });
}

export const isClaimBound = (claim: PersistentVolumeClaim): boolean =>
  claim.status?.phase === 'Bound' && (claim.spec.volumeName ?? '') !== '';

/** The name of the storage class. Empty if the object has no class. */
export function classNameOf(object: PersistentVolume | PersistentVolumeClaim): string {
  return object.metadata.annotations?.['volume.beta.kubernetes.io/storage-class'] ?? object.spec.storageClassName ?? '';
}

/** The nodes for which the class provisions volumes; undefined if all. */
export function topologyOf({ allowedTopologies = [] }: StorageClass): NodeSelector | undefined {
  const nodeSelectorTerms = allowedTopologies.map(({ matchLabelExpressions = [] }) => ({
    matchExpressions: matchLabelExpressions.map((each) => ({ ...each, operator: 'In' as const })),
  }));
  return allowedTopologies.length === 0 ? undefined : { nodeSelectorTerms };
}

export const requestedSize = (claim: PersistentVolumeClaim): string =>
  claim.spec.resources?.requests?.['storage'] ?? '0';
export const volumeSize = (volume: PersistentVolume): string => volume.spec.capacity?.['storage'] ?? '0';

/** Whether the volume's claimRef names this claim. A reference without a uid reserves the volume by name. */
export function isReservedFor(volume: PersistentVolume, { metadata }: PersistentVolumeClaim): boolean {
  const reference = volume.spec.claimRef;
  if (reference?.name !== metadata.name || reference.namespace !== metadata.namespace) return false;
  return (reference.uid ?? '') === '' || reference.uid === metadata.uid;
}

/** Whether the claim may bind to the volume, leaving node affinity aside. */
export function volumeFits(volume: PersistentVolume, claim: PersistentVolumeClaim): boolean {
  if (volumeMismatch(volume, claim) !== null) return false;
  if (volume.spec.claimRef !== undefined) return isReservedFor(volume, claim);
  return claim.spec.selector === undefined || matchesSelector(claim.spec.selector, volume.metadata.labels);
}

/** Why the volume can't serve the claim, or null if it can. */
export function volumeMismatch(volume: PersistentVolume, claim: PersistentVolumeClaim): string | null {
  const { spec, metadata } = volume;
  if (metadata.deletionTimestamp !== undefined) return `the volume is marked for deletion "${metadata.name}"`;
  if ((compareQuantities(volumeSize(volume), requestedSize(claim)) ?? -1) < 0) return 'requested PV is too small';
  if (classNameOf(volume) !== classNameOf(claim) && !isReservedFor(volume, claim)) {
    return 'storageClassName does not match';
  }
  if ((spec.volumeAttributesClassName ?? '') !== (claim.spec.volumeAttributesClassName ?? '')) {
    return 'volumeAttributesClassName does not match';
  }
  if ((spec.volumeMode ?? 'Filesystem') !== (claim.spec.volumeMode ?? 'Filesystem')) return 'incompatible volumeMode';
  const hasModes = (claim.spec.accessModes ?? []).every((mode) => spec.accessModes?.includes(mode));
  return hasModes ? null : 'incompatible accessMode';
}

/** Where a volume of the built-in provisioner lives. The handle is always safe to use as a file name. */
export function localVolumeOf({ spec: { csi } }: PersistentVolume): { node: string; handle: string } | null {
  if (csi?.driver !== localProvisioner || !/^[a-z0-9][a-z0-9.-]{0,252}$/.test(csi.volumeHandle)) return null;
  const node = csi.volumeAttributes?.['node'];
  return node === undefined ? null : { node, handle: csi.volumeHandle };
}

/** The only state in which a node may delete a local volume's directory. It then removes the finalizer. */
export function awaitsDataDeletion(volume: PersistentVolume, finalizer = localDataFinalizer): boolean {
  return (
    volume.status?.phase === 'Released' &&
    volume.spec.persistentVolumeReclaimPolicy === 'Delete' &&
    (volume.spec.claimRef?.uid ?? '') !== '' &&
    (volume.metadata.finalizers ?? []).includes(finalizer)
  );
}
