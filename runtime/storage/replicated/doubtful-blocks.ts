// Saves blocks of this node's copy that may be the good version, before something overwrites them.

import { dirname, join } from 'node:path';
import { volumeEngineLimits } from '../../../cluster/limits/volume-engine.ts';
import type { SaveCall, StorageResult } from '../../../cluster/ports/replicated-storage.ts';
import { runTool } from '../../host/command.ts';
import { doubtsDirectory, roomForBlocks, sizeOf } from './copy-file.ts';
import { safeName } from './paths.ts';
import type { VolumePaths } from './paths.ts';
import { blockRange } from './ranges.ts';
import type { Range } from './ranges.ts';
import { requireStore } from './store.ts';
import { flushPaths, mkdirCommand, tool } from './tools.ts';
import type { Work } from './transfer-list.ts';

const { hashBlockBytes, voteBlockBytes, toolTimeoutMs } = volumeEngineLimits;

/** A full or failing disk must not keep a volume from getting its copies back, so the reply counts what was missed. */
export async function saveDoubtfulBlocks(paths: VolumePaths, call: SaveCall, work: Work): Promise<StorageResult> {
  const { name } = call;
  const directory = join(doubtsDirectory(requireStore(paths).file), safeName(name));
  const blocks = await saveInto(directory, paths, call, work).catch(() => 0);
  work.signal.throwIfAborted();
  return { saved: { name, directory, blocks, missed: call.blocks.length - blocks } };
}

/** Resolves to the number of blocks that are safely on disk. */
async function saveInto(
  directory: string,
  paths: VolumePaths,
  { name, blocks, keeps }: SaveCall,
  work: Work,
): Promise<number> {
  const { file, sizeBytes } = requireStore(paths);
  const parent = dirname(directory);
  await tool(...mkdirCommand(0o700, directory));
  const outdated = (await tool('ls', parent)).split('\n').filter((each) => ![name, ...keeps].includes(each));
  // Old blocks that can't be removed are no reason to leave the new ones unsaved.
  if (outdated.length > 0) await runTool('rm', ['-rf', ...outdated.map((each) => join(parent, each))], toolTimeoutMs);

  let room = await roomForBlocks(paths.home);
  const files: string[] = [];
  for (const [at, block] of blocks.entries()) {
    work.signal.throwIfAborted();
    work.advance(at * hashBlockBytes, blocks.length * hashBlockBytes);
    const range = blockRange(block, hashBlockBytes, sizeBytes);
    const path = join(directory, `at-${range.start}`);
    // The first version stays, because the copy's may be half overwritten by now.
    if ((await sizeOf(path)) === range.length) files.push(path);
    else if (room > 0 && (await copyOut(file, range, path))) {
      files.push(path);
      room -= 1;
    }
  }
  await flushPaths([directory, parent, dirname(parent)]);
  return files.length;
}

/** Parts that the disk can't read become zeros. */
async function copyOut(file: string, { start, length }: Range, path: string): Promise<boolean> {
  const draft = `${path}~`;
  const extent = [`bs=${voteBlockBytes}`, `skip=${start / voteBlockBytes}`, `count=${length / voteBlockBytes}`];
  await runTool('dd', [`if=${file}`, `of=${draft}`, ...extent, 'conv=noerror,sync', 'status=none'], toolTimeoutMs);
  try {
    if ((await sizeOf(draft)) !== length) return false;
    await flushPaths([draft]);
    await tool('mv', draft, path);
    return true;
  } catch {
    return false;
  } finally {
    await runTool('rm', ['-f', draft]);
  }
}
