// The scheduler's caches must never change where a pod goes.

import { test } from 'uvu';
import * as assert from 'uvu/assert';
import { searchCached } from '../../../../../actors/leader/scheduler/cached-search.ts';
import { placePod, prepareChecks } from '../../../../../actors/leader/scheduler/placement.ts';
import { profileOf } from '../../../../../actors/leader/scheduler/profile.ts';
import { assumePod, createView, updateView } from '../../../../../actors/leader/scheduler/view.ts';
import { keyOf, resources } from '../../../../../cluster/objects/objects.ts';
import { candidateOf } from '../../../../../cluster/objects/kinds/requests.ts';
import { hashText } from '../../../../../cluster/random.ts';
import { createGenerator } from '../../../../differential/scheduler/cases.ts';

const see = (view, resource, object, type = 'MODIFIED') =>
  updateView(view, { type, key: keyOf(resource, object), object });
const namesOf = (length) => Array.from({ length }, (_, n) => `node-${n}`);
const steps = 500;

for (const [what, nodes, policy] of [
  ['the default policy', 50, {}],
  ['a sample of the nodes', 300, { percentageOfNodesToScore: 1, ties: 'random' }],
  [
    'a custom policy',
    60,
    {
      weights: { LeastAllocated: -2 },
      disabledFilters: ['TaintToleration'],
      ties: 'name',
      filter: ({ pod }, node) => (hashText(pod.metadata.name + node.name) % 3 === 0 ? 'unlucky' : null),
    },
  ],
]) {
  test(`the cached search equals a plain scan as pods and nodes change, with ${what}`, () => {
    const names = namesOf(nodes),
      { random, pick, ...generate } = createGenerator(nodes, names, ['m', 'n']);
    const templates = Array.from({ length: 30 }, () => generate.pod(''));
    // A policy with its own score always gets the plain scan.
    const profile = profileOf(policy),
      plainProfile = { ...profile, evaluate: (_, all) => all.map(() => 0) };
    const view = createView(),
      plainView = createView(),
      bound = [];
    const change = (...args) => [view, plainView].forEach((each) => see(each, ...args));
    function changeNode(name, type) {
      const node = generate.node(name);
      node.status.nodeInfo = { containerRuntimeVersion: random.chance(1, 10) ? 'process://1' : 'docker://1' };
      change(resources.nodes, node, type);
    }
    for (const name of names) changeNode(name);
    let hits = 0;
    for (let step = 0; step < steps; step++) {
      if (random.chance(1, 10)) changeNode(pick(names), random.chance(1, 10) ? 'DELETED' : 'MODIFIED');
      const { node } = pick(view.ordered);
      const taints = pick([[], [{ key: 'node.kubernetes.io/unschedulable', effect: 'NoSchedule' }], node.spec?.taints]);
      if (random.chance(1, 3)) change(resources.nodes, { ...node, spec: { ...node.spec, taints } });
      if (bound.length > 0 && random.chance(1, 2)) change(resources.pods, pick(bound), 'DELETED');
      const { metadata, spec } = pick(templates),
        ownerReferences = pick([[], [{ uid: pick('ab'), controller: true }]]);
      // Pods that differ in a single field show whether the cache key covers it.
      const field = pick(['containers', 'tolerations', 'nodeSelector', 'affinity']);
      const pod = {
        metadata: { ...metadata, name: `p${step}`, uid: `u${step}`, ownerReferences },
        spec: random.chance(1, 4) ? { ...spec, [field]: pick(templates).spec[field] } : spec,
      };
      const candidate = candidateOf(pod),
        placement = placePod(candidate, view, profile);
      plainView.topologies.clear();
      plainView.podsCounted = view.podsCounted;
      assert.equal(placement, placePod(candidate, plainView, plainProfile), `step ${step}`);
      if (placement.node === null) continue;
      if (searchCached(candidate, view, profile, prepareChecks(candidate, view, profile))?.positions.length > 0)
        hits += 1;
      assert.equal(placePod(candidate, view, profile), placement, `step ${step}, with a warm cache`);
      assumePod(view, keyOf(resources.pods, pod), pod, placement.node);
      bound.push({ ...pod, spec: { ...pod.spec, nodeName: placement.node } });
      change(resources.pods, bound.at(-1));
    }
    assert.is(hits, bound.length);
    assert.ok(hits > steps / 4, `only ${hits} pods were placed`);
  });
}

test('each pod rates only the node that changed, and ties go by pod count and then by hash', () => {
  const view = createView(),
    empty = new Set(namesOf(200));
  const status = { allocatable: { cpu: '1' }, conditions: [{ type: 'Ready', status: 'True' }] };
  for (const name of empty) see(view, resources.nodes, { metadata: { name }, status });
  let rated = 0;
  function rate(_, nodes) {
    rated += nodes.length;
    return [];
  }
  const profile = { ...profileOf(), scores: [{ name: 'Counting', weight: 1, cacheKey: () => null, rate }] };
  for (let n = 0; n < 50; n++) {
    const pod = { metadata: { name: `p${n}`, uid: `u${n}` }, spec: { containers: [] } };
    const [expected] = [...empty].sort((a, b) => hashText(`u${n}/${a}`) - hashText(`u${n}/${b}`));
    rated = 0;
    assert.is(placePod(candidateOf(pod), view, profile).node, expected);
    assert.is(rated, n < 2 ? 200 : 1);
    assumePod(view, keyOf(resources.pods, pod), pod, expected);
    empty.delete(expected);
  }
});

test.run();
