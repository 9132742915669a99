// The plans and failures that earlier releases saved still load and run. test/data/releases/README.md describes them.

import { globSync, readFileSync } from 'node:fs';
import { basename } from 'node:path';
import { test } from 'uvu';
import * as assert from 'uvu/assert';
import { parse } from 'yaml';
import { runScenario } from '../../sim/index.ts';
import { loadScenario } from '../../sim/scenario/file/load.ts';
import { runPlan } from '../../sim/swarm/run.ts';
import { readRecipe } from '../../sim/world/artefact.ts';

const dir = 'test/data/releases/simulator';
const failureOf = (file) => parse(readFileSync(file, 'utf8'));

for (const file of globSync(`${dir}/*.plan.json`).sort()) {
  test(`${basename(file)} loads with all its faults`, () => {
    assert.equal(readRecipe(file).plan.faults, JSON.parse(readFileSync(file, 'utf8')).plan.faults);
  });
}

test('the oldest plan runs, and so does one that upgrades from feature level 2', () => {
  for (const version of ['0.1.0', '0.4.0']) {
    const { plan } = readRecipe(`${dir}/${version}.plan.json`);
    assert.equal(runPlan(plan).violation, null, version);
  }
});

for (const file of globSync(`${dir}/*.failure.yaml`).sort()) {
  test(`${basename(file)} loads with its seed and faults`, async () => {
    const saved = failureOf(file);
    const { seed, faults } = await loadScenario(saved);
    assert.equal([seed, faults.length], [saved.seed, saved.faults.length]);
  });
}

test('"outcomes: 0.8.0" is read as calm with a note, and the failure of that release repeats', async () => {
  const saved = { ...failureOf(`${dir}/0.8.0.failure.yaml`), outcomes: '0.8.0' };
  assert.is((await loadScenario(saved)).outcomes, 'calm');
  const { notes, output } = await runScenario(saved);
  assert.match(notes[0], '"outcomes: 0.8.0" is read as "outcomes: calm"');
  assert.ok(output.lines.some(({ text }) => /VIOLATION: ticket \d+ was handed out twice/.test(text)));
});

test.run();
