// A trial's opening comment says what it needs.

import { spawnSync } from 'node:child_process';
import { test } from 'uvu';
import * as assert from 'uvu/assert';
import { isAvailable, needsOf } from '../../trials/runner/needs.ts';

test('only the sentence about its needs counts', () => {
  const needs = needsOf('Kills restic. Needs root, Docker and Traefik. Uses no QEMU.');
  assert.equal(needs, ['root', 'dockerd', 'traefik', 'strip']);
  assert.equal(needsOf('Needs no root.'), []);
  assert.ok(needsOf('It needs root, and what `.ci/run --install` installs.').includes('pgbouncer'));
});

test('a program is looked up on the PATH', () => {
  assert.equal(['sh', 'shoal-no-such-program'].map(isAvailable), [true, false]);
});

test('only the chosen parts of a trial need their programs', () => {
  const script = `
    import { runParts } from './test/trials/runner/parts.ts';
    await runParts({ plain: { run: async () => {} }, volume: { needs: 'QEMU', run: async () => {} } });`;
  // Without a PATH, no program is found.
  const statusOf = (...parts) =>
    spawnSync(process.execPath, ['--input-type=module', '-e', script, 'script', ...parts], { env: { PATH: '/none' } })
      .status;
  assert.equal([statusOf('plain'), statusOf('volume'), statusOf()], [0, 77, 77]);
});

test.run();
