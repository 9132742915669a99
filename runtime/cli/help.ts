// Arranges `shoal --help` by task, and gives the everyday commands their examples and a short list of flags.

import type { Command, Option } from 'commander';

const commandsByHeading: Readonly<Record<string, readonly string[]>> = {
  'Get started:': ['add', 'ingress', 'deploy', 'status', 'dashboard', 'dev'],
  'Applications and data:': ['compose', 'image', 'volume', 'backup', 'restore', 'notify'],
  'Machines:': ['reboot', 'leave', 'role', 'upgrade', 'chore', 'recover', 'accept-size'],
  'Access:': ['access', 'preview', 'token', 'certs'],
  'Simulate failures:': ['check', 'rehearse', 'sim', 'lab'],
  'On a machine of the cluster:': ['doctor', 'install', 'uninstall', 'start', 'join', 'reset'],
};

const threePaths = `Run a cluster:       shoal dev --hello, or on your servers, shoal add
Crash-test an app:   shoal sim explore --run-images .
Compare schedulers:  shoal lab study.yaml
`;

const waysBack = `
Which command brings data back:
  After a bad deployment     shoal deploy --rollback --data                   if backups were scheduled before it
  After \`compose down -v\`    shoal compose data undelete                      for seven days
  One volume                 shoal volume restore CLAIM --key-file KEY        from a backup
  One project                shoal restore --namespace NAME --key-file KEY    from a backup
  The whole cluster          shoal add MACHINE... --restore REPOSITORY --key-file KEY
                             or, on one empty machine, shoal restore --repository REPOSITORY --key-file KEY`;

interface Everyday {
  /** They come first, and the others follow under a heading of their own. */
  readonly flags?: readonly string[];
  /** The arguments after the command. */
  readonly examples: readonly string[];
  /** Printed after the examples. */
  readonly advice?: string;
}

const peerFlags = ['--dir', '--name', '--node-ip', '--node-labels', '--runtime', '--virtual-ip', '--config'];
const joinFlags = ['--token', '--token-file', ...peerFlags];

const everyday: Readonly<Record<string, Everyday>> = {
  'access grant': {
    flags: ['--role', '--namespace', '--ttl', '--out'],
    examples: ['colleague --role edit --namespace shop --out colleague.kubeconfig'],
  },
  'backup schedule': {
    flags: ['--repository', '--key-file', '--at', '--keep', '--now', '--off'],
    examples: ['--repository s3:s3.example.com/backups --key-file backup.key', '--now'],
  },
  'ingress enable': {
    flags: ['--acme', '--dns', '--zone'],
    examples: ['--acme you@example.com', '--acme you@example.com --dns cloudflare --zone example.com'],
  },
  install: { flags: joinFlags, examples: ['', 'MEMBER --token TOKEN'] },
  join: { flags: joinFlags, examples: ['MEMBER --token TOKEN'] },
  notify: { examples: ['https://chat.example.com/hooks/SECRET', '--test'] },
  restore: {
    flags: ['--key-file', '--repository', '--backup', '--namespace', '--as', '--yes'],
    examples: ['--key-file backup.key --namespace shop', '--key-file backup.key --namespace shop --as shop-old'],
    advice: waysBack,
  },
  start: { flags: peerFlags, examples: ['--dir /var/lib/shoal'] },
};

/** Call it once all commands have been added. */
export function arrangeHelp(program: Command): void {
  const order = Object.values(commandsByHeading).flat();
  const rank = (command: Command): number =>
    order.includes(command.name()) ? order.indexOf(command.name()) : order.length;
  // Commander lists commands, flags and their headings in the order of these arrays.
  (program.commands as Command[]).sort((a, b) => rank(a) - rank(b));
  for (const command of program.commands)
    command.helpGroup(
      Object.entries(commandsByHeading).find(([, names]) => names.includes(command.name()))?.[0] ?? 'Other:',
    );
  program.commandsGroup('Other:').helpCommand(true);
  program.addHelpText('before', threePaths);
  program.addHelpText(
    'after',
    examplesText(['add you@a you@b you@c --virtual-ip ADDRESS', 'ingress enable --acme you@example.com', 'deploy']),
  );

  for (const [path, { flags, examples, advice }] of Object.entries(everyday)) {
    const command = path.split(' ').reduce<Command | undefined>(subcommand, program);
    if (command === undefined) throw new Error(`there is no command "${path}"`);
    command.addHelpText('after', examplesText(examples.map((rest) => `${path} ${rest}`.trim())));
    if (advice !== undefined) command.addHelpText('after', advice);
    if (flags === undefined) continue;
    const others = command.options.filter(({ long = '' }) => !flags.includes(long));
    for (const option of others) option.helpGroup('Other options:');
    (command.options as Option[]).sort((a, b) => Number(others.includes(a)) - Number(others.includes(b)));
  }
}

/** Words that other tools use for what Shoal calls something else. */
const synonyms: ReadonlyMap<string, string> = new Map([
  ['init', 'shoal add, or shoal dev for a cluster on this computer'],
  ['rollback', 'shoal deploy --rollback'],
]);

/** Completes the error for an unknown command that has another name, or is one of `shoal compose`, such as `logs`. */
export function withCommandHint(program: Command, error: string): string {
  const name = /^error: unknown command '(\w+)'/.exec(error)?.[1];
  if (name === undefined || name !== program.args[0]) return error;
  const meant = subcommand(subcommand(program, 'compose'), name) ? `shoal compose ${name}` : synonyms.get(name);
  return meant === undefined ? error : `error: unknown command '${name}' (Did you mean ${meant}?)`;
}

/** Turns `shoal help sim …` into `shoal sim … --help`, because only the simulator knows its commands. */
export function withForwardedHelp(argv: readonly string[]): readonly string[] {
  const [first, second = ''] = argv.slice(2);
  return first === 'help' && ['sim', 'lab'].includes(second) ? [...argv.toSpliced(2, 1), '--help'] : argv;
}

const subcommand = (parent: Command | undefined, name: string): Command | undefined =>
  parent?.commands.find((each) => each.name() === name);

export const examplesText = (commands: readonly string[]): string =>
  `\nExamples:\n${commands.map((command) => `  shoal ${command}`).join('\n')}`;
