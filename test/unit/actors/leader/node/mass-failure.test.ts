// How the leader paces the evictions of a mass failure, and how it makes room for them in a state near its limit.

import { test } from 'uvu';
import * as assert from 'uvu/assert';
import { withBacklogMeter } from '../../../../../actors/leader/backlog.ts';
import { createEvictionGate } from '../../../../../actors/leader/node/eviction-gate.ts';
import { collectPod } from '../../../../../actors/leader/node/pod-collection.ts';
import { limits } from '../../../../../cluster/limits.ts';
import { failoverLimits } from '../../../../../cluster/limits/failover.ts';
import { keyOf, resources } from '../../../../../cluster/objects/objects.ts';
import { stateBytes, stateLimitOp } from '../../../../../cluster/state/capacity.ts';
import { place } from '../../../../../cluster/state/indexes.ts';
import { contentsOf, createState } from '../../../../../cluster/state/state.ts';
import { createWorld } from '../leader-world.ts';

const { evictionBurst, evictionsPerTickMin, evictionTickMs } = failoverLimits;

/** Asks for 2,000 evictions at once. The last pod is the most urgent. */
function evictMany(isBacklogged) {
  const world = createWorld();
  const gate = createEvictionGate({ ...world.services, isBacklogged: () => isBacklogged });
  const evicted = [];
  function ask(number) {
    const urgency = () => Number(number === 1_999);
    if (gate.admits(`pod/${number}`, urgency, () => ask(number))) evicted.push(number);
  }
  for (let number = 0; number < 2_000; number++) ask(number);
  return { world, evicted };
}

test('without a backlog, evictions speed up, and the most urgent go first', () => {
  const { world, evicted } = evictMany(false);
  assert.is(evicted.length, evictionBurst);
  world.run(8_000);
  assert.equal([evicted[evictionBurst], new Set(evicted).size], [1_999, 2_000]);
});

test('a backlog slows evictions, and never stops them', () => {
  const { world, evicted } = evictMany(true);
  world.run(20 * evictionTickMs);
  const before = evicted.length;
  world.run(20 * evictionTickMs);
  assert.is(evicted.length, before + 20 * evictionsPerTickMin);
});

test('late writes are a backlog only if many are under way', () => {
  const { services, run } = createWorld();
  let delayMs = 2;
  const submit = (_, __, done) => services.clock.setTimeout(() => done({ ok: true }), delayMs);
  const metered = withBacklogMeter({ ...services, submit });
  function isBackloggedAfter(ops, ms) {
    delayMs = ms;
    metered.submit(Array(ops).fill({}), null, () => {});
    run(ms);
    return metered.isBacklogged();
  }
  const many = limits.backlogOpsMin;
  assert.equal(
    [isBackloggedAfter(many, 2), isBackloggedAfter(1, 900), isBackloggedAfter(many, 400)],
    [false, false, true],
  );
  run(400 + limits.backlogMemoryMs);
  assert.is(metered.isBacklogged(), false);
});

/** The operations on a terminating pod of a node with that Ready status, in a state that fills this share of its limit. */
function collected({ share, ready = 'Unknown', kind = 'ReplicaSet', isSweep = false }) {
  const state = { ...contentsOf(createState()) };
  const node = { kind: 'Node', metadata: { name: 'lost' }, status: { conditions: [{ type: 'Ready', status: ready }] } };
  place(state, keyOf(resources.nodes, node), node);
  const pods = Array.from({ length: failoverLimits.reservedPodsMax + 1 }, (_, at) => ({
    kind: 'Pod',
    metadata: {
      namespace: 'default',
      name: `web-${at}`,
      uid: `web-${at}`,
      deletionTimestamp: '2026-01-01T00:00:00Z',
      ownerReferences: [{ kind, name: 'web', uid: 'web', controller: true }],
    },
    spec: { nodeName: 'lost', containers: [] },
  }));
  for (const pod of pods) place(state, keyOf(resources.pods, pod), pod);
  const { key, object } = stateLimitOp(state, stateBytes(state) / share, { uid: 'limit', nowWallMs: 0 });
  place(state, key, object);
  const { steps } = collectPod(state, isSweep ? 'pods/ended' : keyOf(resources.pods, pods[0]), { nowWallMs: 0 });
  return steps.flatMap(({ ops }) => ops).map(({ op }) => op);
}

test('only a nearly full state removes the objects of lost replicas', () => {
  assert.equal(collected({ share: 0.95 }), ['delete']);
  assert.equal(collected({ share: 0.5 }), []);
  assert.is(collected({ share: 0.95, isSweep: true }).length, failoverLimits.reservedPodsMax + 1);
  assert.equal(collected({ share: 0.5, isSweep: true }), []);
  assert.equal(collected({ share: 0.95, ready: 'True' }), []);
  assert.equal(collected({ share: 0.95, kind: 'StatefulSet' }), []);
});

test.run();
