// Makes the commands agree with each other on how they choose a cluster and an output format. It runs once all commands
// have been added, so a new command gets the same behaviour.

import { Option } from 'commander';
import type { Command } from 'commander';
import { acceptFormatSynonyms } from '../../sdk/output-option.ts';

/** These don't change the cluster. Every other command that talks to one names it on standard error. */
const readers = /(^| )(status|list|ls|domains|dashboard|rehearse|ps|stats|logs|history|outdated|config)$/;
/** These leave the data as it is, but stop services or start pods for a while. */
const savers = /(^| )(export|save)$/;
/** Their standard error belongs to the user's program. */
const passThrough = ['compose exec', 'compose run'];
/** Without arguments or flags of their own, these only show the current settings. */
const settings = ['backup schedule', 'notify'];
const targetFlags = ['kubeconfig', 'dir', 'context', 'cluster'];

export function addCommonFlags(parent: Command, parentPath = ''): void {
  for (const command of parent.commands) {
    const path = `${parentPath} ${command.name()}`.trim();
    acceptFormatSynonyms(command);
    if (hasFlag(command, '--format') && !hasFlag(command, '--output')) addOutputAsFormat(command);
    // `add` and `reboot` have a --cluster of their own, and name their target themselves.
    if (hasFlag(command, '--context') && !hasFlag(command, '--cluster')) addTarget(command, path);
    addCommonFlags(command, path);
  }
}

const hasFlag = (command: Command, flag: string): boolean => command.options.some(({ long }) => long === flag);

function addTarget(command: Command, path: string): void {
  command.addOption(new Option('--cluster <name>', "the cluster's name in your kubeconfig").conflicts('context'));
  command.hook('preAction', () => {
    if (!changesCluster(command, path)) command.setOptionValue('onlyReads', true);
    else if (!savers.test(path) && !passThrough.includes(path)) command.setOptionValue('namesTarget', true);
  });
}

function changesCluster(command: Command, path: string): boolean {
  if (readers.test(path)) return false;
  const given = Object.keys(command.opts()).filter((name) => command.getOptionValueSource(name) === 'cli');
  if (given.includes('dryRun')) return false;
  return !settings.includes(path) || command.args.length > 0 || given.some((name) => !targetFlags.includes(name));
}

/** Docker Compose calls it --format. */
function addOutputAsFormat(command: Command): void {
  command.addOption(new Option('-o, --output <format>', 'the same as --format').choices(['table', 'json']));
  acceptFormatSynonyms(command);
  command.hook('preAction', () => {
    const { output } = command.opts();
    if (output !== undefined) command.setOptionValue('format', output);
  });
}
