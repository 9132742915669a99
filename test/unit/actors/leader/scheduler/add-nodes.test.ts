// Nodes that enter the scheduler's view in bulk.

import { test } from 'uvu';
import * as assert from 'uvu/assert';
import { addNodes, assumePod, createView, updateView } from '../../../../../actors/leader/scheduler/view.ts';
import { viewText } from './view-text.ts';
import { keyOf, resources } from '../../../../../cluster/objects/objects.ts';
import { createRandom } from '../../../../../cluster/random.ts';

test('batches of nodes in any order give the view that single nodes give', () => {
  const random = createRandom(10);
  for (let round = 0; round < 50; round++) {
    const names = [...new Set(Array.from({ length: 30 }, () => `node-${random.below(200)}`))];
    const [bulk, single] = [createView(), createView()];
    const podsOn = new Map(names.map((name) => [name, random.below(3)]));
    for (const [name, count] of podsOn) {
      for (let i = 0; i < count; i++) {
        const pod = { metadata: { name: `${name}-${i}`, namespace: 'default' }, spec: { containers: [] } };
        for (const view of [bulk, single]) assumePod(view, keyOf(resources.pods, pod), pod, name);
      }
    }
    const nodes = names.map((name) => ({ metadata: { name } }));
    for (const object of nodes) updateView(single, { type: 'ADDED', key: keyOf(resources.nodes, object), object });
    while (nodes.length > 0) {
      const versions = bulk.ordered.map((node) => [node, bulk.versions[node.position]]);
      addNodes(bulk, nodes.splice(0, random.below(12)));
      for (const [node, version] of versions) assert.is(bulk.versions[node.position], version);
    }
    assert.is(viewText(bulk), viewText(single));
    assert.equal(
      bulk.ordered.map(({ name, position }) => [name, position, bulk.podCounts[position]]),
      names.toSorted().map((name, at) => [name, at, podsOn.get(name)]),
    );
    assert.is(new Set(bulk.versions).size, names.length);
  }
});

test.run();
