// The volumes port: the files and mounts on a node that its containers mount.

import type { CsiVolume } from '../objects/kinds/csi.ts';
import type { SecretReference } from '../objects/kinds/storage.ts';
import type { Amounts } from './disk-space.ts';

/**
 * Every call gets one reply and is safe to repeat. Calls about one pod run in the order in which they were made.
 * What they create outlives the peer; what they keep in memory doesn't outlive a reboot.
 */
export interface VolumesPort {
  /** The node's containers don't read /etc/hosts or /etc/resolv.conf, so a pod without volumes needs no call. */
  readonly skipsEtcFiles?: boolean;
  call(op: string, call: VolumeCall): void;
}

/** `pod` is the pod's uid. */
export type VolumeCall =
  | SetUpCall
  | SubPathCall
  | MountPointCall
  | WriteFileCall
  /** Replies with the `bytes` and `inodes` that each of these `empty` or `image` volumes, or `etcVolumeName`, takes up. */
  | { readonly call: 'measure'; readonly pod: string; readonly names: readonly string[] }
  /** Replies with `bytes`, by handle. A claim that can't be measured is left out. */
  | { readonly call: 'measure-local'; readonly handle: string }
  /**
   * Replies with the `amounts` that a deleted claim's data takes, or that it `isMissing`. That includes data whose
   * deletion was cut short, and this finishes it. Fails if the data's disk is not mounted.
   * With `marks`, it notes on the disk that the data may be erased. The reply says whether it `isMarked`.
   */
  | { readonly call: 'measure-deleted'; readonly handle: string; readonly marks?: boolean }
  /** The same without the `amounts`, which take long to measure. Like a `set-up`, it removes the mark durably. */
  | { readonly call: 'find-deleted'; readonly handle: string }
  /** Updates the time of a `files` volume's folder, if it exists, which wakes a program that watches it. */
  | { readonly call: 'touch'; readonly pod: string; readonly name: string }
  /** Unmounts the pod's subPaths, which keep their volumes in use. */
  | { readonly call: 'release-sub-paths'; readonly pod: string }
  /** Removes all that belongs to the pod. Never touches the data of a `host`, `nfs` or `local` volume. */
  | { readonly call: 'tear-down'; readonly pod: string }
  /** Replies with `pods`: those that have something to tear down, sorted. */
  | { readonly call: 'list' }
  /** The only call that deletes a claim's data. After a crash, the data is whole or missing. */
  | { readonly call: 'delete-local'; readonly handle: string };

/** Creates a volume or brings it up to date. Replies with its `path` on the node. */
export interface SetUpCall {
  readonly call: 'set-up';
  readonly pod: string;
  readonly name: string;
  readonly source: VolumeSource;
  readonly fsGroup?: FsGroup;
  /** Where backup agents look for a claim's files, below a folder of the pod's volumes: `PV` or `PV/mount`. */
  readonly alias?: string;
}

/** Replies with a `path` for a file or directory inside a volume, creating a missing directory. Fails if it leads out. */
export interface SubPathCall {
  readonly call: 'sub-path';
  readonly pod: string;
  /** Identifies the mount within the pod. */
  readonly name: string;
  readonly volumePath: string;
  readonly subPath: string;
  /**
   * Set for an image's `VOLUME`. While the directory is empty, it gets the image's files. If it is root's too, it gets
   * the volume's mode, and this owner.
   */
  readonly forImageVolume?: ImageFolder & { readonly owner: number | undefined };
}

export interface ImageFolder {
  readonly image: string;
  readonly path: string;
}

/** Creates a mount point inside a `files` volume. A runtime can't create one in a read-only mount. */
export interface MountPointCall {
  readonly call: 'mount-point';
  readonly pod: string;
  readonly volumePath: string;
  readonly path: string;
  /** What will be mounted there, which decides between a file and a directory. Absent for a file of the runtime. */
  readonly source?: string;
}

/** Writes a file such as /etc/hosts, in place so that containers that mount it see the change. Replies with `path`. */
export interface WriteFileCall {
  readonly call: 'write-file';
  readonly pod: string;
  readonly name: string;
  readonly text: string;
  /** A container's edits are kept until this changes. Absent if it isn't known. */
  readonly sandbox?: string;
}

