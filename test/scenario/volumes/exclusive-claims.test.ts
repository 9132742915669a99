// Pods that take turns on a claim: those of a single-replica Deployment, and any on a ReadWriteOncePod claim.

import { test } from 'uvu';
import * as assert from 'uvu/assert';
import { claims, claimSpec, cluster, workload } from './replicated.ts';
import { accepted, deploymentsPath, isReady } from '../world.ts';

const podsPath = '/api/v1/namespaces/default/pods';
const volumes = [{ name: 'data', persistentVolumeClaim: { claimName: 'data' } }];
const reasonOf = (pod) => pod.status?.containerStatuses?.[0].state.waiting?.reason;

/** Its program uses all of its grace period, which leaves a successor time to start beside it. */
function slowToStop(image = 'shoal/db:1', node = 2) {
  const spec = workload(node, volumes);
  spec.template.spec.terminationGracePeriodSeconds = 5;
  // A worker offers its engine later than the members, so a preference would not do.
  if (node === 4) spec.template.spec.nodeSelector = { 'kubernetes.io/hostname': 'peer-4' };
  Object.assign(spec.template.spec.containers[0], { image, env: [{ name: 'SIM_IGNORE_TERM', value: '1' }] });
  return spec;
}

function withClaim(spec, options) {
  const scene = cluster(options);
  accepted(scene.call(1, 'POST', claims, { metadata: { name: 'data' }, spec }), 201);
  // Until every member has reported its engine.
  scene.pass(1_000);
  const writers = () => scene.world.checker.containers.live().filter(({ container }) => container.name === 'db');
  const alone = (what, condition, ms = 60_000) =>
    scene.until(
      what,
      () => {
        assert.ok(writers().length <= 1, `two pods run while waiting for ${what}`);
        return condition();
      },
      ms,
    );
  return {
    ...scene,
    alone,
    update: (change) => accepted(scene.call(1, 'PATCH', `${deploymentsPath}/db`, { spec: change }), 200),
    /** Runs `act` on the only pod, and waits until another has replaced it. */
    replace(what, act) {
      const [old] = scene.pods();
      act(`${podsPath}/${old.metadata.name}`, old);
      alone(what, () => scene.pods().length === 1 && scene.pods()[0].metadata.uid !== old.metadata.uid);
      alone(`the pod after ${what}`, () => isReady(scene.pods()[0]));
    },
  };
}

function deployed(options, spec = slowToStop(), claim = claimSpec()) {
  const scene = withClaim(claim, options);
  const answer = scene.call(1, 'POST', deploymentsPath, { metadata: { name: 'db' }, spec });
  assert.is(answer.warning, '');
  if (claim.storageClassName === 'local') scene.until('the first pod', () => scene.pods().some(isReady), 20_000);
  else scene.writes();
  return scene;
}

for (const [where, options, node] of [
  ['a member', {}, 2],
  ['a worker', { peers: 4, workers: 1 }, 4],
]) {
  test(`on ${where}, the new pod starts only once the old one has stopped`, () => {
    const scene = deployed(options, slowToStop('shoal/db:1', node));
    assert.is(scene.pods()[0].spec.nodeName, `peer-${node}`);
    scene.replace('an update', () => scene.update(slowToStop('shoal/db:2', node)));
    assert.match(scene.events(), /HandingOverClaim: Stopping the old pod first: the new pod db-\S+ has its images/);
    assert.match(scene.events(), /WaitingForClaim: Waiting for pod db-\S+ to stop/);
    scene.replace('a deletion', (path) => accepted(scene.call(1, 'DELETE', path), 200));
    scene.replace('an eviction', (path, { metadata: { name } }) =>
      accepted(
        scene.call(1, 'POST', `${path}/eviction`, { apiVersion: 'policy/v1', kind: 'Eviction', metadata: { name } }),
        201,
      ),
    );
    scene.writes();
  });
}

