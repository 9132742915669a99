// The descriptions of kinds and fields that `kubectl explain` shows. They come from the type declarations of
// `@kubernetes/client-node`, a development dependency: a checkout reads them there, and the build extracts them
// into descriptions.json for the package.
//
// What always holds: whatever is not there, or not as expected, is left out.

import { existsSync, readdirSync, readFileSync } from 'node:fs';
import { createRequire } from 'node:module';
import { basename, dirname, join } from 'node:path';
import type { Description, Descriptions } from '../../cluster/protocol/request.ts';

const library = '@kubernetes/client-node';

let found: Descriptions | null | undefined;

/** Null if there is neither the extracted file nor the library. */
export const installedDescriptions = (): Descriptions | null => found ??= find();

interface Extract {
  readonly edition: string;
  /** By the library's name for a type. */
  readonly models: Readonly<Record<string, Description>>;
}

function find(): Descriptions | null {
  const extracted = new URL('./descriptions.json', import.meta.url);
  try {
    if (existsSync(extracted)) {
      const { edition, models } = JSON.parse(readFileSync(extracted, 'utf8')) as Extract;
      return { edition, of: (name) => describe(name, (model) => models[model] ?? null) };
    }
    const { edition, folder } = findLibrary();
    return { edition, of: (name) => describe(name, (model) => readModel(folder, model)) };
  } catch {
    return null;
  }
}

/** For the build. Throws if the library is not installed. */
export function extractDescriptions(): Extract {
  const { edition, folder } = findLibrary(), models: Record<string, Description> = {};
  for (const file of readdirSync(folder).filter((name) => name.endsWith('.d.ts')).sort()) {
    models[basename(file, '.d.ts')] = parse(readFileSync(join(folder, file), 'utf8'));
  }
  return { edition, models };
}

function findLibrary(): { readonly edition: string; readonly folder: string } {
  const dist = dirname(createRequire(import.meta.url).resolve(library));
  const { version } = JSON.parse(readFileSync(join(dist, '..', 'package.json'), 'utf8')) as { version: string };
  return { edition: `${library} ${version}`, folder: join(dist, 'gen', 'models') };
}

function describe(definition: string, read: (model: string) => Description | null): Description | null {
  const [type = '', version = '', group = ''] = definition.split('.').reverse();
  const versioned = `${capital(version)}${type}`;
  // Where two groups have a type of one name, the library puts the group before the version.
  return read(`${capital(group)}${versioned}`) ?? read(versioned);
}

function readModel(folder: string, model: string): Description | null {
  try {
    return parse(readFileSync(join(folder, `${model}.d.ts`), 'utf8'));
  } catch {
    return null;
  }
}

const capital = (word: string): string => `${word.charAt(0).toUpperCase()}${word.slice(1)}`;

function parse(text: string): Description {
  const type = /\/\*\*\n\* (.*)\n\*\/\nexport declare class/.exec(text)?.[1] ?? '';
  const documented = text.matchAll(/\/\*\*\n {4}\* (.*)\n {4}\*\/\n {4}'([^']+)'\??:/g);
  const fields = [...documented].map(([, words = '', name = '']) => [jsonName(name), plain(words)] as const);
  return { text: plain(type), fields: Object.fromEntries(fields) };
}

/** Words that TypeScript keeps for itself begin with `_`; it has no dashes either. */
const jsonName = (name: string): string => name.replace(/^_/, '').replaceAll('_', '-');

/** Quotes are escaped there as in a string, and the end of a comment is broken up. */
const plain = (words: string): string => words.replace(/\\(['"\\])/g, '$1').replaceAll('*_/', '*/').trim();
