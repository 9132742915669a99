// Makes an image of a program or a script on the user's computer. Nothing is copied: the container sees the system's
// programs and the executable's own folder, read-only.

import { existsSync, globSync, readdirSync, readFileSync, realpathSync, statSync } from 'node:fs';
import { homedir } from 'node:os';
import { basename, delimiter, dirname, extname, isAbsolute, join, normalize, relative, resolve } from 'node:path';
import { digestOf } from '../../../runtime/engines/images/store/streams.ts';
import { packageFolderOf, usualPath } from '../kernel/layout.ts';
import { programLimits } from '../limits.ts';
import { platformOfFile, requireOwnPlatform } from './architecture.ts';
import { noSettings } from './image.ts';
import type { Bind, LinuxImage } from './image.ts';

const systemFolders = ['/usr', '/bin', '/sbin', '/lib', '/lib64'];
/** It stays out, because many images keep their project in /usr/src/app. */
const sourceFolder = '/usr/src';
/** What programs in /usr need of /etc. The rest of it describes the user's computer. */
const systemSettings =
  '/etc/{alternatives,fonts,java*,ld.so.cache,mime.types,mono,os-release,perl,php*,protocols,python3*,services,ssl/certs,ssl/openssl.cnf}';
const nodeFolder = '/opt/shoal';
/** Not all of the system's programs, because `test`, `sync` and `install` are also scripts' subcommands. */
const launchers = 'sh bash node npm npx yarn python python3 ruby bundle perl php gunicorn uvicorn celery flask'.split(
  ' ',
);
const javaScript = /\.[cm]?[jt]s$/;
/** These mark a prefix whose programs work only at their own path. */
const prefixMarks = ['pyvenv.cfg', 'conda-meta'];
const digestedModulesMax = 2_000;
const firstLineBytesMax = 256;

/** A name without a folder is looked for in `baseDir`, and then on the PATH. */
export function imageOfExecutable(given: string, baseDir: string): LinuxImage {
  const file = findExecutable(given, baseDir);
  const content = readFileSync(file);
  const platform = platformOfFile(content);
  if (platform !== undefined) requireOwnPlatform(file, new Set([platform]));
  const interpreter = interpreterOf(file, content);
  const folder = file === resolve(baseDir, given) ? projectOf(file, given) : undefined;
  const isInstalled = folder === undefined;
  const installed = [...(isInstalled ? [file] : []), ...interpreter.slice(0, 1).filter(existsSync)];
  const prefixes = installed
    .flatMap((each) => [each, realpathSync(each)])
    .filter((each) => !isOfSystem(each))
    .map(prefixOf);
  const system = systemFolders.flatMap((each) => (each === '/usr' ? globSync('/usr/*').sort() : each));
  const shown = new Set([
    ...system.filter((each) => each !== sourceFolder),
    ...globSync(systemSettings).sort(),
    ...prefixes,
  ]);
  const path = [nodeFolder, ...installed.map(dirname), usualPath].join(':');
  return {
    digest: digestOf(Buffer.concat([content, ...modulesOf(file, folder).map((each) => readFileSync(each))])),
    root: '',
    owners: [],
    users: 'root:x:0:0::/root:/bin/sh\nnobody:x:65534:65534::/tmp:/bin/sh\n',
    groups: 'root:x:0:\nnogroup:x:65534:\n',
    settings: {
      ...noSettings,
      entrypoint: interpreter,
      workingDir: '/app',
      env: [`PATH=${path}`, 'LANG=C.UTF-8', 'PYTHONUNBUFFERED=1'],
    },
    hostFiles: {
      system: [...[...shown].map((each): Bind => [each, each]), [process.execPath, `${nodeFolder}/node`]],
      programs: interpreter.slice(0, 1).flatMap((each) => [basename(each), ...launchers]),
      project: isInstalled ? [] : projectFiles(folder),
      executable: isInstalled ? file : relative(folder, file),
    },
  };
}

const isOfSystem = (file: string): boolean =>
  !file.startsWith(`${sourceFolder}/`) && systemFolders.some((folder) => file.startsWith(`${folder}/`));
const isInBinFolder = (file: string): boolean => /\/s?bin$/.test(dirname(file));
const isFile = (path: string): boolean => existsSync(path) && statSync(path).isFile();

