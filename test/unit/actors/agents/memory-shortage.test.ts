// How a node tracks its pods' memory, and which pod it evicts under memory pressure.

import { test } from 'uvu';
import * as assert from 'uvu/assert';
import { SimulatedClock } from 'xstate';
import { createEvictionManager } from '../../../../actors/agents/pressure/eviction-manager.ts';
import { keepsGrowing, recordSize, settledBytes } from '../../../../actors/agents/pressure/growth.ts';
import { createState } from '../../../../cluster/state/state.ts';
import { Fields } from '../../../../cluster/wire/fields.ts';
import { packUsage, readUsage } from '../../../../cluster/wire/usage.ts';

const mib = 2 ** 20;
const ofReplicaSet = [{ kind: 'ReplicaSet', controller: true }];

/**
 * Starts a node with 1,000 MiB that evicts below 100 MiB free, and uses 100 MiB outside pods. Its container engine
 * never answers.
 */
function startNode() {
  const clock = new SimulatedClock();
  const pods = new Map();
  const node = { evicted: [], killed: [], ranks: {}, outsideMib: 100, skippedMs: 0 };
  const nowMs = () => clock.now() + node.skippedMs;
  function measure(reply, _disks, running) {
    const heldBytes = Object.fromEntries(running.map(({ id }) => [id, pods.get(id).bytes()]));
    const available = Object.values(heldBytes).reduce((left, bytes) => left - bytes, (1_000 - node.outsideMib) * mib);
    node.ranks = Object.fromEntries(running.map(({ id, rank }) => [id, rank?.creditBytes / mib]));
    delete heldBytes.unreadable;
    reply({ signals: { 'memory.available': { available, capacity: 1_000 * mib, threshold: 100 * mib } }, heldBytes });
  }
  const services = {
    clock,
    self: { name: 'node', nodeInfo: {}, capacity: { memoryBytes: 1_000 * mib } },
    state: createState,
    nowMs,
    wallMs: nowMs,
    runtime() {},
    host: { expect: (_port, _ms, done) => done, ports: { pressure: { measure, kill: (id) => node.killed.push(id) } } },
  };
  const manager = createEvictionManager(services, {
    pods,
    volumes: {},
    recorder: { event() {} },
    conditionsChanged() {},
  });
  manager.start(null);

  function add(name, mibAtSecond, { priority, request, ownerReferences, isStuck, metadata, ...changes } = {}) {
    const fact = { id: name, name: 'main', state: 'running', startedAtMs: nowMs(), ...changes };
    const containers = [{ name: 'main', resources: request && { requests: { memory: request } } }];
    const pod = {
      metadata: { namespace: 'default', name, uid: name, ownerReferences, ...metadata },
      spec: { priority, containers },
    };
    let isEvicted = false;
    pods.set(name, {
      bytes: () => mibAtSecond((nowMs() - fact.startedAtMs) / 1_000) * mib,
      holdsResources: () => !isEvicted,
      context: () => ({
        pod,
        containers: [{ fact, gone: isEvicted && !isStuck }],
        sandboxes: [],
        volumes: 'unmounted',
      }),
      evict({ memoryCause = 'steady' }) {
        isEvicted = true;
        node.evicted.push(`${name} ${memoryCause}`);
      },
    });
  }
  function run(seconds) {
    for (let i = 0; i < seconds; i++) clock.increment(1_000);
  }
  return Object.assign(node, { manager, add, run });
}

test('a leaking pod is evicted before a larger pod with constant memory use, however slow the leak is', () => {
  for (const mibPerSecond of [20, 0.25]) {
    const node = startNode();
    node.add('db', () => 500);
    node.run(60);
    node.add('worker', (seconds) => 10 + seconds * mibPerSecond);
    node.run(300 / mibPerSecond + 10);
    assert.equal(node.evicted, ['worker KeepsGrowing']);
  }
});

test('under memory pressure, a newly started pod is evicted first, unless its request or priority protects it', () => {
  for (const [settings, expected] of [
    [{}, 'new DoesNotFit'],
    [{ request: '400Mi' }, 'db steady'],
    [{ priority: 1 }, 'db steady'],
  ]) {
    const node = startNode();
    // This pod was already running when the peer started.
    node.add('db', () => 500, { startedAtMs: -3_600_000 });
    node.add('new', () => 350, settings);
    node.run(10);
    assert.equal(node.evicted, [expected]);
  }
});

test("if no pod's memory is growing, the largest pod is evicted, and MemoryPressure clears ten seconds after recovery", () => {
  const node = startNode();
  node.add('large', () => 400);
  node.add('small', (seconds) => 200 + (seconds % 7));
  node.run(60);
  node.outsideMib = 350;
  node.run(12);
  assert.equal([node.evicted, node.manager.active()], [['large steady'], ['MemoryPressure']]);
  node.run(8);
  assert.equal(node.manager.active(), []);
});

const asProxy = {
  priority: 2_000_000_000,
  metadata: { namespace: 'shoal-ingress', labels: { 'app.kubernetes.io/name': 'traefik' } },
};

test('if Traefik has filled the memory, it is restarted, and no steady pod is evicted', () => {
  const node = startNode();
  node.add('db', () => 500);
  node.add('traefik', (seconds) => (node.killed.length > 0 ? 50 : 50 + Math.max(0, seconds - 60) * 10), asProxy);
  node.run(120);
  assert.equal([node.killed, node.evicted], [['traefik'], []]);
});

