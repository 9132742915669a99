// How a compose file spells the sources of its mounts.

import { mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { test } from 'uvu';
import * as assert from 'uvu/assert';
import { findCompose, openCompose } from '../../../../../runtime/admin/deploy/compose/compose.ts';

const withCompose = (await findCompose().catch(() => null)) === null ? test.skip : test;

withCompose('mounts keep their spelling, also for a file with an env_file in another folder', async () => {
  const folder = mkdtempSync(join(tmpdir(), 'shoal-mounts-'));
  try {
    const file = join(folder, 'compose.yaml');
    const volumes = ['/srv/a:/a', '~/b:/b', '../c:/c'];
    writeFileSync(file, JSON.stringify({ services: { app: { image: 'app', env_file: 'app.env', volumes } } }));
    writeFileSync(join(folder, 'app.env'), 'A=1');
    const mounts = await (await openCompose({ file: [file], projectName: 'shop' })).spelledMounts();
    assert.equal(
      mounts.map(({ source }) => source),
      ['/srv/a', '~/b', '../c'],
    );
  } finally {
    rmSync(folder, { recursive: true });
  }
});

test.run();
