// What the peer tells systemd about its pods' slices, against a stand-in for systemctl.

import { globSync, mkdtempSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { basename, join } from 'node:path';
import { test } from 'uvu';
import * as assert from 'uvu/assert';
import { cgroupParents } from '../../../../runtime/engines/containerd/cgroups.ts';
import { podCgroupPath } from '../../../../runtime/engines/shared/pod-cgroup.ts';
import { keepSlicesAtShutdown } from '../../../../runtime/host/pod-slices.ts';

test('no slice of a pod stops by itself at a shutdown, and systemd reloads only if it has to', async () => {
  const dir = mkdtempSync(join(tmpdir(), 'shoal-slices-')),
    { PATH } = process.env;
  const answer = (script) => writeFileSync(join(dir, 'systemctl'), `#!/bin/sh\n${script}`, { mode: 0o755 });
  process.env.PATH = `${dir}:${PATH}`;
  try {
    answer('echo Access denied >&2; exit 1');
    assert.is(
      await keepSlicesAtShutdown(dir).catch(({ message }) => message),
      'systemctl daemon-reload failed: Access denied',
    );
    answer(
      `cd ${dir}; if [ $1 != show ]; then echo "$@" >>calls; elif [ -e calls ]; then echo DefaultDependencies=no; fi`,
    );
    await keepSlicesAtShutdown(dir);
    await keepSlicesAtShutdown(dir);
    assert.is(readFileSync(join(dir, 'calls'), 'utf8'), 'daemon-reload\n');
    for (const slice of [cgroupParents.systemd, podCgroupPath('systemd', 'a-1')].map((path) => basename(path))) {
      // systemd also reads the drop-ins of a name that is cut off after a dash.
      const dropIns = globSync(`${dir}/{${slice},${slice.replace(/-.*\./, '-.')}}.d/*.conf`);
      assert.match(dropIns.map((file) => readFileSync(file, 'utf8')).join(), '[Unit]\nDefaultDependencies=no\n', slice);
    }
  } finally {
    process.env.PATH = PATH;
    rmSync(dir, { recursive: true });
  }
});

test.run();
