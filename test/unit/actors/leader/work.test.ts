// An event costs the leader what it changes, whatever the size of the cluster. This counts calls and loop iterations
// in two clusters that are ten times apart, with every controller of the table running.

import { execFileSync } from 'node:child_process';
import { readFileSync } from 'node:fs';
import { join } from 'node:path';
import { test } from 'uvu';
import * as assert from 'uvu/assert';
import { controllerNames } from '../../../../actors/leader/leader.ts';

const [few, many] = [36, 360];

function countWork(size) {
  const program = join(import.meta.dirname, 'count-work.ts');
  // V8 doesn't count the calls of optimized functions, and when it optimizes one depends on timing.
  const args = ['--no-opt', '--no-maglev', program, String(size)];
  return JSON.parse(execFileSync(process.execPath, args, { maxBuffer: 2 ** 28 }));
}

/** One pass over the nodes or the workloads adds a call for each. Deeper trees and other placements add far less. */
const hasGrown = (small, large) => large - small >= 0.9 * (many - few) && large >= 4 * small;

/** What storing an object costs depends on its neighbour in the state, and a larger tree has one more level to compare. */
const isNoisy = (place) => place.startsWith('cluster/state/memory/') || place.startsWith('cluster/state/tree.ts');

function lineOf(place) {
  const [file, offset] = place.split('@');
  const before = readFileSync(join(import.meta.dirname, '../../../..', file), 'utf8').slice(0, Number(offset));
  return `${file}:${before.split('\n').length}`;
}

test('no ordinary event does more work in a cluster with ten times the nodes and workloads', () => {
  const [small, large] = [few, many].map(countWork);
  assert.ok(small.ready > 3 * few && large.ready > 3 * many, 'the replicas and daemons run');
  const grown = [];
  for (const [event, { counts, writes, controllers }] of Object.entries(large.work)) {
    assert.ok(writes > 0, `${event}: nothing was written`);
    assert.equal(controllers, controllerNames);
    for (const [place, count] of Object.entries(counts)) {
      const before = small.work[event].counts[place] ?? 0;
      if (hasGrown(before, count) && !isNoisy(place)) grown.push(`${event}: ${lineOf(place)}: ${before} → ${count}`);
    }
  }
  assert.equal(grown, []);
});

test.run();
