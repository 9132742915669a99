// Chooses the user's files that go into a program's image:
// - The program's package, without node_modules, hidden folders such as .git, and .npmrc. If that is too large, only the
//   program's own folder, or nothing of it.
// - The files and the installed packages that the program imports, wherever they lie.
// - Its package's `dependencies`, unless the program imports nothing but files and Node's own modules.
// - Whatever those packages depend on, without type declarations and source maps.

import { existsSync, readdirSync, readFileSync, realpathSync, statSync } from 'node:fs';
import { createRequire, isBuiltin } from 'node:module';
import { basename, dirname, join } from 'node:path';
import { at, fieldsOf } from '../../../cluster/objects/fields.ts';
import { packageFolderOf } from '../../programs/kernel/layout.ts';
import { BadInput } from '../../world/artefact.ts';
import type { Entries } from './archive.ts';
import { inImage } from './paths.ts';

interface Size {
  files: number;
  bytes: number;
}

/** More than this is seldom one package, but rather a home folder or data. */
const ownSizeMax: Size = { files: 10_000, bytes: 128 * 2 ** 20 };
/** Every host unpacks its own copy. */
const installedSizeMax: Size = { files: 100_000, bytes: 2 ** 30 };

const importPattern = /\b(?:from|import|require)\s*\(?\s*['"]([^'"\n]+)['"]/g;
const computedImportPattern = /\b(?:import|require)\s*\(\s*[^'"\s]|\bcreateRequire\b/;
const ownDependencyFields = ['dependencies', 'optionalDependencies'];
const dependencyFields = [...ownDependencyFields, 'peerDependencies', 'peerDependenciesMeta'];

/** `modules` are loaded besides the programs. */
export function packageEntries(
  programs: readonly string[],
  modules: readonly string[],
): { entries: Entries; notes: string[] } {
  const entries: Entries = new Map();
  const notes: string[] = [];
  for (const program of new Set(programs)) {
    const root = packageFolderOf(program);
    const whole = listFolder(root, isOwn, { ...ownSizeMax });
    const taken = whole ?? listFolder(dirname(program), isOwn, { ...ownSizeMax });
    for (const [path, entry] of taken ?? []) entries.set(path, entry);
    if (whole !== null) continue;
    const part = taken === null ? `${basename(program)} and what it imports` : `${dirname(program)} and its imports`;
    notes.push(`${root} has more than ${textOf(ownSizeMax)}, so the image has only ${part}`);
  }

  const installed = new Set(followImports(entries, programs, modules));
  const room = { ...installedSizeMax };
  for (const folder of installed) {
    const isNeeded = (path: string): boolean =>
      path !== join(folder, 'node_modules') && !/\.(d\.[cm]?ts|[cm]?[jt]s\.map)$/.test(path);
    const files = listFolder(folder, isNeeded, room);
    if (files === null) {
      throw new BadInput(
        `the packages that ${programs[0]} depends on have more than ${textOf(installedSizeMax)}; build its image yourself`,
      );
    }
    for (const [path, entry] of files) entries.set(path, entry);
    for (const next of dependenciesOf(entries, folder, dependencyFields)) installed.add(next);
  }
  return { entries, notes };
}

const textOf = ({ files, bytes }: Size): string => `${files.toLocaleString('en')} files or ${bytes / 2 ** 20} MiB`;

function isOwn(path: string, isFolder: boolean): boolean {
  const name = basename(path);
  return isFolder ? name !== 'node_modules' && !name.startsWith('.') : name !== '.npmrc';
}

/** Adds the files that are imported, and returns the folders of the installed packages that are. */
function followImports(entries: Entries, programs: readonly string[], modules: readonly string[]): string[] {
  const files = new Set(programs);
  const installed: string[] = [];

  function follow(specifier: string, importer: string): void {
    if (specifier === '' || isBuiltin(specifier)) return;
    if (/^[./#]/.test(specifier)) {
      const file = resolveFile(specifier, importer);
      if (file !== undefined) files.add(file);
      return;
    }
    const name = /^(@[^/]+\/)?[^/]+/.exec(specifier)?.[0] ?? '';
    const folder = findPackage(entries, name, dirname(importer));
    if (folder !== undefined) installed.push(folder);
  }

  for (const specifier of modules) follow(specifier, programs[0] ?? '');
  let hasComputedImport = false;
  const roots = new Set<string>();
  for (const file of files) {
    entries.set(inImage(file), copyOf(file, statSync(file).mode));
    roots.add(packageFolderOf(file));
    if (/\.(json|node|wasm)$/.test(file)) continue;
    const source = readFileSync(file, 'utf8');
    hasComputedImport ||= computedImportPattern.test(source);
    for (const [, specifier = ''] of source.matchAll(importPattern)) follow(specifier, file);
  }
  const manifests = [...roots].map((root) => join(root, 'package.json')).filter((file) => existsSync(file));
  for (const file of manifests) entries.set(inImage(file), copyOf(file, 0));
  if (installed.length === 0 && !hasComputedImport) return [];
  return [...installed, ...[...roots].flatMap((root) => dependenciesOf(entries, root, ownDependencyFields))];
}

/** Undefined if there is none. What looks like an import may be part of a comment or a text. */
function resolveFile(specifier: string, importer: string): string | undefined {
  try {
    const file = createRequire(importer).resolve(specifier);
    return isBuiltin(file) || isInGit(file) ? undefined : file;
  } catch {
    return undefined;
  }
}

/** The real folders of those that are installed. */
function dependenciesOf(entries: Entries, folder: string, fields: readonly string[]): string[] {
  let manifest: unknown;
  try {
    manifest = JSON.parse(readFileSync(join(folder, 'package.json'), 'utf8'));
  } catch {
    return [];
  }
  const names = fields.flatMap((field) => Object.keys(fieldsOf(at(manifest, field))));
  return names.flatMap((name) => (name.startsWith('@types/') ? [] : (findPackage(entries, name, folder) ?? [])));
}

/** Searches as Node.js does. It keeps a link on the way, as pnpm and workspaces make them. */
function findPackage(entries: Entries, name: string, from: string): string | undefined {
  const path = join(from, 'node_modules', name);
  if (!existsSync(path)) return from === dirname(from) ? undefined : findPackage(entries, name, dirname(from));
  const real = realpathSync(path);
  if (!statSync(real).isDirectory()) return undefined;
  if (real !== path) entries.set(inImage(path), { kind: 'link', target: inImage(real) });
  return real;
}

const isInGit = (path: string): boolean => path.split('/').includes('.git');

/** The simulator enforces no permissions. */
const copyOf = (source: string, mode: number) =>
  ({ kind: 'copy', source, mode: mode & 0o100 ? 0o777 : 0o666 }) as const;

/** Follows links. Takes the files' size from `room`, and returns null if that runs out. */
function listFolder(root: string, takes: (path: string, isFolder: boolean) => boolean, room: Size): Entries | null {
  const entries: Entries = new Map();
  const folders = new Set([root]);
  for (const folder of folders) {
    entries.set(inImage(folder), { kind: 'folder' });
    for (const item of readdirSync(folder, { withFileTypes: true })) {
      const path = join(folder, item.name);
      // A link may lead nowhere.
      if (!existsSync(path)) continue;
      const real = item.isSymbolicLink() ? realpathSync(path) : path;
      const status = statSync(real);
      if (isInGit(real) || !takes(path, status.isDirectory())) continue;
      if (real !== path) entries.set(inImage(path), { kind: 'link', target: inImage(real) });
      if (status.isDirectory()) folders.add(real);
      if (status.isFile()) entries.set(inImage(real), copyOf(real, status.mode));
      room.files -= 1;
      room.bytes -= status.isFile() ? status.size : 0;
      if (room.files < 0 || room.bytes < 0) return null;
    }
  }
  return entries;
}
