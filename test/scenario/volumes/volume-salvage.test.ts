// The ways back for a replicated volume: salvage, retained volumes, and leftover files.

import { test } from 'uvu';
import * as assert from 'uvu/assert';
import { copiesAnnotation } from '../../../cluster/objects/kinds/replicated-class.ts';
import { leftoverName } from '../../../cluster/state/volumes/leftovers.ts';
import { claims, claimSpec, database, sets, workload } from './replicated.ts';
import { accepted } from '../world.ts';

const volumesPath = '/api/v1/persistentvolumes';

function withVolume(options) {
  const scene = database(options),
    volume = scene.record().metadata.name;
  const leftovers = () => scene.call(1, 'GET', '/shoal/v1/volumes').object.leftovers;
  return {
    ...scene,
    volume,
    leftovers,
    awaitLeftovers: (count) =>
      scene.until(`${count} leftovers`, () => (scene.pass(500), leftovers().length === count), 30_000),
    salvage: (fields) => scene.call(1, 'POST', '/shoal/v1/volumes/salvage', { volume, ...fields }),
    prune(names, fields) {
      if (fields?.force) scene.world.replication.givenUp(volume);
      return scene.call(1, 'POST', '/shoal/v1/volumes/prune', { names, ...fields });
    },
    problems: () =>
      scene
        .call(1, 'GET', '/shoal/v1/status')
        .object.problems.map(({ message }) => message)
        .join('\n'),
  };
}

/** Deletes the workload, the claim and the PersistentVolume, and returns a function that creates them again. */
function deleteRetained(scene) {
  const path = `${volumesPath}/${scene.volume}`;
  const { spec } = scene.call(1, 'PATCH', path, { spec: { persistentVolumeReclaimPolicy: 'Retain' } }).object;
  for (const each of [`${sets}/db`, `${claims}/data-db-0`, path]) accepted(scene.call(1, 'DELETE', each), 200);
  scene.awaitLeftovers(3);
  return () => {
    const claim = { metadata: { name: 'again' }, spec: { ...claimSpec(), volumeName: scene.volume } };
    accepted(scene.call(1, 'POST', claims, claim), 201);
    const volume = { metadata: { name: scene.volume }, spec: { ...spec, claimRef: undefined } };
    accepted(scene.call(1, 'POST', volumesPath, volume), 201);
    const volumes = [{ name: 'data', persistentVolumeClaim: { claimName: 'again' } }];
    accepted(scene.call(1, 'POST', sets, { metadata: { name: 'db' }, spec: workload(2, volumes) }), 201);
  };
}

test('a stale copy is salvaged once the good ones are lost, and their files are kept', () => {
  const scene = withVolume({ peers: 5, node: 2 });
  const [stale] = scene.inSync().filter((node) => node !== 'peer-2');
  const good = scene.inSync().filter((node) => node !== stale);
  const numberOf = (node) => Number(node.slice(-1));
  assert.match(scene.salvage({ node: stale }).object.message, 'stop its pods before you salvage it');
  // The world's checks allow no lost write, so the copy falls behind by an epoch only.
  scene.world.replication.writeUntil(0);
  scene.pass(3_000);
  scene.strike({ kind: 'power', peers: [numberOf(stale)], forMs: 15_000 });
  scene.until('writes without the copy', () => scene.inSync().length === 2, 14_000);
  for (const node of good) scene.world.machine(numberOf(node)).engine.isInstalled = false;
  for (const node of good) scene.world.machine(numberOf(node)).engine.kill('store');
  scene.pass(15_000);
  scene.until(
    'a stale copy',
    () => (scene.pass(500), scene.problems().includes(`The copy on ${stale} is Stale`)),
    60_000,
  );
  assert.match(scene.problems(), '`shoal volume salvage default/data-db-0` starts it from an older one');

  const before = scene.record();
  assert.match(scene.salvage({ node: stale, dryRun: true }).object.loss, 'lacks every write since it fell out of sync');
  assert.equal(scene.inSync(), good, 'a dry run changes nothing');
  accepted(scene.salvage({ node: 'peer-9' }), 404);
  accepted(scene.salvage({ node: stale }), 200);
  for (const node of good) scene.world.machine(numberOf(node)).engine.isInstalled = true;
  scene.world.replication.writeUntil(Infinity);
  scene.writes(60_000);
  scene.healthy(60_000);
  scene.until('the usual minimum', () => scene.record().requiredCopies === 2, 5_000);
  scene.awaitLeftovers(2);
  const kept = before.copies
    .filter(({ node }) => node !== stale)
    .map(({ node, id }) => `${node}:${scene.volume}.${id}`);
  assert.equal(scene.leftovers().map(leftoverName), kept.sort());

  const { node, id } = scene.record().copies[0];
  accepted(scene.prune([`${node}:${scene.volume}.${id}`], { force: true }), 404);
  accepted(scene.prune([scene.volume]), 200);
  scene.awaitLeftovers(0);
  assert.is(
    scene.files().reduce((a, b) => a + b),
    3,
  );
  scene.writes();
});

