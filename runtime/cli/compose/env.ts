// `shoal compose env`: sets, imports, lists and removes the variables that the cluster stores for a project.

import { isUtf8 } from 'node:buffer';
import { createReadStream, statSync } from 'node:fs';
import { resolve } from 'node:path';
import { nameProject } from '../../admin/compose/project.ts';
import type { LiveProject, ProjectFlags } from '../../admin/compose/project.ts';
import { pathInProject } from '../../admin/deploy/compose/compose-files.ts';
import { findCompose, openCompose } from '../../admin/deploy/compose/compose.ts';
import { envFilesOf, envFileText, readEnvFile, withEnvFile } from '../../admin/deploy/compose/env-files.ts';
import { valueIn } from '../../admin/deploy/translate/interpolation.ts';
import type { Values } from '../../admin/deploy/translate/interpolation.ts';
import { compare } from '../../admin/deploy/variables/differences.ts';
import { importsKey, withImport, withStraysTied } from '../../admin/deploy/variables/imported-files.ts';
import type { ImportedFile } from '../../admin/deploy/variables/imported-files.ts';
import { imageVariablesIn } from '../../admin/deploy/variables/usage.ts';
import {
  changeStored,
  readStored,
  requireRoom,
  selectsSources,
  storedBytesMax,
  tooLargeText,
  whyNotStorable,
} from '../../admin/deploy/variables/stored.ts';
import type { Stored } from '../../admin/deploy/variables/stored.ts';
import { computer } from '../../client/computer.ts';
import { warn } from '../../admin/deploy-steps/report.ts';
import { WrongCall } from '../terminal/arguments.ts';
import { askSecret } from '../../client/ask.ts';
import { openFolder, unusedOf } from './env-advice.ts';
import type { Folder } from './env-advice.ts';
import { locked, withOwnNamespace } from './terminal.ts';

export interface ImportFlags extends ProjectFlags {
  readonly replace?: boolean;
}

export interface ListFlags extends ProjectFlags {
  readonly values?: boolean;
}

export async function set(words: readonly string[], flags: ProjectFlags): Promise<void> {
  const pairs = words.map((word) => word.split(/=(.*)/s));
  if (pairs.length > 1 && pairs.some(([, value]) => value === undefined))
    throw new WrongCall('expected NAME=VALUE for each variable, or a single NAME whose value is on the standard input');
  const values = new Map<string, string>();
  for (const [name = '', given] of pairs) {
    const value = given ?? (whyNotStorable(name, '') === null ? await readValue(name) : '');
    const problem = whyNotStorable(name, value);
    if (problem !== null) throw new WrongCall(`can't store "${name}": ${problem}`);
    values.set(name, value);
  }
  const folder = await openFolder(flags);
  await store(await nameProject(flags), { values: Object.fromEntries(values), files: [], mayReplace: true }, folder);
}

async function readValue(name: string): Promise<string> {
  const { stdin } = computer().process;
  const bytes = stdin.isTTY
    ? Buffer.from(await askSecret(`${name}: `))
    : await boundedBytes(stdin, `the value of ${name}`);
  if (!isUtf8(bytes)) throw new Error(`the value of ${name} is not UTF-8 text; encode it, for example in base64`);
  // One line loses the line break that `echo` adds. Several are a file, such as an ssh key, which is invalid without it.
  const value = bytes.toString().replace(/^([^\n]*?)\r?\n$/, '$1');
  // An empty pipe is more likely a command that has failed.
  if (value === '') throw new WrongCall(`got no value for ${name}; to store an empty one, pass ${name}=`);
  return value;
}

