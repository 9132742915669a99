// Backups and restores of claims, with a stand-in for the programs that move the data.

import { test } from 'uvu';
import * as assert from 'uvu/assert';
import { volumeRecords } from '../../../cluster/objects/records/volumes/replicated-volume.ts';
import { get, list } from '../../../cluster/state/query.ts';
import { allTasks, isNodeReady, moveTargetClaim } from '../../../cluster/state/backups/volume-tasks.ts';
import { fileTools, repository, snapshot, tasks, template } from './file-tools.ts';
import { claims, claimSpec, sets, workload } from './replicated.ts';
import { accepted, calmPlan, createScene, isReady } from '../world.ts';
import { isHelperPod } from '../../../sim/world/check/facts/objects.ts';
import { transferText } from '../../../cluster/objects/records/backups/task-progress.ts';
import { volumeTaskLimits } from '../../../cluster/limits/volume-tasks.ts';
import { writeThroughOf } from '../../../cluster/objects/kinds/replicated-class.ts';
import { recordKey } from '../../../cluster/objects/records/volumes/replicated-volume.ts';

function withDatabases({
  className = 'local',
  replicas = 1,
  node = 2,
  workers,
  annotations,
  isPinned = true,
  mode = 'ReadWriteOnce',
} = {}) {
  const tools = fileTools();
  const scene = createScene(calmPlan(1, workers ? 4 : 3, workers ? { workers } : {}), { volumeTasks: tools.open });
  const state = () => scene.world.checker.history.state;
  scene.form();
  const volumeClaimTemplates = [{ metadata: { name: 'data' }, spec: { ...claimSpec(className), accessModes: [mode] } }];
  const spec = { ...workload(node), replicas, volumeClaimTemplates };
  spec.template.metadata.annotations = annotations;
  if (isPinned) spec.template.spec.nodeSelector = { 'kubernetes.io/hostname': `peer-${node}` };
  accepted(scene.call(1, 'POST', sets, { metadata: { name: 'db' }, spec }), 201);
  scene.until('the pods', () => scene.pods().filter(isReady).length === replicas, 60_000);
  const claim = (name = 'data-db-0') => get(state(), `core/persistentvolumeclaims/default/${name}`);
  return {
    ...scene,
    tools,
    state,
    claim,
    volume: (name) => get(state(), `core/persistentvolumes//${name}`),
    pod: () => scene.pods().find(({ metadata }) => metadata.name === 'db-0'),
    phases: () => allTasks(state()).map(({ phase }) => phase),
    quiescing: () => list(state(), '_shoal/volumetasks').find(({ action }) => action === 'quiesce'),
    backUp: (name) =>
      accepted(
        scene.call(1, 'POST', tasks, { action: 'backup', claim: `default/${name}`, repository, pauseMsMax: 1_000 }),
        200,
      ),
    restore: (more) =>
      scene.call(1, 'POST', tasks, {
        action: 'restore',
        claim: 'default/data-db-0',
        inPlace: true,
        repository,
        snapshot,
        template,
        ...more,
      }),
  };
}

test('a node works on one task at a time', () => {
  const scene = withDatabases({ replicas: 2 });
  for (const name of ['data-db-0', 'data-db-1']) scene.backUp(name);
  scene.until('both backups', () => scene.phases().join() === 'done,done', 20_000);
  assert.equal(scene.tools.calls, ['capture', 'upload', 'capture', 'upload']);
});

test('a claim is restored although every node has a taint', () => {
  const scene = withDatabases({ className: 'replicated', isPinned: false });
  const taint = { key: 'site', value: 'shop', effect: 'NoSchedule' };
  const tolerations = [...scene.pod().spec.tolerations, taint];
  accepted(scene.call(1, 'PATCH', '/api/v1/namespaces/default/pods/db-0', { spec: { tolerations } }), 200);
  for (const n of [1, 2, 3])
    accepted(scene.call(1, 'PATCH', `/api/v1/nodes/peer-${n}`, { spec: { taints: [taint] } }), 200);
  accepted(scene.restore(), 200);
  accepted(scene.restore({ claim: 'default/copy', inPlace: false }), 200);
  const isFilled = (name) => scene.tools.filled.has(scene.claim(name).spec.volumeName);
  scene.until('both restores', () => ['data-db-0', 'copy'].every(isFilled), 60_000);
});

