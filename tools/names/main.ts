// Prints every name that the manual offers: a line for each command and alias, with its flags and choices, and one for each
// entry point of the package, with its exports. test/data/released-names.txt holds this output of the last release.

import { readFileSync } from 'node:fs';
import { dirname, join } from 'node:path';
import { Help } from 'commander';
import type { Command, Option } from 'commander';
import { loadParsers } from '../reference/parsers.ts';

const { shoal, sim } = await loadParsers();
const { exports } = JSON.parse(readFileSync('package.json', 'utf8')) as { exports: Record<string, string> };
const lines = [
  ...linesOf(shoal, 'shoal'),
  ...linesOf(sim, 'shoal sim').map((line) => line.replace(/^shoal sim lab/, 'shoal lab')),
  ...Object.entries(exports).map(([entry, file]) => exportsLine(join('shoal', entry), file)),
];
console.log(lines.join('\n'));

function linesOf(command: Command, path: string): string[] {
  const choices = command.registeredArguments.flatMap(({ argChoices = [] }) => argChoices);
  const own = [`${path}:`, ...choices, ...command.options.flatMap(wordsOf)].join(' ');
  const children = new Help().visibleCommands(command).filter((child) => child.name() !== 'help');
  const below = children.flatMap((child) =>
    [child.name(), ...child.aliases()].flatMap((name) => linesOf(child, `${path} ${name}`)),
  );
  return [own, ...below];
}

function exportsLine(entry: string, builtFile: string): string {
  const names = builtFile.endsWith('.js') ? exportedNames(builtFile.replace(/^\.\/lib\/(.+)\.js$/, '$1.ts')) : [];
  return [`import ${entry}:`, ...names].join(' ');
}

/** Reads the source as text, because types leave no trace at run time. */
function exportedNames(file: string): string[] {
  const text = readFileSync(file, 'utf8');
  const lists = text.match(/(?<=^export (type )?\{)[^}]+/gm) ?? [];
  const declared = text.match(/(?<=^export (type|interface|const|class|(async )?function) )\w+/gm) ?? [];
  const wholeModules = text.match(/(?<=^export (type )?\* from ')[^']+/gm) ?? [];
  return [
    ...lists.flatMap((list) => list.match(/\w+(?=\s*(,|$))/g) ?? []),
    ...declared,
    ...wholeModules.flatMap((path) => exportedNames(join(dirname(file), path))),
  ];
}

/** A flag that needs a value ends in `=`. */
function wordsOf({ flags, required, argChoices = [] }: Option): string[] {
  const names = flags.match(/(?<![\w<[-])--?[\w-]+/g) ?? [];
  const spellings = names.map((name) => (required ? `${name}=` : name));
  return [...spellings, ...argChoices.map((choice) => `${names.at(-1)}=${choice}`)];
}