export type VolumeSource =
  /** `shared`: containers propagate mounts through it. */
  | { readonly kind: 'empty'; readonly memory: boolean; readonly sizeBytes?: number; readonly shared?: boolean }
  | FilesSource
  | ImageSource
  | HostSource
  | { readonly kind: 'nfs'; readonly server: string; readonly path: string; readonly options: readonly string[] }
  /** Never reaches the port: the kubelet waits for the volume's mount, and sets that up as a `host` volume. */
  | { readonly kind: 'replicated'; readonly volume: string }
  | CsiSource
  | LocalSource;

export interface HostSource {
  readonly kind: 'host';
  readonly path: string;
  /** That of a hostPath volume. */
  readonly type: string;
  /** The volume fails while a disk that once held it is not mounted. */
  readonly persistent?: true;
  /** The path may be a block device instead of a directory, and this file system on it is then the volume. */
  readonly filesystem?: DeviceFilesystem;
}

export interface DeviceFilesystem {
  readonly volumeUid: string;
  /** If empty, any type is mounted, and a blank device gets ext4. */
  readonly type: string;
  readonly options: readonly string[];
  readonly mayFormat: boolean;
}

/** Never reaches the port: the kubelet has the driver publish the volume, and sets that up as a `host` volume. */
export interface CsiSource {
  readonly kind: 'csi';
  readonly volume: CsiVolume;
  /** The name of the PersistentVolume, or of an inline volume. */
  readonly name: string;
  readonly isInline: boolean;
  readonly isBlock: boolean;
  readonly readOnly: boolean;
  readonly fsType: string;
  readonly mountOptions: readonly string[];
  readonly accessModes: readonly string[];
  readonly attributes: Readonly<Record<string, string>>;
  readonly secrets: { readonly [Call in 'stage' | 'publish' | 'expand']?: SecretReference };
  /** Further attributes, for a driver that asks about the pod. */
  readonly podInfo: Readonly<Record<string, string>>;
  /** The ServiceAccount tokens that the driver asks for, as JSON. Empty if there are none. */
  readonly tokens: string;
  readonly fsGroup?: number;
}

/** A directory of the built-in provisioner. */
export interface LocalSource {
  readonly kind: 'local';
  readonly handle: string;
  /** It has been used before, so a missing directory is an error. Otherwise it is created. */
  readonly mustExist?: boolean;
}

/** An image's files, unpacked once per pod. Until then, a call without `pulled` replies with an empty path. */
export interface ImageSource {
  readonly kind: 'image';
  readonly reference: string;
  readonly pullPolicy: 'Always' | 'IfNotPresent' | 'Never';
  /** The container runtime has the image now. */
  readonly pulled?: true;
}

/** Files that are replaced together, atomically. */
export interface FilesSource {
  readonly kind: 'files';
  readonly memory: boolean;
  readonly files: readonly VolumeFile[];
  /** Empty directories to create beside the files. */
  readonly mountPoints?: readonly string[];
}

export interface VolumeFile {
  readonly path: string;
  readonly data: string;
  readonly encoding: 'utf8' | 'base64';
  readonly mode: number;
  readonly owner?: number;
  /** The file's gid, unless the pod sets `fsGroup`. */
  readonly group?: number;
}

/** The group that gets access to the volume's files. */
export interface FsGroup {
  readonly id: number;
  /** Skip the files if the volume's root already has the right group and mode. */
  readonly onRootMismatch: boolean;
}

export interface VolumeResult {
  readonly path?: string;
  readonly pods?: readonly string[];
  readonly bytes?: Readonly<Record<string, number>>;
  readonly inodes?: Readonly<Record<string, number>>;
  readonly amounts?: Amounts;
  /** The claim has no directory. */
  readonly isMissing?: true;
  readonly isMarked?: true;
}

export type VolumeReply = (VolumeResult & { readonly ok: true }) | { readonly ok: false; readonly message: string };