test('a large restore fills its volume without the journal, which the pods then get back', () => {
  for (const [bytes, skipsJournal] of [
    [2 ** 20, true],
    [4_096, false],
  ]) {
    const scene = withDatabases({ className: 'replicated', isPinned: false });
    const old = scene.claim().spec.volumeName;
    const attachment = () =>
      list(scene.state(), volumeRecords).find(({ metadata }) => metadata.name !== old)?.attachment;
    accepted(scene.restore({ snapshot: { ...snapshot, bytes } }), 200);
    scene.until('the mount of the new volume', attachment, 60_000);
    const filling = attachment();
    assert.is(filling.skipsDataJournal === true, skipsJournal);
    assert.is(filling.writeMode, skipsJournal ? 'flush' : 'undecided');
    scene.until("the pod's mount", () => (attachment()?.id ?? filling.id) !== filling.id, 60_000);
    assert.equal([attachment().skipsDataJournal === true, attachment().writeMode], [false, 'undecided']);
  }
});

test('a throw ends only the work on its task', () => {
  const scene = withDatabases({ replicas: 2 });
  scene.strike({ kind: 'throws', unit: 'agents/volume-tasks default/data-db-0', oneIn: 1, forMs: 15_000 });
  for (const name of ['data-db-0', 'data-db-1']) scene.backUp(name);
  scene.pass(10_000);
  const done = allTasks(scene.state()).filter(({ phase }) => phase === 'done');
  assert.equal(
    done.map(({ claim }) => claim.name),
    ['data-db-1'],
  );
  scene.until('the other backup', () => scene.phases().join() === 'done,done', 60_000);
});

for (const [who, unit] of [
  ['a task', 'agents/volume-tasks default/'],
  ['the agent', 'agents/volume-tasks '],
]) {
  test(`${who} that is rebuilt ends its old call before it makes another`, () => {
    const scene = withDatabases();
    scene.backUp('data-db-0');
    scene.until('the snapshot', () => scene.tools.calls.length === 1, 5_000);
    scene.strike({ kind: 'throws', unit, oneIn: 1, forMs: 200 });
    accepted(scene.call(1, 'PATCH', `${claims}/data-db-0`, { metadata: { labels: { wake: 'agents' } } }), 200);
    scene.until('the backup', () => scene.phases().join() === 'done', 30_000);
    assert.equal(scene.tools.calls, ['capture', 'capture', 'upload']);
  });
}

for (const [where, options] of [
  ['a local claim', {}],
  ['a replicated claim', { className: 'replicated' }],
  ["a worker's claim", { node: 4, workers: 1 }],
]) {
  test(`${where} is restored in place, and its old volume is kept`, () => {
    const scene = withDatabases(options);
    const [oldVolume, oldPod] = [scene.claim().spec.volumeName, scene.pod()];
    accepted(scene.restore(), 200);
    scene.until('the download', () => scene.tools.calls.length === 1, 30_000);
    assert.ok(isReady(scene.pod()) && scene.pod().metadata.uid === oldPod.metadata.uid, 'the pod runs meanwhile');
    scene.until('the swap', () => scene.claim().spec.volumeName !== oldVolume, 30_000);
    scene.until('a new pod', () => scene.pod() !== undefined && isReady(scene.pod()), 40_000);
    assert.is.not(scene.pod().metadata.uid, oldPod.metadata.uid);
    assert.is(scene.volume(oldVolume).status.phase, 'Released');
    assert.is(scene.volume(oldVolume).spec.persistentVolumeReclaimPolicy, 'Retain');
    assert.is(scene.volume(scene.claim().spec.volumeName).spec.persistentVolumeReclaimPolicy, 'Delete');
  });
}

