// One node's volume tasks, with the test answering for the host: what follows a refused write, a lost copy, or a change
// to the task in the middle of an attempt.

import { test } from 'uvu';
import * as assert from 'uvu/assert';
import { createVolumeTaskAgent } from '../../../../actors/agents/volume-tasks/agent.ts';
import { volumeTaskLimits } from '../../../../cluster/limits/volume-tasks.ts';
import { storage } from '../../../../cluster/objects/kinds/storage.ts';
import { createOp, deleteOp, keyOf, newborn, resources, updateOp } from '../../../../cluster/objects/objects.ts';
import { storageNodes, volumeRecords } from '../../../../cluster/objects/records/volumes/replicated-volume.ts';
import { taskKey, volumeTasks } from '../../../../cluster/objects/records/backups/volume-task.ts';
import { get } from '../../../../cluster/state/query.ts';
import { createWorld } from '../leader/leader-world.ts';

const { attemptsMax, holdMsMax, retryMs, unreadableMsMax } = volumeTaskLimits;
const node = 'peer-1';
const repository = { location: '/backups', password: 'secret', environment: {}, id: null };
const claim = { namespace: 'default', name: 'data', uid: 'data' };
const backup = { action: 'backup', claim, repository, pauseMsMax: 0 };
const restore = { action: 'restore', claim, repository, snapshot: { id: 'abc' } };
const unavailable = { ok: false, refusal: { reason: 'Unavailable', message: 'no leader' } };
const copy = {
  node,
  inSync: true,
  run: 'r',
  session: { export: 'e1' },
  report: { serving: 'e1', store: { run: 'r' } },
};
const mounted = (id) => ({ id, node, pods: ['web'], report: { state: 'mounted' } });
const container = (id) => ({ id, name: 'main', pod: { uid: 'web' }, state: 'running' });

/** A node with the claim `data`, whose volume is `local` or `replicated`. Each uid is the object's name. */
function createNode(kind, room = { offeredBytes: () => 0 }) {
  const world = createWorld();
  const replies = [];
  /** The calls to the host that wait for an answer. */
  const pending = [];
  const hooks = [];
  const engineCalls = [];
  const containers = [];
  const later = (op, reply) => world.services.clock.setTimeout(() => replies[op](reply), 1);
  const ports = {
    volumeTasks: {
      call: (op, call) => pending.push({ op, ...call }),
      end: () => pending.splice(0),
      isBeforePause: () => peer.isBeforePause,
    },
    replicatedStorage: {
      call(op, { call }) {
        engineCalls.push(call);
        later(op, { ok: true, status: { front: { attachment: 'a1', path: '/m', failure: null } } });
      },
    },
    probes: {
      run(op, { action }) {
        hooks.push(...action.command);
        later(op, { outcome: 'success' });
      },
    },
  };
  const agent = createVolumeTaskAgent(
    {
      ...world.services,
      runtime: (_call, done) =>
        world.services.clock.setTimeout(() => done({ ok: true, list: { containers: [...containers] } }), 1),
      host: { ports, expect: (_port, _timeoutMs, done) => replies.push(done) - 1 },
    },
    room,
  );

  /** Creates the object, or replaces the given fields of it. */
  function put(resource, path, fields = {}) {
    const [name, namespace] = path.split('/').reverse();
    const metadata = { name, ...(namespace && { namespace }), ...fields.metadata };
    const old = get(world.state, keyOf(resource, { metadata }));
    const born = newborn({ apiVersion: 'v1', kind: 'Test', ...fields, metadata }, { uid: name, nowWallMs: 0 });
    const outcome = world.write([
      old === null ? createOp(resource, born) : updateOp(resource, old, { ...old, ...fields }),
    ]);
    assert.ok(outcome.ok, outcome.refusal?.message);
  }

  function bind(path, volume, volumeKind) {
    const metadata = { annotations: { 'shoal.dev/data': 'created' } };
    const csi = { driver: `${volumeKind}.shoal.dev`, volumeHandle: volume, volumeAttributes: { node } };
    put(storage.volumes, volume, { metadata, spec: { csi } });
    put(storage.claims, path, { spec: { volumeName: volume }, status: { phase: 'Bound' } });
    if (volumeKind === 'replicated')
      put(volumeRecords, volume, { epoch: 1, phase: 'open', copies: [copy], attachment: mounted('a1') });
  }

  for (const name of ['default', 'kube-system']) put(resources.namespaces, name);
  bind('default/data', 'pv', kind);
  const volumes = [{ name: 'data', persistentVolumeClaim: { claimName: 'data' } }];
  put(resources.pods, 'default/web', { spec: { nodeName: node, containers: [], volumes } });

  const peer = {
    /** While this is false, the agent is not told of changes to the state. */
    hearsChanges: true,
    isBeforePause: false,
    world,
    put,
    bind,
    hooks,
    engineCalls,
    containers,
    run: world.run,
    task: () => get(world.state, taskKey('task')),
    calls: () => pending.map(({ call }) => call),
    /** Leaves the agent's first write in flight. */
    submit: (fields) => put(volumeTasks, 'task', { phase: 'running', node, attempts: 0, message: '', ...fields }),
    begin(fields) {
      this.submit(fields);
      world.run(20);
    },
    /** Answers the one call that waits, and lets `ms` pass. */
    answer(name, reply = { ok: true }, ms = 20) {
      assert.equal(this.calls(), [name]);
      replies[pending.pop().op](reply);
      world.run(ms);
    },
    refuseNextWrite: () => world.refusals.push(unavailable),
  };
  world.listen(() => peer.hearsChanges && agent.changes());
  agent.start();
  return peer;
}

