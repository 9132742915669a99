// Finds files that a running container has written to its own file system, which is an overlay on its image.

import { lstat, readFile } from 'node:fs/promises';
import type { WrittenFilesCall } from '../../../cluster/ports/containers.ts';
import { runTool } from '../../host/command.ts';
import { isInside } from './container-process.ts';

const searchTimeoutMs = 20_000;
const candidatesMax = 1_000;

/** Returns the paths in JSON. There are none if the engine has no overlay, or this peer may not read it. */
export async function writtenFiles(pid: number, { id, globs, sinceMs }: WrittenFilesCall): Promise<string> {
  const layer = isInside(pid, id) ? writableLayerIn(await readFile(`/proc/${pid}/mountinfo`, 'utf8')) : undefined;
  if (layer === undefined) return '[]';
  const names = globs.flatMap((glob) => ['-o', '-name', glob]).slice(1);
  const search = [layer, '-xdev', '-type', 'f', '(', ...names, ')', '!', '-path', '*[[:cntrl:]]*'];
  const { output } = await runTool(
    'sh',
    ['-c', `find "$@" | head -n ${candidatesMax}`, 'sh', ...search],
    searchTimeoutMs,
  );
  const written: string[] = [];
  for (const path of output.split('\n').filter(Boolean)) {
    // The overlay also copies an image's file that is only opened for writing, or given another owner.
    const stats = await lstat(path).catch(() => null);
    if (stats !== null && stats.size > 0 && stats.mtimeMs >= sinceMs) written.push(path.slice(layer.length));
  }
  return JSON.stringify(written);
}

function writableLayerIn(mountinfo: string): string | undefined {
  const root = mountinfo.split('\n').find((line) => line.split(' ')[4] === '/');
  const escaped = /[ ,]upperdir=(\/[^, ]+)/.exec(root ?? '')?.[1];
  return escaped?.replaceAll(/\\([0-7]{3})/g, (_, octal: string) => String.fromCharCode(Number.parseInt(octal, 8)));
}
