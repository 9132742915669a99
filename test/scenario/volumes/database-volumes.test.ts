// A replicated claim that only a recognised database writes to goes without the data journal, and writes through.

import { test } from 'uvu';
import * as assert from 'uvu/assert';
import { replicatedLimits } from '../../../cluster/limits/replicated-volumes.ts';
import { volumeHealth } from '../../../cluster/state/volumes/replicated-volumes.ts';
import { accepted, deploymentsPath } from '../world.ts';
import { claims, claimSpec, cluster } from './replicated.ts';

const postgres = { image: 'postgres:17', mountPath: '/var/lib/postgresql/data' };
const valkey = { image: 'valkey/valkey:9', mountPath: '/data' };
const cronJobs = '/apis/batch/v1/namespaces/default/cronjobs';

const podSpec = ({ image, mountPath, readOnly }) => ({
  terminationGracePeriodSeconds: 1,
  volumes: [{ name: 'data', persistentVolumeClaim: { claimName: 'data' } }],
  containers: [{ name: 'main', image, volumeMounts: [{ name: 'data', mountPath, readOnly }] }],
});

function deployment(name, program, replicas = 1) {
  const labels = { app: name };
  const template = { metadata: { labels }, spec: podSpec(program) };
  return { metadata: { name }, spec: { replicas, selector: { matchLabels: labels }, template } };
}

function firstStart(flushUs = 2_000, plan = {}) {
  const scene = cluster({ plan });
  const create = (path, object) => accepted(scene.call(1, 'POST', path, object), 201);
  for (const { engine } of scene.world.machines) Object.assign(engine, { flushUs, roundTripUs: () => 100 });
  create(claims, { metadata: { name: 'data' }, spec: claimSpec() });
  scene.pass(1_000);
  create(deploymentsPath, deployment('db', postgres));
  scene.writes();
  function afterNextMount(change) {
    const { id } = scene.record().attachment;
    change();
    scene.until('another attachment', () => (scene.record().attachment?.id ?? id) !== id, 60_000);
    scene.writes();
  }
  const status = () => scene.call(1, 'GET', '/shoal/v1/status').object;
  return {
    ...scene,
    create,
    afterNextMount,
    volume: () => volumeHealth(scene.state(), scene.record()),
    problem: () => status().problems.find(({ reason }) => reason === 'VolumeLacksJournal')?.message,
    annotate: (annotations) => accepted(scene.call(1, 'PATCH', `${claims}/data`, { metadata: { annotations } }), 200),
    restart() {
      const scale = (replicas) =>
        accepted(scene.call(1, 'PATCH', `${deploymentsPath}/db`, { spec: { replicas } }), 200);
      scale(0);
      scene.until('the unmount', () => scene.record().attachment === null, 60_000);
      scale(1);
      scene.writes();
    },
  };
}

function start(flushUs) {
  const scene = firstStart(flushUs);
  scene.world.replication.writeUntil(0);
  scene.pass(replicatedLimits.databaseSetUpMs);
  scene.world.replication.writeUntil(Infinity);
  scene.restart();
  return scene;
}

const modesOf = ({ dataJournal, writeThrough }) => [dataJournal.enabled, writeThrough.enabled];

test('a first start keeps the journal, also if it is interrupted, until the pod is next replaced', () => {
  const scene = firstStart();
  assert.match(scene.volume().dataJournal.reason, 'a database needs it for its first start');
  scene.restart();
  assert.is(scene.volume().dataJournal.enabled, true);
  scene.pass(replicatedLimits.databaseSetUpMs);
  const [{ metadata }] = scene.pods();
  scene.afterNextMount(() =>
    accepted(scene.call(1, 'DELETE', `/api/v1/namespaces/default/pods/${metadata.name}`), 200),
  );
  assert.is(scene.volume().dataJournal.enabled, false);
});

