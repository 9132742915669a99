// What a policy sees of the pods on a node, in the leader's scheduler.

import { test } from 'uvu';
import * as assert from 'uvu/assert';
import { asking, cluster } from './placement-world.ts';

const on = (node, cpu) => ({ ...asking(cpu), nodeName: node });

test('a policy scores by the labels and requests of the pods on a node', () => {
  const batchMilli = ({ pods }) =>
    pods.reduce((sum, { labels, request }) => sum + (labels.app === 'batch') * request.cpuMilli, 0);
  const { add, place } = cluster('aa', { score: (_, node) => -batchMilli(node) });
  add('batch-1', on('peer-1', '300m'));
  add('batch-2', on('peer-2', '200m'));
  add('db-1', on('peer-2', '900m'));
  assert.is(place('web-1'), 'peer-2');
  assert.is(place('batch-3', asking('200m')), 'peer-2');
  assert.is(place('web-2'), 'peer-1');
});

test('the list is sorted, agrees with the totals, and includes pods that are still being bound', () => {
  const seen = [];
  const { add, where } = cluster('a', {
    score(_, node) {
      assert.is(node.pods.length, node.used.pods);
      assert.not.match(JSON.stringify(node), 'web-');
      seen.push(node.pods.map(({ name }) => name).join());
      return 0;
    },
  });
  for (const name of ['web-3', 'web-1', 'web-2']) add(name);
  assert.is(where('web-2'), 'peer-1');
  assert.equal(
    seen.map((names) => names.split(',').filter(Boolean).length),
    [0, 1, 2],
  );
  assert.equal(seen[2].split(','), seen[2].split(',').sort());
});

test('preemption removes exactly the pods that a filter objects to', () => {
  const filter = (pod, { pods }) =>
    pod.priority > 0 && pods.some(({ labels }) => labels.app === 'noisy') ? 'noisy' : null;
  const { add, pod, world } = cluster('a', { filter });
  for (const name of ['noisy-1', 'quiet-1']) add(name, on('peer-1', '100m'));
  add('web-1', { priority: 10 });
  world.run(1_000);
  const isGoing = (name) => pod(name) === undefined || pod(name).metadata.deletionTimestamp !== undefined;
  assert.equal(['noisy-1', 'quiet-1'].map(isGoing), [true, false]);
});

test.run();
