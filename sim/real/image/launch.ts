// Decides what a command in a program's image stands for. A container's own command runs the rule's file, by the
// simulator's rules. Any other, such as a probe's, runs as it is written.

import { basename, dirname, join, resolve } from 'node:path';
import { commandOf, fileForCommand, withoutTypeScriptLoaders } from '../../programs/kernel/command.ts';
import { imagePaths } from './paths.ts';

/** Its paths are those in the image, and its commands are as the manifests have them. */
export interface LaunchSettings {
  readonly program: string;
  readonly commands: Readonly<Record<string, string>>;
  /** The folder of each program's package, if that is not the image's working directory. */
  readonly otherPackages: Readonly<Record<string, string>>;
  /** The containers' commands. In a pod that shares its processes, they are not process 1. */
  readonly containerCommands: readonly (readonly string[])[];
  /** The probes and hooks that need programs which the image lacks. They pass, as in the simulator. */
  readonly passingCommands: readonly (readonly string[])[];
}

export interface Call {
  /** By which the launcher was started. */
  readonly path: string;
  readonly args: readonly string[];
  readonly nodeOptions: string;
  readonly isFirstProcess: boolean;
  exists(path: string): boolean;
}

export type Launch =
  | {
      readonly kind: 'run';
      readonly argv: readonly [string, ...string[]];
      readonly nodeOptions: string;
      readonly cwd?: string | undefined;
    }
  | { readonly kind: 'exit'; readonly code: number; readonly message: string };

const notFoundCode = 127;

export function launchOf(settings: LaunchSettings, call: Call): Launch {
  const { path, args } = call;
  const isAmong = (commands: readonly (readonly string[])[]): boolean =>
    commands.some((command) => isCallOf(command, call));
  if (path === imagePaths.start) return programLaunch(settings, [], call);
  if (call.isFirstProcess || isAmong(settings.containerCommands)) return programLaunch(settings, [path], call);
  if (isAmong(settings.passingCommands)) return { kind: 'exit', code: 0, message: '' };
  const name = basename(path);
  const file = join(imagePaths.programs, name);
  if (!call.exists(file)) return { kind: 'exit', code: notFoundCode, message: `${name}: not in a program's image\n` };
  const nodeOptions = withoutTypeScriptLoaders(call.nodeOptions);
  return { kind: 'run', argv: [file, ...(name === 'node' ? withScriptFound(settings, call) : args)], nodeOptions };
}

function programLaunch(settings: LaunchSettings, command: readonly string[], { args, nodeOptions }: Call): Launch {
  const parsed = commandOf({ command, args, env: [] });
  if (parsed === null) {
    const message = `a program can't stand in for a script; write the command as "node FILE ARGUMENTS"\n`;
    return { kind: 'exit', code: notFoundCode, message };
  }
  const file = fileForCommand(settings.commands, [...command, ...args]) ?? settings.program;
  const flags = parsed.flags.map(([name, value]) => (value === '' ? name : `${name}=${value}`));
  return {
    kind: 'run',
    argv: [join(imagePaths.programs, 'node'), ...flags, file, ...parsed.args],
    nodeOptions: withoutTypeScriptLoaders(nodeOptions),
    cwd: settings.otherPackages[file],
  };
}

/** A script that the working directory lacks may lie beside the program. */
function withScriptFound({ program }: LaunchSettings, { args, exists }: Call): readonly string[] {
  const script = commandOf({ command: ['node'], args, env: [] })?.entry ?? '';
  const beside = resolve(dirname(program), script);
  if (script === '' || exists(script) || !exists(beside)) return args;
  return args.with(args.indexOf(script), beside);
}

function isCallOf([first = '', ...rest]: readonly string[], { path, args }: Call): boolean {
  if (basename(first) !== basename(path) || rest.length !== args.length) return false;
  // The kubelet has filled in the variables.
  return rest.every((word, i) => word === args[i] || /\$[($]/.test(word));
}
