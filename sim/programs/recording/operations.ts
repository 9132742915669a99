// The record of what programs have done to their volumes. Replaying a part of it gives the volumes of that moment.

import type { FileChange } from '../kernel/disk-events.ts';
import { programLimits } from '../limits.ts';

/** One call on a `Volume`. Inodes are named by their numbers. */
export type Operation = { readonly volume: string; readonly atMs: number } & (
  | ({ readonly kind: 'inode'; readonly inode: number; readonly data: Uint8Array | undefined } & Attributes)
  | { readonly kind: 'names'; readonly names: readonly NumberedName[]; readonly change: FileChange | undefined }
  | { readonly kind: 'stored'; readonly name: NumberedName; readonly adoptedPath?: string | undefined }
  | {
      readonly kind: 'data';
      readonly inode: number;
      readonly offset: number;
      readonly data: Uint8Array | null;
      readonly change: FileChange | undefined;
    }
  | { readonly kind: 'close'; readonly inode: number }
  | { readonly kind: 'sync'; readonly serial: number; readonly inode: number | undefined }
  | { readonly kind: 'commit' }
  /** A container is replaced, and its layer goes with it. */
  | { readonly kind: 'discard' }
);

export interface Attributes {
  readonly mode: number;
  readonly uid: number | null;
  readonly gid: number | null;
  readonly modifiedMs: number;
}

export type NumberedName = readonly [folder: number, name: string, inode: number | undefined];

/** The volume with a container's own files. No claim has a space in its name. */
export const layerName = (podUid: string, container: string): string => `layer ${podUid}/${container}`;
export const isLayer = (volume: string): boolean => volume.startsWith('layer ');

export class Recording {
  readonly operations: Operation[] = [];
  /** It has reached a limit, and lacks all later operations. */
  isFull = false;
  #bytes = 0;

  add(operation: Operation): void {
    if ('data' in operation) this.#bytes += operation.data?.length ?? 0;
    this.isFull ||=
      this.operations.length >= programLimits.recordedOperationsMax || this.#bytes > programLimits.recordedBytesMax;
    if (!this.isFull) this.operations.push(operation);
  }
}

/** The change that an operation has made. Undefined unless a program has changed a file by this operation. */
export const changeOf = (operation: Operation | undefined): FileChange | undefined =>
  operation !== undefined && 'change' in operation ? operation.change : undefined;

/** The name that a file had once the first `count` operations were done. Undefined if none of them names it. */
export function pathOf(
  operations: readonly Operation[],
  count: number,
  volume: string,
  inode: number | undefined,
): string | undefined {
  for (let index = count - 1; index >= 0 && inode !== undefined; index -= 1) {
    const operation = operations[index] as Operation;
    const change = changeOf(operation);
    if (change !== undefined && operation.volume === volume && inodeOf(operation) === inode)
      return change.to ?? change.path;
  }
  return undefined;
}

/** The file that it writes, syncs or gives a name to. */
export function inodeOf(operation: Operation): number | undefined {
  if (operation.kind === 'names') return operation.names[0]?.[2];
  return 'inode' in operation ? operation.inode : undefined;
}
