// `shoal restore` of a whole cluster is killed, and run again.

import { spawnSync } from 'node:child_process';
import { existsSync, mkdirSync, mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { test } from 'uvu';
import * as assert from 'uvu/assert';

const root = join(import.meta.dirname, '../../../..');
/** A file takes effect when it is renamed. */
const killer = `const fs = require('node:fs'), { renameSync } = fs;
fs.renameSync = (from, to) => {
  renameSync(from, to);
  if (to === process.env.KILL_AFTER) process.kill(process.pid, 'SIGKILL');
};
require('node:module').syncBuiltinESMExports();`;

test('no peer starts on half of a restore, and the next one keeps the volumes that were put back by hand', () => {
  const scratch = mkdtempSync(join(tmpdir(), 'shoal-restore-'));
  const [dir, key, preload] = ['peer', 'key', 'killer.cjs'].map((name) => join(scratch, name));
  const volume = join(dir, 'volumes', `pvc-${crypto.randomUUID()}`);
  const place = ['--dir', dir, '--name', 'one', '--node-ip', '127.0.0.1', '--runtime', 'process'];
  const shoal = (args, killAfter = '') =>
    spawnSync(process.execPath, [join(root, 'runtime/cli/shoal.ts'), ...args, ...place], {
      encoding: 'utf8',
      env: { ...process.env, NODE_OPTIONS: `--require=${preload}`, KILL_AFTER: join(dir, killAfter) },
    });
  const restore = ['restore', join(root, 'test/data/format-1.backup'), '--key-file', key, '--no-start'];
  try {
    writeFileSync(key, 'a passphrase for tests');
    writeFileSync(preload, killer);
    mkdirSync(volume, { recursive: true });
    for (const file of ['settings.json', 'identity.key', 'tls/ca.crt']) {
      const { signal, stderr } = shoal(restore, file);
      assert.is(signal, 'SIGKILL', `${file}: ${stderr}`);
    }
    assert.match(shoal(['start'], 'settings.json').stderr, 'run `shoal restore` again');
    assert.match(shoal(restore).stdout, 'Restored into');
    assert.ok(existsSync(volume));
    assert.match(shoal(restore).stderr, 'already holds a peer');
  } finally {
    rmSync(scratch, { recursive: true });
  }
});

test.run();
