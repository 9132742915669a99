// `npm run reference`: writes the manual's page of commands from the parsers of `shoal` and `shoal sim`, and its
// tables from the declarations. With `--check`, it only fails if a page is out of date.

import { readFileSync, writeFileSync } from 'node:fs';
import { Help } from 'commander';
import type { Command, Option } from 'commander';
import { loadParsers } from './parsers.ts';
import { problemsPage } from './problems.ts';
import { levelsPage } from './levels.ts';
import { labelsPage } from './labels.ts';
import { routesPage } from './routes.ts';
import { withScoresTable } from './scores.ts';
import { statechartsPage } from './statecharts.ts';
import { systemCallsPage } from './system-calls.ts';

const isCheck = process.argv.includes('--check');

const { shoal, sim } = await loadParsers();

interface Entry {
  readonly name: string;
  readonly command: Command;
  readonly flags: readonly string[];
}

function entriesOf(parent: Command, prefix: string): Entry[] {
  const help = new Help();
  return help.visibleCommands(parent).flatMap((given) => {
    if (given.name() === 'help' || (parent === sim && given.name() === 'lab')) return [];
    const name = `${prefix}${given.name()}`;
    const command =
      parent === shoal && name === 'sim'
        ? sim
        : (sim.commands.find((each) => name === 'lab' && each.name() === name) ?? given);
    // The help of `add` hides the flags that it passes on to the peers.
    const flags = (name === 'add' ? command.options : help.visibleOptions(command)).filter(
      ({ long }) => long !== '--help',
    );
    return [{ name, command, flags: flags.map(flagItem) }, ...entriesOf(command, `${name} `)];
  });
}

function flagItem(option: Option): string {
  // The default directory and the number of threads depend on the machine.
  const isPortable = !['--dir', '--jobs'].includes(option.long ?? '');
  const help = isPortable ? shoal.createHelp().optionDescription(option) : option.description;
  const text = outputFormats(option) ?? help;
  return `- \`${option.flags}\`: ${text.replaceAll(/\s+/g, ' ').replaceAll('<', '&lt;')}`;
}

/** The choices of an `--output` flag whose default is its first choice, as the top of the page says. */
function outputFormats({ long, argChoices, defaultValue }: Option): string | undefined {
  if (long !== '--output' || argChoices === undefined || argChoices[0] !== defaultValue) return undefined;
  return argChoices.map((format) => `\`${format}\``).join(', ');
}

const list = (rows: readonly string[]): string[] => (rows.length === 0 ? [] : [rows.join('\n')]);

const entries = entriesOf(shoal, '');

function commonFlags(...names: readonly string[]): readonly string[] {
  const flags = names
    .map((name) => entries.find((entry) => entry.name === name)?.flags ?? [])
    .reduce((common, rows) => common.filter((row) => rows.includes(row)));
  if (flags.length === 0) throw new Error(`the commands ${names.join(' and ')} no longer share any flags`);
  return flags;
}

interface FlagGroup {
  readonly title: string;
  readonly flags: readonly string[];
}

const isConsent = (row: string): boolean => /--yes|--accept-broken/.test(row);
const sshFlags = commonFlags('add', 'reboot', 'leave').filter((row) => !isConsent(row));
const clusterFlags = commonFlags('add', 'reboot').filter((row) => !isConsent(row) && !sshFlags.includes(row));
const kubeconfigGroup: FlagGroup = { title: 'Kubeconfig flags', flags: commonFlags('status', 'deploy') };
const waitFlags = commonFlags('ingress enable', 'ingress update').filter((row) => !kubeconfigGroup.flags.includes(row));

/** Flags that many commands take are listed once, at the end of the page. */
const groups: readonly FlagGroup[] = [
  { title: 'Backup selection flags', flags: commonFlags('restore', 'volume restore', 'backup verify') },
  { title: 'Cluster selection flags', flags: clusterFlags },
  { title: 'SSH flags', flags: sshFlags },
  { title: 'Wait flags', flags: waitFlags },
  kubeconfigGroup,
  { title: 'Peer flags', flags: commonFlags('add', 'start') },
];

