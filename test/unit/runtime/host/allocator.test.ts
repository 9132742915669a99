// The settings of the allocator reach a peer however it is started, and none of its programs.

import { readFileSync } from 'node:fs';
import { test } from 'uvu';
import * as assert from 'uvu/assert';
import { unitText } from '../../../../runtime/admin/service/service-unit.ts';
import { allocatorSettings, peerEnvironment, withholdAllocatorSettings } from '../../../../runtime/host/allocator.ts';

test('the command and the service start a peer with the same allocator settings', () => {
  assert.match(readFileSync('runtime/cli/shoal', 'utf8'), `"\${GLIBC_TUNABLES-${allocatorSettings}}"`);
  assert.match(unitText({ command: ['/s'], dir: '/d', shutdownGraceMs: 0 }), `=GLIBC_TUNABLES=${allocatorSettings}\n`);
});

test("a peer's programs inherit the user's allocator settings, but not Shoal's", () => {
  const original = process.env;
  try {
    process.env = {};
    process.env = peerEnvironment();
    assert.is(process.env.GLIBC_TUNABLES, allocatorSettings);
    withholdAllocatorSettings();
    assert.equal(process.env, {});

    process.env = { GLIBC_TUNABLES: 'glibc.malloc.arena_max=4' };
    process.env = peerEnvironment();
    withholdAllocatorSettings();
    assert.equal(process.env, { GLIBC_TUNABLES: 'glibc.malloc.arena_max=4' });
  } finally {
    process.env = original;
  }
});

test.run();
