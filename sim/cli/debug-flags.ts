// The flags with which `sim run FILE` looks into one pod.

import { Option } from 'commander';
import type { Command } from 'commander';
import { BadInput } from '../world/artefact.ts';
import { integer } from './options.ts';
import { fieldFlags } from './scenario-flags.ts';

export interface DebugFlags {
  readonly stopAt?: string;
  readonly pod?: string;
  readonly container?: string;
  readonly copyTo?: string;
  readonly inspect?: string;
  readonly inspectPort: number;
}

const stopFlags = ['--stop-at', '--pod', '--container', '--copy-to'];
const inspectFlags = ['--inspect', '--inspect-port', '--stop-at', '--container'];

export function withDebugFlags(command: Command): Command {
  const options = [
    new Option('--stop-at <time>', 'stop at this time of the report, such as 6.5s'),
    new Option('--pod <pod>', 'the pod to look into there: a name, or a selector such as app=web'),
    new Option('--container <name>', "one of the pod's containers (default: the first)"),
    new Option('--copy-to <folder>', "copy the pod's files, or those of a saved crash state, into this new folder"),
    new Option('--inspect <pod>', 'wait for a JavaScript debugger whenever this pod starts, or from --stop-at on'),
    new Option('--inspect-port <port>', "the debugger's port on 127.0.0.1").argParser(integer(0, 65_535)).default(9229),
  ];
  for (const option of options) command.addOption(option.helpGroup('Options that look into a pod:'));
  return command.argument('[command...]', 'after --, a command to run in --pod at --stop-at');
}

/** Throws `BadInput` unless the flags that were given go together. */
export function asksToDebug(given: readonly string[], command: readonly string[]): boolean {
  const first = given.find((flag) => stopFlags.includes(flag) || inspectFlags.includes(flag));
  const isInspect = given.includes('--inspect');
  if (command.length > 0 && (first === undefined || isInspect))
    throw new BadInput(`too many arguments; to run "${command[0]}" in a pod, give --stop-at and --pod`);
  if (first === undefined) return false;
  if (given.includes('--inspect-port') && !isInspect) throw new BadInput('--inspect-port needs --inspect');
  const allowed = ['--seed', '--run-images', ...fieldFlags, ...(isInspect ? inspectFlags : stopFlags)];
  const stray = given.find((flag) => !allowed.includes(flag));
  if (stray !== undefined) throw new BadInput(`${stray} doesn't go with ${isInspect ? '--inspect' : first}`);
  if (isInspect) return true;
  // A saved crash state needs no time and no pod.
  if (command.length === 0 && given.every((flag) => flag === '--copy-to' || !stopFlags.includes(flag))) return true;
  const missing = ['--stop-at', '--pod'].find((flag) => !given.includes(flag));
  if (missing !== undefined) throw new BadInput(`${first} needs ${missing}`);
  if (command.length === 0 && !given.includes('--copy-to'))
    throw new BadInput('say what to do at --stop-at: give --copy-to FOLDER, or a command after --');
  return true;
}
