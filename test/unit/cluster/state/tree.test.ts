// The ordered map that the state is made of, beside a plain one that does the same; and that nothing changes
// under who holds an older version.

import { test } from 'uvu';
import * as assert from 'uvu/assert';
import { createRandom } from '../../../../cluster/random.ts';
import { Tree } from '../../../../cluster/state/tree.ts';

const sorted = (model: ReadonlyMap<string, number>): [string, number][] =>
  [...model].sort(([a], [b]) => (a < b ? -1 : 1));

test('it holds what a map would, in order, whatever comes and goes', () => {
  for (let seed = 1; seed <= 30; seed += 1) {
    const random = createRandom(seed), model = new Map<string, number>(), names = random.between(3, 2_000);
    let tree: Tree<number> = Tree.empty, held: readonly [Tree<number>, [string, number][]] = [tree, []];
    for (let at = 1; at <= 3_000; at += 1) {
      const key = `${'abc'[random.below(3)]}/${random.below(names)}`;
      // More comes than goes at first, and in the end it is the other way round.
      if (random.chance(at < 2_000 ? 1 : 3, 4)) {
        assert.is(tree.without(key) === tree, !model.delete(key), 'what is not there leaves it as it is');
        tree = tree.without(key);
      } else {
        tree = tree.with(key, at);
        model.set(key, at);
      }
      assert.is(tree.get(key), model.get(key));
      assert.is(tree.size, model.size);
      if (at % 500 === 0) {
        const all = sorted(model);
        assert.equal(tree.keys(), all.map(([name]) => name));
        assert.equal(tree.values(), all.map(([, value]) => value));
        assert.is(tree.values(), tree.values(), 'the same array each time');
        for (const prefix of ['a/', 'b/1', 'c/', 'd', '']) {
          const below = all.filter(([name]) => name.startsWith(prefix)).map(([, value]) => value);
          assert.equal(tree.under(prefix), below, `under "${prefix}"`);
        }
        const [old, then] = held;
        assert.equal(old.keys().map((name) => [name, old.get(name)]), then, 'an older version is as it was');
        const names = [...new Set([...old.keys(), ...model.keys()])].sort();
        const changes = names.map((name) => [name, old.get(name), model.get(name)]).filter(([, was, now]) => was !== now);
        assert.equal(tree.changesFrom(old), changes);
        held = [tree, all];
      }
    }
    for (const key of [...model.keys()]) tree = tree.without(key);
    assert.is(tree.size, 0);
    assert.equal(tree.keys(), []);
  }
});

test.run();
