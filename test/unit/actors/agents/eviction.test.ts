// Which pods a shortage costs: only those whose removal helps.

import { test } from 'uvu';
import * as assert from 'uvu/assert';
import { SimulatedClock } from 'xstate';
import { createEvictionManager } from '../../../../actors/agents/pressure/eviction-manager.ts';
import { victimOf } from '../../../../actors/agents/pressure/victims.ts';
import { createState } from '../../../../cluster/state/state.ts';

const mib = 2 ** 20;
const short = (missing) => ({ available: (100 - missing) * mib, threshold: 100 * mib });
const disk = (contents) => ({ holdsPods: false, holdsImages: false, bytes: {}, inodes: {}, ...contents });
const scratch = { volumes: [{ name: 'scratch', emptyDir: {} }] };

/** Each pod has one container, whose ID is the pod's name. */
function startNode(pods, reading, usage = [], images = []) {
  const clock = new SimulatedClock(),
    evicted = [],
    skipped = [],
    calls = [],
    removed = [];
  let reply;
  const services = {
    clock,
    self: { name: 'node', nodeInfo: images.length > 0 ? { containerRuntimeVersion: 'docker://28' } : {} },
    state: createState,
    nowMs: () => clock.now(),
    wallMs: () => clock.now(),
    trace: (_area, _what, { message }) => skipped.push(message),
    runtime({ call, id }, done) {
      calls.push(call);
      if (call.startsWith('remove-')) removed.push(id);
      done({ ok: true, images: images.filter((image) => !removed.includes(image.id)), usage: { containers: usage } });
    },
    host: {
      expect: (_port, _ms, done) => {
        reply = done;
      },
      ports: { pressure: { measure: () => reply({ diskBytes: {}, ...reading }) } },
    },
  };
  const actors = new Map(
    Object.entries(pods).map(([name, { spec, state = 'running', finished = false }]) => [
      name,
      {
        holdsResources: () => state === 'running' && !evicted.includes(name),
        evict: () => evicted.push(name),
        context: () => ({
          pod: { metadata: { uid: name }, spec: { containers: [{ name: 'main' }], ...spec } },
          containers: [{ fact: { id: name, name: 'main', state }, gone: removed.includes(name) }],
          finished,
          sandboxes: [],
          volumes: 'unmounted',
        }),
      },
    ]),
  );
  const volumes = {
    measure: (uid, done) => done(pods[uid].volumes ?? {}),
    footprint: (uid, _isThorough, done) => done({ fileBytes: 0, imageBytes: 0, inodes: 0, ...pods[uid].footprint }),
    memoryBytes: (uid) => pods[uid].secretBytes ?? 0,
  };
  const manager = createEvictionManager(services, {
    pods: actors,
    volumes,
    recorder: { event() {} },
    conditionsChanged() {},
  });
  manager.start(null);
  const run = (seconds) => {
    for (let i = 0; i < seconds; i += 1) clock.increment(1_000);
  };
  return { evicted, skipped, calls, removed, manager, run };
}

test('a full data disk costs no pod and no image that is on another disk', () => {
  const layers = { db: 200 * mib, bare: 3 * mib };
  const node = startNode(
    { db: {}, bare: {} },
    {
      signals: { 'nodefs.available': short(90) },
      diskBytes: layers,
      disks: { nodefs: disk({ holdsPods: true }), imagefs: disk({ holdsImages: true, bytes: layers }) },
    },
  );
  node.run(60);
  assert.equal([node.evicted, node.calls, node.manager.active()], [[], [], ['DiskPressure']]);
  assert.is(node.skipped.length, 1);
  assert.match(node.skipped[0], 'low on ephemeral-storage (nodefs), but no pod is evicted');
});

test("finished pods' containers go first, if their status is stored and they are on the short disk", () => {
  const done = { state: 'exited', finished: true },
    bytes = { web: 95 * mib, done: 95 * mib, unreported: 95 * mib };
  const reading = { signals: {}, disks: { nodefs: disk({ bytes }) } };
  const node = startNode({ web: {}, done, elsewhere: done, unreported: { state: 'exited' } }, reading);
  node.run(60);
  assert.equal(node.removed, []);
  Object.defineProperty(reading, 'signals', {
    get: () => ({ 'nodefs.available': short(node.removed.includes('done') ? -5 : 90) }),
  });
  node.run(60);
  assert.equal([node.removed, node.evicted, node.skipped], [['done'], [], []]);
});

test('the first victim is one that the shortage needs', () => {
  const cases = {
    'all together free too little': [{ a: 2, b: 3 }, undefined],
    'a large pod alone is enough': [{ a: 2, b: 95 }, 'b'],
    'both are needed': [{ a: 50, b: 50 }, 'a'],
    'the pod of lower priority is enough': [{ a: 90, b: 500 }, 'a'],
  };
  for (const [title, [{ a, b }, victim]] of Object.entries(cases)) {
    const node = startNode(
      { a: {}, b: { spec: { priority: 10 } } },
      { signals: { 'nodefs.available': short(90) }, diskBytes: { a: a * mib, b: b * mib } },
    );
    node.run(3);
    assert.is(node.evicted[0], victim, title);
  }
});