test('a restore in place that fails and is cancelled leaves the claim and its pod alone', () => {
  const scene = withDatabases();
  const [oldVolume, oldPod] = [scene.claim().spec.volumeName, scene.pod()];
  scene.tools.failure = 'the repository is gone';
  const { name } = scene.restore().object.metadata;
  scene.until('the failure', () => allTasks(scene.state()).some(({ message }) => message.endsWith('is gone')), 30_000);
  assert.is(scene.restore().status, 409);
  accepted(scene.call(1, 'DELETE', `${tasks}/${name}`), 200);
  scene.until('the new volume to go', () => list(scene.state(), 'core/persistentvolumes').length === 1, 40_000);
  assert.is(scene.claim().spec.volumeName, oldVolume);
  assert.is(scene.pod().metadata.uid, oldPod.metadata.uid);
});

test("a claim is restored under a new name with its volume's settings, and never over another", () => {
  const scene = withDatabases();
  const volume = { reclaimPolicy: 'Retain', labels: {}, annotations: {} };
  assert.match(scene.restore({ inPlace: false }).object.message, 'already exists');
  assert.is(scene.restore({ inPlace: false, claim: 'default/Not_a_name' }).status, 422);
  assert.is(scene.restore({ snapshot: { ...snapshot, id: '--help' } }).status, 400);
  accepted(scene.restore({ inPlace: false, claim: 'default/copy', volume }), 200);
  scene.until('the restore', () => scene.phases().length === 0, 30_000);
  assert.is(scene.volume(scene.claim('copy').spec.volumeName).spec.persistentVolumeReclaimPolicy, 'Retain');
  assert.is(scene.pods().length, 1);
});

const hook = (when, command, more = {}) => ({
  [`${when}.hook.backup.shoal.dev/command`]: JSON.stringify(command.split(' ')),
  ...Object.fromEntries(Object.entries(more).map(([key, value]) => [`${when}.hook.backup.shoal.dev/${key}`, value])),
});
const hasEnded = (task) => ['done', 'failed'].includes(task.phase);

for (const [where, options] of [
  ['a replicated claim', { className: 'replicated' }],
  ["a worker's local claim", { node: 4, workers: 1 }],
]) {
  test(`the snapshot of ${where} is taken between its hooks`, () => {
    const scene = withDatabases({ ...options, annotations: { ...hook('pre', 'sleep 5'), ...hook('post', 'exit 3') } });
    scene.backUp('data-db-0');
    scene.pass(4_000);
    assert.equal(scene.tools.calls, []);
    scene.until('the snapshot', () => scene.tools.calls.length === 1, 5_000);
    scene.pass(1_500);
    assert.is(scene.quiescing().phase, 'holding');
    scene.until('the backup', () => scene.phases().join() === 'done' && hasEnded(scene.quiescing()), 10_000);
    assert.is(scene.quiescing().phase, 'done');
    assert.is(scene.quiescing().message, 'the post hook of pod db-0 failed: command exited with 3');
  });
}

test('a backup fails at once if a restore takes its claim to another node', () => {
  const scene = withDatabases({ isPinned: false, annotations: hook('pre', 'sleep 25') });
  // The restore begins elsewhere while the claim's node is away, and its second attempt ends during the hook.
  scene.strike({ kind: 'crash', peers: [2], forMs: 12_000 });
  scene.pass(10_000);
  scene.tools.failure = 'the repository is busy';
  accepted(scene.restore(), 200);
  scene.pass(20_000);
  scene.tools.failure = null;
  scene.backUp('data-db-0');
  scene.until('the end of the backup', () => hasEnded(taskOf(scene, 'backup')), 40_000);
  assert.match(taskOf(scene, 'backup').message, "no longer has the claim's current data");
});

test('a backup fails if a restore replaces the volume that its pre hook has prepared', () => {
  const scene = withDatabases({ annotations: hook('pre', 'sleep 25') });
  accepted(scene.restore(), 200);
  scene.until('the download', () => scene.tools.calls.includes('restore'), 30_000);
  scene.backUp('data-db-0');
  scene.until('the end of the backup', () => hasEnded(taskOf(scene, 'backup')), 40_000);
  assert.match(taskOf(scene, 'backup').message, "no longer has the claim's current data");
  assert.not.ok(scene.tools.calls.includes('capture'));
});

