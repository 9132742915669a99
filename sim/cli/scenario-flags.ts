// The flags that set a scenario's fields, in every command that plays one.

import { Option } from 'commander';
import type { Command } from 'commander';
import type { Overrides } from '../scenario/file/load.ts';
import { mustPassChoices } from '../scenario/file/must-pass.ts';

export const fieldFlags = ['--exit-code-from', '--must-pass', '--date'];

export function withFieldFlags(command: Command): Command {
  return command
    .option('--exit-code-from <service>', 'with --run-images, this service of a compose project is the test')
    .addOption(
      new Option('--must-pass <when>', 'which run of that service counts (default: after-faults)').choices(
        mustPassChoices,
      ),
    )
    .option('--date <date>', 'the simulated date, such as 2027-03-01');
}

/** For a command that the report advises. Each comes after a space. */
export function fieldFlagsText(flags: Overrides): string {
  const given = Object.entries({
    '--exit-code-from': flags.exitCodeFrom,
    '--must-pass': flags.mustPass,
    '--date': flags.date,
  });
  return given.map(([flag, value]) => (value === undefined ? '' : ` ${flag} ${value}`)).join('');
}
