// The objects through which Kubernetes and a CSI driver's sidecars work together.

import { sha256 } from '@noble/hashes/sha2.js';
import { bytesToHex, utf8ToBytes } from '@noble/hashes/utils.js';
import { objectKey, resourceName } from '../../ids.ts';
import type { ObjectKey } from '../../ids.ts';
import { replicatedProvisioner } from './replicated-class.ts';
import { localProvisioner } from './storage.ts';
import { isReplicatedVolume } from './replicated-class.ts';
import type { PersistentVolume } from './storage.ts';
import type { KubeObject, LabelSelector } from '../types.ts';

export const csiResources = {
  drivers: resourceName('storage.k8s.io/csidrivers'),
  nodes: resourceName('storage.k8s.io/csinodes'),
  capacities: resourceName('storage.k8s.io/csistoragecapacities'),
  attachments: resourceName('storage.k8s.io/volumeattachments'),
} as const;

/** On a Node: a JSON object with the id that each driver gives to it. */
export const csiNodeIdAnnotation = 'csi.volume.kubernetes.io/nodeid';

export interface CsiDriver extends KubeObject {
  readonly spec?: {
    readonly attachRequired?: boolean;
    readonly fsGroupPolicy?: 'File' | 'None' | 'ReadWriteOnceWithFSType';
    readonly nodeAllocatableUpdatePeriodSeconds?: number;
    readonly podInfoOnMount?: boolean;
    readonly requiresRepublish?: boolean;
    readonly serviceAccountTokenInSecrets?: boolean;
    readonly storageCapacity?: boolean;
    readonly tokenRequests?: readonly { readonly audience?: string; readonly expirationSeconds?: number }[];
    readonly volumeLifecycleModes?: readonly string[];
  };
}

export interface CsiNode extends KubeObject {
  readonly spec?: { readonly drivers?: readonly CsiNodeDriver[] | null };
}

export interface CsiNodeDriver {
  readonly name: string;
  readonly nodeID: string;
  readonly topologyKeys?: readonly string[];
  readonly allocatable?: { readonly count?: number };
}

export interface CsiStorageCapacity extends KubeObject {
  readonly storageClassName: string;
  readonly nodeTopology?: LabelSelector;
  readonly capacity?: string;
  readonly maximumVolumeSize?: string;
}

export interface VolumeAttachment extends KubeObject {
  readonly spec: {
    readonly attacher: string;
    readonly nodeName: string;
    readonly source: { readonly persistentVolumeName?: string };
  };
  readonly status?: {
    readonly attached?: boolean;
    readonly attachmentMetadata?: Readonly<Record<string, string>>;
    readonly attachError?: { readonly message?: string };
  };
}

/** A volume, as its driver knows it. */
export interface CsiVolume {
  readonly driver: string;
  readonly handle: string;
}

export const csiDriverKey = (name: string): ObjectKey => objectKey(csiResources.drivers, '', name);
export const csiNodeKey = (name: string): ObjectKey => objectKey(csiResources.nodes, '', name);

/** The built-in classes write their volumes in the form of CSI, but have no driver. */
export const isBuiltInDriver = (name: string): boolean => name === localProvisioner || name === replicatedProvisioner;

/** The driver and the handle of a volume. Null unless a CSI driver provides the volume. */
export const csiVolumeOf = ({ spec: { csi } }: PersistentVolume): CsiVolume | null =>
  csi === undefined || isBuiltInDriver(csi.driver) ? null : { driver: csi.driver, handle: csi.volumeHandle };

const uniquePrefix = 'kubernetes.io/csi/';

/** The volume's name in a Node's `volumesInUse` and `volumesAttached`. */
export const uniqueVolumeName = ({ driver, handle }: CsiVolume): string => `${uniquePrefix}${driver}^${handle}`;

export function parseUniqueVolumeName(name: string): CsiVolume | null {
  const cut = name.indexOf('^');
  return name.startsWith(uniquePrefix) && cut > 0
    ? { driver: name.slice(uniquePrefix.length, cut), handle: name.slice(cut + 1) }
    : null;
}

const hashedName = (text: string): string => `csi-${bytesToHex(sha256(utf8ToBytes(text)))}`;

/** Kubernetes derives both names in this way, and some drivers rely on it. */
export const attachmentName = ({ driver, handle }: CsiVolume, node: string): string =>
  hashedName(handle + driver + node);
export const inlineHandle = (podUid: string, volumeName: string): string => hashedName(podUid + volumeName);

export const attachmentKey = (volume: CsiVolume, node: string): ObjectKey =>
  objectKey(csiResources.attachments, '', attachmentName(volume, node));

/** A replicated volume is mounted on one node at a time, whatever its access modes. */
export const allowsManyNodes = (volume: PersistentVolume): boolean =>
  !isReplicatedVolume(volume) &&
  (volume.spec.accessModes ?? []).some((mode) => mode === 'ReadWriteMany' || mode === 'ReadOnlyMany');
