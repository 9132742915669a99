// Whom a node probes, what it reports, and what `shoal status` makes of the reports.

import { test } from 'uvu';
import * as assert from 'uvu/assert';
import { standingOf } from '../../../../../actors/agents/paths/standing.ts';
import { batchOf } from '../../../../../actors/agents/paths/targets.ts';
import { afterProbe, afterTest, needsTest, nodesToSkip } from '../../../../../actors/agents/paths/verdict.ts';
import { abridged } from '../../../../../actors/member/status/abridged.ts';
import { pathProblems } from '../../../../../actors/member/status/path-problems.ts';
import { conditionFor, reportOf } from '../../../../../cluster/objects/network/path-report.ts';
import { createRandom } from '../../../../../cluster/random.ts';

const faults = ['Unreachable', 'NotForwarded', 'Unanswered', 'LargePacketsLost', 'ProbesDropped'];
const broken = (node, fault = 'Unreachable') => ({ node, fault, bytes: fault === 'LargePacketsLost' ? 1350 : 0 });
const reporting = (node, ...paths) => ({ node, report: { isolated: false, paths } });

test('a round probes 8 nodes however many there are, and each node gets its turn', () => {
  for (const count of [9, 64, 1_000]) {
    const nodes = Array.from({ length: count }, (_, at) => at);
    const rounds = Array.from({ length: Math.ceil(count / 8) }, (_, round) => batchOf(nodes, round, 5));
    assert.ok(rounds.every((batch) => new Set(batch).size === 8));
    assert.is(new Set(rounds.flat()).size, count);
  }
});

test('a report survives the condition, and any other message reads as no report of a path', () => {
  const random = createRandom(1),
    read = (condition) => reportOf({ status: { conditions: [condition] } });
  for (let round = 0; round < 500; round++) {
    const paths = faults.flatMap((fault, at) =>
      Array.from({ length: random.below(3) }, (_, n) => broken(`n${at}-${n}.example`, fault)),
    );
    const report = { isolated: random.chance(1, 2), paths },
      condition = conditionFor(report);
    assert.equal(read(condition), report);
    assert.equal(read({ ...condition, message: [...condition.message].reverse().join('') }).paths, []);
  }
});

test('a path needs two good probes to recover, and a test that ends after one is ignored', () => {
  let path;
  for (let miss = 0; miss < 3; miss++) path = afterProbe(path, { passed: 'none' });
  assert.equal([path.fault, needsTest(path)], [null, true]);
  assert.is(afterTest(path, { outcome: 'none' }).fault, null, 'without a pod to try, the peer may just be restarting');
  const recovering = afterProbe(afterTest(path, { outcome: 'none', triedPods: true }), { passed: 'all' });
  assert.is(recovering.fault, 'Unreachable');
  assert.is(afterTest(recovering, { outcome: 'host' }), recovering);
  assert.is(afterProbe(recovering, { passed: 'all' }), null);
});

test('a peer that is still starting may leave probes unanswered, but its pods must answer', () => {
  const path = { fault: null, misses: 60, testAtMisses: 60 };
  const verdicts = (isStarting) =>
    [
      ['pod', true],
      ['none', false],
      ['none', true],
    ].map(([outcome, triedPods]) => afterTest(path, { outcome, triedPods, isStarting }).fault);
  assert.equal(verdicts(false), ['ProbesDropped', 'Unanswered', 'Unreachable']);
  assert.equal(verdicts(true), [null, null, 'Unreachable']);
});

test('when most paths fail, only nodes whose pods were tried are skipped', () => {
  const paths = new Map(faults.map((fault) => [fault, { fault }]));
  assert.equal(nodesToSkip(paths, 8), ['LargePacketsLost', 'NotForwarded', 'Unanswered', 'Unreachable']);
  assert.equal(nodesToSkip(paths, 7), ['Unreachable']);
});

test('reports stay small: three names, and no node that three others have named', () => {
  const others = ['a', 'b', 'c'].map((name) => reporting(name, broken('x')));
  const names = (paths, stored = null) =>
    standingOf('self', { broken: paths.map((name) => broken(name)), unheard: false, others, stored }).report.paths.map(
      ({ node }) => node,
    );
  assert.equal(names(['p', 'q', 'r', 's']), ['p', 'q', 'r']);
  assert.equal(names(['x']), []);
  assert.equal(names(['x'], { isolated: false, paths: [broken('x')] }), ['x']);
});

test('it takes two other nodes to put a node out of service, and a tried pod to make it NotReady', () => {
  const state = (own, ...against) =>
    standingOf('self', {
      broken: own,
      unheard: true,
      stored: null,
      others: ['a', 'b'].map((name, at) => reporting(name, ...(against[at] ? [broken('self', against[at])] : []))),
    }).state;
  assert.is(state([broken('a'), broken('b')]), 'available');
  assert.is(state([], 'Unreachable'), 'available');
  assert.is(state([], 'Unanswered', 'Unanswered'), 'unavailable');
  assert.is(state([], 'Unreachable', 'Unanswered'), 'failed');
  assert.is(state([broken('a', 'ProbesDropped')], 'Unanswered', 'Unanswered'), 'available');
});

test('status lists each pair once, and at most ten', () => {
  const names = Array.from({ length: 30 }, (_, at) => `n${at}`);
  const problems = pathProblems(
    new Map(names.map((name, at) => [name, { isolated: false, paths: [broken(names[at ^ 1])] }])),
  );
  assert.is(problems.length, 15);
  assert.is(problems[0].message, `${problems[0].parts.cause}. ${problems[0].parts.fix}`);
  const listed = abridged({ problems }).problems;
  assert.is(listed.length, 11);
  assert.match(listed.at(-1).message, /^5 more paths are broken/);
});

test.run();
