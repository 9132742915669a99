// Fits a program's image to the containers that use it, whose manifests were written for another image. Their commands
// become links to the launcher, and the folders in which they expect the package become links to it.

import { existsSync, readFileSync, statSync } from 'node:fs';
import { basename, dirname, join, resolve } from 'node:path';
import { listAt } from '../../../cluster/objects/fields.ts';
import type { Container } from '../../../cluster/objects/types.ts';
import { commandOf, fileForCommand } from '../../programs/kernel/command.ts';
import { layoutOf, packageFolderOf } from '../../programs/kernel/layout.ts';
import type { Layout } from '../../programs/kernel/layout.ts';
import { BadInput } from '../../world/artefact.ts';
import type { Entries, Entry } from './archive.ts';
import { isCallOf } from './launch.ts';
import type { LaunchSettings } from './launch.ts';
import { tools } from './node-layer.ts';
import { imagePaths, inImage, isWithin } from './paths.ts';

export interface ImageUser {
  /** Names the container in messages. */
  readonly title: string;
  readonly container: Container;
}

export interface Fitting {
  readonly entries: Entries;
  /** What Node.js may load besides the programs: the real paths of files, and the names of packages. */
  readonly modules: readonly string[];
  readonly notes: readonly string[];
}

interface Use extends ImageUser {
  readonly file: string;
  readonly layout: Layout;
  readonly mounts: readonly string[];
  /** The values of Node's flags. */
  readonly flagValues: readonly string[];
  readonly probes: readonly (readonly string[])[];
}

const probeFields = ['startupProbe', 'readinessProbe', 'livenessProbe', 'lifecycle.postStart', 'lifecycle.preStop'];
const toLauncher = { kind: 'link', target: imagePaths.start } as const;

export function fitToContainers(
  program: string,
  commands: Readonly<Record<string, string>>,
  users: readonly ImageUser[],
  lastCommands: readonly (readonly string[])[],
): Fitting {
  const uses = users.map((user) => useOf(user, program, commands));
  const entries: Entries = new Map();
  for (const [home, folder] of homesOf(uses)) entries.set(home, { kind: 'link', target: inImage(folder) });
  const namedLast = lastCommands.filter((last) => fileForCommand(commands, last) !== undefined);
  const notes: string[] = [];
  const passingCommands: (readonly string[])[] = [];
  for (const use of uses) {
    for (const command of [use.container.command ?? [], ...namedLast]) linkCommand(entries, use, command);
    for (const probe of use.probes) {
      if (!linkProbe(entries, use, probe)) continue;
      const twin = lastCommands.find((last) => isCallOf(probe, last));
      if (twin !== undefined) {
        throw new BadInput(
          `${use.title} has "${twin.join(' ')}" as a probe or hook, which passes without running, so it can't be a last command`,
        );
      }
      passingCommands.push(probe);
      notes.push(`${use.title} has a probe or hook that passes without running: ${probe.join(' ')}`);
    }
  }
  const elsewhere = uses.filter(
    ({ layout }) => layout.cwd === layout.imageRoot && layout.cwd !== packageFolderOf(program),
  );
  const ownCommands = users.flatMap(({ container: { command = [], args = [] } }) =>
    command.length === 0 ? [] : [[...command, ...args]],
  );
  const settings: LaunchSettings = {
    program: inImage(program),
    commands: Object.fromEntries(Object.entries(commands).map(([words, file]) => [words, inImage(file)])),
    otherPackages: Object.fromEntries(elsewhere.map(({ file, layout }) => [inImage(file), inImage(layout.cwd)])),
    programCommands: [...ownCommands, ...namedLast],
    passingCommands,
  };
  entries.set(imagePaths.settings, { kind: 'text', text: JSON.stringify(settings), mode: 0o644 });
  const modules = [
    ...scriptsIn(lastCommands, program, layoutOf(program, '', [])),
    ...uses.flatMap(({ probes, layout }) => scriptsIn(probes, program, layout)),
    ...uses.flatMap(({ flagValues, layout }) => flagValues.map((value) => moduleOf(value, layout))),
  ];
  return { entries, modules, notes };
}

function useOf(user: ImageUser, program: string, commands: Readonly<Record<string, string>>): Use {
  const { command = [], args = [], env = [], workingDir = '', volumeMounts = [] } = user.container;
  const parsed = commandOf({ command, args, env: env.map(({ name, value = '' }) => ({ name, value })) });
  if (parsed === null) {
    throw new BadInput(
      `${user.title} can't run ${program}, because its command is a script of its own; write it as "node FILE ARGUMENTS"`,
    );
  }
  const file = fileForCommand(commands, [...command, ...args]) ?? program;
  const mounts = volumeMounts.map(({ mountPath }) => resolve('/', mountPath));
  const probes = probeFields.map((field) => listAt(user.container, `${field}.exec.command`).map(String));
  return {
    ...user,
    file,
    mounts,
    layout: layoutOf(file, workingDir, mounts),
    flagValues: parsed.flags.map(([, value]) => value).filter(Boolean),
    probes: probes.filter((probe) => probe.length > 0),
  };
}

