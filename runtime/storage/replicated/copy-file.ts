// The file that holds a copy, and the record beside it. All of their space is reserved, so that a disk that fills up
// later can't fail a write to either.

import { basename, dirname, join, resolve } from 'node:path';
import { volumeEngineLimits } from '../../../cluster/limits/volume-engine.ts';
import type { Tick } from '../../../cluster/objects/records/volumes/replicated-volume.ts';
import { mebibytes } from '../../../cluster/objects/values/amounts.ts';
import { runTool } from '../../host/command.ts';
import { erasableAmounts } from '../../host/reserve-size.ts';
import { requireDisk } from '../volumes/disks.ts';
import { EngineError } from './failure.ts';
import { flushPaths, mkdirCommand, tool } from './tools.ts';

export interface CopyState {
  /** A file that is shorter than this has lost data. */
  readonly sizeBytes: number;
  readonly lastSerial: number;
}

const stateFile = (file: string): string => file.replace(/img$/, 'state');
export const savedDirectory = (file: string): string => file.replace(/img$/, 'saved');
export const doubtsDirectory = (file: string): string => file.replace(/img$/, 'doubts');
export const tableFile = (file: string): string => file.replace(/img$/, 'hashes');
const sealFile = (file: string): string => file.replace(/img$/, 'seal');
const tableFiles = (file: string): string[] => [tableFile(file), `${tableFile(file)}~`, sealFile(file)];

/** The record's first line is the `CopyState`. Its second, which the store writes, is the last tick. */
const stateBytes = 64,
  tickBytes = 512;
export const tickLine = ({ epoch, count }: Tick): string => `${`${epoch} ${count}`.padEnd(tickBytes - 1)}\n`;
export const noTick: Tick = { epoch: 0, count: 0 };

/** The options with which a store opens the tick's line. */
export const tickImage = (file: string): object => ({
  driver: 'raw',
  offset: stateBytes,
  size: tickBytes,
  file: { driver: 'file', filename: stateFile(file) },
});

export async function readTick(file: string): Promise<Tick> {
  const [, epoch, count] = /\n(\d+) (\d+)$/.exec(await tool('cat', stateFile(file))) ?? [];
  return count === undefined ? noTick : { epoch: Number(epoch), count: Number(count) };
}

export async function addTickLine(file: string): Promise<void> {
  if (((await sizeOf(stateFile(file))) ?? 0) >= stateBytes + tickBytes) return;
  const script = `printf "%-${tickBytes - 1}s\\n" "0 0" | dd of="$0" bs=${stateBytes} seek=1 conv=notrunc,fsync status=none`;
  await tool('sh', '-c', script, stateFile(file));
}

/** Durably copies a block into the directory of one vote or resync, and removes the oldest such directories. */
export async function saveBlock(source: string, target: string): Promise<void> {
  const vote = dirname(target),
    saved = dirname(vote);
  await tool(...mkdirCommand(0o700, vote));
  const votes = (await tool('ls', '-t', saved)).split('\n').map((name) => join(saved, name));
  const isOfResync = (path: string): boolean => basename(path).startsWith('resync');
  const oldest = votes
    .filter((each) => each !== vote && isOfResync(each) === isOfResync(vote))
    .slice(volumeEngineLimits.savedVotesMax - 1);
  if (oldest.length > 0) await tool('rm', '-rf', ...oldest);
  await tool('sh', '-c', 'cp "$0" "$1" || { rm -f "$1"; exit 1; }', source, `${target}~`);
  await flushPaths([`${target}~`]);
  await tool('mv', `${target}~`, target);
  await flushPaths([vote, saved, dirname(saved)]);
}

/** Notes that the saved table with this name describes the copy as it is now. */
export async function writeSeal(file: string, name: string): Promise<void> {
  await tool('sh', '-c', 'printf "%s\\n" "$1" >"$0"', sealFile(file), `${name} ${await fingerprintOf(file)}`);
  await flushPaths([sealFile(file), dirname(file)]);
}

/** Durably removes the seal, before anything writes to the copy. Resolves to its name if the copy is still as it was. */
export async function breakSeal(file: string): Promise<string | null> {
  if ((await sizeOf(sealFile(file))) === null) return null;
  const { output } = await runTool('cat', [sealFile(file)]);
  const [name = ''] = output.split(' ');
  const isIntact = output === `${name} ${await fingerprintOf(file)}`;
  // Something else has changed the copy, so its entries count for nothing. An empty seal was only cut short.
  if (!isIntact && output !== '') await tool('rm', '-f', tableFile(file));
  await tool('rm', sealFile(file));
  await flushPaths([dirname(file)]);
  return isIntact ? name : null;
}

/** Changes when the copy is restored from elsewhere, or is used by a release that knows no seals. */
async function fingerprintOf(file: string): Promise<string> {
  const text = await tool('sh', '-c', 'TZ=UTC stat -L -c "%s %z" "$0" && cat "$1"', file, stateFile(file));
  return text.replace(/\s+/g, ' ');
}

/** Fails as `missing` only if the disk is there and answers, so that a sick disk never looks like an empty one. */
export async function openCopy(home: string, file: string, createBytes: number | null): Promise<CopyState> {
  await requireDiskOf(home, file);
  if (createBytes !== null && (await sizeOf(file)) === null) await createCopy(file, createBytes);
  const sizeBytes = await sizeOf(file);
  if (sizeBytes === null) throw new EngineError('missing', `the copy ${file} is missing`);
  const text = (await sizeOf(stateFile(file))) === null ? '' : await tool('cat', stateFile(file));
  const [, servedBytes, lastSerial] = /^(\d+) (\d+) *(?:\n|$)/.exec(text) ?? [];
  if (lastSerial === undefined) throw new EngineError('missing', `${stateFile(file)} is missing or damaged`);
  if (sizeBytes < Number(servedBytes)) {
    throw new EngineError('missing', `the copy ${file} has ${sizeBytes} of its ${servedBytes} bytes`);
  }
  return { sizeBytes, lastSerial: Number(lastSerial) };
}