test('no snapshot is taken after the post hook, however often the peer restarts', () => {
  const scene = withDatabases({ annotations: hook('post', 'exit 0') });
  scene.backUp('data-db-0');
  scene.until('the upload', () => scene.tools.calls.includes('upload'), 10_000);
  const phases = new Set();
  scene.world.checker.onCommit(() => phases.add(taskOf(scene, 'backup').phase));
  scene.strike({ kind: 'crash', peers: [2], forMs: 100 });
  scene.until('the end of the backup', () => hasEnded(taskOf(scene, 'backup')), 20_000);
  assert.match(taskOf(scene, 'backup').message, 'its snapshot was lost');
  assert.not.ok(phases.has('running'), 'a second restart would take a new snapshot');
});

test('a failed pre hook fails the backup, and the post hook still runs', () => {
  const scene = withDatabases({ annotations: { ...hook('pre', 'exit 1'), ...hook('post', 'exit 2') } });
  scene.backUp('data-db-0');
  scene.until('the failure', () => scene.phases().join() === 'failed', 10_000);
  assert.match(allTasks(scene.state())[0].message, /pre hook .* with 1; the post hook .* with 2/);
  assert.equal(scene.tools.calls, []);
});

test('an optional hook that fails is only a warning', () => {
  const scene = withDatabases({ annotations: hook('pre', 'exit 1', { 'on-error': 'Continue' }) });
  scene.backUp('data-db-0');
  scene.until('the backup', () => scene.phases().join() === 'done', 10_000);
  assert.match(scene.quiescing().warnings.join(), 'the pre hook of pod db-0 failed');
});

for (const what of ['its peer is killed', 'its backup is cancelled']) {
  test(`the post hook runs after ${what}`, () => {
    const scene = withDatabases({ annotations: { ...hook('pre', 'sleep 3'), ...hook('post', 'exit 2') } });
    scene.backUp('data-db-0');
    scene.pass(1_000);
    if (what === 'its peer is killed') scene.strike({ kind: 'crash', peers: [2], forMs: 15_000 });
    else accepted(scene.call(1, 'DELETE', `${tasks}/${allTasks(scene.state())[0].metadata.name}`), 200);
    scene.until('the post hook', () => hasEnded(scene.quiescing()), 60_000);
    assert.match(scene.quiescing().message, 'the post hook');
    assert.not.ok(scene.phases().includes('done'));
  });
}

test("a hostPath claim is saved on request, from its pod's node", () => {
  const scene = withDatabases();
  const spec = { ...claimSpec('by-hand'), volumeName: 'on-host' };
  const onHost = {
    storageClassName: 'by-hand',
    accessModes: spec.accessModes,
    capacity: { storage: '1Gi' },
    hostPath: { path: '/srv' },
  };
  accepted(scene.call(1, 'POST', '/api/v1/persistentvolumes', { metadata: { name: 'on-host' }, spec: onHost }), 201);
  accepted(scene.call(1, 'POST', claims, { metadata: { name: 'files' }, spec }), 201);
  scene.until('the binding', () => scene.claim('files').status.phase === 'Bound', 10_000);
  const planned = () =>
    scene.call(1, 'GET', '/shoal/v1/backup/plan').object.claims.find(({ claim }) => claim === 'default/files');
  const annotate = (value) =>
    scene.call(1, 'PATCH', `${claims}/files`, { metadata: { annotations: { 'shoal.dev/backup': value } } });
  assert.is(planned().fate, 'skipped');
  annotate('false');
  assert.is(planned().fate, 'excluded');
  annotate('true');
  assert.is(planned().reason, 'no running pod mounts it');
  const pod = workload(3, [{ name: 'data', persistentVolumeClaim: { claimName: 'files' } }]).template.spec;
  accepted(scene.call(1, 'POST', '/api/v1/namespaces/default/pods', { metadata: { name: 'reader' }, spec: pod }), 201);
  scene.until('the pod', () => scene.pods().every(isReady), 30_000);
  scene.backUp('files');
  scene.until('the backup', () => scene.phases().join() === 'done', 20_000);
  assert.is(allTasks(scene.state())[0].node, 'peer-3');
  assert.equal(allTasks(scene.state())[0].foreign, { hostPath: '/srv' });
});

