// `shoal completion SHELL`. The scripts ask the hidden command `shoal __complete`, so they never go out of date.
// If it prints nothing, the shell completes file names.

import { spawnSync } from 'node:child_process';
import { Argument } from 'commander';
import type { Command } from 'commander';

const scripts: Readonly<Record<string, string>> = {
  bash: `_shoal() {
  COMPREPLY=($("$1" __complete -- "\${COMP_WORDS[@]:1:COMP_CWORD}" 2>/dev/null))
}
complete -o default -F _shoal shoal`,
  zsh: `#compdef shoal
_shoal() {
  local -a found=($("$words[1]" __complete -- "\${(@)words[2,CURRENT]}" 2>/dev/null))
  if (( $#found )); then compadd -a found; else _files; fi
}
if [[ $funcstack[1] == _shoal ]]; then _shoal; else compdef _shoal shoal; fi`,
  fish: `function __shoal_complete
  set -l current (commandline -ct)
  shoal __complete -- (commandline -opc)[2..] "$current" 2>/dev/null | string match -r '.+'
  or __fish_complete_path "$current"
end
complete -c shoal -f -a '(__shoal_complete)'`,
};

export function addCompletion(program: Command): void {
  program
    .command('completion')
    .description('print a completion script; load it with: source <(shoal completion bash)')
    .addArgument(new Argument('<shell>').choices(Object.keys(scripts)))
    .action((shell: string) => console.log(scripts[shell]));
  program
    .command('__complete', { hidden: true })
    .argument('[words...]')
    .action((words: string[]) => console.log(completions(program, words).join('\n')));
}

/** `words` follow the program's name. The last one is being typed. */
function completions(program: Command, words: readonly string[]): readonly string[] {
  const typed = words.at(-1) ?? '',
    before = words.slice(0, -1);
  let command = program;
  for (const word of before) command = command.commands.find((child) => child.name() === word) ?? command;
  const help = command.createHelp(),
    options = help.visibleOptions(command);
  const awaitingValue = options.find(
    ({ long, short, required }) => required && [long, short].includes(before.at(-1) ?? ''),
  );
  if (awaitingValue !== undefined) return (awaitingValue.argChoices ?? []).filter((choice) => choice.startsWith(typed));
  // A command without even --help passes its arguments to another program.
  const candidates =
    options.length === 0
      ? wordsInHelp(before)
      : [
          ...options.flatMap(({ long }) => long ?? []),
          ...help.visibleCommands(command).map((child) => child.name()),
          ...command.registeredArguments.flatMap(({ argChoices = [] }) => argChoices),
        ];
  return candidates.filter((word) => word.startsWith(typed) && word.startsWith('-') === typed.startsWith('-'));
}

/** The flags and subcommands that the help of a command lists. */
function wordsInHelp(before: readonly string[]): readonly string[] {
  const flagAt = before.findIndex((word) => word.startsWith('-'));
  const names = flagAt < 0 ? before : before.slice(0, flagAt);
  const { stdout } = spawnSync(process.execPath, [process.argv[1] ?? '', ...names, '--help'], { encoding: 'utf8' });
  const commands = flagAt < 0 ? (stdout.match(/^Commands.*:\n(.+\n)*/gm)?.join('') ?? '') : '';
  return [
    ...(stdout.match(/(?<=^ {2}(-\w, )?)--[\w-]+/gm) ?? []),
    ...(commands.match(/(?<=^ {2})[a-z][\w-]*/gm) ?? []),
  ];
}