/** Overwrites one sector in place, which is atomic and needs no free space. */
export async function writeState(file: string, { sizeBytes, lastSerial }: CopyState): Promise<void> {
  await tool(
    'sh',
    '-c',
    'printf "%-63s\\n" "$1" | dd of="$0" conv=notrunc,fsync status=none',
    stateFile(file),
    `${sizeBytes} ${lastSerial}`,
  );
}

/** After a crash, the copy is either missing or complete. */
export async function createCopy(
  file: string,
  sizeBytes: number,
  fill?: (draft: string) => Promise<unknown>,
): Promise<void> {
  const draft = `${file}~`;
  try {
    await tool(...mkdirCommand(0o700, dirname(file)));
    await tool('sh', '-c', 'umask 77 && : >"$0"', draft);
    await tool('fallocate', '--length', String(sizeBytes), draft);
    await fill?.(draft);
    await writeState(file, { sizeBytes, lastSerial: 0 });
    await flushPaths([draft, dirname(file)]);
    await tool('mv', '-n', draft, file);
  } catch (error) {
    await runTool('rm', ['-f', draft]);
    throw error;
  }
  await flushPaths([dirname(file), dirname(dirname(file))]);
}

/** Does nothing if `to` exists or `from` doesn't. After a crash, the copy is complete under one of the names. */
export async function renameCopy(from: string, to: string): Promise<void> {
  if ((await sizeOf(to)) !== null || (await sizeOf(from)) === null) return;
  await tool('cp', stateFile(from), stateFile(to));
  await flushPaths([stateFile(to), dirname(to)]);
  if ((await sizeOf(savedDirectory(from))) !== null) await tool('mv', savedDirectory(from), savedDirectory(to));
  await tool('mv', '-n', from, to);
  await flushPaths([dirname(to)]);
  await tool('rm', '-f', stateFile(from), ...tableFiles(from));
}

/** Leaves the file's length alone, which a failure halfway would otherwise change. */
export async function reserve(file: string, sizeBytes: number): Promise<void> {
  await tool('fallocate', '--keep-size', '--length', String(sizeBytes), file);
}

/** Reserves room for the copy to grow, or gives it back. It never takes what `freeBytes` leaves to others. */
export async function reserveExactly(home: string, file: string, sizeBytes: number): Promise<void> {
  // Truncating a file to its own length frees the blocks beyond its end. The caller must keep `serve` from extending
  // the file meanwhile.
  const release = (): Promise<string> => tool('truncate', '--no-create', '--size', '+0', file);
  await release();
  const addedBytes = sizeBytes - ((await sizeOf(file)) ?? 0);
  if (addedBytes <= 0) return;
  if (addedBytes > (await freeBytes(home))) throw new Error(`the disk has no room for ${mebibytes(addedBytes)} more`);
  await reserve(file, sizeBytes).catch(async (error: unknown) => {
    await release();
    throw error;
  });
}

export async function deleteCopy(home: string, file: string, keepsDoubtful = false): Promise<void> {
  // Otherwise the copy would count as deleted, and stay on the absent disk.
  await requireDiskOf(home, file);
  const saved = [savedDirectory(file), ...(keepsDoubtful ? [] : [doubtsDirectory(file)])];
  await tool('rm', '-rf', file, `${file}~`, stateFile(file), ...saved, ...tableFiles(file));
}

/** `volumes` may be a link to another disk. */
async function requireDiskOf(home: string, file: string): Promise<void> {
  await requireDisk({ dir: home }, await followLinks(dirname(file)));
}

/** Also follows a link whose target is missing, which BusyBox's `realpath` can't. A loop of links fails in `sizeOf`. */
async function followLinks(path: string): Promise<string> {
  if ((await sizeOf(path)) !== null) return tool('realpath', path);
  const parent = await followLinks(dirname(path)),
    { ok, output } = await runTool('readlink', [path]);
  return ok ? followLinks(resolve(parent, output)) : join(parent, basename(path));
}

export async function sizeOf(path: string): Promise<number | null> {
  const { ok, output, error } = await runTool('stat', ['-L', '-c', '%s', path]);
  if (ok) return Number(output);
  if (error.includes('No such file')) return null;
  throw new Error(`can't read ${path}: ${error}`);
}

/** How many doubtful blocks may be saved in a peer's directory. */
export const roomForBlocks = async (dir: string): Promise<number> =>
  Math.max(volumeEngineLimits.savedBlocksMin, Math.floor((await freeBytes(dir)) / volumeEngineLimits.hashBlockBytes));

/** The room for new copies in a peer's directory, including what deleted data takes. */
export async function freeBytes(dir: string): Promise<number> {
  const lines = await tool('stat', '-f', '-c', '%i %S %b %a', join(dir, 'volumes'), dir);
  const [[id, blockBytes, blocks, free] = [], [peersId] = []] = lines.split('\n').map((line) => line.split(' '));
  const kept = id === peersId ? Number(blocks) * volumeEngineLimits.sharedDiskFreeShareMin : 0;
  return Math.max(0, Math.floor(Number(free) - kept) * Number(blockBytes) + erasableAmounts().bytes);
}
