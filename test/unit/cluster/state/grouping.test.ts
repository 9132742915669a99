// An index that catches up always equals one that is computed from scratch.

import { test } from 'uvu';
import * as assert from 'uvu/assert';
import { keyOf, resources } from '../../../../cluster/objects/objects.ts';
import { createRandom } from '../../../../cluster/random.ts';
import { createGrouping } from '../../../../cluster/state/grouping.ts';
import { list } from '../../../../cluster/state/query.ts';
import { contentsOf, createState } from '../../../../cluster/state/state.ts';
import { Tree } from '../../../../cluster/state/tree.ts';

test('groups follow random changes, also when older states are asked in between', () => {
  const random = createRandom(1);
  const colours = ['red', 'green', 'blue'];
  const byColour = createGrouping(resources.configMaps, (object) => object.colours);
  const states = [contentsOf(createState())];
  for (let step = 0; step < 1_500; step++) {
    const metadata = { namespace: 'default', name: `map-${random.below(200)}` };
    const object = random.chance(1, 4) ? null : { metadata, colours: colours.filter(() => random.chance(1, 2)) };
    const last = states.at(-1);
    states.push({ ...last, objects: last.objects.with(keyOf(resources.configMaps, { metadata }), object) });
    const state = random.chance(1, 5) ? states[random.below(states.length)] : states.at(-1);
    const colour = colours[random.below(3)];
    const expected = list(state, resources.configMaps).filter((each) => each.colours.includes(colour));
    assert.equal(byColour(state, colour).values(), expected);
  }
});

test('a walk around a tree meets every value once, from any key', () => {
  const keys = Array.from({ length: 1_200 }, (_, at) => String(2 * at).padStart(4, '0'));
  const tree = keys.reduce((before, key) => before.with(key, key), Tree.empty);
  for (const from of ['', '0000', '0031', '0032', '1024', '2398', '9']) {
    assert.equal([...tree.around(from)], [...keys.filter((key) => key >= from), ...keys.filter((key) => key < from)]);
  }
  assert.equal([...Tree.empty.around('a')], []);
});

test.run();
