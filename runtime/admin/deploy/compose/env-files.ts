// Reads the shell's variables and env files. Their values come from Compose, so that they mean exactly what they mean there.

import { mkdtempSync, statSync, writeFileSync } from 'node:fs';
import { readFile } from 'node:fs/promises';
import { join, resolve } from 'node:path';
import { devNull, tmpdir } from 'node:os';
import { at, fieldsOf, textAt } from '../../../../cluster/objects/fields.ts';
import { eraseFolder } from '../../../host/ownership.ts';
import type { ComposeFlags } from './compose.ts';
import { succeed } from '../succeed.ts';
import { unescaped } from '../translate/project.ts';
import type { Values } from '../translate/interpolation.ts';

export interface Probe {
  /** Compose's command. */
  readonly program: readonly string[];
  readonly env: NodeJS.ProcessEnv;
  /** The project's. */
  readonly name: string;
  readonly files: readonly string[];
}

/** The env files that Compose reads for these flags. A later one takes precedence. */
export function envFilesOf(flags: ComposeFlags, directory: string): readonly string[] {
  const { COMPOSE_ENV_FILES: listed, COMPOSE_DISABLE_ENV_FILE: disabled = '' } = process.env;
  if (flags.envFile !== undefined) return flags.envFile;
  if (listed) return listed.split(',');
  if (/^(1|t|true)$/i.test(disabled)) return [];
  const searches = flags.file === undefined && flags.projectDirectory === undefined;
  const folders = new Set([directory, ...(searches ? [process.cwd()] : [])]);
  return [...folders]
    .map((folder) => join(folder, '.env'))
    .filter((path) => statSync(path, { throwIfNoEntry: false })?.isDirectory() === false);
}

/** The values of those of these variables that are set. It works even if Compose can't read the project. */
export async function probeVariables(probe: Probe, names: readonly string[]): Promise<Values> {
  if (names.length === 0) return {};
  return (await environmentOf(probe, { environment: [...new Set(names)] })).values;
}

/** The name of a project in `directory` whose file has the name `template`, or none if that is empty. */
export async function probeName(
  { program, env, files, directory }: Omit<Probe, 'name'> & { readonly directory: string },
  template: string,
): Promise<string> {
  const options = [`--project-directory=${directory}`, ...envFileOptions(files)];
  const file = { name: template || undefined, services: { probe: { image: 'probe' } } };
  const { output } = await succeed([...program, '--file=-', ...options, 'config', '--format=json'], {
    env,
    input: [JSON.stringify(file)],
  });
  return textAt(JSON.parse(output), 'name');
}

const envFileOptions = (files: readonly string[]): string[] =>
  (files.length > 0 ? files : [devNull]).map((file) => `--env-file=${file}`);

/** All variables of an env file. `blank` are those that its values use, and that are unset. */
export async function readEnvFile(
  program: readonly string[],
  path: string,
): Promise<{ values: Values; blank: string[] }> {
  const probe = { program, env: process.env, name: 'shoal', files: [] };
  const { values, warnings } = await environmentOf(probe, { env_file: [resolve(path).replaceAll('$', '$$$$')] });
  return { values, blank: blankVariablesIn(warnings) };
}

/** A value in quotes may span lines, and a backslash there escapes the next character. */
const assignment =
  /^[ \t]*(?:export[ \t]+)?(?<name>[\w.[\]-]+)[ \t]*[=:][ \t]*(?:'(?:\\.|[^\\'])*'|"(?<quoted>(?:\\.|[^\\"])*)"|(?<bare>[^\r\n]*))/gms;

/**
 * The text of each value into which Compose fills variables, which Compose itself never prints. That is none of a value
 * in single quotes. A later assignment wins.
 */
export async function readEnvTemplates(paths: readonly string[]): Promise<Values> {
  const texts = await Promise.all(paths.map(envTextOf));
  const assignments = texts.flatMap((text) => [...text.matchAll(assignment)]);
  return Object.fromEntries(assignments.map(([, name = '', quoted, bare = '']) => [name, templateOf(quoted, bare)]));
}

function templateOf(quoted: string | undefined, bare: string): string {
  if (quoted === undefined) return bare.replace(/ #.*/, '');
  return quoted.replaceAll(/\\./gs, (escape) => (escape === '\\$' ? '$$' : escape));
}

/** Compose has already refused a path without a file, unless it is optional or stored. */
async function envTextOf(path: string): Promise<string> {
  try {
    return (await readFile(path, 'utf8')).replace(/^\uFEFF/, '');
  } catch (error) {
    const { code = '' } = error as NodeJS.ErrnoException;
    if (['ENOENT', 'ENOTDIR', 'EISDIR'].includes(code)) return '';
    throw new Error(`can't read the env file ${path} (${code}); fix that, and run this again`, { cause: error });
  }
}

/** The variables that Compose's warnings call unset. */
export function blankVariablesIn(warnings: string): string[] {
  const matches = warnings.matchAll(/The \\?"(\w+)\\?" variable is not set/g);
  return [...new Set([...matches].map(([, name = '']) => name))];
}

/**
 * Calls `work` with env files in which `values` take precedence over those of `files`. In a file, unlike in the
 * environment, they don't configure Docker or any other program.
 */
export const withValuesOver = <T>(
  files: readonly string[],
  values: Values,
  work: (files: readonly string[]) => Promise<T>,
): Promise<T> =>
  // It also comes first, so that the user's files can build values from it.
  withEnvFile(envFileText(values), (file) => work([file, ...files, file]));

/** Calls `work` with a temporary file that only this user can read. */
export async function withEnvFile<T>(text: string, work: (file: string) => Promise<T>): Promise<T> {
  const folder = mkdtempSync(join(tmpdir(), 'shoal-variables-'));
  try {
    const file = join(folder, 'stored.env');
    writeFileSync(file, text, { mode: 0o600 });
    return await work(file);
  } finally {
    eraseFolder(folder, [{ name: /^stored\.env$/, holds: 'file' }]);
  }
}

const escapes: Values = { '\\': '\\\\', '"': '\\"', $: '$$', '\n': '\\n', '\r': '\\r' };

export const envFileText = (values: Values): string =>
  Object.entries(values)
    .map(([name, value]) => `${name}="${value.replaceAll(/[\\"$\n\r]/g, (each) => escapes[each] ?? each)}"\n`)
    .join('');

async function environmentOf(
  { program, env, name, files }: Probe,
  service: object,
): Promise<{ values: Values; warnings: string }> {
  const { output, errors } = await succeed(
    [...program, '--file=-', `--project-name=${name}`, ...envFileOptions(files), 'config', '--format=json'],
    { env, input: [JSON.stringify({ services: { probe: { image: 'probe', ...service } } })] },
  );
  const environment = fieldsOf(at(JSON.parse(unescaped(output)), 'services.probe.environment'));
  const entries = Object.entries(environment).filter((entry): entry is [string, string] => entry[1] !== null);
  return { values: Object.fromEntries(entries), warnings: errors };
}
