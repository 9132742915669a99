// The configuration file and the help agree on which of a peer's flags can be repeated.

import { execFileSync } from 'node:child_process';
import { test } from 'uvu';
import * as assert from 'uvu/assert';

/** The parsers can be loaded only once in a process. */
const script = `
  const { loadParsers } = await import('./tools/reference/parsers.ts');
  const { takesList } = await import('./runtime/cli/host/config-file.ts');
  const { commands } = (await loadParsers()).shoal;
  const options = commands.filter(({ options }) => options.some(({ long }) => long === '--config')).flatMap((each) => each.options);
  const repeatable = options.filter(({ description }) => description.includes('repeatable'));
  console.log(JSON.stringify(Object.fromEntries(repeatable.map((option) => [option.long, takesList(option)]))));`;

test('the file takes a list for each flag that the help calls repeatable', () => {
  const output = execFileSync(process.execPath, ['--input-type=module', '-e', script], { encoding: 'utf8' });
  const takesList = JSON.parse(output);
  assert.is(takesList['--tls-san'], true);
  assert.equal(
    Object.keys(takesList).filter((flag) => !takesList[flag]),
    [],
  );
});

test.run();
