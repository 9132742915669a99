// The user and the commit that a release records.

import { execFileSync } from 'node:child_process';
import { mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { test } from 'uvu';
import * as assert from 'uvu/assert';
import { commitIn, shortUserName } from '../../../../../runtime/admin/deploy/releases/origin.ts';
import { deploymentBegun, noReleases } from '../../../../../runtime/admin/deploy/releases/releases.ts';

test('the commit is that of the checkout, whatever its tags, and is marked if files have changed', async () => {
  const dir = mkdtempSync(join(tmpdir(), 'shoal-origin-'));
  const git = (line) =>
    execFileSync('git', `-c user.name=t -c user.email=t@example.com ${line}`.split(' '), {
      cwd: dir,
      encoding: 'utf8',
    }).trim();
  try {
    assert.is(await commitIn(dir), undefined);
    writeFileSync(join(dir, 'compose.yaml'), 'one');
    for (const line of ['init -q', 'add .', 'commit -qm first', 'tag -am first v1']) git(line);
    assert.is(await commitIn(dir), git('rev-parse HEAD'));
    writeFileSync(join(dir, 'compose.yaml'), 'other');
    assert.is(await commitIn(dir), `${git('rev-parse HEAD')}-dirty`);
  } finally {
    rmSync(dir, { recursive: true });
  }
});

test("a release records a grant by the grant's name", () => {
  const origin = { user: shortUserName('system:serviceaccount:shoal-access:shop-ci'), commit: 'abc' };
  const units = [{ name: 'web', workload: { metadata: { name: 'web' } }, network: [] }];
  const [{ user, commit }] = deploymentBegun(noReleases, { units, migrations: [], origin, now: '' }).releases;
  assert.equal([user, commit], ['shop-ci', 'abc']);
});

test.run();
