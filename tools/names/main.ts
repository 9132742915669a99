// Prints every name that a user can type: a line for each command and alias, with its flags and choices, and one
// for the scripts. test/data/released-names.txt holds this output of the last release.

import { readFileSync } from 'node:fs';
import type { Command, Option } from 'commander';
import { loadParsers } from '../reference/parsers.ts';

const { shoal, sim } = await loadParsers();
const { scripts } = JSON.parse(readFileSync('package.json', 'utf8')) as { scripts: Record<string, string> };
const lines = [...linesOf(shoal, 'shoal'), ...linesOf(sim, 'sim'), `npm run: ${Object.keys(scripts).join(' ')}`];
console.log(lines.join('\n'));

function linesOf(command: Command, path: string): string[] {
  const choices = command.registeredArguments.flatMap(({ argChoices = [] }) => argChoices);
  const own = [`${path}:`, ...choices, ...command.options.flatMap(wordsOf)].join(' ');
  const below = command.commands.flatMap((child) =>
    [child.name(), ...child.aliases()].flatMap((name) => linesOf(child, `${path} ${name}`)),
  );
  return [own, ...below];
}

/** A flag that needs a value ends in `=`. */
function wordsOf({ flags, required, argChoices = [] }: Option): string[] {
  const names = flags.match(/(?<![\w<[-])--?[\w-]+/g) ?? [];
  const spellings = names.map((name) => (required ? `${name}=` : name));
  return [...spellings, ...argChoices.map((choice) => `${names.at(-1)}=${choice}`)];
}
