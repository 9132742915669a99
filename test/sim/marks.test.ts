// Marks: a small fixed set of seeds reaches most of them; which it does not is named. That all are reached is
// for a campaign to show: `sim swarm --marks`.

import { test } from 'uvu';
import * as assert from 'uvu/assert';
import { index } from '../../cluster/ids.ts';
import { encodeMessage } from '../../cluster/wire.ts';
import { drawPlan } from '../../sim/world/faults/plan.ts';
import { createMarks, marks } from '../../sim/world/check/marks.ts';
import { runPlan } from '../../sim/swarm/run.ts';
import { stepMarks } from '../../sim/world/check/marks/steps.ts';

const seeds = 10;
/** So many of a hundred, at least. */
const reachedPercentMin = 80;

test('a few seeds reach most marks', () => {
  const reached = new Set<string>(), names = Object.keys(marks);
  // Few seeds have the users for these. equipment.test.ts reaches them.
  const usual = names.filter((name) => !Object.hasOwn(stepMarks, name) && !/backup-pruned|cluster-restored/.test(name));
  for (let seed = 1; seed <= seeds; seed += 1) {
    const peers = seed % 2 === 0 ? 5 : 3;
    const result = runPlan(drawPlan(seed, { peers, minutes: 1 }), { twin: false });
    assert.is(result.violation, null, `seed ${seed}: ${JSON.stringify(result.violation)}`);
    for (const name of Object.keys(result.marks)) reached.add(name);
  }
  assert.equal([...reached].filter((name) => !names.includes(name)), [], 'each has a place in the list');
  const missed = usual.filter((name) => !reached.has(name));
  assert.ok(missed.length * 100 <= usual.length * (100 - reachedPercentMin),
    `${usual.length - missed.length} of ${usual.length} were reached; not: ${missed.join(', ')}`);
});

test('a mark is counted as often as it is reached', () => {
  const one = createMarks(() => null);
  assert.equal(one.counts(), {});
  one.reach('watch-expired');
  one.reach('watch-expired');
  for (const status of ['suspect', 'alive']) {
    one.noted({ atMs: 0, peer: 'peer-1', area: 'gossip', what: 'liveness', fields: { peer: 'x', status } });
  }
  assert.equal(one.counts(), { 'suspicion-refuted': 1, 'watch-expired': 2 });
});

test('a read that is refused is seen in its frame, however long the number of the question', () => {
  const one = createMarks(() => null);
  for (const id of [7, 70_000, 2_531_581_807_820_818]) {
    one.sent(encodeMessage({ kind: 'read-reply', id, index: index(3), leader: null }));
    one.sent(encodeMessage({ kind: 'read-reply', id, index: null, leader: null }));
  }
  assert.equal(one.counts(), { 'read-refused': 3 });
});

test.run();