test('a pod that is deleted by force keeps the claim until it stops, although another pod keeps it mounted', () => {
  const scene = deployed();
  const reader = { name: 'reader', image: 'shoal/db:1', volumeMounts: [{ name: 'data', mountPath: '/data' }] };
  accepted(
    scene.call(1, 'POST', podsPath, { metadata: { name: 'other' }, spec: { volumes, containers: [reader] } }),
    201,
  );
  scene.until('the other pod', () => scene.pods().every(isReady), 10_000);
  const { name } = scene.pods()[0].metadata;
  accepted(scene.call(1, 'DELETE', `${podsPath}/${name}`, undefined, 'gracePeriodSeconds=0'), 200);
  scene.alone('a successor', () => scene.pods().filter(isReady).length === 2 && scene.pods()[0].metadata.name !== name);
});

test('the old pod keeps running while any image of the new one is missing, also after a power cut', () => {
  const scene = deployed(),
    before = scene.running(),
    broken = slowToStop('shoal/missing:2');
  broken.template.spec.initContainers = [
    { name: 'init', image: 'shoal/db:1', env: [{ name: 'SIM_EXIT_AFTER_MS', value: '10' }] },
  ];
  scene.update(broken);
  scene.alone('a failed pull', () => scene.pods().some((pod) => reasonOf(pod) === 'ImagePullBackOff'));
  scene.pass(10_000);
  assert.equal(scene.running(), before);
  scene.strike({ kind: 'power', peers: [2], forMs: 60_000 });
  scene.until('a failover', () => scene.pods().some((pod) => pod.spec.nodeName !== 'peer-2' && isReady(pod)), 40_000);
  scene.writes();
});

test('a pod that was evicted while its node was cut off ends as soon as the node learns of it', () => {
  const scene = deployed();
  const [{ metadata }] = scene.pods();
  const isOld = (pod) => pod.metadata.uid === metadata.uid;
  // Fencing stops its container, and the next one waits for a volume that has moved on.
  scene.strike({ kind: 'partition', a: [2], b: [1, 3], direction: 'both', forMs: 18_000 });
  scene.until('a failover', () => scene.pods().some((pod) => !isOld(pod) && isReady(pod)), 20_000);
  const revision = scene.state().revision;
  scene.until('the node to catch up', () => scene.world.machine(2).life.peer.log().commit >= revision, 40_000);
  const sandboxes = () => scene.world.machine(2).host.inspect().sandboxes;
  scene.until('its sandbox to go', () => sandboxes().length === 0, 1_000);
  scene.writes();
});

test('a restarted peer still knows which pod has the claim', () => {
  const scene = deployed();
  scene.replace('a restart during a deletion', (path) => {
    accepted(scene.call(1, 'DELETE', path), 200);
    scene.alone('the waiting pod', () => scene.pods().some((pod) => reasonOf(pod) === 'WaitingForClaim'));
    scene.strike({ kind: 'crash', peers: [2], forMs: 200 });
  });
});

test('an update grows the claim', () => {
  const scene = deployed();
  accepted(scene.call(1, 'PATCH', `${claims}/data`, { spec: { resources: { requests: { storage: '2Gi' } } } }), 200);
  scene.replace('an update', () => scene.update(slowToStop('shoal/db:2')));
  assert.is(scene.record().formattedBytes, 2 ** 31);
});

test('two replicas share the claim', () => {
  const scene = deployed();
  scene.update({ replicas: 2 });
  scene.until('both pods', () => scene.pods().filter(isReady).length === 2, 10_000);
});

