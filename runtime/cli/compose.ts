// The commands and flags of `shoal compose`. They are spelled as in Docker Compose.

import { Option } from 'commander';
import type { Command } from 'commander';
import type { ProjectFlags } from '../admin/compose/project.ts';
import { secondsOf } from '../admin/deploy/translate/project.ts';
import type { PullFlags } from './compose/images.ts';
import { between, number, WrongCall } from './terminal/arguments.ts';
import type { CpFlags } from './compose/cp.ts';
import type { DataFlags } from './compose/data.ts';
import type { ImportFlags, ListFlags } from './compose/env.ts';
import type { ExecFlags } from './compose/exec.ts';
import type { HistoryFlags } from './compose/history.ts';
import type { DownFlags } from './compose/lifecycle.ts';
import type { LogsFlags } from './compose/logs.ts';
import type { OutdatedFlags } from './compose/outdated.ts';
import type { PsFlags } from './compose/ps.ts';
import type { RunFlags } from './compose/run.ts';
import type { SchedulesFlags } from './compose/schedules.ts';
import type { StatsFlags } from './compose/stats.ts';
import type { UndeleteFlags } from './compose/undelete.ts';
import { addDeploy, confirmOption } from './deploy.ts';

const examples = `
Examples, in the folder of a compose file:
  shoal compose up                          start the project, or apply your changes
  shoal compose logs -f web                 follow the output of a service
  shoal compose pull && shoal compose up    upgrade to the newest images of its tags
  shoal compose data import                 bring the data that Docker Compose has here`;

const repeated = (text: string, before: readonly string[] = []): string[] => [...before, text];
const index = (): Option =>
  new Option('--index <n>', 'which replica, counted from 1').argParser((text) => between(text, 1, 2 ** 16));

/** In milliseconds since the epoch. */
function moment(text: string): number {
  if (/^([\d.]+(h|m|s|ms))+$/.test(text)) return Date.now() - secondsOf(text, 0) * 1000;
  const ms = /^\d+(\.\d+)?$/.test(text) ? Number(text) * 1000 : /^\d{4}-\d\d-\d\d/.test(text) ? Date.parse(text) : NaN;
  if (Number.isNaN(new Date(ms).getTime()))
    throw new WrongCall('Expected a time such as 2026-01-02T13:23:37Z, or an age such as 42m.');
  return ms;
}

function stateFilter(text: string): string {
  if (!text.startsWith('status=')) throw new WrongCall('Expected status=STATE, such as status=running.');
  return text.slice('status='.length);
}

