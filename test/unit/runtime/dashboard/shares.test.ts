// The dashboard's sums of what the nodes use.

import { test } from 'uvu';
import * as assert from 'uvu/assert';
import { sharesOf } from '../../../../runtime/dashboard/client/data/shares.ts';

function cpuOf(bootIds, used) {
  const nodes = bootIds.map((bootId, i) => ({ name: `n${i}`, bootId, capacity: { cpuMilli: 2000, memoryBytes: 1 } }));
  const [cpu] = sharesOf(nodes, { nodes: used.map((cpuMilli, i) => ({ name: `n${i}`, cpuMilli })) });
  return [cpu.used, cpu.total];
}

test('nodes on one computer count once, also if the first is silent', () => {
  assert.equal(cpuOf(['a', 'a', 'a'], [null, 900, 910]), [900, 2000]);
  assert.equal(cpuOf(['a', 'a', 'b'], [900, 900, 100]), [1000, 4000]);
});

test('nodes without a boot ID count apart', () => {
  assert.equal(cpuOf([undefined, undefined], [900, 100]), [1000, 4000]);
});

test("a node that offers a part of its computer's memory shows the computer's use against all of it", () => {
  const nodes = [{ name: 'a', capacity: { cpuMilli: 0, memoryBytes: 4_000 } }];
  const totalWith = (memoryCapacityBytes) =>
    sharesOf(nodes, { nodes: [{ name: 'a', memoryBytes: 1_800, memoryCapacityBytes }] })[0].total;
  assert.equal([totalWith(12_000), totalWith(null)], [12_000, 4_000]);
});

test.run();
