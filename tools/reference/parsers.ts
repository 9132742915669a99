// The parsers of `shoal` and `shoal sim`, for the tools that list their commands and flags.

import { Command } from 'commander';

/** Call it once in a process. Loading a parser's module also runs the parser, so this catches it instead. */
export async function loadParsers(): Promise<{ shoal: Command; sim: Command }> {
  const parsers: Command[] = [];
  Command.prototype.parseAsync = async function (this: Command) {
    parsers.push(this);
    return this;
  };
  process.argv.length = 2;
  await import('../../runtime/cli/program.ts');
  await import('../../sim/user-main.ts');
  const [shoal, sim] = parsers as [Command, Command];
  return { shoal, sim };
}
