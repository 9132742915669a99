// Tests how the leader turns the nodes' memory measurements into estimates for workloads.

import { test } from 'uvu';
import * as assert from 'uvu/assert';
import { createMemoryController } from '../../../../../actors/leader/controllers/memory/controller.ts';
import { followPeak, followRoom } from '../../../../../actors/leader/controllers/memory/figures.ts';
import { estimateLimits } from '../../../../../cluster/limits/memory-estimates.ts';
import { workloads } from '../../../../../cluster/objects/kinds/workloads.ts';
import { keyOf, resources } from '../../../../../cluster/objects/objects.ts';
import {
  carriedBytesOf,
  nodeMemoryKey,
  workloadMemoryKey,
} from '../../../../../cluster/objects/records/memory/memory-estimates.ts';
import { workerRecords } from '../../../../../cluster/objects/records/nodes/workers.ts';
import { createRandom } from '../../../../../cluster/random.ts';
import { place } from '../../../../../cluster/state/indexes.ts';
import { get } from '../../../../../cluster/state/query.ts';
import { contentsOf, createState } from '../../../../../cluster/state/state.ts';
import { memoryShortageCondition } from '../../../../../cluster/objects/records/memory/memory-evictions.ts';

const MiB = 2 ** 20;
const { peakKeptMs, roomKeptMs, roundMs, nodesPerRoundMax, settlingMs } = estimateLimits;

test('a stored memory peak rises at once, ignores small dips, and falls only after a whole day of lower use', () => {
  const high = followPeak({ bytes: 100 * MiB }, 400 * MiB, 0);
  assert.equal(followPeak(high, 380 * MiB, 2 * peakKeptMs), { bytes: 400 * MiB });
  const low = followPeak(high, 100 * MiB, 5);
  assert.equal(followPeak(low, 100 * MiB, peakKeptMs), low);
  assert.equal(followPeak(low, 400 * MiB, peakKeptMs), high);
  assert.equal(followPeak(low, 100 * MiB, peakKeptMs + 5), { bytes: 100 * MiB });
});

test('a memory peak is rounded up only slightly when it is stored, and rounding it again changes nothing', () => {
  const random = createRandom(1);
  for (let n = 0; n < 2_000; n++) {
    const measured = Math.floor(2 ** (random.below(40_000) / 1_000));
    const peak = followPeak(undefined, measured, 0);
    assert.ok(peak.bytes >= measured && peak.bytes - measured <= Math.max(4 * MiB, measured / 32), `${measured}`);
    assert.equal(followPeak(peak, peak.bytes, 0), peak);
  }
});

test('the recorded amount of memory that a node has for pods ignores noise and short dips, and rises only after a delay', () => {
  const history = { readings: [], higherSinceMs: null };
  let roomBytes = 600 * MiB;
  const read = (mib, nowMs) =>
    (roomBytes = followRoom(history, { roomBytes, ageMs: Infinity }, mib * MiB, nowMs)) / MiB;
  assert.equal([100, 590, 610, 300, 300, 300, 300].map(read), [600, 600, 600, 600, 600, 600, 300]);
  assert.equal([read(600, 10), read(600, roomKeptMs), read(600, roomKeptMs + 10)], [300, 300, 600]);
});

test("if a node's available memory dips two nights in a row, the lower value stays recorded until a night passes without a dip", () => {
  const history = { readings: [], higherSinceMs: null };
  let roomBytes = 600 * MiB;
  const changes = [];
  for (let minute = 0; minute < 6 * 1_440; minute++) {
    const day = Math.floor(minute / 1_440);
    const mib = day < 4 && minute % 1_440 < 10 ? 300 : 600;
    const next = followRoom(history, { roomBytes, ageMs: Infinity }, mib * MiB, minute * 60_000);
    if (next !== roomBytes) changes.push(`day ${day}: ${next / MiB}`);
    roomBytes = next;
  }
  assert.equal(changes, ['day 0: 300', 'day 0: 600', 'day 1: 300', 'day 4: 600']);
});

/**
 * A cluster of nodes n0, n1… with one StatefulSet. `reports` holds the peaks that nodes report, in MiB by node and pod.
 */
