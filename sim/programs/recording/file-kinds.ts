// Tells which files of a recording are of one kind, and whether the next start reads them.

import { extname } from 'node:path';
import type { PathPatterns } from '../kernel/path-patterns.ts';
import { changeOf, inodeOf } from './operations.ts';
import type { Operation } from './operations.ts';

/** The files that programs read after a clean restart, as `maskedPath` spells them. */
export interface Reads {
  readonly atStart: ReadonlySet<string>;
  readonly byLooks: ReadonlySet<string>;
}

export interface FileKind {
  readonly name: string;
  readonly reader: 'start' | 'look' | undefined;
  /** It is made, emptied or replaced, so the loss of its unsynced data may leave it empty. */
  readonly isRewritten: boolean;
  /** It is made and then removed or renamed, like a lock, so only a start after a crash ever meets it. */
  readonly isTemporary: boolean;
}

interface Treatment {
  readonly pod: string;
  readonly calls: Set<string>;
}

/** If a program treats more kinds of names than this alike, as when it copies a tree, their files are of one kind. */
const namesTreatedAlikeMax = 8;

/** Without the words that have digits, since those differ from run to run. */
export const maskedPath = (path: string): string =>
  path.replaceAll(/[a-z\d]+/gi, (word) => (/\d/.test(word) ? '*' : word));

/** By path, for the files that these operations change. */
export function fileKindsOf(
  operations: readonly Operation[],
  patterns: PathPatterns,
  reads: Reads | undefined,
): Map<string, FileKind> {
  const ofImages = new Set(operations.flatMap((each) => (each.kind === 'stored' ? (each.adoptedPath ?? []) : [])));
  const files = [...treatmentsOf(operations)].map(([path, { pod, calls }]) => {
    // Reads of an image's file aren't seen until it has been changed, and an entrypoint reads what it rewrites.
    const reader = ofImages.has(path) && calls.has('truncate') ? 'start' : readerOf(path, reads);
    // A program that reads its files tells their formats apart.
    const format = reader === undefined ? '' : `${reader} ${maskedPath(extname(path))}`;
    const likeness = `${pod} ${[...calls].sort().join()} ${format}`;
    const isRewritten = calls.has('create') || calls.has('truncate') || calls.has('replace');
    const isTemporary = calls.has('create') && (calls.has('remove') || calls.has('rename'));
    return { path, pattern: patterns.of(path), likeness, reader, isRewritten, isTemporary };
  });
  const kinds = new Map<string, FileKind>();
  for (const [likeness, alike] of Map.groupBy(files, (file) => file.likeness)) {
    const areOne = new Set(alike.map(({ pattern }) => pattern)).size > namesTreatedAlikeMax;
    for (const { path, pattern, reader, isRewritten, isTemporary } of alike)
      kinds.set(path, { name: areOne ? likeness : `${pattern} ${reader ?? ''}`, reader, isRewritten, isTemporary });
  }
  return kinds;
}

function readerOf(path: string, reads: Reads | undefined): FileKind['reader'] {
  const masked = maskedPath(path);
  if (reads?.atStart.has(masked)) return 'start';
  return reads?.byLooks.has(masked) ? 'look' : undefined;
}

function treatmentsOf(operations: readonly Operation[]): Map<string, Treatment> {
  const byPath = new Map<string, Treatment>();
  const byInode = new Map<string, Treatment>();

  function note(path: string, pod: string, call: string): Treatment {
    const treatment = byPath.get(path) ?? { pod, calls: new Set() };
    byPath.set(path, treatment);
    treatment.calls.add(call);
    return treatment;
  }

  for (const operation of operations) {
    const change = changeOf(operation);
    const file = `${operation.volume} ${inodeOf(operation)}`;
    if (operation.kind === 'sync') byInode.get(file)?.calls.add('sync');
    if (change === undefined) continue;
    const treatment = note(change.path, change.pod.uid, change.kind);
    if (operation.kind === 'data') byInode.set(file, treatment);
    if (change.to !== undefined) note(change.to, change.pod.uid, 'replace');
  }
  return byPath;
}
