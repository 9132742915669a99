// What a restore says of a backup's gap, with the real restic.

import { execFileSync, spawnSync } from 'node:child_process';
import { mkdtempSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { test } from 'uvu';
import * as assert from 'uvu/assert';
import { availableContents } from '../../runtime/admin/backup/contents.ts';
import { gapLines } from '../../runtime/admin/backup/gaps.ts';
import { withPoint } from '../../runtime/admin/backup/point-choice.ts';

const hasRestic = process.platform === 'linux' && spawnSync('restic', ['version']).status === 0;
if (!hasRestic) console.log('SKIP the gaps of older backups: they need Linux and restic');

(hasRestic ? test : test.skip)('a backup that recorded no gap gets an estimate from its uploads', async () => {
  const location = mkdtempSync(join(tmpdir(), 'shoal-gaps-'));
  const env = { ...process.env, RESTIC_PASSWORD: 'secret', RESTIC_REPOSITORY: location };
  const restic = (...args) => execFileSync('restic', ['--no-cache', '--json', ...args], { env, input: 'data' });
  function saved(name, time) {
    const [, id] = /"snapshot_id":"(\w+)"/.exec(restic('backup', '--stdin', '--time', time));
    return { namespace: 'shop', name, snapshot: { id } };
  }
  try {
    restic('init');
    const claims = [saved('rows', '2027-01-01 10:00:00'), saved('photos', '2027-01-01 10:03:20')];
    const repository = { location, password: 'secret', environment: {}, id: null };
    const { available } = await availableContents({ location, repositoryId: 'f00', claims }, repository);
    assert.equal(gapLines(available.gaps), ['The volumes of shop were taken about 3m20s apart, so they may disagree.']);
    assert.equal(gapLines(available.gaps, 'blog'), []);
  } finally {
    rmSync(location, { recursive: true });
  }
});

test("a point's data brings its own gap, unless the backup has to add a volume", () => {
  const claims = ['rows', 'photos'].map((name) => ({ namespace: 'shop', name, snapshot: { id: name } }));
  const contents = { claims, gaps: [{ namespace: 'shop', gapMs: 9_000 }] };
  const opened = { title: 'Backup', backup: { createdAt: new Date(0) }, contents, lost: [] };
  function linesWith(names) {
    const point = { takenAtMs: 40_000, gapMs: 0, claims: names, parts: names.map((claim) => ({ claim })) };
    return gapLines(withPoint(opened, 'shop', point).contents.gaps);
  }
  assert.equal(linesWith(['rows', 'photos']), []);
  assert.match(linesWith(['rows'])[0], 'about 40s apart');
});

test.run();
