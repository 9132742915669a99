// Tests what a node refuses to keep as a restore point's copy.

import { rejects } from 'node:assert/strict';
import { existsSync, mkdirSync, mkdtempDisposableSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { test } from 'uvu';
import * as assert from 'uvu/assert';
import { keepCopy } from '../../../../runtime/storage/tasks/point-copy.ts';

test('a volume that was read in place is never moved', async () => {
  using folder = mkdtempDisposableSync(join(tmpdir(), 'shoal-point-'));
  const directory = join(folder.path, 'pvc');
  mkdirSync(directory);
  const kept = keepCopy({ directory, isLive: true }, join(folder.path, 'point'), new AbortController().signal);
  await rejects(kept, /the volume's own folder/);
  assert.ok(existsSync(directory));
});

test.run();
