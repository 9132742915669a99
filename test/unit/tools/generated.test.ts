// Generated data and the embedded programs match their sources. Checksums show that anywhere. Where this machine has
// the very compilers that made them, they are also made again and compared.

import { execFileSync } from 'node:child_process';
import { cpSync, mkdtempSync, readFileSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { test } from 'uvu';
import * as assert from 'uvu/assert';
import { checksumsOf, generators, installedCompilers, readRecord } from '../../../tools/generated/checksums.ts';
import { clientPaths } from '../../../tools/kinds/client.ts';
import { tableSources } from '../../../tools/kinds/packages.ts';

const record = readRecord();
const read = (file) => readFileSync(file, 'utf8');

function inScratch(work) {
  const dir = mkdtempSync(join(tmpdir(), 'shoal-generated-'));
  try {
    work(dir);
  } finally {
    rmSync(dir, { recursive: true });
  }
}

function testIf(condition, reason) {
  if (condition) return test;
  console.log(`SKIP ${reason}`);
  return test.skip;
}

for (const name of Object.keys(generators)) {
  test(`neither the sources nor the output of \`npm run ${name}\` changed since it last ran`, () => {
    const now = checksumsOf(name);
    const then = record[name].sha256;
    const changed = Object.keys({ ...then, ...now }).filter((file) => now[file] !== then[file]);
    assert.equal(changed, [], `${changed.join(', ')} changed; run \`npm run ${name}\``);
  });
}

const withCompilers = testIf(
  installedCompilers() === record.programs.compilers,
  'the embedded programs were built by other compilers, so only their checksums are compared',
);
withCompilers('the embedded programs are what their C sources compile to', () =>
  inScratch((dir) => {
    for (const file of Object.keys(record.programs.sha256)) {
      if (!file.endsWith('.ts')) cpSync(file, join(dir, file));
    }
    execFileSync('sh', [join(dir, 'runtime/engines/images/build.sh')]);
    for (const file of [
      'runtime/engines/images/tiny.ts',
      'runtime/engines/images/mover.ts',
      'runtime/engines/shared/exchange.ts',
      'runtime/storage/replicated/syncer.ts',
    ]) {
      assert.ok(read(join(dir, file)) === read(file), `${file} differs from its source; run \`npm run programs\``);
    }
  }),
);

test("the kinds' plurals, scopes and subresources are those of the installed Kubernetes client", () => {
  for (const source of tableSources) {
    const served = clientPaths(source);
    for (const [name, { kind }] of Object.entries(
      JSON.parse(read(`cluster/api/kinds/${source.name}.json`)).definitions,
    )) {
      if (kind !== undefined) assert.is(kind, served.get(name) ?? '', `${source.name}/${name}; run \`npm run kinds\``);
    }
  }
});

test.run();