const searchPath = (): string[] => (process.env['PATH'] ?? '').split(delimiter);
const isBinary = (content: Buffer): boolean => content.toString('latin1', 0, 4) === '\x7fELF';

/** Undefined for an installed program, such as /opt/jdk/bin/java. */
function projectOf(file: string, given: string): string | undefined {
  if (isOfSystem(file)) return undefined;
  // npm puts a dependency's own dependencies beside it. The scenario's folder may itself lie in node_modules.
  const [, dependency] = /(?:^|\/)(node_modules\/.*)/.exec(normalize(given)) ?? [];
  const dependent = dependency === undefined ? undefined : file.slice(0, -dependency.length);
  if (dependent !== undefined && isFile(join(dependent, 'package.json'))) return resolve(dependent);
  if (javaScript.test(file)) return packageFolderOf(file);
  if (!isInBinFolder(file)) return dirname(file);
  if (isAbsolute(given)) return undefined;
  const prefix = dirname(dirname(file));
  return prefix === homedir() || prefixMarks.some((mark) => existsSync(join(prefix, mark))) ? undefined : prefix;
}

/** The project's files in the script's language. Others, such as logs and scenarios, change too often for a digest. */
function modulesOf(file: string, folder: string | undefined): string[] {
  if (folder === undefined || extname(file) === '') return [];
  const names = globSync(`{,*/,*/*/,*/*/*/}*${extname(file)}`, { cwd: folder, exclude: ['**/node_modules/**'] });
  return names
    .sort()
    .slice(0, digestedModulesMax)
    .map((name) => join(folder, name))
    .filter(isFile);
}

/** A program in PREFIX/bin usually needs PREFIX/lib. */
function prefixOf(file: string): string {
  const prefix = dirname(dirname(file));
  const isShared = prefix === homedir() || dirname(prefix) === '/';
  return isInBinFolder(file) && !isShared ? prefix : file;
}

function findExecutable(given: string, baseDir: string): string {
  const searched = given.includes('/') ? [] : searchPath();
  const file = [baseDir, ...searched].map((folder) => resolve(folder, given)).find(isFile);
  if (file !== undefined) return file;
  throw new Error(
    `there is no file ${resolve(baseDir, given)}${searched.length > 0 ? `, and no ${given} on the PATH` : ''}`,
  );
}

/** Reading the first line here spares a script its executable bit, and forgives Windows' line ends. */
function interpreterOf(file: string, content: Buffer): string[] {
  if (javaScript.test(file)) return [`${nodeFolder}/node`];
  const head = content.toString('utf8', 0, firstLineBytesMax);
  if (isBinary(content)) return [];
  const [, program, argument = ''] = /^\uFEFF?#![ \t]*(\S+)(.*)/.exec(head) ?? [];
  if (program === undefined)
    throw new Error(`${file} is no Linux program; begin a script with a line such as #!/usr/bin/env python3`);
  // `env -S` splits its argument. One with quotes or variables is left to it.
  const [name = '', ...flags] = /^\s*-S\s*([^'"\\$]+)$/.exec(argument)?.[1]?.trim().split(/\s+/) ?? [argument.trim()];
  // A version manager's shim is a script, which would need the user's home.
  const candidates = basename(program) === 'env' ? searchPath().map((each) => resolve(each, name)) : [];
  const found = candidates.find((each) => isFile(each) && isBinary(readFileSync(each)));
  if (found !== undefined) return [found, ...flags];
  return [program, argument.trim()].filter((word) => word !== '');
}

function projectFiles(folder: string): string[] {
  const paths = readdirSync(folder)
    .sort()
    .map((name) => join(folder, name));
  if (paths.length > programLimits.projectEntriesMax)
    throw new Error(
      `${folder} has more than ${programLimits.projectEntriesMax} entries; give the program a folder of its own`,
    );
  return paths.filter((path) => (isFile(path) || existsSync(`${path}/`)) && !isSavedFailure(path));
}

/** Saving a failure beside a program must not change what the program sees, or the failure might not repeat. */
function isSavedFailure(path: string): boolean {
  if (basename(path) === 'findings')
    return isSavedFailure(join(path, '1.yaml')) || existsSync(join(path, 'without-crash.log'));
  try {
    return /\.ya?ml$/.test(path) && /^recorded:\s+(release|computer):/m.test(readFileSync(path, 'utf8'));
  } catch {
    return false;
  }
}
