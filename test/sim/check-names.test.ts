// Tests that the findings of `shoal check` don't depend on object names or document order. Each example runs only the
// plan (a simulated operation, such as a drain) that exposes its flaw; `npm run search -- check-names` runs all plans.

import { mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { test } from 'uvu';
import * as assert from 'uvu/assert';
import { checkManifests } from '../../sim/index.ts';
import { flaws } from '../differential/rehearse/collection.ts';
import { workload } from './manifests.ts';
import { compareRenamed } from './renaming.ts';

const folder = mkdtempSync(join(tmpdir(), 'shoal-check-names-'));
test.after(() => rmSync(folder, { recursive: true }));

const rollout = 'a rollout of every workload';
/**
 * Maps example names to the simulated operation that exposes their flaw. The first match wins. The flaws of other
 * examples show during the upgrade or the install.
 */
const plans = [
  [/^budget-below/, 'as many evictions at once as the budgets allow'],
  [/budget/, 'a drain of every node in turn'],
  [/^config-deleted/, 'the next rollout after the upgrade'],
  [/^disk-/, 'a rollout after a node has joined each zone'],
  [/^(no-readiness|rollout|surge)-/, rollout],
  [/^replicas-and/, 'a release while the autoscalers are at their maximum'],
  [/^webhook-/, 'a cold start'],
];

for (const [seed, flaw] of flaws.entries()) {
  test(`${flaw.name} gets the same findings and patches when its objects are renamed and reordered`, async () => {
    const title = plans.find(([pattern]) => pattern.test(flaw.name))?.[1] ?? 'the upgrade';
    const { result, expected, actual } = await compareRenamed(flaw, seed, folder, (plan) => plan.title === title);
    assert.is(result, 'failed');
    assert.is(actual, expected);
  });
}

test('a background workload without a readiness probe gets a finding of severity `note`, whatever its name', async () => {
  const file = join(folder, 'workers.json');
  writeFileSync(file, JSON.stringify({ kind: 'List', items: [workload('mailer', 2), workload('needs-mailer', 2)] }));
  const { findings } = await checkManifests({ files: [file], nodes: '1' }, (plan) => plan.title === rollout);
  assert.equal(
    findings.filter(({ rule }) => rule === 'outage').map(({ severity, cause }) => [severity, cause.kind]),
    [
      ['note', 'no-readiness-probe'],
      ['note', 'no-readiness-probe'],
    ],
  );
});

test.run();