export async function importFile(file: string | undefined, flags: ImportFlags): Promise<void> {
  const paths = file === undefined ? envFilesOf(flags, (await openCompose(flags)).directory) : [file];
  if (paths.length === 0) throw new WrongCall('the project has no .env; name the file to import');
  const folder = await openFolder(flags);
  let values: Values = {};
  const files: ImportedFile[] = [];
  for (const path of paths) {
    const found = await valuesIn(path);
    const isInFolder = folder !== null && path !== '-' && statSync(path).isFile();
    const own = isInFolder ? pathInProject(folder.directory, resolve(path)) : null;
    // A line that can't be stored may hold the deployer's own credentials, so it is kept only if a service gets it anyway.
    const keepsLines = own !== null && folder?.envFiles.includes(own) === true;
    const { storable, others } = partitionByStorable(found);
    reportUnstorable(others, keepsLines ? own : null);
    values = { ...values, ...storable };
    const names = Object.keys(storable);
    if (own !== null) files.push({ path: own, names, lastNames: names, lines: keepsLines ? others : {} });
  }
  if (Object.keys(values).length === 0) throw new Error(`${paths.join(', ')} has no variables to store`);
  requireRoom(values, files);
  await store(await nameProject(flags), { values, files, mayReplace: flags.replace === true }, folder);
  for (const name of new Set(imageVariablesIn(folder?.file).filter((each) => Object.hasOwn(values, each))))
    warn(`${name} selects an image. To let each deployment set it, run \`shoal compose env rm ${name}\``);
}

function partitionByStorable(found: Values): { storable: Values; others: Values } {
  const { storable = [], others = [] } = Object.groupBy(Object.entries(found), ([name, value]) =>
    whyNotStorable(name, value) === null ? 'storable' : 'others',
  );
  return { storable: Object.fromEntries(storable), others: Object.fromEntries(others) };
}

/** `envFile` is the path of the file if services read it. */
function reportUnstorable(values: Values, envFile: string | null): void {
  for (const [name, value] of Object.entries(values)) {
    if (envFile === null || selectsSources(name)) warn(`${name} is left out: ${whyNotStorable(name, value)}`);
    else computer().console.log(`${name} is kept only for the services that read ${envFile}.`);
  }
}

async function valuesIn(path: string): Promise<Values> {
  const bytes = await bytesOf(path);
  if (!isUtf8(bytes) || bytes.includes(0))
    throw new Error(`${path} is not UTF-8 text, which Compose needs; save it as UTF-8`);
  if (/\r(?!\n)/.test(bytes.toString()))
    throw new Error(`${path} has lines that end in CR alone; save it with LF or CRLF`);
  const program = await findCompose();
  // Compose gets a copy, because a pipe can be read only once.
  const { values, blank } = await withEnvFile(bytes.toString(), (copy) =>
    readEnvFile(program, copy).catch((error: Error) => {
      throw new Error(error.message.replaceAll(copy, () => path));
    }),
  );
  // The name may be a piece of a password, so it isn't printed.
  if (blank.length > 0)
    throw new Error(
      `nothing was stored, because a value in ${path} uses a variable that is not set. If a $ is part of a value, put that value in single quotes`,
    );
  return values;
}

async function bytesOf(path: string): Promise<Buffer> {
  if (path === '-') return boundedBytes(computer().process.stdin, 'the input');
  const stats = statSync(path, { throwIfNoEntry: false });
  if (stats === undefined) throw new Error(`there is no file ${path}`);
  if (stats.isDirectory()) throw new Error(`${path} is a folder; name an env file`);
  return boundedBytes(createReadStream(path), path);
}

/** Stops reading as soon as there is more than a project can store. */
async function boundedBytes(input: AsyncIterable<Buffer>, subject: string): Promise<Buffer> {
  const chunks: Buffer[] = [];
  let bytes = 0;
  for await (const chunk of input) {
    bytes += chunk.length;
    if (bytes > storedBytesMax) throw new Error(tooLargeText(`${subject} is too large`));
    chunks.push(chunk);
  }
  return Buffer.concat(chunks);
}

interface Addition {
  readonly values: Values;
  /** The files that they come from. */
  readonly files: readonly ImportedFile[];
  readonly mayReplace: boolean;
}

