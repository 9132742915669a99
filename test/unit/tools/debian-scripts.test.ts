// The Debian package refuses an upgrade while its peer's cluster runs below the assumed feature level.

import { spawnSync } from 'node:child_process';
import { mkdirSync, mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { test } from 'uvu';
import * as assert from 'uvu/assert';
import { assumedLevel } from '../../../cluster/release.ts';
import { maintainerScript } from '../../../tools/release/debian.ts';

/** Runs the script with its paths moved into a folder. Without `status`, no member answers the installed command. */
function preinst(action, status) {
  const root = mkdtempSync(join(tmpdir(), 'shoal-preinst-'));
  try {
    mkdirSync(join(root, 'bin'));
    writeFileSync(join(root, 'shoal.service'), `X-DataDirectory=/my data\nExecStart=${root}/bin/node\n`);
    const answer = status === undefined ? 'exit 1' : `cat <<'END'\n${JSON.stringify(status, null, 2)}\nEND`;
    const command = `#!/bin/sh\n[ "$5" = '/my data/kubeconfig' ] || exit 1\n${answer}\n`;
    writeFileSync(join(root, 'bin/shoal'), command, { mode: 0o755 });
    const script = maintainerScript('preinst').replaceAll(/\/usr\/lib\/shoal|\/etc\/systemd\/system/g, root);
    return spawnSync('sh', ['-c', script, 'preinst', action], { encoding: 'utf8' });
  } finally {
    rmSync(root, { recursive: true });
  }
}

const statusAt = (level) => ({ other: { level: 1 }, upgrade: { level, nextLevel: level + 1 }, members: [] });

test('a cluster below the assumed level is refused, with the ways forward', () => {
  const { status, stderr } = preinst('upgrade', statusAt(assumedLevel - 1));
  assert.is(status, 1);
  assert.match(stderr, `nothing was changed: the cluster runs at feature level ${assumedLevel - 1},`);
  assert.match(stderr, "run 'systemctl stop shoal' on every node");
});

test('a current cluster, a stopped one and a first installation go ahead', () => {
  assert.is(preinst('upgrade', statusAt(assumedLevel)).status, 0);
  assert.is(preinst('upgrade', undefined).status, 0);
  assert.is(preinst('install', statusAt(1)).status, 0);
});

test.run();
