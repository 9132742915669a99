// Lets stored variables stand in for the env files that they were imported from.

import { at, fieldsOf, textAt } from '../../../../cluster/objects/fields.ts';
import type { KubeObject } from '../../../../cluster/objects/types.ts';
import { having, listOf, optional, text, textMap } from '../../../../cluster/objects/values/shape.ts';
import { contentOf } from '../translate/inputs.ts';
import type { Values } from '../translate/interpolation.ts';

/** A key in the Secret of the stored variables. No variable can have this name. */
export const importsKey = '.imports';

export interface ImportedFile {
  /** From the project's folder. */
  readonly path: string;
  /** The variables that any import of it has stored. */
  readonly names: readonly string[];
  /** Those that its last import has stored. */
  readonly lastNames?: readonly string[] | undefined;
  /** Its lines that can't be stored as variables. Only containers get these, and no program of the deployer's. */
  readonly lines: Values;
}

const isImports = listOf(
  having({ path: text, names: listOf(text), lastNames: optional(listOf(text)), lines: textMap }),
);

export function importsIn(secret: KubeObject | null): ImportedFile[] {
  try {
    const imports: unknown = JSON.parse(contentOf(secret ?? undefined)[importsKey] ?? '');
    return isImports(imports) ? (imports as ImportedFile[]) : [];
  } catch {
    return [];
  }
}

/** A variable that has left its file stays tied to it, or it would pass to the services that read `.env`. */
export function withImport(imports: readonly ImportedFile[], added: ImportedFile): ImportedFile[] {
  const earlier = imports.find(({ path }) => path === added.path)?.names ?? [];
  const names = [...new Set([...earlier, ...added.names])].sort();
  return [...imports.filter(({ path }) => path !== added.path), { ...added, names }];
}

/** Ties the variables that came from no file to `.env`, so that the import of another file doesn't take them away. */
export const withStraysTied = (imports: readonly ImportedFile[], stored: Values): ImportedFile[] =>
  imports.map((file) => ({
    ...file,
    names: [...new Set([...file.names, ...Object.keys(valuesFor(file, imports, stored))])].sort(),
  }));

/** The entries of `values` that belong in this file. A variable that came from no file belongs in `.env`. */
export function valuesFor(file: ImportedFile, imports: readonly ImportedFile[], values: Values): Values {
  const own = new Set(file.names);
  const tied = new Set(imports.flatMap(({ names }) => names));
  const belongs = (name: string): boolean => own.has(name) || (file.path === '.env' && !tied.has(name));
  return Object.fromEntries(Object.entries(values).filter(([name]) => belongs(name)));
}

/** The paths of a service's `env_file`s, in a file that isn't interpolated. */
export const envFileTemplatesOf = (service: unknown): string[] =>
  [at(service, 'env_file') ?? []].flat().map((entry) => (typeof entry === 'string' ? entry : textAt(entry, 'path')));

export const envFileTemplatesIn = (file: unknown): string[] =>
  Object.values(fieldsOf(at(file, 'services'))).flatMap(envFileTemplatesOf);
