// What a command says about a repository's folder that it can't use.

import { mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { test } from 'uvu';
import * as assert from 'uvu/assert';
import { findRepository } from '../../../../runtime/storage/tasks/restic.ts';

test("a repository that belongs to somebody else isn't called missing", async () => {
  const location = mkdtempSync(join(tmpdir(), 'shoal-repository-'));
  const complaint = () => findRepository({ location, id: 'f00', password: '', environment: {} }).catch(String);
  const user = process.geteuid();
  try {
    assert.match(await complaint(), "can't find the repository");
    writeFileSync(join(location, 'config'), '', { mode: 0 });
    if (user === 0) process.seteuid(65534);
    assert.match(await complaint(), 'no permission to read the repository');
  } finally {
    process.seteuid(user);
    rmSync(location, { recursive: true });
  }
});

test.run();
