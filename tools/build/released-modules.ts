// The modules that release 29db0dd offers under dist/, and where their exports are today.

import { existsSync, readFileSync } from 'node:fs';

export interface ReleasedModule {
  /** The path of its source in that release. */
  readonly path: string;
  /** Each name comes from the module's wrapper in compat/ if that has it, and else from the module as it is now. */
  readonly sources: readonly Source[];
}

export interface Source {
  readonly path: string;
  readonly values: readonly string[];
  readonly types: readonly string[];
}

export const compatFolder = 'tools/build/compat';

/** Paths are relative to the repository, which must be the working directory. */
export function releasedModules(): ReleasedModule[] {
  const moved = new Map(lines('moved-modules.txt').map((line) => line.split(' ') as [string, string]));
  const modules = new Map<string, Source[]>(),
    aliases: [string, string][] = [];
  for (const line of lines('released-exports.txt')) {
    const [[path = '', ...values] = [], types = []] = line.split(' | ').map((part) => part.split(' '));
    if (values[0] === '=') aliases.push([path, values[1] ?? '']);
    else modules.set(path, sourcesOf({ path: moved.get(path) ?? path, values, types }, `${compatFolder}/${path}`));
  }
  for (const [path, target] of aliases) modules.set(path, modules.get(target) ?? []);
  return [...modules].map(([path, sources]) => ({ path, sources }));
}

function sourcesOf(current: Source, wrapper: string): Source[] {
  if (!existsSync(wrapper)) return [current];
  const text = readFileSync(wrapper, 'utf8');
  const part = (path: string, wrapped: boolean): Source => ({
    path,
    values: current.values.filter((name) => exportsName(text, name) === wrapped),
    types: current.types.filter((name) => exportsName(text, name) === wrapped),
  });
  return [part(wrapper, true), part(current.path, false)].filter(
    ({ values, types }) => values.length + types.length > 0,
  );
}

/** Reads the source as text. It doesn't follow `export *`. */
export function exportsName(text: string, name: string): boolean {
  const declared = String.raw`(?:async |abstract )?(?:const|let|function\*?|class|interface|type) ${name}\b`;
  const declaredAfterComma = String.raw`const [^;]*,\s+${name}(?: =|:)`;
  const listed = String.raw`(?:type |const )?\{[^}]*\b${name}\s*[,}]`;
  return new RegExp(`^export (?:${declared}|${declaredAfterComma}|${listed})`, 'm').test(text);
}

function lines(file: string): string[] {
  return readFileSync(new URL(file, import.meta.url), 'utf8')
    .split(/\r?\n/)
    .filter((line) => line !== '' && !line.startsWith('#'));
}