function clusterOf(nodes, outsideMiB = {}) {
  const state = { ...contentsOf(createState()) };
  const put = (resource, object) => place(state, keyOf(resource, object), object);
  const conditions = [{ type: 'Ready', status: 'True', lastTransitionTime: '1970-01-01T00:00:00Z' }];
  const owner = { apiVersion: 'apps/v1', kind: 'StatefulSet', name: 'db', uid: 'db', controller: true };
  put(workloads.statefulSets, { metadata: { namespace: 'default', name: 'db', uid: 'db' } });
  for (let n = 0; n < nodes; n++)
    put(resources.nodes, { metadata: { name: `n${n}` }, status: { capacity: { memory: '1Gi' }, conditions } });
  const reports = {};
  const asked = [];
  let nowWallMs = 0;
  function usageOf(node) {
    const pods = Object.entries(reports[node] ?? {}).map(([uid, mib]) => ({ uid, peakBytes: mib * MiB }));
    const outsideBytes = (outsideMiB[node] ?? 300) * MiB;
    return { memory: { totalBytes: 1024 * MiB, thresholdBytes: 100 * MiB, outsideBytes, pods } };
  }
  const controller = createMemoryController({
    nowMs: () => nowWallMs,
    usage({ nodes: names }, done) {
      asked.push(names);
      done(new Map(names.map((name) => [name, usageOf(name)])));
    },
  });
  function reconcileAll() {
    for (const key of [...controller.allKeys(state)].filter(Boolean))
      for (const { ops } of controller.reconcile(state, key, { nowWallMs, newUid: () => key }).steps)
        for (const op of ops) place(state, op.key, op.object ?? null);
  }
  return {
    put,
    reports,
    asked,
    run(name, nodeName, status = { phase: 'Running' }) {
      const metadata = { namespace: 'default', name, uid: name, ownerReferences: [owner] };
      const spec = { nodeName, containers: [{ name }] };
      put(resources.pods, { apiVersion: 'v1', kind: 'Pod', metadata, spec, status: { conditions, ...status } });
    },
    round(ms = roundMs) {
      reconcileAll();
      nowWallMs += ms;
      // Three passes: query the nodes, store the nodes' records, and store the workloads' records.
      for (let pass = 0; pass < 3; pass++) reconcileAll();
    },
    node: (name) => get(state, nodeMemoryKey(name)),
    lastNode: () => get(state, workloadMemoryKey('default.StatefulSet.db')).lastNode,
    remove: (name) => place(state, keyOf(resources.pods, { metadata: { namespace: 'default', name } }), null),
    estimate() {
      const { peak, confirmed } = get(state, workloadMemoryKey('default.StatefulSet.db'));
      return { peak: peak.bytes / MiB, confirmed: confirmed.bytes / MiB };
    },
  };
}

test("a node's memory report counts only for its own pods, and a worker's report never raises the estimate that can keep pods Pending", () => {
  const cluster = clusterOf(2);
  cluster.put(workerRecords, { metadata: { name: 'n1' } });
  cluster.run('a', 'n0');
  cluster.run('b', 'n1');
  Object.assign(cluster.reports, { n0: { a: 100 }, n1: { a: 900, b: 400 } });
  cluster.round();
  assert.equal(cluster.estimate(), { peak: 400, confirmed: 100 });
  assert.equal([cluster.node('n1').roomBytes, cluster.node('n1').pods], [624 * MiB, { b: { bytes: 400 * MiB } }]);
});

test('the records say where a stopped pod ran and what that node carried, unless the node has evicted a pod', () => {
  const cluster = clusterOf(2);
  const known = () => [cluster.lastNode(), carriedBytesOf(cluster.node('n1')) / MiB];
  for (const name of ['a', 'b']) cluster.run(name, 'n1');
  cluster.reports.n1 = { a: 400, b: 400, c: 400 };
  cluster.round();
  assert.equal(known(), ['n1', 800]);
  for (const name of ['a', 'b']) {
    cluster.remove(name);
    cluster.round();
    assert.equal(known(), ['n1', 800], `without ${name}`);
  }
  cluster.run('c', 'n1');
  cluster.round();
  cluster.run('c', 'n1', { phase: 'Failed', conditions: [{ type: 'DisruptionTarget', status: 'True' }] });
  cluster.round();
  assert.equal(known(), [undefined, 400]);
});

