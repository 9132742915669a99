// Which variables the values of an env file use, before Compose fills them in.

import { mkdtempSync, rmSync, symlinkSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { test } from 'uvu';
import * as assert from 'uvu/assert';
import { readEnvTemplates } from '../../../../../runtime/admin/deploy/compose/env-files.ts';
import { namesIn } from '../../../../../runtime/admin/deploy/translate/interpolation.ts';

const folder = mkdtempSync(join(tmpdir(), 'shoal-env-'));
test.after(() => rmSync(folder, { recursive: true }));

async function variablesIn(...texts) {
  const paths = texts.map((_, index) => join(folder, `${index}.env`));
  paths.forEach((path, index) => writeFileSync(path, texts[index]));
  const templates = Object.entries(await readEnvTemplates(paths));
  return Object.fromEntries(templates.map(([name, text]) => [name, namesIn(text).join()]));
}

test('a quoted value spans lines, and a line in it is no assignment', async () => {
  assert.equal(await variablesIn('A=$ONE\nB="say \\"hi\\"\n${TWO}\nA=x"\nC=$THREE'), {
    A: 'ONE',
    B: 'TWO',
    C: 'THREE',
  });
  assert.equal(await variablesIn("A='it\\'s\nB=$ONE\n'\nC=$TWO"), { A: '', C: 'TWO' });
});

test('a comment and an escaped dollar use no variable', async () => {
  const text = '# A=$ONE\nB="x" # $TWO\nC=x#$THREE # $FOUR\nexport D: "\\$FIVE \\\\$SIX"';
  assert.equal(await variablesIn(text), { B: '', C: 'THREE', D: 'SIX' });
});

test('each file may have a byte order mark and CRLF, and a later one wins', async () => {
  const found = await variablesIn('\uFEFFA=$ONE\r\nB="x\r\n$TWO"\r\nC=$OLD\r\n', '\uFEFFC=$THREE\r\n');
  assert.equal(found, { A: 'ONE', B: 'TWO', C: 'THREE' });
});

test('a missing file is empty, and one that is unreadable is an error', async () => {
  assert.equal(await readEnvTemplates([join(folder, 'missing.env')]), {});
  const loop = join(folder, 'loop.env');
  symlinkSync(loop, loop);
  assert.match(await readEnvTemplates([loop]).catch(String), /can't read the env file .*loop.env \(ELOOP\)/);
});

test.run();