const taskOf = (scene, action) => allTasks(scene.state()).find((task) => task.action === action);
const steps = {
  'it begins': () => true,
  'it downloads': (scene) => scene.tools.calls.length > 0,
  'the new volume is whole': (scene) => taskOf(scene, 'restore')?.phase === 'done',
  'the pods stop': (scene) => taskOf(scene, 'replace').phase === 'stopping',
};

for (const className of ['local', 'replicated']) {
  for (const [step, hasReached] of Object.entries(steps)) {
    for (const victim of ['filler', 'leader']) {
      test(`a ${className} claim is restored although the ${victim} is lost as ${step}`, () => {
        const scene = withDatabases({ className, isPinned: false });
        const oldVolume = scene.claim().spec.volumeName;
        accepted(scene.restore(), 200);
        scene.until(step, () => hasReached(scene), 30_000);
        const filler = Number((taskOf(scene, 'restore')?.node ?? 'peer-2').slice(-1));
        scene.strike({
          kind: 'power',
          peers: [victim === 'leader' ? scene.leader().number : filler],
          forMs: 3_600_000,
        });
        scene.until('the swap', () => scene.claim().spec.volumeName !== oldVolume, 120_000);
        assert.ok(scene.tools.filled.has(scene.claim().spec.volumeName), 'the new volume is whole');
        assert.is(scene.volume(oldVolume).spec.persistentVolumeReclaimPolicy, 'Retain');
        scene.until('the pod', () => scene.pod() !== undefined && isReady(scene.pod()), 90_000);
      });
    }
  }
}

const startMove = (scene) =>
  accepted(scene.call(1, 'POST', tasks, { action: 'move', claim: 'default/data-db-0' }), 200);
const statusOf = (scene) => scene.call(1, 'GET', '/shoal/v1/status').object;

for (const [where, options] of [
  ['a member', {}],
  ['a worker', { node: 4, workers: 1 }],
  ['a member, of a ReadWriteMany claim,', { mode: 'ReadWriteMany' }],
]) {
  test(`a move on ${where} stops its pod only after the precopy, whose progress the status shows`, () => {
    const scene = withDatabases(options);
    const { uid } = scene.pod().metadata;
    scene.tools.precopyMs = volumeTaskLimits.prepareMsMax + 10_000;
    scene.tools.progress = { step: 'precopying', doneBytes: 2 ** 29, totalBytes: 5 * 2 ** 30, leftMs: 180_000 };
    startMove(scene);
    scene.pass(volumeTaskLimits.prepareMsMax + 5_000);
    assert.equal([scene.pod().metadata.uid, isReady(scene.pod()), scene.tools.calls], [uid, true, []]);
    assert.equal(statusOf(scene).transfers.map(transferText), [
      'The move of default/data-db-0 is copying while the pods run, 512 MiB of 5 GiB, about 3 min left.',
    ]);
    const target = moveTargetClaim(scene.state(), taskOf(scene, 'move'));
    assert.is(writeThroughOf(target, null), 'never');
    const attachment = () => get(scene.state(), recordKey(target.spec.volumeName)).attachment;
    assert.is(attachment().skipsDataJournal, true);
    scene.until('the move', () => scene.phases().join() === 'done', 90_000);
    assert.equal([scene.tools.precopies.length, scene.tools.calls], [1, ['copy']]);
    assert.is(writeThroughOf(scene.claim(), scene.volume(target.spec.volumeName)), 'auto');
    assert.is(statusOf(scene).transfers, undefined);
    scene.until('the pod', () => scene.pod() && isReady(scene.pod()), 60_000);
    assert.is(attachment().skipsDataJournal, undefined);
  });

  test(`a move on ${where} starts its pod again while it repeats a precopy that a restart has lost`, () => {
    const scene = withDatabases(options);
    startMove(scene);
    scene.until('the last copy', () => scene.tools.calls.includes('copy'), 60_000);
    scene.tools.precopyMs = 60_000;
    scene.world.crash(options.node ?? 2);
    scene.world.start(options.node ?? 2);
    scene.until('the pod', () => scene.pod() !== undefined && isReady(scene.pod()), 40_000);
    assert.equal([scene.phases(), scene.tools.precopies.length], [['preparing'], 2]);
    scene.until('the move', () => scene.phases().join() === 'done', 120_000);
    assert.equal(scene.tools.calls, ['copy', 'copy']);
  });

  test(`a move on ${where} whose precopy fails never stops its pod`, () => {
    const scene = withDatabases(options);
    const { uid } = scene.pod().metadata;
    scene.tools.failure = 'No space left on device';
    startMove(scene);
    scene.until('the failure', () => scene.phases().join() === 'failed', 60_000);
    scene.until('the new volume to go', () => list(scene.state(), 'core/persistentvolumes').length === 1, 60_000);
    assert.equal([scene.pod().metadata.uid, isReady(scene.pod())], [uid, true]);
  });
}

