// A compose project and a worker that an earlier release stored still run, and deploying the same file changes nothing.
// test/data/releases/README.md describes the samples.

import { readdirSync, readFileSync } from 'node:fs';
import { join } from 'node:path';
import { test } from 'uvu';
import * as assert from 'uvu/assert';
import { until } from '../until.ts';
import { needingCompose } from './compose/desk.ts';
import { patienceMs } from './host-cluster.ts';
import { keepPortPublic, readNote, runningPods } from './stored/project-sample.ts';
import { inParallel, samplesDir, withSample } from './stored/sample.ts';

const versions = readdirSync(samplesDir).flatMap((name) => /^([\d.]+)-project\.tar\.gz$/.exec(name)?.[1] ?? []);

inParallel(
  needingCompose(test),
  versions,
  2,
  (version) =>
    `the project and the worker of ${version} keep their pods and data, and a deployment keeps the containers`,
  (version) =>
    withSample(`${version}-project`, { docker: true }, async (sample) => {
      keepPortPublic(sample);
      await Promise.all([sample.start('member'), sample.start('worker')]);
      const pods = await until('the pods', () => runningPods(sample), patienceMs);
      const stored = JSON.parse(readFileSync(join(sample.dir, 'pods.json'), 'utf8'));
      assert.equal(
        pods.map(({ name, uid }) => ({ name, uid })),
        stored,
      );
      assert.is(await readNote(sample, pods), 'kept');

      const deploy = (...flags) =>
        sample.shoal('member', 'deploy', '-f', join(sample.dir, 'shop/compose.yaml'), ...flags);
      const wayBack = await deploy('--rollback', '--dry-run');
      assert.match(wayBack, 'web restarts', wayBack);
      const output = await deploy('--confirm', 'shop');
      assert.equal(await runningPods(sample), pods, output);
      assert.is(await readNote(sample, pods), 'kept');
    }),
);

test.run();