test('Traefik is not restarted for a shortage that it has not caused', () => {
  const cases = {
    'another pod leaks faster': [(seconds) => 50 + Math.max(0, seconds - 60) * 3, 'worker KeepsGrowing'],
    'it is large, but steady': [() => 130, 'worker KeepsGrowing'],
  };
  for (const [name, [proxyMib, victim]] of Object.entries(cases)) {
    const node = startNode();
    node.add('db', () => 500);
    node.add('traefik', proxyMib, asProxy);
    node.add('worker', (seconds) => 10 + Math.max(0, seconds - 60) * 5);
    node.run(100);
    assert.equal([node.killed.includes('traefik'), node.evicted], [false, [victim]], name);
  }
});

test('a leak is evicted, even while Traefik still holds more memory from an earlier rush', () => {
  const node = startNode();
  node.add('db', () => 300);
  node.add('traefik', (seconds) => (seconds < 200 ? 50 : 350), asProxy);
  node.add('worker', (seconds) => 10 + Math.max(0, seconds - 250) * 20);
  node.run(270);
  assert.equal([node.killed.includes('traefik'), node.evicted], [false, ['worker DoesNotFit']]);
});

test('a Traefik that has just started on a full node is not restarted, because the next would need as much', () => {
  const node = startNode();
  node.add('db', () => 750, { startedAtMs: -3_600_000 });
  node.add('traefik', () => 90, asProxy);
  node.run(20);
  assert.equal([node.killed.includes('traefik'), node.evicted], [false, ['db steady']]);
});

test("the kernel's OOM score discounts a container's long-standing memory use, but not its recent growth", () => {
  const node = startNode();
  node.add('db', () => 300, { request: '100Mi' });
  node.add('spike', (seconds) => (seconds < 58 ? 50 : 200));
  node.run(60);
  node.add('new', () => 200);
  node.run(6);
  assert.equal(node.ranks, { db: 200, spike: 50, new: 0 });
});

test("a ReplicaSet's pod without a memory limit is evicted when it is OOM-killed after a restart", () => {
  const node = startNode();
  const killed = {
    state: 'exited',
    oomKilled: true,
    finishedAtMs: 0,
    attempt: 1,
    resources: { memoryLimitBytes: 0 },
    ownerReferences: ofReplicaSet,
  };
  node.add('again', () => 0, killed);
  node.add('once', () => 0, { ...killed, attempt: 0 });
  node.add('limited', () => 0, { ...killed, resources: { memoryLimitBytes: mib } });
  node.add('bare', () => 0, { ...killed, ownerReferences: [] });
  node.run(6);
  assert.equal([node.evicted, node.manager.active()], [['again DoesNotFit'], ['MemoryPressure']]);
});

test("a node reports a pod's memory peak for a day, except the start-up peak, which never expires", () => {
  const node = startNode();
  let sizeMib = 300;
  node.add('app', () => sizeMib);
  const peaks = [
    [300, 0],
    [100, 1],
    [600, 1],
    [100, 23],
    [100, 2],
  ].map(([size, hours]) => {
    sizeMib = size;
    node.skippedMs += hours * 3_600_000;
    node.run(4);
    return node.manager.memory.figures().pods[0].peakBytes / mib;
  });
  assert.equal(peaks, [300, 300, 600, 600, 300]);

  const memory = node.manager.memory.figures();
  assert.equal([memory.outsideBytes / mib, memory.pods[0].bytes / mib], [100, 100]);
  const old = { takenAtMs: 1, windowMs: 1, node: { cpuNano: 1, memoryBytes: 1 }, pods: [] };
  for (const usage of [old, { ...old, memory }]) assert.equal(readUsage(new Fields(packUsage(usage), 'usage')), usage);
  assert.is(packUsage(old).length, 5);
});

test("a pod's memory history stays small and accurate during a long leak", () => {
  const history = { startedAtMs: 0, watchedSinceMs: 0, samples: [] };
  const steps = 20_000;
  for (let step = 0; step <= steps; step++) recordSize(history, step * 2_000, step * mib);
  const share = settledBytes(history, steps * 2_000) / (steps * mib);
  assert.ok(
    history.samples.length < 150 && share > 0.43 && share <= 0.5,
    `${history.samples.length} samples, ${share}`,
  );
  assert.equal([keepsGrowing(history, steps * 2_000), keepsGrowing(history, steps * 4_000)], [true, false]);
});

test("a leaking pod is evicted and killed while the container engine hangs, even if another container's memory use is unknown", () => {
  const node = startNode();
  node.add('db', () => 400, { startedAtMs: -3_600_000 });
  node.add('unreadable', () => 10);
  node.add('worker', (seconds) => seconds * 10, { isStuck: true });
  node.run(40);
  assert.equal([node.evicted, node.killed], [['worker KeepsGrowing'], []]);
  node.run(1);
  assert.equal(node.killed, ['worker']);
});

test('a leak that would exhaust the node within seconds is killed without a grace period', () => {
  const node = startNode();
  node.add('db', () => 400, { startedAtMs: -3_600_000 });
  node.add('worker', (seconds) => seconds * 40, { isStuck: true });
  node.run(12);
  assert.equal([node.evicted, node.killed], [['worker KeepsGrowing'], ['worker']]);
});

test('a steady pod keeps its grace period when something outside pods takes the memory', () => {
  const node = startNode();
  node.add('db', () => 400, { startedAtMs: -3_600_000, isStuck: true });
  node.run(10);
  node.outsideMib = 510;
  node.run(2);
  node.outsideMib = 590;
  node.run(2);
  assert.equal([node.evicted, node.killed], [['db steady'], []]);
});

test.run();
