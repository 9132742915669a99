// A leftover that becomes a volume of its own is renamed. That may be interrupted and repeated.

import { mkdtempSync, readdirSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { test } from 'uvu';
import * as assert from 'uvu/assert';
import { renameCopy } from '../../../../runtime/storage/replicated/copy-file.ts';

/** Returns the folder's files after `old.1.img` was renamed to `new.1.img`. */
async function afterRename(files) {
  const dir = mkdtempSync(join(tmpdir(), 'shoal-rename-'));
  try {
    for (const [name, text] of Object.entries(files)) writeFileSync(join(dir, name), text);
    await renameCopy(join(dir, 'old.1.img'), join(dir, 'new.1.img'));
    return Object.fromEntries(readdirSync(dir).map((name) => [name, readFileSync(join(dir, name), 'utf8')]));
  } finally {
    rmSync(dir, { recursive: true });
  }
}

const old = { 'old.1.img': 'data', 'old.1.state': '4 7' };
const renamed = { 'new.1.img': 'data', 'new.1.state': '4 7' };

test('a copy is renamed with its state, also after an attempt that left half a state', async () => {
  assert.equal(await afterRename(old), renamed);
  assert.equal(await afterRename({ ...old, 'new.1.state': '' }), renamed);
});

test('a copy that exists is never replaced, and a missing one is not made up', async () => {
  const both = { ...old, 'new.1.img': 'newer', 'new.1.state': '5 9' };
  assert.equal(await afterRename(both), both);
  assert.equal(await afterRename({}), {});
});

test.run();
