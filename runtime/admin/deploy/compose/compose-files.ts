// Finds a project's compose files as Compose does, and makes edited copies for the cases in which Compose refuses them.

import { existsSync, mkdtempSync, readFileSync, statSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { delimiter, dirname, join, relative, resolve, sep } from 'node:path';
import { isNode, isPair, isScalar, parseAllDocuments, visit } from 'yaml';
import type { Document, Pair } from 'yaml';
import { fieldsOf, textAt } from '../../../../cluster/objects/fields.ts';
import { eraseFolder } from '../../../host/ownership.ts';
import type { Compose, ComposeFlags } from './compose.ts';
import { namesIn } from '../translate/interpolation.ts';

const mainFiles = ['compose.yaml', 'compose.yml', 'docker-compose.yml', 'docker-compose.yaml'];
const overrideFiles = [
  'compose.override.yml',
  'compose.override.yaml',
  'docker-compose.override.yml',
  'docker-compose.override.yaml',
];

/** The absolute paths, in the order in which Compose merges them. */
export async function filesOf(flags: ComposeFlags, variable: Compose['variable']): Promise<string[]> {
  // Early versions of Compose 2 can't list their variables.
  const setting = (name: string): Promise<string | undefined> => variable(name).catch(() => undefined);
  const listed = flags.file === undefined ? await setting('COMPOSE_FILE') : undefined;
  const named = listed ? listed.split((await setting('COMPOSE_PATH_SEPARATOR')) || delimiter) : flags.file;
  if (named !== undefined) return named.map((file) => resolve(file));
  for (let folder = resolve(flags.projectDirectory ?? ''); ; folder = dirname(folder)) {
    const [main, override] = [mainFiles, overrideFiles].map((names) =>
      names.map((name) => join(folder, name)).find((path) => existsSync(path)),
    );
    if (main !== undefined) return override === undefined ? [main] : [main, override];
    if (folder === dirname(folder)) return [];
  }
}

/** The folder against which Compose resolves relative paths: that of the first file, however it was named or found. */
export async function directoryOf(flags: ComposeFlags, variable: Compose['variable']): Promise<string> {
  if (flags.projectDirectory !== undefined) return resolve(flags.projectDirectory);
  const [first = resolve(sep)] = await filesOf(flags, variable);
  return dirname(first);
}

/** False only if no file gives a volume `x-shoal`, or includes other files. */
export function mayExtendVolumes(files: readonly string[]): boolean {
  function mayExtend(file: string): boolean {
    const text = regularFileText(file);
    if (text === null) return true;
    if (!/x-shoal|include/.test(text)) return false;
    return parseAllDocuments(text, { merge: true, uniqueKeys: false, logLevel: 'silent' }).some((document) => {
      if (document.errors.length > 0) return true;
      const { include, volumes } = fieldsOf(document.toJS());
      return include !== undefined || JSON.stringify(volumes ?? {}).includes('x-shoal');
    });
  }
  try {
    return files.length === 0 || files.some(mayExtend);
  } catch {
    // Compose knows better what the file means.
    return true;
  }
}

/** Null for what can't be read, and for a pipe, whose text belongs to Compose. */
export function regularFileText(path: string): string | null {
  try {
    return statSync(path).isFile() ? readFileSync(path, 'utf8') : null;
  } catch {
    return null;
  }
}

/** A path as every deployer spells it, wherever the project's folder is. */
export const pathInProject = (directory: string, path: string): string =>
  relative(directory, resolve(directory, path)).split(sep).join('/');

/** Replaces a range of a file's text. */
interface Edit {
  readonly start: number;
  readonly end: number;
  readonly text: string;
}

/** Returns the edit for one key and its value, if they need one. `parents` are the keys above it. */
export type Editor = (pair: Pair, parents: readonly string[], document: Document) => Edit | undefined;

export interface Copies {
  readonly files: readonly string[];
  /** The project's folder. */
  readonly directory: string;
  readonly editor: Editor;
}

/** Calls `work` with temporary copies of the files, which only this user can read. */
export async function withCopies<T>({ files, editor }: Copies, work: (copies: string[]) => Promise<T>): Promise<T> {
  const folder = mkdtempSync(join(tmpdir(), 'shoal-files-'));
  const originals = new Map(files.map((file, index) => [join(folder, `${index}.yaml`), file]));
  try {
    for (const [copy, file] of originals) writeFileSync(copy, edited(readFileSync(file, 'utf8'), editor));
    return await work([...originals.keys()]);
  } catch (error) {
    let { message } = error as Error;
    for (const [copy, file] of originals) message = message.replaceAll(copy, () => file);
    throw new Error(message, { cause: error });
  } finally {
    eraseFolder(folder, [{ name: /^\d+\.yaml$/, holds: 'file' }]);
  }
}

/** Keeps the rest of the text as it is, because Go reads some scalars differently than our parser would print them. */
export function edited(source: string, editor: Editor): string {
  const edits: Edit[] = [];
  for (const document of parseAllDocuments(source, { merge: true, uniqueKeys: false }))
    visit(document, {
      Pair(_, pair, path) {
        const edit = editor(pair, path.filter(isPair).map(keyOf), document);
        if (edit === undefined) return undefined;
        edits.push(edit);
        return visit.SKIP;
      },
    });
  return edits.reduceRight((text, edit) => text.slice(0, edit.start) + edit.text + text.slice(edit.end), source);
}

const keyOf = ({ key }: Pair): string => (isScalar(key) ? String(key.source) : '');

/** Under these, the user chooses the keys. */
const freeKeys = ['environment', 'labels', 'args', 'options', 'driver_opts', 'annotations', 'sysctls', 'x-shoal'];

/** Some versions of Compose check these values even with --no-interpolate, and so reject a variable. None is a path. */
const checkedKeys = [
  ['pull_policy', 'container_name', 'cgroup', 'order', 'selinux', 'recursive'],
  ['replicas', 'scale', 'parallelism', 'max_attempts', 'max_replicas_per_node', 'max_failure_ratio', 'retries'],
  ['init', 'privileged', 'read_only', 'tty', 'stdin_open', 'disable', 'attach', 'internal', 'attachable'],
  ['oom_score_adj', 'oom_kill_disable', 'mem_swappiness', 'pids', 'nofile', 'nproc', 'memlock'],
].flat();

/** Turns such a key with a variable into an extension, which Compose prints without checking it. */
export const withoutChecks: Editor = (pair, parents) => {
  const { key, value } = pair;
  const hasVariable = isScalar(value) && namesIn(String(value.value)).length > 0;
  if (!hasVariable || !checkedKeys.includes(keyOf(pair)) || parents.some((each) => freeKeys.includes(each)))
    return undefined;
  const [start = 0, end = 0] = (isScalar(key) && key.range) || [];
  // A ulimit's name is free, so `x-` doesn't make an extension of it. Its value loses the variable instead.
  if (parents.at(-1) === 'ulimits') return { start, end: value.range?.[1] ?? 0, text: `"${keyOf(pair)}": 1` };
  return { start, end, text: `"x-${keyOf(pair)}"` };
};

/** Lets Compose do without the `env_file`s whose paths, as the file spells them, `isOptional` accepts. */
export const withOptionalEnvFiles =
  (isOptional: (path: string) => boolean): Editor =>
  (pair, parents, document) => {
    const { value } = pair;
    const isOfService = parents[0] !== 'include' && !parents.some((each) => freeKeys.includes(each));
    if (keyOf(pair) !== 'env_file' || !isOfService || !isNode(value) || !value.range) return undefined;
    const entries = [value.toJS(document) as unknown]
      .flat()
      .map((entry) => (typeof entry === 'string' ? { path: entry } : fieldsOf(entry)));
    if (!entries.some((entry) => isOptional(textAt(entry, 'path')))) return undefined;
    const optional = entries.map((entry) =>
      isOptional(textAt(entry, 'path')) ? { ...entry, required: false } : entry,
    );
    // A block's range includes its last line break, and its items may be as little indented as its key.
    const isBlock = 'flow' in value ? value.flow !== true : 'items' in value;
    return { start: value.range[0], end: value.range[1], text: ` ${JSON.stringify(optional)}${isBlock ? '\n' : ''}` };
  };