const progress = (peer) => [peer.task().phase, peer.task().attempts];

test('an attempt does no work until its first write has committed', () => {
  const peer = createNode('local');
  peer.refuseNextWrite();
  peer.begin(restore);
  assert.equal(peer.calls(), []);
  peer.run(retryMs);
  assert.equal(peer.calls(), ['restore']);
});

test('a backup repeats its refused writes, and neither its snapshot nor its upload', () => {
  const peer = createNode('local');
  peer.begin(backup);
  peer.refuseNextWrite();
  peer.answer('capture');
  assert.equal(peer.calls(), [], 'the upload waits for the write');
  peer.run(retryMs);
  peer.refuseNextWrite();
  peer.answer('upload');
  assert.equal(progress(peer), ['uploading', 1]);
  peer.run(retryMs);
  assert.equal(progress(peer), ['done', 1]);
});

test('a task records that its node has no restic', () => {
  const peer = createNode('local');
  peer.begin(backup);
  peer.answer('capture', { ok: false, message: 'no restic', lacksRestic: true });
  const { phase, message, lacksRestic } = peer.task();
  assert.equal([phase, message], ['failed', 'on node peer-1: no restic']);
  assert.is(lacksRestic, true);
});

test('a restore repeats its refused report, and not its download', () => {
  const peer = createNode('local');
  peer.begin(restore);
  peer.refuseNextWrite();
  peer.answer('restore');
  assert.equal(progress(peer), ['running', 1]);
  peer.run(retryMs);
  assert.equal(progress(peer), ['done', 1]);
});

test('a move repeats its refused report, and not its copy', () => {
  const peer = createNode('local');
  peer.bind('kube-system/shoal-move-task', 'target', 'replicated');
  peer.begin({ action: 'move', claim, stopping: [] });
  peer.refuseNextWrite();
  peer.answer('copy');
  assert.equal(progress(peer), ['running', 1]);
  peer.run(retryMs);
  assert.equal(progress(peer), ['copied', 1]);
});

test('a move fails if its new volume stays unmounted during the precopy', () => {
  const peer = createNode('local');
  peer.bind('kube-system/shoal-move-task', 'target', 'replicated');
  peer.begin({ action: 'move', claim, stopping: [], phase: 'preparing', precopy: 'wanted' });
  assert.equal([peer.calls(), progress(peer)], [['precopy'], ['preparing', 1]]);
  peer.put(volumeRecords, 'target', { attachment: null });
  peer.run(unreadableMsMax + 2 * retryMs);
  assert.equal([peer.calls(), peer.task().phase], [[], 'failed']);
});