test("emptyDirs, edited hosts files and image volumes count on the peer's disk only", () => {
  const holders = [
    { spec: scratch, volumes: { scratch: 95 * mib } },
    { footprint: { fileBytes: 95 * mib } },
    { footprint: { imageBytes: 95 * mib } },
  ];
  for (const pod of holders) {
    const evicted = ['nodefs', 'imagefs'].map((name) => {
      const node = startNode(
        { pod },
        {
          signals: { [`${name}.available`]: short(90) },
          disks: { nodefs: disk({ holdsPods: true }), imagefs: disk() },
        },
      );
      node.run(3);
      return node.evicted;
    });
    assert.equal(evicted, [['pod'], []]);
  }
});

test('a shortage of inodes costs the pod with many files, not the one with large files', () => {
  const node = startNode(
    {
      large: { spec: scratch, volumes: { scratch: 500 * mib }, footprint: { inodes: 20 } },
      many: { footprint: { inodes: 9_000 } },
    },
    { signals: { 'nodefs.inodesFree': { available: 0, threshold: 5_000 } } },
  );
  node.run(60);
  assert.equal(node.evicted, ['many']);
});

test('a storage limit counts files in /etc, but no emptyDir in memory', () => {
  const containers = [{ name: 'main', resources: { limits: { 'ephemeral-storage': '50Mi' } } }];
  const node = startNode(
    {
      shm: {
        spec: { containers, volumes: [{ name: 'shm', emptyDir: { medium: 'Memory' } }] },
        volumes: { shm: 70 * mib },
      },
      hosts: { spec: { containers }, footprint: { fileBytes: 70 * mib } },
    },
    { signals: {} },
  );
  node.run(60);
  assert.equal(node.evicted, ['hosts']);
});

test('disk pressure ends soon after space is freed, but not at the very threshold', () => {
  const reading = { signals: { 'nodefs.available': short(1) } },
    node = startNode({}, reading);
  const after = (seconds, missing) => {
    reading.signals = { 'nodefs.available': short(missing) };
    node.run(seconds);
    return node.manager.active().length;
  };
  assert.equal([after(60, -1), after(8, -50), after(6, -50), after(2, 1)], [1, 1, 0, 1]);
});

test('without figures no pod is evicted for memory, and with some only a measured one', () => {
  const reading = { signals: { 'memory.available': short(50) } },
    pods = { a: {}, b: {} };
  for (const usage of [[], [{ id: 'a', memoryBytes: 0 }, { id: 'b' }]]) {
    const node = startNode(pods, reading, usage);
    node.run(60);
    assert.equal([node.evicted, node.skipped.length], [[], 1]);
  }
  const node = startNode(pods, reading, [{ id: 'b', memoryBytes: mib }]);
  node.run(4);
  assert.equal(node.evicted, []);
  node.run(60);
  assert.equal(node.evicted, ['b']);
});

test("a pod's Secrets count as its memory, and its threads as its process IDs", () => {
  const usage = [
    { id: 'a', memoryBytes: 9 * mib, details: { threads: 2 } },
    { id: 'b', memoryBytes: mib, details: { threads: 900 } },
  ];
  for (const [signal, b] of [
    ['memory.available', { secretBytes: 30 * mib }],
    ['pid.available', {}],
  ]) {
    assert.equal(startNode({ a: {}, b }, { signals: { [signal]: short(50) } }, usage).evicted, ['b']);
  }
});

test('spare images go before the disk is under pressure, and other images stay', () => {
  const image = { names: [], sizeBytes: mib, usedAtMs: -1e6 },
    images = [
      { ...image, id: 'spare', isSpare: true },
      { ...image, id: 'pulled' },
    ];
  for (const [aboveThreshold, expected] of [
    [60, []],
    [40, ['spare']],
  ]) {
    const node = startNode({}, { signals: { 'imagefs.available': short(-aboveThreshold) } }, [], images);
    node.run(10);
    assert.equal(node.removed, expected);
  }
});

test('a victim is the culprit only if its own use explains the shortage', () => {
  function isCulprit(pressure, resource, usedMib, { requests, growth } = {}) {
    const pod = { metadata: { uid: 'run' }, spec: { containers: [{ name: 'main', resources: { requests } }] } };
    const use = { pod, containers: { main: usedMib * mib }, volumes: {}, growth };
    return victimOf({ pressure, resource, ...short(50) }, [use]).verdict.isCulprit === true;
  }
  assert.ok(isCulprit('DiskPressure', 'ephemeral-storage', 80));
  assert.not.ok(isCulprit('DiskPressure', 'ephemeral-storage', 80, { requests: { 'ephemeral-storage': '100Mi' } }));
  assert.ok(isCulprit('PIDPressure', 'pids', 80));
  assert.not.ok(isCulprit('PIDPressure', 'pids', 1));
  assert.ok(isCulprit('MemoryPressure', 'memory', 80, { growth: { bytes: 60 * mib, isGrowing: false } }));
  assert.not.ok(isCulprit('MemoryPressure', 'memory', 80, { growth: { bytes: 0, isGrowing: false } }));
});

test.run();
