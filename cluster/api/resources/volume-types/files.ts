// Shared by the volume types whose files come from API objects.

import { defaultFileMode, descendingPathErrors, pathSegments } from '../../../objects/volumes.ts';
import type { KeyProjection } from '../../../objects/volumes.ts';
import type { VolumeFile } from '../../../ports/volumes.ts';
import { invalid, invalidEach, required } from '../shared/validate.ts';
import type { Errors, Loose } from '../shared/validate.ts';
import type { Unavailable, VolumePlan } from './volume-type.ts';

/** A file without a mode gets the volume's default. */
export type ProjectedFile = Omit<VolumeFile, 'mode'> & { readonly mode?: number | undefined };
export type Files = readonly ProjectedFile[] | Unavailable;
type Content = Pick<VolumeFile, 'data' | 'encoding'>;

/** Of two files with the same path, the later one wins. */
export function filesPlan(
  files: Files,
  options: { memory: boolean; defaultMode: number | undefined },
): VolumePlan | Unavailable {
  if ('error' in files) return files;
  const { memory, defaultMode = defaultFileMode } = options;
  const byPath = new Map<string, VolumeFile>();
  for (const file of files) {
    const path = pathSegments(file.path).join('/');
    byPath.set(path, { ...file, path, mode: file.mode ?? defaultMode });
  }
  return { source: { kind: 'files', memory, files: [...byPath.values()] }, readOnly: true, appliesFsGroup: true };
}

export function contentsOf(
  values: Readonly<Record<string, string>> | undefined,
  encoding: Content['encoding'],
): [string, Content][] {
  return Object.entries(values ?? {}).map(([key, data]) => [key, { data, encoding }]);
}

/** One file for each of the projection's items, or for every key if it lists none. */
export function selectKeys(contents: [string, Content][], projection: KeyProjection, missingKey: string): Files {
  const { items = [], optional = false } = projection;
  if (items.length === 0) return contents.map(([path, content]) => ({ path, ...content }));
  const byKey = new Map(contents);
  const files: ProjectedFile[] = [];
  for (const { key, path, mode } of items) {
    const content = byKey.get(key);
    if (content !== undefined) files.push({ path, mode, ...content });
    else if (!optional) return { error: `${missingKey}: ${key}` };
  }
  return files;
}

interface WithMode {
  readonly defaultMode?: number | undefined;
}

export const withDefaultMode = <T extends WithMode>(source: T): T => ({
  ...source,
  defaultMode: source.defaultMode ?? defaultFileMode,
});

export function validateDefaultMode(errors: Errors, { defaultMode }: WithMode, path: string): void {
  validateMode(errors, defaultMode, `${path}.defaultMode`);
}

export function validateKeyFiles(errors: Errors, { items = [] }: Loose<KeyProjection>, path: string): void {
  for (const [i, item] of items.entries()) {
    if (!item.key) required(errors, `${path}.items[${i}].key`);
    validateFile(errors, item, `${path}.items[${i}]`);
  }
}

export function validateFile(errors: Errors, file: Loose<{ path: string; mode: number }>, at: string): void {
  const { path = '', mode } = file;
  if (path === '') required(errors, `${at}.path`);
  invalidEach(errors, `${at}.path`, path, descendingPathErrors(path));
  // The atomic writer reserves these names.
  if (/^\.\.[^/]/.test(path)) invalid(errors, `${at}.path`, path, "must not start with '..'");
  validateMode(errors, mode, `${at}.mode`);
}

function validateMode(errors: Errors, mode: number | undefined, path: string): void {
  if (mode === undefined || (mode >= 0 && mode <= 0o777)) return;
  invalid(errors, path, mode, 'must be a number between 0 and 0777 (octal), both inclusive');
}
