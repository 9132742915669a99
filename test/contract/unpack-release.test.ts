// `shoal add` unpacks a release's archive on an overlay root, in a mount namespace of its own.

import { execFileSync, spawnSync } from 'node:child_process';
import { mkdirSync, mkdtempSync, readFileSync, rmSync, symlinkSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { test } from 'uvu';
import * as assert from 'uvu/assert';
import { installScript } from '../../runtime/admin/ssh/software.ts';

/** With its layers on two file systems, an overlay gives a directory a new inode number whenever it has left the cache. */
const overlayRoot = `
  mount -t tmpfs tmpfs layers; mkdir layers/upper layers/work; mount -t tmpfs tmpfs /usr/local/bin
  mount -t overlay overlay -o xino=off,lowerdir=lower,upperdir=layers/upper,workdir=layers/work /opt`;
/** A remount empties the overlay's cache, as a shortage of memory would. */
const evictions = "--checkpoint=1 --checkpoint-action='exec=mount -i -o remount overlay /opt'";

const canMount = spawnSync('unshare', ['--mount', 'true']).status === 0;
if (!canMount) console.log('SKIP unpacking on an overlay takes root');

(canMount ? test : test.skip)('an archive is installed although its directories change their inode numbers', () => {
  const cwd = mkdtempSync(join(tmpdir(), 'shoal-unpack-'));
  try {
    for (const dir of ['layers', 'lower', 'shoal/bin', 'shoal/runtime/cli'])
      mkdirSync(join(cwd, dir), { recursive: true });
    symlinkSync('../runtime/cli/shoal', join(cwd, 'shoal/bin/shoal'));
    writeFileSync(join(cwd, 'shoal/runtime/cli/shoal'), `#!/bin/sh\necho installed\n#${'-'.repeat(50_000)}`, {
      mode: 0o755,
    });
    execFileSync('tar', ['--sort=name', '-czf', 'release.tar.gz', 'shoal'], { cwd });
    const script = `${overlayRoot}\n${installScript('archive', null)}\n/usr/local/bin/shoal`;
    const { stdout, stderr } = spawnSync('unshare', ['--mount', 'sh', '-ec', script], {
      cwd,
      env: { ...process.env, TAR_OPTIONS: evictions },
      input: readFileSync(join(cwd, 'release.tar.gz')),
      encoding: 'utf8',
    });
    assert.equal([stdout, stderr], ['installed\n', '']);
  } finally {
    rmSync(cwd, { recursive: true });
  }
});

test.run();