test('a copy that is being resynced is not salvaged while a good one is at hand', () => {
  const scene = withVolume({ peers: 5, node: 2 });
  const annotations = { [copiesAnnotation]: '4' };
  accepted(scene.call(1, 'PATCH', `${volumesPath}/${scene.volume}`, { metadata: { annotations } }), 200);
  const learner = () => scene.record().copies.find(({ role, run }) => role === 'learner' && run !== null);
  scene.until('a resync', () => learner() !== undefined, 40_000);
  const answer = scene.salvage({ node: learner().node });
  accepted(answer, 409);
  assert.match(answer.object.message, /is being resynced, and is incomplete; the one on peer-\d is in sync/);
});

test('a retained volume keeps its files but no daemons, and returns with its PersistentVolume', () => {
  const scene = withVolume(),
    copies = scene.record().copies.map(({ id }) => id),
    createAgain = deleteRetained(scene);
  assert.equal(
    scene.world.machines.flatMap(({ engine }) => engine.volumes()),
    [],
  );
  assert.ok(scene.leftovers().every(({ current }) => current));
  assert.is(scene.salvage({ node: 'peer-1' }).object.rebuilds, false);
  createAgain();
  scene.writes();
  scene.healthy();
  assert.equal(
    scene.record().copies.map(({ id }) => id),
    copies,
  );
  assert.equal(scene.leftovers(), []);
});

test('prune keeps the last copy of a volume unless it is forced, also on a worker', () => {
  const scene = withVolume({ peers: 3, workers: 1, node: 1 });
  scene.healthy(60_000);
  deleteRetained(scene);
  const [first, ...others] = scene.leftovers().map(leftoverName);
  assert.match(scene.prune([scene.volume]).object.message, 'last good copy');
  for (const names of [[], ['../state'], [42], 'all'])
    assert.ok(scene.prune(names).status >= 400, `${names} is refused`);
  accepted(scene.prune(others, { dryRun: true }), 200);
  scene.pass(2_000);
  assert.equal(scene.files(), [1, 1, 1]);
  accepted(scene.prune(others), 200);
  accepted(scene.prune([first]), 409);
  accepted(scene.prune([first], { force: true }), 200);
  scene.until('the record to go', () => scene.record() === undefined, 10_000);
  assert.equal(scene.files(), [0, 0, 0]);
});

test('a node with the last copy of a retained volume leaves only by force', () => {
  const scene = withVolume();
  deleteRetained(scene);
  accepted(
    scene.prune(
      scene
        .leftovers()
        .filter(({ node }) => node !== 'peer-3')
        .map(leftoverName),
    ),
    200,
  );
  const leave = (force) => scene.call(1, 'POST', '/shoal/v1/leave', { name: 'peer-3', force });
  for (const { object } of [leave(false), scene.call(1, 'DELETE', '/api/v1/nodes/peer-3')])
    assert.match(object.message, `last good copy of the retained volume ${scene.volume}`);
  accepted(leave(true), 202);
});

test('a volume that the state has forgotten is salvaged from its files, and its claim is never called expendable', () => {
  const scene = withVolume(),
    { engine } = scene.world.machine(3),
    [[path, file]] = engine.files,
    createAgain = deleteRetained(scene);
  // As after a restore without contents, one file outlives the record.
  accepted(scene.prune([scene.volume], { force: true }), 200);
  scene.until('the record to go', () => scene.record() === undefined, 10_000);
  createAgain();
  scene.awaitLeftovers(0);
  assert.match(scene.problems(), 'has no copy on any node of the cluster');
  engine.files.set(path, file);
  scene.awaitLeftovers(1);
  assert.match(
    scene.problems(),
    'there are files of it on peer-3. Start it from one with `shoal volume salvage default/again`',
  );
  assert.not.match(scene.problems() + JSON.stringify(scene.pods()), /delete the claim/i);
  assert.match(scene.salvage({ node: 'peer-3' }).object.loss, 'no longer knows');
  scene.writes(60_000);
  scene.healthy(60_000);
});

test.run();
