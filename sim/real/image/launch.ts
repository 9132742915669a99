// Decides what a command in a program's image stands for. A container's own command runs the rule's file, by the
// simulator's rules. Any other, such as a probe's, runs as it is written.

import { basename, dirname, join } from 'node:path';
import { commandOf, fileForCommand, transformFlag, withoutTypeScriptLoaders } from '../../programs/kernel/command.ts';
import { imagePaths } from './paths.ts';

/** Its paths are those in the image, and its commands are as the manifests have them. */
export interface LaunchSettings {
  readonly program: string;
  readonly commands: Readonly<Record<string, string>>;
  /** The folder of each program's package, if that is not the image's working directory. */
  readonly otherPackages: Readonly<Record<string, string>>;
  /** These run a rule's file even if they aren't process 1: the containers' own, and last commands that `commands` names. */
  readonly programCommands: readonly (readonly string[])[];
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
    commands.some((command) => isCallOf(command, [path, ...args]));
  if (path === imagePaths.start) return programLaunch(settings, [], call);
  if (call.isFirstProcess || isAmong(settings.programCommands)) return programLaunch(settings, [path], call);
  if (isAmong(settings.passingCommands)) return { kind: 'exit', code: 0, message: '' };
  const name = basename(path);
  const file = join(imagePaths.programs, name);
  if (!call.exists(file)) return { kind: 'exit', code: notFoundCode, message: `${name}: not in a program's image\n` };
  const nodeOptions = withoutTypeScriptLoaders(call.nodeOptions);
  const words = name === 'node' ? withScriptFound(settings, call).filter((word) => word !== transformFlag) : args;
  return { kind: 'run', argv: [file, ...words], nodeOptions };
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

/** As in the simulator, a script may lie beside the program. */
function withScriptFound({ program }: LaunchSettings, { args, exists }: Call): readonly string[] {
  const script = commandOf({ command: ['node'], args, env: [] })?.entry ?? '';
  if (script === '') return args;
  const folder = dirname(program);
  const found = [join(folder, script), script, join(folder, basename(script))].find((path) => exists(path));
  return args.with(args.indexOf(script), found ?? script);
}

export function isCallOf([first = '', ...rest]: readonly string[], [path = '', ...args]: readonly string[]): boolean {
  if (basename(first) !== basename(path) || rest.length !== args.length) return false;
  // The kubelet has filled in the variables.
  return rest.every((word, i) => word === args[i] || /\$[($]/.test(word));
}