test('after its precopy, a move notices the container of a pod that was deleted by force', () => {
  const peer = createNode('local');
  peer.bind('kube-system/shoal-move-task', 'target', 'replicated');
  peer.begin({ action: 'move', claim, stopping: [], phase: 'preparing', precopy: 'wanted' });
  peer.answer('precopy');
  peer.containers.push({ ...container('old'), pod: { uid: 'deleted', name: 'deleted' } });
  peer.put(volumeTasks, 'task', { phase: 'running', stopping: ['deleted'] });
  peer.run(20);
  assert.match(peer.task().message, 'pod deleted still runs with the claim');
});

test('a snapshot is taken again if a container started while it was being taken', () => {
  const peer = createNode('local');
  peer.begin({ ...backup, pauseMsMax: 20_000 });
  peer.containers.push(container('late'));
  peer.answer('capture', { ok: true }, retryMs + 20);
  peer.answer('capture');
  assert.equal([peer.calls(), progress(peer)], [['upload'], ['uploading', 2]]);
});

const job = {
  spec: { nodeName: node, containers: [], volumes: [{ name: 'data', persistentVolumeClaim: { claimName: 'data' } }] },
};
const jobEnds = {
  ended(peer) {
    peer.containers.push({ ...container('job'), pod: { uid: 'job' }, state: 'exited' });
    peer.put(resources.pods, 'default/job', { status: { phase: 'Succeeded' } });
  },
  'was deleted': ({ world }) => world.write([deleteOp(resources.pods, get(world.state, 'core/pods/default/job'))]),
};

for (const [end, happen] of Object.entries(jobEnds))
  test(`a snapshot is taken again if a Job's pod started and ${end} meanwhile`, () => {
    const peer = createNode('local');
    peer.begin({ ...backup, pauseMsMax: 20_000 });
    peer.put(resources.pods, 'default/job', job);
    peer.run(20);
    happen(peer);
    peer.answer('capture', { ok: true }, retryMs + 20);
    peer.answer('capture');
    assert.equal([peer.calls(), progress(peer)], [['upload'], ['uploading', 2]]);
  });

for (const [when, attempts] of Object.entries({ before: 1, during: 2 }))
  test(`a Job that starts in a long capture and ends ${when} its pause makes it take ${attempts} in all`, () => {
    const peer = createNode('local');
    peer.isBeforePause = true;
    peer.begin({ ...backup, pauseMsMax: 20_000 });
    peer.put(resources.pods, 'default/job', job);
    peer.run(20);
    peer.isBeforePause = when === 'before';
    jobEnds.ended(peer);
    peer.run(20);
    peer.isBeforePause = false;
    peer.answer('capture', { ok: true }, retryMs + 20);
    assert.equal([peer.calls(), peer.task().attempts], [[attempts === 1 ? 'upload' : 'capture'], attempts]);
  });

const pause = { claims: ['data'], volumes: ['pv'], msMax: 2_000, isDue: true };
const pauseTask = { action: 'quiesce', namespace: 'default', hooks: [], pause };

test('a pause syncs before and after it stops the pods, and counts once it is released in time', () => {
  const peer = createNode('replicated');
  peer.containers.push(container('web'));
  peer.begin(pauseTask);
  peer.answer('resume', { ok: true }, 50);
  assert.equal([peer.engineCalls, peer.task().phase], [['sync'], 'running']);
  peer.answer('pause');
  assert.equal([peer.engineCalls, peer.task().phase], [['sync', 'sync'], 'holding']);
  peer.put(volumeTasks, 'task', { phase: 'releasing' });
  peer.run(20);
  peer.answer('resume', { ok: true, pausedMs: 40 });
  assert.equal([peer.task().phase, peer.task().pausedMs], ['done', 40]);
});

test('a pause that an earlier run of the peer has begun does not count', () => {
  const peer = createNode('replicated');
  peer.begin({ ...pauseTask, attempts: 1, phase: 'releasing' });
  assert.equal([peer.task().phase, peer.calls()], ['failed', []]);
});

