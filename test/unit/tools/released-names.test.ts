// Every command, flag, choice and script of the last release is still accepted. After a release, renew the list with
// `npx node tools/names/main.ts > test/data/released-names.txt`.

import { execFileSync } from 'node:child_process';
import { readFileSync } from 'node:fs';
import { test } from 'uvu';
import * as assert from 'uvu/assert';

const namesIn = (text) =>
  text
    .trim()
    .split(/\r?\n/)
    .flatMap((line) => {
      const [command, ...words] = line.split(/:(?: |$)/);
      return [command, ...words.flatMap((list) => list.match(/\S+/g) ?? []).map((word) => `${command} ${word}`)];
    });

test('every command, flag, choice and script of the last release still exists', () => {
  const released = namesIn(readFileSync('test/data/released-names.txt', 'utf8'));
  for (const name of ['sim check --seeds=', 'shoal access grant -o=', 'shoal role witness', 'npm run fuzz:api'])
    assert.ok(released.includes(name), `the list lacks ${name}`);
  const current = new Set(namesIn(execFileSync(process.execPath, ['tools/names/main.ts'], { encoding: 'utf8' })));
  assert.equal(
    released.filter((name) => !current.has(name)),
    [],
  );
});

test.run();
