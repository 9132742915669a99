// `shoal sim operator` with default flags must catch one small operator for each kind of bug, and pass its corrected version.
// Arguments: how often to run each corrected one (default 5), and the kinds to try (default all).

import { spawnSync } from 'node:child_process';
import { mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';

const root = join(import.meta.dirname, '../..');
const findings: Readonly<Record<string, RegExp>> = {
  repair: /someone else (edited|deleted)/,
  instances: /Two instances[^]*there are 2 ConfigMap objects/,
  edit: /Just then[^]*data.replicas is "1", but "2"/,
  secret: /generates password of Secret orders anew/,
};
const [runs = '5', ...kinds] = process.argv.slice(2);

const folder = mkdtempSync(join(tmpdir(), 'shoal-operators-'));
process.on('exit', () => rmSync(folder, { recursive: true, force: true }));
const orders = { apiVersion: 'example.com/v1', kind: 'Database', metadata: { name: 'orders' } };
const scenario = {
  nodes: [{ count: 1 }],
  manifests: [join(root, 'examples/operator/crd.yaml')],
  changes: [
    { apply: [join(root, 'examples/operator/orders.yaml')] },
    { patch: [{ ...orders, spec: { replicas: 2 } }] },
  ],
};
writeFileSync(join(folder, 'scenario.json'), JSON.stringify(scenario));

function expect(kind: string, version: string, wantedStatus: number, wanted: RegExp): void {
  const operator = ['python3', '-B', join(import.meta.dirname, 'operators/kinds.py'), kind, version];
  const args = [join(root, 'sim/main.ts'), 'operator', 'scenario.json', '--', ...operator];
  const { status, stdout, stderr } = spawnSync(process.execPath, args, { cwd: folder, encoding: 'utf8' });
  const isRight = status === wantedStatus && wanted.test(stdout);
  console.log(
    `${isRight ? 'ok  ' : 'FAIL'} ${kind}, ${version}: ${isRight ? stdout.trim().split('\n').at(-1) : stdout + stderr}`,
  );
  if (!isRight) process.exitCode = 1;
}

for (const kind of kinds.length === 0 ? Object.keys(findings) : kinds) {
  const finding = findings[kind];
  if (finding === undefined)
    throw new Error(`there is no kind "${kind}"; there are ${Object.keys(findings).join(', ')}`);
  expect(kind, 'buggy', 1, finding);
  for (let run = 0; run < Number(runs); run += 1) expect(kind, 'fixed', 0, /No findings under/);
}