const takes = ({ flags }: Entry, group: FlagGroup): boolean => group.flags.every((row) => flags.includes(row));
const linkTo = ({ title }: FlagGroup): string => `[${title}](#${title.toLowerCase().replaceAll(' ', '-')})`;

/** Whether the command has subcommands, and all of them take the kubeconfig flags. */
function sharesKubeconfigFlags(name: string): boolean {
  const leaves = entries.filter((entry) => entry.name.startsWith(`${name} `) && entry.command.commands.length === 0);
  return leaves.length > 0 && leaves.every((entry) => takes(entry, kubeconfigGroup));
}

function flagsOf(entry: Entry): string[] {
  const topCommand = entry.name.replace(/ .*/, '');
  const isShared = sharesKubeconfigFlags(topCommand);
  const taken = groups.filter((group) => takes(entry, group));
  const ungrouped = entry.flags.filter((row) => !taken.some((group) => group.flags.includes(row)));
  const links = taken.filter((group) => !isShared || group !== kubeconfigGroup).map((group) => `- ${linkTo(group)}`);
  const rows = entry.name === 'compose up' ? withoutDeployFlags(ungrouped) : ungrouped;
  const note = isShared && entry.name === topCommand ? [`Every subcommand takes the ${linkTo(kubeconfigGroup)}.`] : [];
  return [...list([...rows, ...links]), ...note];
}

/** Replaces the flags that `compose up` shares with `deploy` by a link. */
function withoutDeployFlags(rows: readonly string[]): readonly string[] {
  const shared = commonFlags('deploy', 'compose up');
  return [...rows.filter((row) => !shared.includes(row)), '- The other flags of [`shoal deploy`](#shoal-deploy)'];
}

const commandsPage = `${[
  '# Commands',
  'Generated by `npm run reference`. See also [the kubeconfig, exit codes and variables](cli.md).',
  'Where `--output` lists formats, the first is the default.',
  ...entries.flatMap((entry) => {
    const { name, command } = entry;
    const operands = command.registeredArguments.map((each) => {
      const word = `${each.name().toUpperCase()}${each.variadic ? '…' : ''}`;
      return each.required ? ` ${word}` : ` [${word}]`;
    });
    const summary = command
      .description()
      .replace(/^./, (first) => first.toUpperCase())
      .replace(/\.?$/, '.');
    const forms = [name, ...command.aliases().map((alias) => name.replace(/\S+$/, alias))];
    const usage =
      operands.length === 0 && forms.length === 1
        ? []
        : list(forms.map((form) => `    shoal ${form}${operands.join('')}`));
    return [`${name.includes(' ') ? '###' : '##'} shoal ${name}`, summary, ...usage, ...flagsOf(entry)];
  }),
  ...groups.flatMap(({ title, flags }) => [`## ${title}`, ...list(flags)]),
].join('\n\n')}\n`;

const read = (page: string): string => readFileSync(page, 'utf8').replaceAll('\r\n', '\n');
const pages = {
  'docs/guides/scheduling.md': withScoresTable(read('docs/guides/scheduling.md')),
  'docs/reference/commands.md': commandsPage,
  'docs/reference/feature-levels.md': levelsPage(),
  'docs/reference/labels.md': labelsPage(),
  'docs/reference/problems.md': problemsPage(),
  'docs/reference/routes.md': routesPage(),
  'docs/reference/statecharts.md': await statechartsPage(),
  'docs/reference/system-calls.md': systemCallsPage(),
};
for (const [page, text] of Object.entries(pages)) {
  if (!isCheck) writeFileSync(page, text);
  else if (read(page) !== text) {
    console.error(`${page} is out of date; run \`npm run reference\``);
    process.exitCode = 1;
  }
}
