// The known results in examples/real/ load, and their check for lost writes judges rightly. The trial `known-results` runs them.

import { globSync } from 'node:fs';
import { test } from 'uvu';
import * as assert from 'uvu/assert';
import findLostWrites from '../../examples/real/lost-writes.mjs';
import { asWritten, loadScenario } from '../../sim/scenario/file/load.ts';

for (const name of ['nats', 'redis', 'postgres', 'etcd']) {
  test(`both scenarios for ${name} load, and differ only in their settings`, async () => {
    const files = ['faulty', 'sound'].map((setting) => `examples/real/${name}/${setting}.yaml`);
    for (const file of files) await loadScenario(file);
    const [faulty, sound] = files.map(asWritten);
    assert.not.equal(faulty.manifests.pop(), sound.manifests.pop());
    assert.equal(faulty, sound);
  });
}

test('the scenarios of the eight published bugs load', async () => {
  const files = globSync('examples/bugs/*/{[0-9]*,wal-reset}.yaml');
  assert.is(files.length, 8);
  for (const file of files) await loadScenario(file);
});

const values = Array.from({ length: 30 }, (_, i) => i);
const acknowledged = values.map((value) => ({ at: value / 10, text: `acknowledged ${value}` }));
const found = values.map((value) => ({ at: 11, text: `found ${value}` }));
const end = { at: 11, text: 'end of list' };
const judge = (lines, from = 5) => findLostWrites(lines, { faults: [{ from, to: 6 }], durationSeconds: 10 });

test('an acknowledged write must be found, unless it came after the duration', () => {
  assert.is(judge([...acknowledged, { at: 10.5, text: 'acknowledged late' }, ...found, end]), true);
  assert.equal(judge([...acknowledged, ...found.slice(0, -2), end]), {
    at: 2.8,
    message: 'lost 2 of 30 acknowledged writes, from 2.8 s to 2.9 s',
  });
});

test('a run without progress, or without a complete reading, fails but reports no loss', () => {
  assert.is(judge([end]), 'only 0 writes were acknowledged before the first fault');
  assert.is(judge([...acknowledged, ...found, end], 1), 'only 10 writes were acknowledged before the first fault');
  assert.is(judge([...acknowledged, ...found.slice(0, 5)]), 'the writes were not read back');
});

test.run();
