// Remembers the names in small directories, because opening a directory takes as long as looking at five files.

/** A directory without subdirectories. While it has this version, it has these entries. */
export interface Leaf {
  readonly version: string;
  readonly entries: string[];
}

/** By path. */
export type Leaves = ReadonlyMap<string, Leaf>;

/** With more, it is as quick to read the directory. */
const entriesMax = 8;

export const parentOf = (path: string): string => path.slice(0, path.lastIndexOf('/'));

/**
 * `paths` are all paths of a complete listing. `wasSettled` says whether, already when that listing began, any change
 * would have given a directory another version.
 */
export function smallLeaves(
  directories: ReadonlyMap<string, string>,
  paths: Iterable<string>,
  wasSettled: (version: string) => boolean,
): Leaves {
  const leaves = new Map<string, Leaf>();
  for (const [path, version] of directories) if (wasSettled(version)) leaves.set(path, { version, entries: [] });
  for (const path of paths) {
    if (path === '.') continue;
    const parent = parentOf(path);
    const entries = leaves.get(parent)?.entries;
    if (directories.has(path) || entries?.length === entriesMax) leaves.delete(parent);
    else entries?.push(path);
  }
  return leaves;
}