/** The real folder that each link leads to. The engine follows a link when it mounts a volume below it. */
function homesOf(uses: readonly Use[]): Map<string, string> {
  const homes = new Map<string, string>();
  for (const { title, container, layout, mounts, flagValues, probes } of uses) {
    const paths = [...mounts, ...flagValues, ...probes.flatMap(wordsIn), container.command?.[0] ?? ''];
    const workingDir = layout.cwd === layout.imageRoot ? resolve('/', container.workingDir ?? '') : undefined;
    const isUsed = (home: string): boolean => home === workingDir || paths.some((path) => path.startsWith(`${home}/`));
    for (const home of layout.homes.filter(isUsed)) {
      const clashes = ([other, folder]: [string, string]): boolean =>
        other === home ? folder !== layout.imageRoot : isWithin(other, home) || isWithin(home, other);
      const clash = [...homes].find(clashes)?.[0];
      const hider = uses.find((each) => each.mounts.includes(home));
      // In the simulator too, what lies below a container's own volume is that volume's.
      if (hider?.container === container) continue;
      const why = hider ? `${hider.title} mounts a volume there` : clash && `another container expects one at ${clash}`;
      if (why) throw new BadInput(`${title} expects its package at ${home}, but ${why}; give each an image of its own`);
      homes.set(home, layout.imageRoot);
    }
  }
  return homes;
}

function linkCommand(entries: Entries, use: Use, [word]: readonly string[]): void {
  if (word === undefined) return;
  if (word.includes('$(')) throw refusal(use, word, 'which is only known once it runs');
  if (isInVolume(word, use)) throw refusal(use, word, 'which lies in a volume');
  entries.set(placeOf(word, use.layout), entryFor(word, use));
}

/** Returns false if the probe or hook will really run. */
function linkProbe(entries: Entries, use: Use, probe: readonly string[]): boolean {
  const [word = ''] = probe;
  if (canRun(probe) || isInVolume(word, use)) return false;
  const entry = entryFor(word, use);
  entries.set(placeOf(word, use.layout), entry);
  return entry === toLauncher;
}

/** The package's own scripts must stay, because they may be the program. They reach the launcher by their first line. */
function entryFor(word: string, use: Use): Entry {
  const real = word.includes('/') ? realPathOf(word, use.layout) : undefined;
  if (real === undefined || !isFile(real)) return toLauncher;
  const [firstLine = ''] = readFileSync(real, 'utf8').split('\n', 1);
  if (/^#! *\/usr\/(bin\/env |local\/bin\/)node *$/.test(firstLine)) return { kind: 'copy', source: real, mode: 0o777 };
  if (/\.[cm]?[jt]s$/.test(real) || real === use.file)
    throw refusal(use, word, 'whose first line is not "#!/usr/bin/env node"');
  return toLauncher;
}

const refusal = ({ title }: Use, word: string, why: string): BadInput =>
  new BadInput(`${title} runs ${word}, ${why}; write the command as "node FILE ARGUMENTS"`);

const isInVolume = (word: string, { mounts, layout }: Use): boolean =>
  mounts.some((mount) => isWithin(placeOf(word, layout), pathInImage(mount, layout)));

/** Where the engine looks for a command's first word. */
const placeOf = (word: string, layout: Layout): string =>
  word.includes('/') ? pathInImage(word, layout) : join('/usr/local/bin', word);

function pathInImage(path: string, layout: Layout): string {
  const real = realPathOf(path, layout);
  return real === undefined ? resolve(layout.cwd, path) : inImage(real);
}

/** Undefined if a container's path doesn't lead into the package. */
function realPathOf(path: string, { cwd, imageRoot, inPackage }: Layout): string | undefined {
  return cwd === imageRoot && !path.startsWith('/') ? resolve(cwd, path) : inPackage(resolve(cwd, path));
}

const isFile = (path: string): boolean => existsSync(path) && statSync(path).isFile();

const wordsIn = (command: readonly string[]): string[] => command.flatMap((each) => each.split(/[\s;&|'"]+/));

/** Whether the image has the program with which each part of the command begins. */
function canRun(command: readonly string[]): boolean {
  const isThere = (word: string): boolean =>
    ['node', ...tools].includes(word.replace(/^(\/usr)?\/bin\/|^\/usr\/local\/bin\/(?=node$)/, ''));
  const [first = '', flag, script = ''] = command;
  if (!isThere(first)) return false;
  if (!first.endsWith('sh') || flag !== '-c') return true;
  const parts = script.replaceAll(/"(?:[^"\\]|\\.)*"|'[^']*'|\d?>&\d/g, '').split(/[;&|\n]+/);
  const words = parts.flatMap((part) => /\S+/.exec(part.replace(/^\s*exec\s/, '')) ?? []);
  return words.every((word) => isThere(word) || ['exit', 'echo', 'cd', 'kill'].includes(word));
}

/** The real files that these commands may run. */
function scriptsIn(commands: readonly (readonly string[])[], program: string, layout: Layout): string[] {
  const names = commands.flatMap(wordsIn).filter((word) => /\.[cm]?[jt]s$/.test(word));
  const beside = names.flatMap((name) => [name, basename(name)]).map((name) => join(dirname(program), name));
  return [...names.flatMap((name) => realPathOf(name, layout) ?? []), ...beside].filter(isFile);
}

const moduleOf = (value: string, layout: Layout): string =>
  /^\.{0,2}\//.test(value) ? (realPathOf(value, layout) ?? '') : value;
