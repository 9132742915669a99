// Runs the deploying step of examples/deploy/workflow.yaml against a stand-in for `shoal` that records its calls.

import { spawnSync } from 'node:child_process';
import { globSync, mkdtempSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { test } from 'uvu';
import * as assert from 'uvu/assert';
import { parse } from 'yaml';

const { run } = parse(readFileSync('examples/deploy/workflow.yaml', 'utf8')).jobs.deploy.steps.at(-1);
const shoal = `#!/bin/sh
case $* in
  'compose config') printf 'x-shoal:\\n  restore_point: %s\\n' "$POINT" ;;
  'compose outdated') exit "$OUTDATED" ;;
  *) echo "$(cat "$KUBECONFIG"): $*" ;;
esac
`;

function play(event, variables = {}) {
  const dir = mkdtempSync(join(tmpdir(), 'shoal-deploy-workflow-'));
  writeFileSync(join(dir, 'shoal'), shoal, { mode: 0o755 });
  const runner = { PATH: `${dir}:${process.env.PATH}`, RUNNER_TEMP: dir, GITHUB_EVENT_NAME: event };
  const env = { ...runner, GRANT: 'grant', POINT: 'required', ...variables };
  const { status, stdout } = spawnSync('bash', ['-eo', 'pipefail', '-c', run], { env, encoding: 'utf8' });
  rmSync(dir, { recursive: true });
  return [status, stdout.trim().replace(/^::(\w+)::.*/, '$1')];
}

test('a push deploys, but only a project that requires its restore point', () => {
  assert.equal(play('push'), [0, 'grant: deploy --rollback-on-failure']);
  assert.equal(play('push', { POINT: 'optional' }), [1, 'error']);
});

test('the schedule deploys only if an image is outdated', () => {
  assert.equal(play('schedule', { OUTDATED: '0' }), [0, '']);
  assert.equal(play('schedule', { OUTDATED: '1' }), [1, '']);
  assert.equal(play('schedule', { OUTDATED: '3' }), [0, 'warning']);
  assert.equal(play('schedule', { OUTDATED: '4' }), [0, 'grant: deploy --pull --rollback-on-failure']);
});

test('every workflow allows npm to install the package from its URL', () => {
  const installs = [...globSync('examples/*/*workflow.yaml'), 'docs/simulating/crashes-in-ci.md'].flatMap(
    (path) => readFileSync(path, 'utf8').match(/npm install .*"\$\{?SHOAL_PACKAGE/g) ?? [],
  );
  assert.is(installs.length, 5);
  for (const install of installs) assert.match(install, '--allow-remote=root');
});

test.run();
