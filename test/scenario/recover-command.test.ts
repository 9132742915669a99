// `shoal recover`, as it is typed, on two simulated machines. A pod writes all the time, and the world fails a test if a
// mount lacks a synced write that the owner has not given up.

import { mkdtempSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { test } from 'uvu';
import * as assert from 'uvu/assert';
import { leftoverName, leftoversOf, splitVolumeName } from '../../cluster/state/volumes/leftovers.ts';
import { allVolumeHealth, recordOf } from '../../cluster/state/volumes/replicated-volumes.ts';
import { chooseClass, choiceForProject } from '../../runtime/admin/deploy/preflight/storage-class.ts';
import { createClient } from '../../sdk/client.ts';
import { observer } from '../../sim/world/check/no-checks.ts';
import { seeItIn } from '../../sim/world/losing.ts';
import { claims, claimSpec, cluster, database, workload } from './volumes/replicated.ts';
import { accepted, deploymentsPath } from './world.ts';
import { assertEnded, terminalOf } from './typed-commands.ts';

const dir = mkdtempSync(join(tmpdir(), 'shoal-recover-'));
test.after(() => rmSync(dir, { recursive: true }));

/** Peer 1 is the voter, and runs the database. */
function pair() {
  const scene = database({ peers: 2, node: 1 });
  const { world } = scene;
  const [voter, survivor] = world.machines;
  const state = () => survivor.life.peer.state();
  const volume = () => allVolumeHealth(state()).find(({ claim }) => claim === 'default/data-db-0');
  scene.until('two copies', () => volume().goodCopies === 2, 30_000);
  const { name } = volume();
  // A recovery loses committed entries, so the checks of the log end here. Those of the disks go on.
  const { history } = world.checker;
  Object.assign(
    world.checker,
    observer(() => {}),
    { history },
  );
  voter.leaves = true;

  const { hidden, shoal } = terminalOf(world, dir);
  function expectWrites() {
    const goal = world.replication.acknowledged(name) + 8;
    scene.until('writes', () => world.replication.acknowledged(name) >= goal, 30_000);
  }
  /** The old voter returns and stops. It then joins again with its files, as after `shoal add`. */
  function rejoin() {
    world.network.heal();
    world.start(1);
    scene.until('the old voter to stop', () => voter.left, 30_000);
    const { engine } = world.replace(1, voter.name);
    for (const [path, file] of voter.engine.files) engine.files.set(path, file);
    hidden.clear();
    seeItIn(world, world.machine(1));
    world.start(1);
    scene.until('its leftover', () => leftoversOf(state(), name).length === 1, 60_000);
    return leftoversOf(state(), name)[0];
  }
  const cutLink = () => world.network.partition(voter.id, survivor.id, 'both');
  const status = () => survivor.life.peer.status();
  return { ...scene, survivor, hidden, state, volume, status, shoal, expectWrites, rejoin, cutLink };
}

test('one command brings the database back, right after the power cut and with every synced write', async () => {
  const scene = pair();
  scene.world.crash(1, true);
  const startMs = scene.nowMs();
  const answer = (prompt) => (prompt.startsWith('Confirm that peer-1 is switched off.') ? 'peer-1' : 'y');
  assertEnded(
    await scene.shoal('recover', { answer }),
    0,
    /peer-2 last heard from peer-1 at \S+Z, \d+ seconds ago\. Any later write may be missing/,
    'no complete scheduled backup',
    'default/data-db-0, on peer-2',
    'Workloads ready: 1 of 1',
  );
  assert.ok(scene.nowMs() - startMs < 60_000);
  scene.expectWrites();
  assertEnded(await scene.shoal('recover --yes --accept-copies'), 1, 'nothing to recover');
});

test('it refuses while the command or the survivor can reach the voter', async () => {
  const scene = pair();
  scene.hidden.add(1);
  assertEnded(await scene.shoal('recover --yes --accept-copies'), 1, 'peer-1 is the leader');
  scene.hidden.clear();
  scene.cutLink();
  scene.pass(20_000);
  assertEnded(await scene.shoal('recover --yes --through peer-2'), 1, "peer-2 can't reach it");
  assert.is(scene.status().epoch, 0);
});

test('it changes nothing without the confirmation, or if the voter answers again by then', async () => {
  const scene = pair();
  scene.hidden.add(1);
  scene.cutLink();
  assertEnded(await scene.shoal('recover --accept-copies'), 1, 'pass --yes');
  assertEnded(await scene.shoal('recover', { answer: () => 'peer-2' }), 1, 'nothing was changed');
  function answer() {
    scene.hidden.clear();
    return 'peer-1';
  }
  assertEnded(await scene.shoal('recover', { answer }), 1, 'the peers that answer are now peer-1, peer-2');
  assert.is(scene.status().epoch, 0);
});

test('--yes accepts no copy, and a later run does', async () => {
  const scene = pair();
  scene.world.crash(1, true);
  assertEnded(await scene.shoal('recover --yes'), 0, 'No copy was accepted');
  scene.pass(30_000);
  assert.is(scene.volume().health, 'Unavailable');
  assertEnded(
    await scene.shoal('recover --accept-copies'),
    0,
    /last heard from those machines at \S+Z, [3-9]\d seconds ago/,
    'Workloads ready: 1 of 1',
  );
  scene.expectWrites();
});

for (const [kind, match, request] of [
  ['kill', 'POST /shoal/v1/recover', 0],
  ['kill', 'POST /shoal/v1/recover', 1],
  ['kill', '/accept', 0],
  ['lost-answer', 'POST /shoal/v1/recover', 0],
  ['lost-answer', '/accept', 0],
  ['late', '/accept', 0],
]) {
  test(`the database returns despite the fault "${kind}", ${request} requests after ${match}`, async () => {
    const scene = pair();
    scene.world.crash(1, true);
    const faults = [{ kind, match, request, ms: 45_000, isReset: true }];
    const first = await scene.shoal('recover --yes --accept-copies', { faults });
    if (kind === 'kill') await scene.shoal('recover --yes --accept-copies');
    else assertEnded(first, 0, 'Workloads ready: 1 of 1');
    scene.expectWrites();
    const mount = () => recordOf(scene.state(), scene.volume().name).attachment.id;
    const before = mount();
    if (kind === 'late') scene.pass(45_000);
    assert.is(mount(), before);
  });
}

test('a recovery ends the cordon that an interrupted chore has left on the survivor', async () => {
  const scene = pair();
  await scene.shoal('leave peer-2 --yes', { faults: [{ kind: 'kill', match: '"unschedulable":true', request: 1 }] });
  scene.pass(1_000);
  assert.ok(scene.call(2, 'GET', '/api/v1/nodes/peer-2').object.spec.unschedulable);
  scene.world.crash(1, true);
  assertEnded(await scene.shoal('recover --yes --accept-copies'), 0, 'Workloads ready: 1 of 1');
  assertEnded(await scene.shoal('chore'), 0, /abandoned .* shoal leave peer-2/);
});

test('a copy that was behind is not accepted, and the old voter brings every write back', async () => {
  const scene = pair();
  scene.survivor.engine.faults.paused += 1;
  scene.until('the copy to fall behind', () => scene.volume().copies.some(({ current }) => !current), 60_000);
  scene.expectWrites();
  scene.world.crash(1, true);
  scene.survivor.engine.faults.paused -= 1;
  const ended = await scene.shoal('recover --yes --accept-copies');
  assertEnded(ended, 1, 'shoal volume salvage default/data-db-0 --from peer-2', 'default/data-db-0 could not start');
  scene.pass(20_000);
  assert.is(scene.volume().health, 'Unavailable');
  const leftover = scene.rejoin();
  assertEnded(await scene.shoal(`volume salvage data-db-0 --from ${leftoverName(leftover)} --yes`), 0);
  scene.expectWrites();
});

test('once the old voter has joined with its copy, the owner must choose', async () => {
  const scene = pair();
  scene.world.crash(1, true);
  await scene.shoal('recover --yes');
  scene.rejoin();
  assertEnded(await scene.shoal('recover --accept-copies'), 1, 'no copy that is known to be the best');
  assert.is(scene.volume().health, 'Unavailable');
});

test('after a restart of the survivor, the plan dates its newest record and names the local volumes', async () => {
  const scene = pair();
  accepted(scene.call(1, 'POST', claims, { metadata: { name: 'files' }, spec: claimSpec('local') }), 201);
  const spec = workload(1, [{ name: 'data', persistentVolumeClaim: { claimName: 'files' } }]);
  spec.selector.matchLabels.app = 'files';
  accepted(scene.call(1, 'POST', deploymentsPath, { metadata: { name: 'files' }, spec }), 201);
  scene.pass(20_000);
  scene.world.crash(2, true);
  scene.pass(150_000);
  scene.world.crash(1, true);
  scene.world.start(2);
  scene.pass(2_000);
  const ended = await scene.shoal('recover');
  assertEnded(
    ended,
    1,
    /Its newest record is from \S+Z, 2 minutes ago/,
    /only on a lost machine.*\n {2}default\/files, on peer-1/,
  );
});

test("after a cut link, the old voter's writes become a new claim, also if that command is killed", async () => {
  const scene = pair();
  const { replication } = scene.world;
  const { name } = scene.volume();
  scene.hidden.add(1);
  scene.cutLink();
  scene.pass(20_000);
  const fork = replication.fork('peer-1', name);
  replication.accepted('peer-2', name);
  assertEnded(await scene.shoal('recover --yes --accept-copies'), 0);
  scene.hidden.clear();
  assertEnded(await scene.shoal('recover --yes'), 1, 'peer-1 still runs as a second cluster');
  const leftover = scene.rejoin();
  fork.end();
  fork.continueAs(splitVolumeName(leftover));
  const problems = () => scene.status().problems.filter(({ reason }) => reason === 'LeftoverCopy');
  const [, advice] = /`shoal (volume salvage .*?)`/.exec(problems()[0].message);
  await scene.shoal(`${advice} --yes`, { faults: [{ kind: 'kill', match: 'persistentvolumes', request: 0 }] });
  scene.pass(2_000);
  assertEnded(await scene.shoal(`${advice} --yes`), 0, 'goes on unchanged');
  assert.equal(problems(), []);
  const spec = workload(1, [{ name: 'data', persistentVolumeClaim: { claimName: 'data-db-0-old' } }]);
  spec.selector.matchLabels.app = 'reader';
  accepted(scene.call(2, 'POST', deploymentsPath, { metadata: { name: 'reader' }, spec }), 201);
  const before = replication.acknowledged(splitVolumeName(leftover));
  scene.until('a mount', () => replication.acknowledged(splitVolumeName(leftover)) > before, 30_000);
  scene.expectWrites();
});

test('on two machines new volumes are replicated, unless the project keeps its data in local ones', async () => {
  const scene = pair();
  async function request({ method, path }) {
    const { status, object } = scene.call(2, method, path.split('?')[0]);
    return { status, body: JSON.stringify(object) };
  }
  const choice = await chooseClass(createClient({ request }, 'test'));
  assert.equal(choice, { className: 'replicated', isTentative: false, pair: { soleVoter: 'peer-1' } });
  const claim = (storageClassName) => ({ kind: 'PersistentVolumeClaim', metadata: {}, spec: { storageClassName } });
  const classWith = (...classes) => choiceForProject(choice, classes.map(claim)).className;
  assert.equal(
    [classWith(), classWith('local'), classWith('local', 'replicated')],
    ['replicated', undefined, 'replicated'],
  );
});

test('a member and a worker are no pair, because the worker could not recover the cluster', () => {
  const { call } = cluster({ peers: 2, workers: 1 });
  assert.is(call(1, 'GET', '/shoal/v1/volumes').object.pair, undefined);
});

test.run();
