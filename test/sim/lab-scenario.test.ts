// `shoal lab` on a study of a scenario.

import { mkdtempSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { test } from 'uvu';
import * as assert from 'uvu/assert';
import { loadStudy } from '../../sim/lab/experiment/study.ts';
import { writeResults } from '../../sim/lab/report.ts';
import { reportText } from '../../sim/lab/results/blocks.ts';
import { playRun } from '../../sim/lab/scenario-run.ts';
import { workload } from './manifests.ts';

const dir = mkdtempSync(join(tmpdir(), 'shoal-study-'));
test.after(() => rmSync(dir, { recursive: true }));

function study(setting, replicas = 1) {
  const files = {
    'web.yaml': workload('web', replicas),
    'scenario.yaml': { duration: '20s', nodes: [{}], manifests: ['web.yaml'], faults: [{ at: '1s', isolate: 'all' }] },
    'study.yaml': { scenario: 'scenario.yaml', seeds: 2, sweep: { setting, values: ['2s', '8s'] } },
  };
  for (const [name, content] of Object.entries(files)) writeFileSync(join(dir, name), JSON.stringify(content));
  return loadStudy(join(dir, 'study.yaml'));
}

test("a sweep sets a scenario's field, and gets the usual tables and plots", async () => {
  const loaded = await study('faults[0].for');
  const results = [];
  for (const run of loaded.runs) results.push(await playRun(loaded, run));
  assert.equal(
    results.map(({ metrics }) => metrics.unavailability),
    [10, 10, 40, 40],
  );
  assert.match(
    reportText(writeResults(loaded, results, dir)),
    /default@8s +8 ± 0 .*\+6 ± 0 +can't tell\n.*About 6 seeds/,
  );
  assert.match(readFileSync(join(dir, 'default_default_default_downtime.svg'), 'utf8'), 'faults[0].for');
});

test('a result is reused until a manifest changes', async () => {
  const idWith = async (replicas) => (await study('faults[0].for', replicas)).runs[0].id;
  assert.is(await idWith(1), await idWith(1));
  assert.is.not(await idWith(1), await idWith(2));
});

test('a wrong path is refused before anything runs', async () => {
  assert.match(await study('faults[0].four').catch(String), /faults\[0\].four: unknown field.*policy default@2s/);
  assert.match(await study('faults[1].for').catch(String), 'faults[1].for: there is no item 1 among 1');
  assert.match(await study('images[0].pull').catch(String), 'images[0].pull: there is no item 0 among 0');
  assert.match(await study('seed').catch(String), 'cannot set seed');
});

test("a run's warnings reach the report", async () => {
  const loaded = await study('faults[0].for');
  const [run] = loaded.runs;
  loaded.scenarios.set(run.id, { ...loaded.scenarios.get(run.id), faults: [{ at: '1s', kill: 'pod app=typo' }] });
  const report = reportText(writeResults(loaded, [await playRun(loaded, run)], dir));
  assert.match(report, 'Warning: policy default@2s, seed 1: there was no running pod app=typo');
});

test.run();