async function store(
  project: LiveProject,
  { values, files, mayReplace }: Addition,
  folder: Folder | null,
): Promise<void> {
  const { added, changed, imports, earlier } = await withOwnNamespace(project, 'env', async ({ client, namespace }) => {
    const before = await readStored(client, namespace);
    const difference = compare(before.values ?? {}, values);
    if (files.length > 0) checkSharedNames(difference.changed, files, before.imports, mayReplace);
    if (difference.changed.length > 0 && !mayReplace)
      throw new Error(
        `nothing was stored, because ${project.name} has other values for ${difference.changed.join(', ')}; to replace them, pass --replace`,
      );
    const all = files.reduce(withImport, withStraysTied(before.imports, before.values ?? {}));
    requireRoom({ ...before.values, ...values }, all);
    await changeStored(client, namespace, {
      ...values,
      ...(files.length > 0 && { [importsKey]: JSON.stringify(all) }),
    });
    return { ...difference, imports: all, earlier: before };
  });
  const { log } = computer().console;
  if (added.length > 0) log(`Stored for ${project.name}: ${added.join(', ')}`);
  if (changed.length > 0) log(`Replaced for ${project.name}: ${changed.join(', ')}`);
  for (const { path } of files)
    if (folder?.envFiles.includes(path)) log(`The stored variables stand in for ${path} where a deployer lacks it.`);
  sayWhatStays(files, earlier);
  const news = new Set([...added, ...changed]);
  if (news.size === 0) return log(`${project.name} already has these values.`);
  const unused = folder === null ? [] : (await unusedOf(folder, values, imports)).filter((name) => news.has(name));
  if (unused.length > 0)
    warn(`no service uses ${unused.join(', ')}. To pass a variable on, list it under a service's \`environment\``);
  if (unused.length < news.size) log(nextDeployment);
}

/** Names the stored variables that have left their file since its last import. */
function sayWhatStays(files: readonly ImportedFile[], { values, imports }: Stored): void {
  for (const { path } of files) {
    const others = [...files, ...imports.filter((each) => each.path !== path)];
    const lastNames = imports.find((each) => each.path === path)?.lastNames ?? [];
    const present = new Set(others.flatMap(({ names }) => names));
    const gone = lastNames.filter((name) => Object.hasOwn(values ?? {}, name) && !present.has(name));
    if (gone.length > 0)
      computer().console.log(
        `Still stored, but not in ${path}: ${gone.join(', ')}. To remove that, run \`shoal compose env rm ${gone.join(' ')}\`.`,
      );
  }
}

/** A stored variable has one value, so replacing it also changes it for the services that read another file. */
function checkSharedNames(
  changed: readonly string[],
  files: readonly ImportedFile[],
  imports: readonly ImportedFile[],
  mayReplace: boolean,
): void {
  for (const { path, names } of imports.filter((other) => !files.some((each) => each.path === other.path))) {
    const shared = [...new Set(changed).intersection(new Set(names))].join(', ');
    if (shared === '') continue;
    if (!mayReplace)
      throw new Error(
        `nothing was stored, because ${path} was imported with other values for ${shared}, and a stored variable has one value for all services. To replace them for all, pass --replace. If they must differ, rename one`,
      );
    warn(`the services that read ${path} get the new values of ${shared} too`);
  }
}

const nextDeployment = 'The services get this change with the next `shoal deploy`.';

export async function list(flags: ListFlags): Promise<void> {
  const { client, name, namespace } = await nameProject(flags);
  const values = (await readStored(client, namespace)).values ?? {};
  const names = Object.keys(values).sort();
  if (names.length === 0) return computer().console.error(`The project ${name} has no stored variables.`);
  computer().console.log(flags.values === true ? envFileText(values).trimEnd() : names.join('\n'));
}

export async function remove(names: readonly string[], flags: ProjectFlags): Promise<void> {
  const project = await nameProject(flags);
  const values = (await readStored(project.client, project.namespace)).values ?? {};
  const unknown = names.filter((name) => valueIn(values, name) === undefined);
  if (unknown.length > 0)
    throw new Error(`nothing was removed, because ${project.name} has no stored variable ${unknown.join(', ')}`);
  await locked(project, 'env', 'copy', ({ client, namespace }) =>
    changeStored(client, namespace, Object.fromEntries(names.map((name) => [name, null]))),
  );
  computer().console.log(`Removed from ${project.name}: ${names.join(', ')}\n${nextDeployment}`);
}