function startBarePod(scene) {
  const { spec } = workload(2, [{ name: 'data', persistentVolumeClaim: { claimName: 'data-db-0' } }]).template;
  accepted(scene.call(1, 'POST', '/api/v1/namespaces/default/pods', { metadata: { name: 'import' }, spec }), 201);
}

for (const [action, start] of Object.entries({ move: startMove, replace: (scene) => accepted(scene.restore(), 200) }))
  test(`a ${action} waits for a pod that has started during its copy, and that nothing would replace`, () => {
    const scene = withDatabases();
    const { volumeName } = scene.claim().spec;
    const { uid } = scene.pod().metadata;
    start(scene);
    startBarePod(scene);
    scene.until('the wait', () => taskOf(scene, action).awaitedPod === 'import', 60_000);
    scene.pass(10_000);
    const bare = scene.pods().find(({ metadata }) => metadata.name === 'import');
    assert.equal([scene.pod().metadata.uid, isReady(scene.pod()), isReady(bare)], [uid, true, true]);
    accepted(scene.call(1, 'DELETE', '/api/v1/namespaces/default/pods/import'), 200);
    scene.until('the switch', () => scene.claim().spec.volumeName !== volumeName, 90_000);
  });

test("a restore doesn't wait for a pod that can't run, because the old volume's node is lost", () => {
  const scene = withDatabases();
  const { volumeName } = scene.claim().spec;
  scene.world.crash(2, true);
  scene.until('the loss', () => !isNodeReady(scene.state(), 'peer-2'), 60_000);
  accepted(scene.restore(), 200);
  startBarePod(scene);
  scene.until('the switch', () => scene.claim().spec.volumeName !== volumeName, 120_000);
});

test("a failed move's helper pod is not removed while it may still run", () => {
  const scene = withDatabases();
  scene.tools.precopyMs = 300_000;
  startMove(scene);
  scene.until('the precopy', () => scene.tools.precopies.length > 0, 60_000);
  const helper = () =>
    list(scene.state(), 'core/pods', 'kube-system').find(({ metadata }) => isHelperPod(metadata.name));
  // The node isn't ready, but goes on renewing the helper's lease.
  scene.strike({ kind: 'runtime', peer: 2, faults: { callMsMax: 1e9 }, forMs: 200_000 });
  scene.until('the failure', () => scene.phases().join() === 'failed', 160_000);
  scene.pass(volumeTaskLimits.lostNodeMs + 5_000);
  assert.ok(helper().metadata.deletionTimestamp);
  scene.until('its removal', () => helper() === undefined, volumeTaskLimits.stuckHelperMs);
});

test("a restore's helper pod is not removed while it may still run", () => {
  const scene = withDatabases({ className: 'replicated', isPinned: false });
  scene.tools.failure = 'the repository is gone';
  accepted(scene.restore(), 200);
  scene.until('the download', () => scene.tools.calls.length > 0, 60_000);
  const pods = () => list(scene.state(), 'core/pods');
  const { metadata, spec } = pods().find((pod) => isHelperPod(pod.metadata.name));
  const helper = () => pods().find((pod) => pod.metadata.uid === metadata.uid);
  const peer = Number(spec.nodeName.at(-1));
  scene.strike({ kind: 'runtime', peer, faults: { callMsMax: 1e9 }, forMs: 200_000 });
  scene.until('its deletion', () => helper()?.metadata.deletionTimestamp !== undefined, 190_000);
  scene.until('its removal', () => helper() === undefined, volumeTaskLimits.stuckHelperMs);
});