test("a killed pod's memory peak is recorded, and is assumed for its replacement until the replacement's use has settled", () => {
  const cluster = clusterOf(1);
  cluster.run('a', 'n0', { phase: 'Failed' });
  cluster.reports.n0 = { a: 400, b: 40 };
  cluster.round();
  cluster.run('b', 'n0');
  cluster.round();
  assert.is(cluster.node('n0').pods.b, undefined);
  cluster.round(3 * settlingMs);
  assert.equal([cluster.node('n0').pods, cluster.estimate().peak], [{ b: { bytes: 40 * MiB } }, 400]);
  cluster.round(peakKeptMs);
  assert.equal(cluster.estimate(), { peak: 40, confirmed: 40 });
});

test("a new pod that uses slightly less memory than its workload's peak is still counted at that peak", () => {
  const cluster = clusterOf(1);
  cluster.run('a', 'n0');
  cluster.reports.n0 = { a: 400, b: 360 };
  cluster.round();
  cluster.run('b', 'n0');
  cluster.round();
  assert.is(cluster.node('n0').pods.b, undefined);
  cluster.reports.n0.b = 399;
  cluster.round();
  assert.equal(cluster.node('n0').pods.b, { bytes: 400 * MiB });
});

test('a memory estimate that keeps a pod pending too long is cleared, and the next run sets a new one even if it ends in eviction', () => {
  const cluster = clusterOf(1);
  cluster.run('a', 'n0');
  cluster.reports.n0 = { a: 400 };
  cluster.round();
  cluster.run('a', undefined, { phase: 'Pending', conditions: [] });
  cluster.round(estimateLimits.waitMsMax);
  assert.equal(cluster.estimate(), { peak: 400, confirmed: 0 });
  const conditions = [{ type: 'Ready', status: 'False', lastTransitionTime: '1970-01-01T00:10:00Z' }];
  cluster.run('a', 'n0', { phase: 'Failed', conditions });
  cluster.reports.n0 = { a: 240 };
  cluster.round();
  assert.equal(cluster.estimate(), { peak: 400, confirmed: 240 });
});

test("a leaking pod raises its workload's recorded peak, but not the estimate that can keep new pods Pending", () => {
  const cluster = clusterOf(1);
  cluster.run('a', 'n0', { phase: 'Failed', conditions: [{ type: memoryShortageCondition, reason: 'KeepsGrowing' }] });
  cluster.reports.n0 = { a: 640 };
  cluster.round();
  assert.equal(cluster.estimate(), { peak: 640, confirmed: 0 });
});

test("a large cluster's nodes are polled in batches, and a node with only tiny pods gets no memory record", () => {
  const cluster = clusterOf(3 * nodesPerRoundMax);
  cluster.run('a', 'n0');
  cluster.reports.n0 = { a: 8 };
  for (let n = 0; n < 3; n++) cluster.round();
  assert.equal(
    cluster.asked.map(({ length }) => length),
    [nodesPerRoundMax, nodesPerRoundMax, nodesPerRoundMax],
  );
  assert.is(new Set(cluster.asked.flat()).size, 3 * nodesPerRoundMax);
  assert.is(cluster.node('n0'), null);
});

test("nodes' room is stored although all pods are small, once other programs hold most of a node's memory", () => {
  function roomsWith(outsideMiB) {
    const cluster = clusterOf(2, outsideMiB);
    cluster.run('a', 'n0');
    cluster.reports.n0 = { a: 5 };
    cluster.round();
    return ['n0', 'n1'].map((name) => cluster.node(name) && cluster.node(name).roomBytes / MiB);
  }
  assert.equal(roomsWith({}), [null, null]);
  assert.equal(roomsWith({ n1: 800 }), [624, 124]);
});

test.run();
