// `shoal --help` is arranged by task.

import { execFileSync } from 'node:child_process';
import { test } from 'uvu';
import * as assert from 'uvu/assert';
import { readHelpRequest } from '../../../../sim/cli/help.ts';

const shoal = (...args) => execFileSync(process.execPath, ['runtime/cli/shoal.ts', ...args], { encoding: 'utf8' });
const help = (...command) => shoal(...command, '--help');
const under = (text, heading) =>
  text
    .split('\n\n')
    .find((part) => part.startsWith(heading))
    .match(/(?<=^ {2}(-\w, )?)(--)?\w[\w-]+/gm);

test("the README's commands come first, and runtime/cli/help.ts gives every command a heading", () => {
  const text = help();
  assert.match(text, /display help for command\n\nGet started:/);
  assert.equal(under(text, 'Get started:').slice(0, 3), ['add', 'ingress', 'deploy']);
  assert.equal(under(text, 'Other:'), ['version', 'completion', 'help']);
});

test('an everyday command shows its everyday flags first, and an example', () => {
  const text = help('ingress', 'enable');
  assert.equal(under(text, 'Options:'), ['--acme', '--dns', '--zone', '--help']);
  assert.match(text, /\nOptions:.*\nOther options:.*--lego-image.*\nExamples:\n {2}shoal ingress enable --acme/s);
});

test('the help of `restore` names all five ways of bringing data back', () => {
  const [, advice] = help('restore').split('Which command brings data back:');
  for (const way of ['deploy --rollback --data', 'compose data undelete', 'volume restore', 'restore --namespace'])
    assert.match(advice, `shoal ${way}`);
  assert.match(advice, /shoal add .* --restore/);
});

test("`help sim run` shows the simulator's help, and only --help-all the flags that test Shoal itself", () => {
  const text = shoal('help', 'sim', 'run');
  assert.ok(under(text, 'Options:').includes('--seeds'));
  assert.not.match(text, '--users');
  assert.match(text, '--help-all');
  const all = shoal('sim', 'run', '--help-all');
  assert.ok(under(all, 'Options that test Shoal itself:').includes('--users'));
  assert.not.match(all, 'blunderer');
});

test("the simulator's help begins with `explore`, and only --help-all lists the commands that test Shoal itself", () => {
  const text = help('sim');
  assert.equal(under(text, 'Commands:').slice(0, 2), ['explore', 'run']);
  assert.not.match(text, 'swarm');
  const rig = under(shoal('sim', '--help-all'), 'Commands that test Shoal itself:');
  assert.equal(rig, ['swarm', 'determinism', 'job', 'collect', 'mutants', 'scale']);
});

test("--help-all after `--` is left to the user's program", () => {
  const argv = ['operator', 'scenario.yaml', '--', './operator', '--help-all'];
  assert.equal(readHelpRequest(argv), { argv, showsAll: false });
});

test.run();
