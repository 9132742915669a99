// The kubectl report: what kubectl says of each command, drawn from one run.
//
// What always holds: whoever runs the same commands again gets the same page, but for its date and versions.

import { readFileSync } from 'node:fs';
import type { Command } from './commands.ts';
import type { Ran, RanPart } from './session.ts';

export interface Origin { readonly kubectl: string; readonly server: string; readonly date: string }

const linesMax = 16, rowsMax = 6, columnsMax = 200;
const shownFiles = ['before.yaml', 'cm.yaml', 'dep.yaml', 'pages.yaml'];

export function commandPage(parts: readonly RanPart[], { kubectl, server, date }: Origin): string {
  const all = parts.flatMap(({ ran }) => ran), count = (keep: (ran: Ran) => boolean): number =>
    all.filter(keep).length;
  const failing = all.filter(({ command }) => command.fails !== undefined);
  const notYet = all.filter(({ command }) => command.notYet !== undefined);
  const wrong = all.filter((ran) => ran.wrong !== '');
  const wrongs = wrong.length === 0 ? '' : `; **${wrong.length} wrong**`;
  return [
    '# kubectl', '',
    'What kubectl says when it talks to Shoal, command by command: three peers, asked through one that does',
    'not lead. `npm run conformance -- --commands` draws this page; `test/e2e/commands.test.ts` runs the',
    'same commands and compares exit statuses and outputs. They follow a recording of what kubectl 1.32 asks',
    'of an API server, so that every kind of request that it makes is among them.', '',
    `- kubectl ${kubectl}, server ${server}, ${date}`,
    `- **${all.length} commands**: ${count(({ code }) => code === 0)} with exit status 0, `
      + `${failing.length} that are to fail, as with any cluster, and do${wrongs}`,
    ...notYet.map(({ command }) => `- Not as it will be: \`${command.line}\`: ${String(command.notYet)}`),
    '- Containers are processes of the machine here: images are names. `shoal.dev/host` runs the machine’s',
    '  own programs, with any tag, and `shoal.dev/hello:1` serves a page. `run -t` needs Docker.',
    '- Ids, addresses, ages, times and what the machine uses are shown as the same in every run; long',
    '  outputs are cut. Rows of events are sorted, each once.', '',
    '| to fail, because | commands |', '|---|---|', ...reasons(failing.map(({ command }) => command)), '',
    ...parts.flatMap(section), '## The files', '', ...shownFiles.flatMap(file),
    '`dep2.yaml` is `dep.yaml` with `shoal.dev/host:2`.', '',
  ].join('\n');
}

function reasons(commands: readonly Command[]): string[] {
  const by = Map.groupBy(commands, ({ fails = '' }) => fails);
  return [...by].map(([why, of]) =>
    `| ${why} | ${of.map(({ line }) => `\`${line.replaceAll('|', '\\|')}\``).join('<br>')} |`);
}

function section({ part, ran }: RanPart): string[] {
  const before = part.before.map((line) => `\`${line}\``).join(', then ');
  return [`## ${part.title}`, '', ...before === '' ? [] : [`Before: ${before}.`, ''], ...ran.flatMap(shown)];
}

function shown({ command, code, output, wrong }: Ran): string[] {
  const lines = output === '' ? [] : output.split('\n');
  const few = command.sorted === true && lines[0]?.startsWith('LAST SEEN') === true ? rowsMax : linesMax;
  const most = command.whole === true || lines.length <= few + 2 ? lines.length : few;
  const left = command.sorted === true ? 'more lines' : `${lines.length - most} more lines`;
  const cut = lines.slice(0, most).map((line) =>
    line.length > columnsMax ? `${line.slice(0, columnsMax)}…` : line.trimEnd());
  return [
    '```console', `$ ${command.line}`, ...cut,
    ...most < lines.length ? [`… ${left}`] : [], '```', '',
    ...code === 0 && command.notYet === undefined ? [] : [
      `Exit status ${code}${command.fails === undefined ? '' : `: ${command.fails}`}`
        + `${command.notYet === undefined ? '' : `. Not yet: ${command.notYet}`}.`, ''],
    ...wrong === '' ? [] : [`**Wrong**: ${wrong}`, ''],
  ];
}

function file(name: string): string[] {
  const text = readFileSync(new URL(`../data/kubectl/${name}`, import.meta.url), 'utf8').trimEnd();
  return [`\`${name}\``, '', '```yaml', text, '```', ''];
}