test('a backup whose snapshot is lost again and again fails after the last attempt', () => {
  const peer = createNode('local');
  peer.begin(backup);
  for (let attempt = 0; attempt < attemptsMax; attempt += 1) {
    peer.answer('capture');
    peer.answer('upload', { ok: false, isInterrupted: true }, retryMs + 20);
  }
  assert.is(peer.task().phase, 'failed');
  assert.match(peer.task().message, 'interrupted again and again');
});

for (const [what, fields, message] of [
  ['with hooks', { hasHooks: true }, 'its snapshot was lost after the hooks had run'],
  ['of a restore point', { point: { holdsUpload: false } }, 'its snapshot was lost before it was uploaded'],
]) {
  test(`a backup ${what} fails if its snapshot is lost, and takes no second one`, () => {
    const peer = createNode('local');
    peer.begin({ ...backup, ...fields });
    peer.answer('capture');
    peer.answer('upload', { ok: false, isInterrupted: true }, retryMs + 20);
    assert.equal([peer.task().phase, peer.calls()], ['failed', []]);
    assert.match(peer.task().message, message);
  });
}

test('a backup takes no snapshot if a new epoch began before its first write committed', () => {
  const peer = createNode('replicated');
  peer.submit(backup);
  peer.put(volumeRecords, 'pv', { epoch: 2, phase: 'fencing' });
  peer.run(5 * retryMs);
  assert.equal(peer.calls(), []);
  peer.put(volumeRecords, 'pv', { phase: 'open' });
  peer.run(20);
  assert.equal([peer.calls(), progress(peer)], [['capture'], ['running', 2]]);
});

test('a snapshot from an epoch that has ended is not uploaded, even if the agent has yet to be told of that', () => {
  const peer = createNode('replicated');
  peer.begin(backup);
  peer.answer('capture', { ok: true }, 0);
  peer.hearsChanges = false;
  peer.put(volumeRecords, 'pv', { epoch: 2 });
  peer.run(20);
  assert.equal(peer.calls(), []);
  peer.hearsChanges = true;
  peer.run(retryMs);
  assert.equal([peer.calls(), progress(peer)], [['capture'], ['running', 2]]);
});

for (const [when, fields] of [
  ['during its upload', {}],
  ['while its upload is held back', { point: { holdsUpload: true } }],
]) {
  test(`an attempt that is superseded ${when} ends without a report`, () => {
    const peer = createNode('local');
    peer.begin({ ...backup, ...fields });
    peer.answer('capture');
    peer.put(volumeTasks, 'task', { attempts: 2, ...(fields.point && { point: { holdsUpload: false } }) });
    peer.run(20);
    assert.equal([peer.calls(), progress(peer)], [[], ['uploading', 2]]);
  });
}

test("a restore point's upload waits until the leader releases it", () => {
  const peer = createNode('local');
  peer.begin({ ...backup, point: { holdsUpload: true } });
  peer.answer('capture');
  assert.equal(peer.calls(), []);
  peer.put(volumeTasks, 'task', { point: { holdsUpload: false } });
  assert.equal(peer.calls(), ['upload']);
});

test('a backup fails once its node has no current copy, even if the first report of that is refused', () => {
  const peer = createNode('replicated');
  peer.put(volumeRecords, 'pv', { copies: [{ ...copy, inSync: false }] });
  peer.refuseNextWrite();
  peer.begin(backup);
  assert.is(peer.task().phase, 'running');
  peer.run(retryMs);
  assert.match(peer.task().message, "no longer has the claim's current data");
});

test('a backup whose copy has fallen behind waits for the leader to pass it on, while another copy is current', () => {
  const peer = createNode('replicated');
  const copies = [
    { ...copy, inSync: false },
    { ...copy, node: 'other' },
  ];
  peer.put(volumeRecords, 'pv', { copies });
  peer.begin(backup);
  peer.run(retryMs);
  assert.equal([peer.task().phase, peer.calls()], ['running', []]);
});

