// The flags that set a scenario's fields, in every command that plays one.

import type { Command } from 'commander';
import type { Overrides } from '../scenario/load.ts';

export const fieldFlags = ['--date'];

export function withFieldFlags(command: Command): Command {
  return command.option('--date <date>', 'the simulated date, such as 2027-03-01');
}

/** For a command that the report advises. Each comes after a space. */
export function fieldFlagsText(flags: Overrides): string {
  const given = Object.entries({ '--date': flags.date });
  return given.map(([flag, value]) => (value === undefined ? '' : ` ${flag} ${value}`)).join('');
}
