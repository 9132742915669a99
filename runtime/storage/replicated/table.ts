// The table of hashes of this node's copy (see hash-table.ts). It lives in /run while the store runs, so no use of it
// waits for the disk or needs room there. It is saved beside the copy after each refresh, and sealed at a shutdown.

import { renameSync, rmSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { volumeEngineLimits } from '../../../cluster/limits/volume-engine.ts';
import { afterUncleanStop, afterWrite, withRound } from '../../../cluster/objects/records/volumes/hash-table.ts';
import type { TableUse } from '../../../cluster/objects/records/volumes/hash-table.ts';
import { tableFile, writeSeal } from './copy-file.ts';
import type { VolumePaths } from './paths.ts';
import { fetchFile } from './publication.ts';
import type { Remote } from './nbd.ts';
import type { Range } from './ranges.ts';
import {
  addTableBitmap,
  changedBytes,
  closeStore,
  keepTableBitmap,
  requireStore,
  runningStore,
  serveFile,
  stopServing,
  tableBitmap,
} from './store.ts';
import type { Store } from './store.ts';
import { changedRanges } from './survey.ts';
import { allOf, readHeader, updateHeader, visitRows, writeHeader } from './table-file.ts';
import type { TableHeader } from './table-file.ts';
import { flushPaths, tool, toolWithin } from './tools.ts';
import type { Work } from './transfer-list.ts';

const { hashBlockBytes, commandTimeoutMs, tableTimeoutMs } = volumeEngineLimits;

/** By table, its latest fold. Each transfer waits for one at a time. */
const folds = new Map<string, Promise<unknown>>();

export const tablePath = ({ run }: VolumePaths): string => join(run, 'table');

/** Loads the table if need be, and moves into it every write that the store had completed before this call. */
export async function foldTable(paths: VolumePaths, use: TableUse, work: Work): Promise<TableHeader> {
  const start = (): Promise<TableHeader> => fold(paths, use, work);
  const result = Promise.resolve(folds.get(paths.run)).then(start, start);
  folds.set(paths.run, result);
  try {
    return await result;
  } finally {
    if (folds.get(paths.run) === result) folds.delete(paths.run);
  }
}

/** The old bitmap goes only after the header has named the new one, so a fold that is cut short is simply repeated. */
async function fold(paths: VolumePaths, use: TableUse, work: Work): Promise<TableHeader> {
  work.signal.throwIfAborted();
  const path = tablePath(paths);
  const store = requireStore(paths);
  const bitmaps = await changedBytes(paths);
  const current = currentHeader(paths);
  const isCurrent = current?.id === use.id && bitmaps.has(current.bitmap);
  const old = isCurrent ? current : await loadTable(paths, store, use.id, bitmaps, work);
  const generation = old.generation + 1;
  let { bitmap } = old;
  let written: Range[] = [];
  if (bitmaps.get(bitmap) !== 0) {
    bitmap = tableBitmap(generation);
    await addTableBitmap(paths, bitmap);
    written = await changedRanges(paths, old.bitmap, work);
  }
  // Growth lengthens the last block.
  if (old.sizeBytes < store.sizeBytes) written.push({ start: old.sizeBytes, length: 1 });
  for (const { start, length } of written) {
    const span = { first: Math.floor(start / hashBlockBytes), end: Math.ceil((start + length) / hashBlockBytes) };
    await visitRows([path], span, work.signal, (row) => afterWrite(row, generation));
  }
  work.signal.throwIfAborted();
  const rounds = withRound(old.rounds, use, generation);
  const header = updateHeader(path, { bitmap, generation, rounds, sizeBytes: store.sizeBytes });
  if (bitmap !== old.bitmap) await keepTableBitmap(paths, bitmap);
  return header;
}

/** Null unless the running store has loaded a table. */
function currentHeader(paths: VolumePaths): TableHeader | null {
  const header = readHeader(tablePath(paths));
  return header !== null && header.run === runningStore(paths)?.run ? header : null;
}

/** Whatever can't be read of the saved table starts blank. */
async function loadTable(
  paths: VolumePaths,
  { file, run, sizeBytes, seal }: Store,
  id: string,
  bitmaps: ReadonlyMap<string, number>,
  { signal }: Work,
): Promise<TableHeader> {
  const draft = `${tablePath(paths)}~`;
  rmSync(draft, { force: true });
  await toolWithin(tableTimeoutMs, 'cp', tableFile(file), draft).catch(() => undefined);
  const saved = readHeader(draft);
  const isUsable = saved?.id === id && saved.sizeBytes <= sizeBytes;
  let header: TableHeader;
  if (isUsable && seal === sealOf(saved) && bitmaps.has(tableBitmap(0))) {
    header = { ...saved, run, bitmap: tableBitmap(0) };
  } else {
    if (isUsable) await visitRows([draft], allOf(saved), signal, afterUncleanStop);
    else writeFileSync(draft, '', { mode: 0o600 });
    const fresh = { bitmap: tableBitmap(1), generation: 1, rounds: [], refreshedAt: 0, nextBlock: 0, isSaved: false };
    header = { ...fresh, id, run, sizeBytes: isUsable ? saved.sizeBytes : sizeBytes };
    // The old table must not find a new bitmap under the name of one that it has lost.
    rmSync(tablePath(paths), { force: true });
    await addTableBitmap(paths, header.bitmap);
  }
  writeHeader(draft, header);
  renameSync(draft, tablePath(paths));
  return header;
}

const sealOf = ({ run, generation }: TableHeader): string => `${run}-${generation}`;

/** After a crash, the saved table is the old one or the new one. Neither is taken as current. */
export async function saveTable(paths: VolumePaths, { file }: Store): Promise<void> {
  const draft = `${tableFile(file)}~`;
  updateHeader(tablePath(paths), { isSaved: true });
  try {
    await tool('cp', tablePath(paths), draft);
    await flushPaths([draft]);
    await tool('mv', draft, tableFile(file));
  } catch (error) {
    await tool('rm', '-f', draft);
    updateHeader(tablePath(paths), { isSaved: false });
    throw error;
  }
}

/** For a stopped peer. Ends the store so that the next one can trust the table, and needn't read the copy again. */
export async function sealTable(paths: VolumePaths, signal: AbortSignal): Promise<void> {
  const id = currentHeader(paths)?.id;
  if (id === undefined) return;
  const store = requireStore(paths);
  await stopServing(paths);
  const header = await foldTable(paths, { id, unreadable: [] }, { signal, advance() {} });
  await closeStore(paths);
  await flushPaths([store.file]);
  await saveTable(paths, store);
  signal.throwIfAborted();
  await writeSeal(store.file, sealOf(header));
}

/** Lets the other copies' nodes read the table, if there is one, for as long as the store serves this export. */
export async function serveTable(paths: VolumePaths, name: string, options: { replaces: boolean }): Promise<void> {
  if (currentHeader(paths)?.sizeBytes === requireStore(paths).sizeBytes)
    await serveFile(paths, name, 'table', tablePath(paths), options);
}

/** Resolves to the path of a file that lasts as long as the remote's key directory. */
export async function fetchTable(paths: VolumePaths, remote: Remote, index: number): Promise<string> {
  const path = await fetchFile(remote, 'table', `table-${index}`, commandTimeoutMs);
  if (readHeader(path)?.sizeBytes !== requireStore(paths).sizeBytes)
    throw new Error("its table of hashes doesn't fit the volume");
  return path;
}
