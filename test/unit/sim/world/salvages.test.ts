// When the checks forgive a salvaged volume that never works again.

import { test } from 'uvu';
import * as assert from 'uvu/assert';
import { followSalvages } from '../../../../sim/world/check/storage/salvages.ts';

const copy = (node, inSync, run = 'started') => ({ node, id: node, inSync, run });
const healthy = { copies: [copy('a', true), copy('b', true)] };
const salvaged = { copies: [copy('a', true, 'salvaged')], beforeSalvage: healthy };
const rebuilding = { copies: [copy('a', true), copy('b', false)] };

/** The volume's record goes through `records`, and then the machine `gone` is destroyed. */
function isForgiven(records, gone) {
  const files = { a: {}, b: {} };
  const salvages = followSalvages({
    fileOf: (_volume, { node }) => files[node],
    filesOf: () => Object.entries(files).map(([node, file]) => ({ node, file, isGone: node === gone })),
  });
  for (const record of records) salvages.committed({ metadata: { name: 'v' }, ...record });
  return salvages.hasLostOnlyCopy('v');
}

test('a salvaged volume may be lost with its copy while the others are still being rebuilt', () => {
  assert.is(isForgiven([healthy, salvaged, rebuilding], 'a'), true);
});

for (const [what, records, gone] of [
  ['it was never salvaged', [healthy, rebuilding], 'a'],
  ['the salvage can still be undone', [healthy, salvaged], 'a'],
  ['a second copy has been in sync since the salvage', [healthy, salvaged, healthy, rebuilding], 'a'],
  ['only an unfinished copy is destroyed', [healthy, salvaged, rebuilding], 'b'],
]) {
  test(`a volume's loss is not forgiven if ${what}`, () => assert.is(isForgiven(records, gone), false));
}

test.run();