test('hooks wait for the precopy, also if that has to start again', () => {
  const scene = withDatabases({ annotations: hook('pre', 'exit 0') });
  scene.tools.precopyMs = 15_000;
  scene.backUp('data-db-0');
  scene.pass(10_000);
  scene.strike({ kind: 'throws', unit: 'agents/volume-tasks default/', oneIn: 1, forMs: 200 });
  accepted(scene.call(1, 'PATCH', `${claims}/data-db-0`, { metadata: { labels: { wake: 'agents' } } }), 200);
  scene.pass(10_000);
  assert.equal([scene.tools.precopies.length, scene.quiescing().attempts, scene.tools.calls], [2, 0, []]);
  scene.until('the backup', () => scene.phases().join() === 'done', 30_000);
  assert.is(scene.quiescing().attempts, 1);
});

test('a backup that is cancelled during its precopy runs no hook', () => {
  const scene = withDatabases({ annotations: hook('pre', 'exit 0') });
  scene.tools.precopyMs = 15_000;
  scene.backUp('data-db-0');
  scene.pass(1_000);
  accepted(scene.call(1, 'DELETE', `${tasks}/${taskOf(scene, 'backup').metadata.name}`), 200);
  scene.until('the end of its helper', () => hasEnded(scene.quiescing()), 10_000);
  assert.is(scene.quiescing().attempts, 0);
});

test('the status warns of a pause or room near its limit, and advises a move only for the pause, if it fits', () => {
  const scene = withDatabases();
  const schedule = (body) => accepted(scene.call(1, 'PATCH', '/shoal/v1/backup/schedule', body), 200);
  const warnings = () =>
    statusOf(scene)
      .problems.filter(({ reason }) => reason.startsWith('Backup'))
      .map(({ reason, message }) => `${reason}: ${message}`)
      .join('\n');
  function warningsAfter(measured) {
    schedule({ now: true });
    const run = scene.call(1, 'POST', '/shoal/v1/backup/runs', { node: 'peer-1' }).object;
    const volume = scene.claim().spec.volumeName;
    const tight = [
      { claim: 'default/data-db-0', volume, node: 'peer-2', pausedMs: 0, pauseMsMax: 20_000, ...measured },
    ];
    accepted(
      scene.call(1, 'POST', '/shoal/v1/backup/results', { ...run, outcome: 'complete', message: '', tight }),
      200,
    );
    return warnings();
  }
  schedule({ destination: { key: 'a2V5', repository: { ...repository, id: 'f00' }, directory: null } });
  assert.is(warningsAfter({ pausedMs: 9_000, room: { neededBytes: 7e8, spareBytes: 1e9 } }), '');
  assert.is(warningsAfter({ pausedMs: 12_000, volume: 'its-former-volume' }), '');
  assert.match(warningsAfter({ room: { neededBytes: 9e8, spareBytes: 1e9 } }), /^BackupRoomLow: .*858 MiB.*enlarge/);
  assert.not.match(warnings(), 'volume move');
  assert.match(
    warningsAfter({ pausedMs: 12_000, room: { neededBytes: 1e6, spareBytes: 1e12 } }),
    /^BackupPauseLong: .*--max-pause 36s.*volume move.*more slowly/,
  );
  assert.match(warningsAfter({ pausedMs: 12_000, room: { neededBytes: 1e6, spareBytes: 1e7 } }), /clone files\.$/);
  schedule({ pauseMsMax: 36_000 });
  assert.is(warnings(), '');
});

test('a worker checks a repository', () => {
  const scene = withDatabases({ workers: 1 });
  const { name } = scene.call(1, 'POST', tasks, { action: 'check', node: 'peer-4', repository }).object.metadata;
  scene.pass(5_000);
  const { object } = scene.call(1, 'GET', `${tasks}/${name}`);
  assert.is(object.saved.repositoryId, 'f00');
  assert.not.match(JSON.stringify(object), repository.password);
});

test.run();