for (const [freeBytes, asked] of [
  [900, [500]],
  [400, []],
])
  test(`deleted data gives way before an image is allocated, if that can fit (${freeBytes} bytes free)`, () => {
    const requests = [];
    const peer = createNode('replicated', {
      offeredBytes: () => 300,
      makeRoom: (bytes, done) => requests.push({ bytes, done }),
    });
    peer.put(volumeRecords, 'pv', { sizeBytes: 500 });
    peer.put(storageNodes, node, { freeBytes });
    peer.begin(backup);
    assert.equal([requests.map(({ bytes }) => bytes), peer.calls().length], [asked, 1 - asked.length]);
    for (const { done } of requests) done();
    peer.run(10);
    assert.equal(peer.calls(), ['capture']);
  });

test('a backup waits ten minutes for its copy to become readable, and then fails', () => {
  const peer = createNode('replicated');
  peer.put(volumeRecords, 'pv', { phase: 'syncing' });
  peer.submit(backup);
  peer.run(unreadableMsMax - 1);
  assert.is(peer.task().phase, 'running');
  peer.run(20);
  assert.match(peer.task().message, 'the copy has not been fit to read');
});

test('a restore waits for its volume for as long as it takes', () => {
  const peer = createNode('replicated');
  peer.put(volumeRecords, 'pv', { attachment: null });
  peer.begin(restore);
  peer.run(3 * unreadableMsMax);
  peer.put(volumeRecords, 'pv', { attachment: mounted('a1') });
  peer.run(20);
  peer.answer('restore');
  assert.equal(progress(peer), ['done', 1]);
});

const hook = (when) => ({
  when,
  pod: { name: 'web', uid: 'web' },
  container: 'main',
  command: [when],
  timeoutMs: 1_000,
});
const quiesce = { action: 'quiesce', hooks: [hook('pre'), hook('post')], volume: null, freezable: [], warnings: [] };

function nodeWithHooks() {
  const peer = createNode('local');
  peer.containers.push(container('main'));
  return peer;
}

test('hooks run once each, and only after the attempt is on record, however many writes are refused', () => {
  const peer = nodeWithHooks();
  peer.refuseNextWrite();
  peer.begin(quiesce);
  assert.equal(peer.hooks, []);
  peer.world.refuse = (ops) => (ops[0].object.phase === 'holding' ? unavailable : null);
  peer.run(retryMs);
  assert.equal([peer.hooks, peer.task().phase], [['pre'], 'running']);
  peer.world.refuse = null;
  peer.run(retryMs);
  assert.is(peer.task().phase, 'holding');
  peer.refuseNextWrite();
  peer.put(volumeTasks, 'task', { phase: 'releasing' });
  peer.run(retryMs + 20);
  assert.equal([peer.hooks, peer.task().phase], [['pre', 'post'], 'done']);
});

test('the post hooks run after half an hour even without a quorum, and the snapshot then does not count', () => {
  const peer = nodeWithHooks();
  peer.begin(quiesce);
  peer.world.refuse = () => unavailable;
  peer.run(holdMsMax);
  assert.equal(peer.hooks, ['pre', 'post']);
  peer.world.refuse = null;
  peer.run(retryMs + 20);
  assert.equal([peer.task().phase, peer.task().message], ['failed', 'the snapshot was not taken in time']);
});

test('a node that was not ready during the hold runs the post hooks, and the snapshot does not count', () => {
  const peer = nodeWithHooks();
  peer.begin(quiesce);
  peer.put(volumeTasks, 'task', { phase: 'releasing', message: 'its node was not ready' });
  peer.run(20);
  assert.equal([peer.hooks, peer.task().phase], [['pre', 'post'], 'failed']);
});

test('a quiesce task without hooks is done once the file system is synced, and holds nothing', () => {
  const peer = createNode('replicated');
  peer.begin({ ...quiesce, hooks: [], volume: 'pv' });
  assert.equal([peer.engineCalls, peer.task().phase, peer.task().message], [['sync'], 'done', '']);
});

test.run();
