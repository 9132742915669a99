// What the flags of `sim operator` pass to its search, which is replaced by one that prints it.

import { spawnSync } from 'node:child_process';
import { mkdtempSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { test } from 'uvu';
import * as assert from 'uvu/assert';

const folder = mkdtempSync(join(tmpdir(), 'shoal-flags-'));
test.after(() => rmSync(folder, { recursive: true }));

const search =
  'export function search({ user }, { triesCritical }) { console.log({ user, triesCritical }); process.exit(); }';
const hook = `(await import('node:module')).registerHooks({
  load(url, context, next) {
    if (!url.endsWith('/operator/search.ts')) return next(url, context);
    return { format: 'module', source: '${search}', shortCircuit: true };
  },
});`;

function simTest(...flags) {
  const args = ['sim/main.ts', 'operator', 'examples/operator/scenario.yaml', '--out', folder, ...flags, '--', 'true'];
  const preload = `--import=data:text/javascript,${encodeURIComponent(hook)}`;
  const { stdout, stderr } = spawnSync(process.execPath, [preload, ...args], { encoding: 'utf8' });
  return stdout + stderr;
}

test('a budget that was typed holds for all faults, even if it equals the default', () => {
  assert.match(simTest(), /triesCritical: \S*true/);
  assert.match(simTest('--budget', '3m'), /triesCritical: \S*false/);
});

test('a service account is NAMESPACE/NAME, or a name in the default namespace', () => {
  assert.match(simTest('--service-account', 'shop/robot.v2'), 'system:serviceaccount:shop:robot.v2');
  assert.match(simTest('--service-account', 'robot'), 'system:serviceaccount:default:robot');
  for (const account of ['shop/robots/one', 'shop/', '/robot', 'shop:robot'])
    assert.match(simTest('--service-account', account), 'Expected NAMESPACE/NAME', account);
});

test.run();
