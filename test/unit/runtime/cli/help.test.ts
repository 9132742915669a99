// `shoal --help` is arranged by task.

import { execFileSync, spawnSync } from 'node:child_process';
import { test } from 'uvu';
import * as assert from 'uvu/assert';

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

const rigHelp = (...command) =>
  execFileSync(process.execPath, ['sim/main.ts', ...command, '--help'], { encoding: 'utf8' });

test("`help sim run` shows the simulator's help, and only `npm run sim` has the flags that test Shoal itself", () => {
  const text = shoal('help', 'sim', 'run');
  assert.ok(under(text, 'Options:').includes('--seeds'));
  assert.not.match(text, '--users');
  assert.ok(under(rigHelp('run'), 'Options that test Shoal itself:').includes('--users'));
});

test('`shoal sim` alone prints its help, and only `npm run sim` has the commands that test Shoal itself', () => {
  const text = shoal('sim');
  assert.equal(under(text, 'Commands:').slice(0, 2), ['explore', 'run']);
  assert.not.match(text, 'swarm');
  const rig = under(rigHelp(), 'Commands that test Shoal itself:');
  assert.equal(rig, ['swarm', 'determinism', 'job', 'collect', 'mutants', 'scale']);
  for (const [command, message] of [
    ['swarm', 'there is no command "swarm"'],
    ['run', "missing required argument 'scenario'"],
  ]) {
    const { status, stderr } = spawnSync(process.execPath, ['runtime/cli/shoal.ts', 'sim', command]);
    assert.match(String(stderr), message);
    assert.is(status, 2);
  }
});

test.run();
