// Each excuse of the simulator's checks quotes the manual.

import { readFileSync } from 'node:fs';
import { test } from 'uvu';
import * as assert from 'uvu/assert';
import { excuses } from '../../../../sim/world/check/excuses.ts';

test('the manual still says what allows each excuse', () => {
  const unfounded = Object.entries(excuses).filter(
    ([, { page, says }]) => !readFileSync(`docs/${page}`, 'utf8').replace(/\s+/g, ' ').includes(says),
  );
  assert.equal(unfounded, [], 'quote the new wording in sim/world/check/excuses.ts, or remove the excuse');
});

test.run();