test('a second pod that names its node waits for a ReadWriteOncePod claim', () => {
  const scene = withClaim({ ...claimSpec('local'), accessModes: ['ReadWriteOncePod'] });
  const { spec } = slowToStop().template;
  accepted(scene.call(1, 'POST', podsPath, { metadata: { name: 'first' }, spec }), 201);
  scene.until('the first pod', () => scene.pods().some(isReady), 10_000);
  const second = { metadata: { name: 'second' }, spec: { ...spec, nodeName: scene.pods()[0].spec.nodeName } };
  accepted(scene.call(1, 'POST', podsPath, second), 201);
  scene.alone('the second pod to wait', () => reasonOf(scene.pods()[1]) === 'WaitingForClaim');
  scene.replace('the first pod to end', (path) => accepted(scene.call(1, 'DELETE', path), 200));
});

const onLocalClaim = (spec = slowToStop(), options = {}) => deployed(options, spec, claimSpec('local'));
const readyCount = (scene) => scene.pods().filter(isReady).length;

function marked(image) {
  const spec = slowToStop(image);
  spec.template.metadata.annotations = { 'shoal.dev/concurrent-writers': 'true' };
  return spec;
}

for (const [where, options, node] of [
  ['a member', {}, 2],
  ['a worker', { peers: 4, workers: 1 }, 4],
]) {
  test(`pods take turns on a local claim of ${where}`, () => {
    const scene = onLocalClaim(slowToStop('shoal/db:1', node), options);
    scene.replace('an update', () => scene.update(slowToStop('shoal/db:2', node)));
    scene.replace('a deletion', (path) => accepted(scene.call(1, 'DELETE', path), 200));
  });
}

test('two pods overlap only if both allow two writers', () => {
  const scene = onLocalClaim();
  scene.replace('an update that adds the mark', () => scene.update(marked('shoal/db:2')));
  scene.update(marked('shoal/db:3'));
  scene.until(
    'both pods to run',
    () => scene.pods().filter((pod) => pod.status.phase === 'Running').length === 2,
    10_000,
  );
  scene.until('the old pod to go', () => scene.pods().length === 1, 20_000);
  const unmarked = slowToStop('shoal/db:4');
  unmarked.template.metadata.annotations = null;
  scene.replace('an update that removes the mark', () => scene.update(unmarked));
});

test('the pods of a ReadWriteMany claim overlap', () => {
  const scene = deployed({}, slowToStop(), { ...claimSpec('local'), accessModes: ['ReadWriteMany'] });
  scene.update(slowToStop('shoal/db:2'));
  scene.until(
    'both pods to run',
    () => scene.pods().filter((pod) => pod.status.phase === 'Running').length === 2,
    10_000,
  );
  assert.not.match(scene.events(), 'WaitingForClaim');
});

test('no pod waits for another workload that shares its claim', () => {
  const scene = onLocalClaim();
  const [{ metadata, spec }] = scene.pods();
  function create(path, name) {
    const { template } = slowToStop();
    const labels = { app: name };
    const own = { selector: { matchLabels: labels }, template: { ...template, metadata: { labels } } };
    accepted(scene.call(1, 'POST', path, { metadata: { name }, spec: own }), 201);
  }
  create(deploymentsPath, 'db-worker');
  create(deploymentsPath.replace('deployments', 'replicasets'), 'db-helper');
  const job = { template: { spec: { ...slowToStop().template.spec, restartPolicy: 'Never' } } };
  accepted(
    scene.call(1, 'POST', '/apis/batch/v1/namespaces/default/jobs', { metadata: { name: 'db' }, spec: job }),
    201,
  );
  scene.until('the other workloads', () => readyCount(scene) === 4, 20_000);
  const copy = { metadata: { name: 'copy', annotations: metadata.annotations }, spec };
  accepted(scene.call(1, 'POST', podsPath, copy), 201);
  scene.until('a copy of the pod', () => readyCount(scene) === 5, 20_000);
  scene.update(slowToStop('shoal/db:2'));
  const isUpdated = (pod) => pod.spec.containers[0].image === 'shoal/db:2' && isReady(pod);
  scene.until('an update beside them', () => scene.pods().some(isUpdated), 30_000);
});

test.run();
