// Finds a program's arguments and Node's flags in its container's `command` and `args`. The rule's file takes the place of
// whatever script or executable they name.

import { basename } from 'node:path';
import type { ContainerSpec } from '../../../cluster/ports.ts';
import type { NodeFlag } from '../protocol/messages.ts';

export interface Command {
  /** What the program stands in for, such as `server.js` or `npm run migrate`. Empty for the image's own command. */
  readonly entry: string;
  readonly args: readonly string[];
  readonly flags: readonly NodeFlag[];
}

const interpreters = ['node', 'nodejs', 'tsx', 'ts-node'];
const packageManagers = ['npm', 'yarn', 'pnpm'];
const shells = ['sh', 'bash', 'ash', 'dash'];
const selfReplacing = ['exec', 'docker-entrypoint.sh'];
const parents = ['tini', 'tini-static', 'dumb-init', 'catatonit', 'npx'];
const launchers = [...selfReplacing, ...parents];
const longNames: Readonly<Record<string, string>> = { '-r': '--require', '-C': '--conditions' };
const simulatedFlags = ['--require', '--import', '--env-file', '--env-file-if-exists'];
/** Node's flags whose value may be the next word. */
const flagsWithValue = [...simulatedFlags, '--loader', '--experimental-loader', '--conditions', '--disable-warning'];
const inlineFlags = ['-e', '--eval', '-p', '--print'];
/** These concern only memory, diagnostics or TypeScript, which is always on. */
const idleFlags =
  /^--(max[-_]\w+[-_]space[-_]size|enable-source-maps|no-warnings|disable-warning|trace-|.*(strip|transform)-types)/;
const typeScriptLoaders = /^(tsx|ts-node)(\/|$)/;

/**
 * The program that a container's command names. Null if the command is a script of its own, for a shell or for `node
 * -e`.
 */
export function commandOf({ command, args, env }: Pick<ContainerSpec, 'command' | 'args' | 'env'>): Command | null {
  const found = command.length > 0 ? parseCommand([...command, ...args]) : parseArguments(args);
  const options = env.findLast(({ name }) => name === 'NODE_OPTIONS')?.value.match(/\S+/g) ?? [];
  const flags = [...(parseNodeArguments(options)?.flags ?? []), ...(found?.flags ?? [])];
  const matters = ([name, value]: NodeFlag): boolean => !idleFlags.test(name) && !typeScriptLoaders.test(value);
  return found && { ...found, flags: flags.filter(matters) };
}

/** Whether another program is process 1, and passes signals on. */
export function hasParent({ command, args }: Pick<ContainerSpec, 'command' | 'args'>): boolean {
  const names = [...command, ...args].flatMap((word) => word.match(/\S+/g) ?? []).map((word) => basename(word));
  const first = names.find((name) => !name.startsWith('-') && !shells.includes(name) && !selfReplacing.includes(name));
  return [...parents, ...packageManagers, 'tsx'].includes(first ?? '');
}

/** Whether it names a loader for TypeScript, or Node's own flag. */
export function transformsTypes({ command, args, env }: Pick<ContainerSpec, 'command' | 'args' | 'env'>): boolean {
  const options = env.findLast(({ name }) => name === 'NODE_OPTIONS')?.value ?? '';
  return /(^|[\s=/])(tsx|ts-node|--experimental-transform-types)([\s/]|$)/.test(
    [...command, ...args, options].join(' '),
  );
}

/** The file that a rule's `commands` names for these words, if any. */
export function fileForCommand(
  commands: Readonly<Record<string, string>> | undefined,
  words: readonly string[],
): string | undefined {
  const line = ` ${words.join(' ').trim()} `;
  const isNamed = (phrase: string): boolean => line.includes(` ${phrase} `) || line.includes(`/${phrase} `);
  return Object.entries(commands ?? {}).find(([phrase]) => isNamed(phrase))?.[1];
}

/** Older versions of Node.js had this flag. Today's refuses to start with it. */
export const transformFlag = '--experimental-transform-types';

/** Node.js strips types by itself. */
export const withoutTypeScriptLoaders = (nodeOptions: string): string =>
  nodeOptions
    .replaceAll(/(?:^|\s)-[\w-]+[=\s]+([^-\s]\S*)/g, (flag, value: string) =>
      typeScriptLoaders.test(value) ? '' : flag,
    )
    .replaceAll(transformFlag, '')
    .trim();

export const isSimulated = ([name]: NodeFlag): boolean => simulatedFlags.includes(name);

/** Node's official image runs arguments that name a command or a script. */
function parseArguments(args: readonly string[]): Command | null {
  const [first = ''] = args;
  if ([...interpreters, ...packageManagers, ...shells].includes(basename(first))) return parseCommand(args);
  return /^[^-].*\.[cm]?[jt]s$/.test(first) ? parseNodeArguments(args) : { entry: '', args, flags: [] };
}

function parseCommand(words: readonly string[]): Command | null {
  const [first = '', ...rest] = withoutLaunchers(words);
  const name = basename(first);
  if (interpreters.includes(name)) return parseNodeArguments(rest);
  if (packageManagers.includes(name)) return parsePackageScript(name, rest);
  if (!shells.includes(name)) return { entry: first, args: rest, flags: [] };
  const [flag = '', script = ''] = rest;
  if (!/^-\w*c$/.test(flag) || /[^\w \t./:=,@+-]/.test(script.trim())) return null;
  const inner = withoutLaunchers(script.trim().split(/\s+/));
  return [...interpreters, ...packageManagers].includes(basename(inner[0] ?? '')) ? parseCommand(inner) : null;
}

function withoutLaunchers(words: readonly string[]): readonly string[] {
  if (!launchers.includes(basename(words[0] ?? ''))) return words;
  return withoutLaunchers(withoutLeadingFlags(words.slice(1)));
}

function withoutLeadingFlags(words: readonly string[]): readonly string[] {
  const first = words.findIndex((word) => !word.startsWith('-'));
  return first < 0 ? [] : words.slice(first);
}

/** npm keeps the flags that come before `--`, whereas the others pass all on. */
function parsePackageScript(manager: string, words: readonly string[]): Command {
  const command = withoutLeadingFlags(words);
  const [script = '', ...rest] = command[0] === 'run' ? withoutLeadingFlags(command.slice(1)) : command;
  const entry = `${manager} run ${script}`;
  if (rest.includes('--')) return { entry, args: rest.slice(rest.indexOf('--') + 1), flags: [] };
  return { entry, args: manager === 'npm' ? rest.filter((word) => !word.startsWith('-')) : rest, flags: [] };
}

function parseNodeArguments(words: readonly string[]): Command | null {
  const rest = [...words];
  const flags: NodeFlag[] = [];
  while (rest[0]?.startsWith('-')) {
    const [given = '', attached] = (rest.shift() ?? '').split(/=(.*)/);
    const name = longNames[given] ?? given;
    if (name === '--') break;
    if (inlineFlags.includes(name)) return null;
    const takesNext = attached === undefined && (flagsWithValue.includes(name) || /^\d+$/.test(rest[0] ?? ''));
    flags.push([name, (takesNext ? rest.shift() : attached) ?? '']);
  }
  const [entry = '', ...args] = rest;
  return { entry, args, flags };
}
