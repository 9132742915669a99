// Finds the objects that a user probably meant to include, but that kubectl's rules leave out.

import { existsSync, globSync, statSync } from 'node:fs';
import { join, resolve, sep } from 'node:path';
import type { Manifest } from './manifests.ts';
import { titleOf } from './surroundings/objects.ts';

export const foldersAmong = (paths: readonly string[]): string[] =>
  [...new Set(paths)].filter((path) => existsSync(path) && statSync(path).isDirectory());

/** As with kubectl, subfolders are not read: they often hold variants of the same objects. */
export function unreadSubfolders(paths: readonly string[]): { name: string; message: string }[] {
  const isGiven = (folder: string): boolean =>
    paths.some((path) => (resolve(path) + sep).startsWith(resolve(folder) + sep));
  return foldersAmong(paths).flatMap((cwd) => {
    const inner = globSync('*/**/*.{yaml,yml}', { cwd }).map((file) => file.slice(0, file.indexOf(sep)));
    return [...new Set(inner)]
      .sort()
      .filter((name) => !isGiven(join(cwd, name)))
      .map((name) => ({
        name,
        message: `The files in ${join(cwd, name)}: a subfolder is read only if you name it too.`,
      }));
  });
}

/** One message for each object that hides another, because no `---` separates them. */
export const missingSeparators = (manifests: readonly Manifest[]): string[] =>
  manifests
    .filter(({ hidesObject }) => hidesObject)
    .map(
      ({ locate, object }) => `${locate([])}: ${titleOf(object)} overwrites the object before it; put --- between them`,
    );
