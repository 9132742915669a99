// Which commands a state knows to be applied, beside a plain set of all that ever were.

import { test } from 'uvu';
import * as assert from 'uvu/assert';
import { peerId, revision } from '../../../../cluster/ids.ts';
import { limits } from '../../../../cluster/limits.ts';
import { createRandom } from '../../../../cluster/random.ts';
import { Tree } from '../../../../cluster/state/tree.ts';
import { entered, inUse, novelty, wasApplied, windowFrom, writtenFrom } from '../../../../cluster/state/windows.ts';
import type { CommandWindow, Windows } from '../../../../cluster/state/windows.ts';

const origin = peerId('a');

test('a command is new once, however they come, until its window has moved on', () => {
  for (let seed = 1; seed <= 6; seed += 1) {
    const random = createRandom(seed), applied = new Set<number>();
    let windows: Windows = Tree.empty, newest = 0, forced = 0;
    for (let at = 1; at <= 2_000; at += 1) {
      // In order but for a few that are late, lost or told again, and now and then a leap.
      const ahead = random.chance(1, 400) ? random.below(2 * limits.commandWindow) : random.below(3);
      const sequence = random.chance(2, 3) ? newest + 1 + ahead : Math.max(1, newest - random.below(40));
      const id = { origin, incarnation: 1, sequence };
      const expected = sequence <= forced ? 'too-old' : applied.has(sequence) ? 'duplicate' : 'new';
      assert.is(novelty(windows, id), expected, `seed ${seed}: ${sequence} after ${newest}`);
      windows = entered(windows, id, expected === 'new', revision(at));
      if (expected === 'new') applied.add(sequence);
      newest = Math.max(newest, sequence);
      const floor = newest - limits.commandWindow;
      // Only what was still waited for is given up.
      let first = forced + 1;
      while (applied.has(first)) first += 1;
      if (floor >= first) forced = floor;
      assert.is(wasApplied(windows, id), expected !== 'too-old');
      const [window] = inUse(windows) as [CommandWindow];
      if (at % 100 === 0) assert.equal(windowFrom(writtenFrom(window), window.usedAt), window);
    }
  }
});

test.run();