function psFormat(text: string): string {
  if (!/^(table|json)$|\{\{/.test(text)) throw new WrongCall("Expected table, json or a template such as '{{.Name}}'.");
  return text;
}

export function addCompose(program: Command, clientFlags: (command: Command) => Command): void {
  const compose = program
    .command('compose')
    .addHelpText('after', examples)
    .description("manage a compose project with Docker Compose's commands")
    .option('-f, --file <file>', 'a compose file; repeatable (default: the ones that Docker Compose finds)', repeated)
    .option('-p, --project-name <name>', "the project (default: as in Compose, the folder's name)")
    .option('--project-directory <folder>', "the folder that relative paths start from (default: the first file's)")
    .option('--profile <name>', 'include the services of this profile; repeatable', repeated)
    .option('--env-file <file>', 'read variables from this file instead of .env; repeatable', repeated)
    .hook('preAction', (parent, command) => {
      for (const [name, value] of Object.entries(parent.opts()))
        if (command.getOptionValue(name) === undefined) command.setOptionValue(name, value);
    });
  clientFlags(compose);
  const command = (name: string, description: string, parent = compose): Command =>
    parent.command(name).description(description);
  const ofServices = (name: string, description: string): Command =>
    command(name, description).argument('[services...]', 'default: all');

  addUp(addDeploy(compose));

  ofServices('ps', 'list the containers of services')
    .option('-a, --all', 'also show those that have stopped, and those of `run`')
    .option('-q, --quiet', "print only the pods' names")
    .option('--services', "print only the services' names")
    .option('--status <state>', 'only created, running, restarting, removing or exited ones; repeatable', repeated)
    .option('--filter <status=state>', 'the same as --status', stateFilter)
    .option('--format <format>', "table, json, a Go template, or 'table TEMPLATE'", psFormat, 'table')
    .action(async (names: string[], flags: PsFlags) => (await import('./compose/ps.ts')).ps(names, flags));

  command('history', "list the project's releases, with their times, images, outcomes and restore points")
    .addOption(new Option('-o, --output <format>', 'output format').choices(['text', 'json']).default('text'))
    .action(async (flags: HistoryFlags) => (await import('./compose/history.ts')).history(flags));

  command('schedules', "list the scheduled commands with their last outcome, or show one's runs and last output")
    .argument('[name]', 'a schedule, or one of its runs')
    .addOption(new Option('-o, --output <format>', 'output format').choices(['text', 'json']).default('text'))
    .action(async (name: string | undefined, flags: SchedulesFlags) =>
      (await import('./compose/schedules.ts')).schedules(name, flags),
    );

  command('dismiss', 'stop keeping the data that a rollback has set aside').action(async (flags: ProjectFlags) =>
    (await import('./compose/dismiss.ts')).dismiss(flags),
  );

  ofServices('stats', "show each service's use of CPU and memory, its peak, and a suggested reservation")
    .option('-a, --all', 'also show services that have stopped')
    .option('--format <format>', "table, json, a Go template, or 'table TEMPLATE'", psFormat, 'table')
    .addOption(new Option('--no-stream').hideHelp())
    .addOption(new Option('--no-trunc').hideHelp())
    .action(async (names: string[], flags: StatsFlags) => (await import('./compose/stats.ts')).stats(names, flags));

  ofServices('logs', 'print the output of services, across restarts, updates and failovers')
    .option('-f, --follow', 'go on printing, also after restarts and updates')
    .option('-n, --tail <lines>', 'only the last lines of each replica (default: all)', (text) =>
      text === 'all' ? -1 : number(text),
    )
    .option('--since <time>', 'only lines after this time or age, such as 42m', moment)
    .option('--until <time>', 'only lines before this time or age', moment)
    .option('-t, --timestamps', 'show the time of each line')
    .option('--no-log-prefix', "leave out the services' names")
    .option('--no-color', 'use no colours')
    .addOption(index())
    .action(async (names: string[], flags: LogsFlags) => (await import('./compose/logs.ts')).logs(names, flags));

  withCommandFlags(command('exec', "run a command in a service's container"))
    .argument('<command...>')
    .addOption(index())
    .action(async (service: string, words: string[], flags: ExecFlags) =>
      (await import('./compose/exec.ts')).exec(service, words, flags),
    );

  withCommandFlags(command('run', 'run a command in a new container of a service'))
    .argument('[command...]', "default: the service's own")
    .addOption(new Option('--rm', 'remove the container when it has ended').conflicts('detach'))
    .option('--no-deps', "don't start the services that it depends on")
    .option('--entrypoint <program>', "replace the image's entrypoint")
    .option(
      '-v, --volume <source:target>',
      'mount a volume, or a copy of a folder whose new files come back; repeatable',
      repeated,
    )
    .option('--build', 'build the image first')
    .option('--pull <policy>', 'with `always`, take the newest image of the tag', pullPolicy)
    .option('-y, --yes', 'agree to steps that put data at risk, as for `up`')
    .addOption(confirmOption())
    .addOption(new Option('--quiet-pull').hideHelp())
    .action(async (service: string, words: string[], flags: RunFlags) =>
      (await import('./compose/run.ts')).run(service, words, flags),
    );

  ofServices('pull', 'choose the newest image of each tag for the next `up` or `run`')
    .option('--include-deps', 'also for what the services depend on')
    .option('--ignore-pull-failures', 'exit with 0 even if a registry has no answer')
    .option('-q, --quiet', 'print only failures')
    .option('--ignore-buildable', 'leave out the images that the file can build')
    .action(async (names: string[], flags: PullFlags) => (await import('./compose/images.ts')).pull(names, flags));

  ofServices('outdated', 'list the services whose tag now names another image; exits with 4 if there are any')
    .addOption(new Option('-o, --output <format>', 'output format').choices(['text', 'json']).default('text'))
    .action(async (names: string[], flags: OutdatedFlags) =>
      (await import('./compose/outdated.ts')).outdated(names, flags),
    );

  const ofCompose = (name: string, description: string): Command =>
    command(name, description).argument('[arguments...]', `as for \`docker compose ${name}\``).allowUnknownOption();
  ofCompose('build', 'build images on this computer, for the nodes that can run them').action(
    async (args: string[], flags: PullFlags) => (await import('./compose/images.ts')).build(args, flags),
  );
  ofCompose('config', 'print the file as Shoal reads it').action(async (args: string[], flags: PullFlags) => {
    const { openIfReachable } = await import('./deploy/stored-variables.ts');
    process.exitCode = await (await openIfReachable(flags)).pass(['config', ...args]);
  });

  command('cp', "copy files between this computer and a service's container, whose image needs tar")
    .argument('<source>', 'a path, SERVICE:PATH, or - for a tar stream')
    .argument('<target>', 'the same')
    .option('-a, --archive', "keep the files' owners")
    .option('-L, --follow-link', 'copy what symbolic links point to')
    .addOption(index())
    .action(async (source: string, target: string, flags: CpFlags) =>
      (await import('./compose/cp.ts')).cp(source, target, flags),
    );

  const lifecycle = {
    stop: ofServices('stop', 'stop services until `start` or `up`'),
    start: ofServices('start', 'start services that have stopped, and wait until they are ready'),
    restart: ofServices('restart', 'stop and start services, with their mounted files as they are now').option(
      '--no-deps',
      'leave out the services that depend on them with `restart: true`',
    ),
    down: ofServices('down', 'stop and remove services; their volumes stay')
      .option('-v, --volumes', "also delete the file's volumes, but no folder's and no external one")
      .option('--remove-orphans', 'also remove the services that have left the file')
      .addOption(confirmOption()),
  };
  for (const [name, each] of Object.entries(lifecycle)) {
    if (name !== 'start')
      each
        .option('-t, --timeout <seconds>', 'kill containers sooner than stop_grace_period', number)
        .option('-y, --yes', 'go on even if a service has data only in its container');
    each.action(async (names: string[], flags: DownFlags) =>
      (await import('./compose/lifecycle.ts'))[name as keyof typeof lifecycle](names, flags),
    );
  }

  const data = compose.command('data').description('move the files of volumes into and out of the cluster');
  const verbs = [
    ['import', 'fill volumes from Docker, a folder or an archive', '[source]', 'importData'],
    ['export', 'write volumes to Docker, a folder or an archive', '[target]', 'exportData'],
  ] as const;
  for (const [name, description, argument, run] of verbs)
    command(name, description, data)
      .argument('[volume]', 'its name in the file, a folder such as ./data, or SERVICE:PATH (default: all)')
      .argument(argument, 'a folder, a tar archive, -, or docker:VOLUME (default: where Compose keeps the volume)')
      .option('--live', "copy the source while it is in use, which can damage a database's copy")
      .option('-y, --yes', 'replace files and stop services without asking')
      .action(async (volume: string | undefined, other: string | undefined, flags: DataFlags) =>
        (await import('./compose/data.ts'))[run](volume, other, flags),
      );

  data.commands.find((each) => each.name() === 'import')?.addOption(confirmOption());
  command('undelete', 'bring back the volumes that were deleted in the last seven days', data)
    .option('--at <time>', 'which deletion to undo, if there are several')
    .action(async (flags: UndeleteFlags) => (await import('./compose/undelete.ts')).undelete(flags));

  const env = compose.command('env').description('manage the variables that the cluster stores for the project');
  command('set', 'store variables, which every deployment then uses', env)
    .argument('<name=value...>', 'a name alone takes its value from the standard input')
    .action(async (words: string[], flags: ProjectFlags) => (await import('./compose/env.ts')).set(words, flags));
  command('import', 'store the variables of an env file', env)
    .argument('[file]', '- for the standard input; default: the .env that Compose reads')
    .option('--replace', 'also replace stored values that differ')
    .action(async (file: string | undefined, flags: ImportFlags) =>
      (await import('./compose/env.ts')).importFile(file, flags),
    );
  command('ls', "list the stored variables' names", env)
    .alias('list')
    .option('--values', 'print them with their values, as an env file')
    .action(async (flags: ListFlags) => (await import('./compose/env.ts')).list(flags));
  command('rm', 'remove stored variables', env)
    .alias('remove')
    .argument('<names...>')
    .action(async (names: string[], flags: ProjectFlags) => (await import('./compose/env.ts')).remove(names, flags));

  // Last, so that each command's help begins with its own flags.
  for (const each of [...compose.commands, ...data.commands, ...env.commands])
    if (each !== data && each !== env) clientFlags(each);
}

function pullPolicy(text: string): boolean {
  if (text !== 'always' && text !== 'missing') throw new WrongCall('Expected always or missing.');
  return text === 'always';
}

/** `shoal deploy`, with the flags that Compose spells differently. */
function addUp(up: Command): void {
  up.name('up').description('the same as `shoal deploy`: build, push and run services');
  const pull = up.options.find(({ long }) => long === '--pull');
  if (pull !== undefined) Object.assign(pull, { flags: '--pull [policy]', optional: true }).argParser(pullPolicy);
  up.option('--wait-timeout <seconds>', 'the same as --timeout', number).hook('preAction', () => {
    const seconds = up.getOptionValue('waitTimeout') as number | undefined;
    if (seconds) up.setOptionValue('timeout', seconds * 1000);
  });
  up.addOption(new Option('--remove-orphans', 'the same as --prune').implies({ prune: true }));
  up.addOption(new Option('--build', 'also build the images that were pulled from a registry').preset('always'));
  // What these ask for happens in any case.
  for (const flags of ['-d, --detach', '--wait', '--quiet-pull'])
    if (!up.options.some((option) => option.flags === flags)) up.addOption(new Option(flags).hideHelp());
}

/** What follows the service's name belongs to the command. */
const withCommandFlags = (command: Command): Command =>
  command
    .passThroughOptions()
    .argument('<service>')
    .option('-d, --detach', 'run it in the background')
    .option('-e, --env <name=value>', 'set a variable; repeatable', repeated)
    .option('-u, --user <user>', 'run it as this user')
    .option('-w, --workdir <path>', 'run it in this folder')
    .option('-T, --no-TTY', 'give it no terminal')
    .addOption(new Option('--no-tty').hideHelp())
    .addOption(new Option('-t, --with-tty').hideHelp())
    .addOption(new Option('-i, --interactive').hideHelp());