test('a database has no data journal and writes through, unless annotations say otherwise', () => {
  const scene = start();
  assert.equal(modesOf(scene.volume()), [false, true]);
  assert.is(scene.volume().dataJournal.reason, 'only PostgreSQL wrote to the volume when it was mounted');
  scene.annotate({ 'shoal.dev/data-journal': 'true', 'shoal.dev/write-through': 'never' });
  scene.restart();
  assert.equal(modesOf(scene.volume()), [true, false]);
});

test('on a slow disk, a database does not write through', () => {
  assert.equal(modesOf(start(10_000).volume()), [false, false]);
});

test('a later writer stops no pod, and is a problem until the next mount, even while it is stopped', () => {
  const scene = start();
  const running = scene.running();
  scene.create(deploymentsPath, deployment('viewer', { ...valkey, readOnly: true }, 0));
  assert.is(scene.problem(), undefined);
  scene.create(deploymentsPath, deployment('cache', valkey, 0));
  scene.pass(5_000);
  assert.match(scene.problem(), 'container main of Deployment cache writes to it, and is not a recognised database');
  assert.equal(scene.running(), running);
  scene.restart();
  assert.is(scene.problem(), undefined);
  assert.equal(scene.volume().dataJournal, {
    enabled: true,
    reason: 'container main of Deployment cache is not a recognised database at its data directory',
  });
});

test('a schedule is a lasting writer, and a pod that runs once is not', () => {
  const scene = start();
  const spec = { ...podSpec(valkey), restartPolicy: 'Never' };
  scene.create('/api/v1/namespaces/default/pods', { metadata: { name: 'once' }, spec });
  assert.is(scene.problem(), undefined);
  const jobTemplate = { spec: { template: { spec } } };
  scene.create(cronJobs, { metadata: { name: 'dump' }, spec: { schedule: '0 3 1 6 *', jobTemplate } });
  assert.match(scene.problem(), 'container main of CronJob dump');
  scene.annotate({ 'shoal.dev/data-journal': 'false' });
  assert.is(scene.problem(), undefined);
});

test('an update to another program gets a mount with the journal', () => {
  const scene = start();
  scene.afterNextMount(() => accepted(scene.call(1, 'PUT', `${deploymentsPath}/db`, deployment('db', valkey)), 200));
  assert.equal([scene.volume().dataJournal.enabled, scene.problem()], [true, undefined]);
});

test('variables from a Secret count, as a compose service has them', () => {
  const scene = start();
  const stringData = { MARIADB_MASTER_HOST: 'primary', PGDATA: '/data/pg' };
  scene.create('/api/v1/namespaces/default/secrets', { metadata: { name: 'variables' }, stringData });
  function add(name, program) {
    const object = deployment(name, program, 0);
    object.spec.template.spec.containers[0].envFrom = [{ secretRef: { name: 'variables' } }];
    scene.create(deploymentsPath, object);
  }
  add('moved', { ...postgres, mountPath: '/data' });
  assert.is(scene.problem(), undefined);
  add('replica', { image: 'mariadb:11', mountPath: '/var/lib/mysql' });
  assert.match(scene.problem(), 'Deployment replica');
});

test('a missing source of variables keeps the journal unless it is optional, and is no problem under a mount', () => {
  const scene = start();
  function takeVariables(secretRef) {
    const object = deployment('replica', { image: 'mariadb:11', mountPath: '/var/lib/mysql' }, 0);
    object.spec.template.spec.containers[0].envFrom = [{ secretRef }];
    return object;
  }
  scene.create(deploymentsPath, takeVariables({ name: 'later' }));
  assert.is(scene.problem(), undefined);
  scene.restart();
  assert.equal(scene.volume().dataJournal, {
    enabled: true,
    reason:
      'container main of Deployment replica takes variables from Secret later, which was missing when the volume was mounted',
  });
  accepted(scene.call(1, 'PUT', `${deploymentsPath}/replica`, takeVariables({ name: 'later', optional: true })), 200);
  scene.restart();
  assert.is(scene.volume().dataJournal.enabled, false);
});

test.run();
