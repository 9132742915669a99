// Files that are saved in the background.

import { existsSync, mkdirSync, mkdtempSync, readdirSync, readFileSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { test } from 'uvu';
import * as assert from 'uvu/assert';
import { replacingInBackground } from '../../../../runtime/host/replace-file.ts';

test('the caller never waits for the disk, the latest text wins, and a failed write is made up for', async () => {
  const dir = mkdtempSync(join(tmpdir(), 'shoal-replace-')),
    path = join(dir, 'later', 'file');
  const save = replacingInBackground(path);
  try {
    await save('fails, because the folder is missing');
    mkdirSync(join(dir, 'later'));
    void save('first');
    assert.not(existsSync(path));
    await Promise.resolve();
    void save('second');
    await save('third');
    assert.is(readFileSync(path, 'utf8'), 'third');
    assert.equal(readdirSync(join(dir, 'later')), ['file']);
  } finally {
    rmSync(dir, { recursive: true });
  }
});

test.run();
