// Every command, flag, choice, script and trial of every release is still accepted. After a release, renew the list
// with `npx node tools/names/main.ts > test/data/released-names.txt`, and add its new trials to released-trials.txt.

import { execFileSync, spawnSync } from 'node:child_process';
import { existsSync, readFileSync } from 'node:fs';
import { test } from 'uvu';
import * as assert from 'uvu/assert';
import { programOf } from '../../scripts/programs.ts';
import { formerTrials, mergedTrials } from '../../trials/runner/former.ts';

const namesIn = (text) =>
  text
    .trim()
    .split(/\r?\n/)
    .flatMap((line) => {
      const [command, ...words] = line.split(/:(?: |$)/);
      return [command, ...words.flatMap((list) => list.match(/\S+/g) ?? []).map((word) => `${command} ${word}`)];
    });

test('every command, flag, choice and script that was released still exists', () => {
  const released = namesIn(readFileSync('test/data/released-names.txt', 'utf8'));
  for (const name of ['sim check --seeds=', 'shoal access grant -o=', 'shoal role witness', 'npm run fuzz:api'])
    assert.ok(released.includes(name), `the list lacks ${name}`);
  const current = new Set(namesIn(execFileSync(process.execPath, ['tools/names/main.ts'], { encoding: 'utf8' })));
  assert.equal(
    released.filter((name) => !current.has(name)),
    [],
  );
});

test('every trial that was released still starts under its name', () => {
  const released = readFileSync('test/data/released-trials.txt', 'utf8').trim().split(/\s+/);
  assert.ok(released.includes('restore'));
  const aliases = Object.keys({ ...formerTrials, ...mergedTrials });
  assert.equal(
    released.filter((name) => !aliases.includes(name) && !existsSync(`test/trials/${name}.ts`)),
    [],
  );
});

test('the older names of searches and comparisons lead to their programs', () => {
  const { scripts } = JSON.parse(readFileSync('package.json', 'utf8'));
  const aliases = Object.values(scripts).flatMap((line) => /scripts\/main\.ts (\w+ \w+)$/.exec(line)?.[1] ?? []);
  assert.is(aliases.length, 10);
  for (const [script, name] of aliases.map((alias) => alias.split(' ')))
    assert.ok(existsSync(programOf(script, [name]).at(-1)), name);
  assert.equal(programOf('differential', ['a.yaml', 'b.yaml']), ['test/differential/main.ts', 'a.yaml', 'b.yaml']);
});

test("a script ends with its program's exit code, and lists the names if it gets none", () => {
  const run = (...args) => spawnSync(process.execPath, ['test/scripts/main.ts', ...args], { encoding: 'utf8' });
  const comparison = run('differential', 'api');
  assert.match(comparison.stderr, /^usage: npm run differential -- api SHOAL_KUBECONFIG/m);
  assert.is(comparison.status, 2);
  assert.match(run('search').stderr, 'week|dense|extremes|api|mover');
});

test.run();
