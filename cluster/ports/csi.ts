// The CSI port: the node service of the drivers that have registered on this node, and a record of what they mounted.

import type { CsiVolume } from '../objects/kinds/csi.ts';

/**
 * Every call gets one reply and is safe to repeat. A mount is recorded on disk before its driver hears of it, and the
 * record stays until the driver has confirmed that the mount is gone. A call that would overlap with another about
 * the same volume is refused, except for `list`, which never waits for a driver.
 */
export interface CsiPort {
  call(op: string, call: CsiCall): void;
}

export type CsiCall =
  /** Replies with `drivers` and `mounts`: those of one volume, or all. */
  | { readonly call: 'list'; readonly volume?: CsiVolume }
  /** Asks the driver about this node again. The answer comes as a `CsiDriversChanged`. */
  | { readonly call: 'refresh'; readonly driver: string }
  | MountCall
  /** Unstages or unpublishes. */
  | { readonly call: 'unmount'; readonly mount: CsiMountId }
  | ExpandCall;

export interface CsiMountId {
  readonly volume: CsiVolume;
  /** The uid of the pod that it is published for, or null for the staged volume that the node's pods share. */
  readonly pod: string | null;
  /** The name of the PersistentVolume, or of an inline volume. */
  readonly name: string;
}

/** Stages or publishes. */
export interface MountCall {
  readonly call: 'mount';
  readonly mount: CsiMountId;
  readonly isInline: boolean;
  readonly access: CsiAccess;
  readonly readOnly: boolean;
  readonly volumeContext: Readonly<Record<string, string>>;
  /** What the driver returned when it attached the volume. */
  readonly publishContext: Readonly<Record<string, string>>;
  readonly secrets: Readonly<Record<string, string>>;
}

/** Grows the file system of a published volume. */
export interface ExpandCall {
  readonly call: 'expand';
  readonly mount: CsiMountId;
  readonly access: CsiAccess;
  readonly bytes: number;
  readonly secrets: Readonly<Record<string, string>>;
}

/** CSI's VolumeCapability. */
export interface CsiAccess {
  readonly mode:
    | 'SINGLE_NODE_WRITER'
    | 'MULTI_NODE_READER_ONLY'
    | 'MULTI_NODE_MULTI_WRITER'
    | 'SINGLE_NODE_SINGLE_WRITER'
    | 'SINGLE_NODE_MULTI_WRITER';
  /** Null for a raw block device. */
  readonly fileSystem: { readonly type: string; readonly options: readonly string[]; readonly group: string } | null;
}

export interface CsiMount extends CsiMountId {
  readonly path: string;
  readonly isInline: boolean;
  /** The driver was asked to apply the pod's fsGroup itself. */
  readonly hasGroup: boolean;
  /** The driver has confirmed it, and it is still there. Otherwise it may or may not exist. */
  readonly isIntact: boolean;
}

export type CsiCapability =
  | 'STAGE_UNSTAGE_VOLUME'
  | 'EXPAND_VOLUME'
  | 'SINGLE_NODE_MULTI_WRITER'
  | 'VOLUME_MOUNT_GROUP';

export interface RegisteredDriver {
  readonly name: string;
  readonly nodeId: string;
  /** 0 if there is no limit. */
  readonly volumesMax: number;
  readonly topology: Readonly<Record<string, string>>;
  readonly capabilities: readonly CsiCapability[];
}

export interface CsiResult {
  readonly drivers?: readonly RegisteredDriver[];
  readonly mounts?: readonly CsiMount[];
}

/** `code` is the gRPC status, if the call reached a driver. */
export type CsiReply =
  | (CsiResult & { readonly ok: true })
  | { readonly ok: false; readonly message: string; readonly code?: string };

/** A driver registered or went away. It lists all that are registered now, sorted by name. */
export interface CsiDriversChanged {
  readonly registered: readonly RegisteredDriver[];
}

export type CsiEvent = CsiReply | CsiDriversChanged;
