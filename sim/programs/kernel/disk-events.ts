// What the disks tell an observer. Observing draws nothing, so it never changes a run.

import type { PodIdentity } from '../../../cluster/ports.ts';

export interface DiskObserver {
  /** `data` is what a write has written. */
  changed?(change: FileChange, data: Uint8Array | null): void;
  /** A change was refused for lack of space, or because its volume has failed. */
  failed?(failure: Pick<FileChange, 'pod' | 'path' | 'kind'> & { readonly code: string }): void;
  /** A Linux program opens a file to read it. */
  read?(path: string): void;
  synced?(sync: FileSync): void;
  lost?(loss: DiskLoss): void;
  /** If true, the change survives, and so does whatever the file system stores before it. */
  keeps?(change: FileChange): boolean;
}

export interface FileChange {
  /** The same in every run of the seed. */
  readonly id: string;
  readonly atMs: number;
  readonly pod: PodIdentity;
  readonly kind: 'create' | 'write' | 'truncate' | 'rename' | 'link' | 'remove';
  readonly path: string;
  /** The new name, after a rename or a link. */
  readonly to?: string;
  /** Where a write begins, or the size after a truncation. */
  readonly offset?: number;
  readonly bytes?: number;
  /** Only if a write was short. */
  readonly wantedBytes?: number;
}

export interface FileSync {
  readonly pod: PodIdentity;
  readonly path: string;
  readonly startMs: number;
  readonly error: string | null;
}

export interface DiskLoss {
  /** What a failed sync drops can still be read until the node loses power. */
  readonly cause: 'power cut' | 'failed sync';
  readonly node: string;
  /** The oldest first. */
  readonly changes: readonly LostChange[];
}

export interface LostChange {
  readonly change: FileChange;
  readonly fate: 'undone' | 'torn';
}
