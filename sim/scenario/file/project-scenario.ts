// A compose project can be named in place of a scenario, by its folder or by its file.

import { statSync } from 'node:fs';
import { basename, resolve } from 'node:path';
import { at } from '../../../cluster/objects/fields.ts';
import { readDocuments } from './read.ts';
import type { ScenarioInput } from './schema.ts';

const statOf = (path: string): ReturnType<typeof statSync> => {
  try {
    return statSync(path);
  } catch {
    // Whoever reads the path next reports why that fails.
    return undefined;
  }
};

export const isFolder = (path: string): boolean => statOf(path)?.isDirectory() === true;

/** False for a pipe, which can be read only once. */
export const canBeReadAgain = (path: string): boolean => isFolder(path) || statOf(path)?.isFile() === true;

function isProject(path: string): boolean {
  if (isFolder(path)) return true;
  if (!canBeReadAgain(path)) return false;
  const content = readDocuments(path)[0]?.value;
  return at(content, 'nodes') === undefined && (at(content, 'services') ?? at(content, 'include')) !== undefined;
}

/** A project's scenario has no faults. A suite ends its run, so there the duration is only a limit. */
export function fileOrProject(path: string, hasSuite = false): string | ScenarioInput {
  if (!isProject(path)) return path;
  const test = hasSuite ? { duration: '15m' } : { duration: '30s', testTemplate: true as const };
  return { name: basename(resolve(path)), nodes: [], compose: path, ...test };
}
