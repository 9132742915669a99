// The lock, the fence and the record of chores, under commands as they are typed. Reboots are in chores.test.ts.

import { mkdtempSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { test } from 'uvu';
import * as assert from 'uvu/assert';
import { choresIn, choreLockKey } from '../../cluster/state/nodes/chores.ts';
import { list, get } from '../../cluster/state/query.ts';
import { contentsOf } from '../../cluster/state/state.ts';
import { place } from '../../cluster/state/indexes.ts';
import { keyOf } from '../../cluster/objects/objects.ts';
import { volumeRecords } from '../../cluster/objects/records/volumes/replicated-volume.ts';
import { volumeKey } from '../../cluster/objects/kinds/storage.ts';
import { seeItIn } from '../../sim/world/losing.ts';
import { assertEnded, terminalOf } from './typed-commands.ts';
import { database } from './volumes/replicated.ts';
import { composeFile, withShop } from './workloads/deployed-shop.ts';
import { accepted, deployment, deploymentsPath, isReady } from './world.ts';
import { replicaDependencies } from '../../actors/member/dependencies/data.ts';

const dir = mkdtempSync(join(tmpdir(), 'shoal-chores-'));
test.after(() => rmSync(dir, { recursive: true }));

/** Peer 1 leads, and peer 2 runs the database. */
function stage(options) {
  const scene = database({ ...options, starts: false });
  scene.until('the database', () => scene.pods().some(isReady), 30_000);
  scene.pass(2_000);
  for (const machine of scene.world.machines) machine.leaves = true;
  scene.world.replication.writeUntil(0);
  const status = () => scene.leader().life.peer.status();
  return {
    ...scene,
    ...terminalOf(scene.world, dir),
    members: () =>
      status()
        .members.map(({ name }) => name)
        .sort(),
    problem: (reason) => status().problems.find((each) => each.reason === reason)?.message,
    phases: () => choresIn(scene.state()).map(({ phase }) => phase),
    cordoned: () =>
      list(scene.state(), 'core/nodes').flatMap(({ metadata, spec }) => (spec.unschedulable ? metadata.name : [])),
    cordon: (name, unschedulable) =>
      accepted(scene.call(1, 'PATCH', `/api/v1/nodes/${name}`, { spec: { unschedulable } }), 200),
  };
}

const killedAfterCordon = { faults: [{ kind: 'kill', match: '"unschedulable":true', request: 1 }] };

/** Starts a `leave` that a disruption budget holds up. */
async function stuckLeave(scene) {
  const budget = { metadata: { name: 'db' }, spec: { minAvailable: 1, selector: { matchLabels: { app: 'db' } } } };
  accepted(scene.call(1, 'POST', '/apis/policy/v1/namespaces/default/poddisruptionbudgets', budget), 201);
  const running = scene.start('leave peer-2 --yes');
  await scene.sleep(5_000);
  assert.equal([scene.phases(), scene.cordoned()], [['running'], ['peer-2']]);
  return { running };
}

test('a repeated leave stops at an application that served before its first attempt, until that loss is accepted', async () => {
  const scene = stage({ className: 'local' });
  accepted(scene.call(1, 'POST', deploymentsPath, deployment('web', 1)), 201);
  scene.pass(5_000);
  await scene.shoal('leave peer-3 --yes', killedAfterCordon);
  const spec = {
    strategy: { type: 'Recreate', rollingUpdate: null },
    template: { spec: { nodeSelector: { room: 'none' } } },
  };
  accepted(scene.call(1, 'PATCH', `${deploymentsPath}/web`, { spec }), 200);
  assertEnded(
    await scene.shoal('leave peer-3 --yes'),
    1,
    /first attempt no longer does: Deployment default\/web/,
    '--accept-broken',
  );
  scene.pass(1_000);
  assert.equal([scene.members().length, scene.phases(), scene.cordoned()], [3, ['failed'], []]);
  assertEnded(await scene.shoal('leave peer-3 --yes --accept-broken'), 0);
  assert.equal([scene.members().length, scene.phases()], [2, []]);
});

test('a reboot waits for a page that it has broken, unless its check is off or the owner has stopped the site', () => {
  const site = (domain, more) => ({ image: 'shop/app:1', expose: ['80'], 'x-shoal': { domain, ...more } });
  const file = composeFile({ admin: site('admin.example.com', { check: false }), web: site('web.example.com') });
  return withShop(
    file,
    async (shop) => {
      assert.is(shop.status().domains[1].state, 'Serving');
      shop.startAs('errs');
      const line = 'reboot you@peer-1 --allow-outage --yes';
      const said = await shop.killedOnSaying('Waiting, because https://web.example.com/ answers with status 500', line);
      assert.not.match(said, 'https://admin');
      const renamed = { ...file, services: { app: file.services.web } };
      assert.match(await shop.succeeds('compose stop', renamed), 'leaves admin, db, web alone');
      await shop.succeeds('compose stop web');
      await shop.succeeds(line);
    },
    { hasCertificates: true },
  );
});

test("an abandoned shrink is a problem, and cancelling it raises the minimum and keeps the owner's cordon", async () => {
  const scene = stage();
  scene.cordon('peer-3', true);
  await scene.shoal('leave peer-2 peer-3 --lower-min-copies --yes', killedAfterCordon);
  scene.until('the problem', () => scene.problem('ChoreUnfinished'), 40_000, 500);
  const message = scene.problem('ChoreUnfinished');
  assert.match(message, /keeps peer-2 cordoned until .* run `shoal leave peer-2 peer-3 --lower-min-copies` again/);
  assert.is(scene.record().requiredCopies, 1);
  assertEnded(await scene.shoal(/`shoal (chore cancel .*)`/.exec(message)[1]), 0);
  scene.until('the minimum', () => scene.record().requiredCopies === 2, 30_000);
  assert.equal([scene.cordoned(), scene.problem('ChoreUnfinished')], [['peer-3'], undefined]);
  assertEnded(await scene.shoal('chore cancel nonsense'), 1, 'no unfinished chore is named "nonsense"');
});

test("a cordon that the owner has lifted and set again is no longer the chore's", async () => {
  const scene = stage();
  await scene.shoal('role peer-3 witness --yes', killedAfterCordon);
  scene.cordon('peer-3', null);
  scene.pass(1_000);
  scene.cordon('peer-3', true);
  assertEnded(await scene.shoal('role peer-3 server --yes'), 0);
  scene.pass(1_000);
  assert.equal([scene.phases(), scene.cordoned()], [[], ['peer-3']]);
});

test('an abandoned chore blocks no other, and two servers that remain go on with one copy', async () => {
  const scene = stage();
  await scene.shoal('role peer-1 witness --yes', killedAfterCordon);
  assertEnded(await scene.shoal('leave peer-2 --yes --lower-min-copies'), 0, 'Workloads ready: 1 of 1');
  scene.pass(10_000);
  assert.equal([scene.phases(), scene.cordoned(), scene.record().requiredCopies], [['abandoned'], [], 1]);
});

test('a chore waits for a running one, a forced removal does not, and a cancelled one stops', async () => {
  const scene = stage({ peers: 4 });
  const { running } = await stuckLeave(scene);
  const waiting = scene.start('role peer-3 server --yes');
  assertEnded(await scene.shoal('leave peer-4 --force --yes'), 0);
  await scene.sleep(35_000);
  assert.equal(scene.phases(), ['running']);
  assertEnded(await scene.shoal(`chore cancel ${choresIn(scene.state())[0].metadata.name}`), 0);
  assertEnded(await scene.finish(running), 1, 'its chore was cancelled');
  assertEnded(await scene.finish(waiting), 0, 'Waiting for shoal leave on laptop');
  assert.equal([scene.members().length, scene.cordoned()], [3, []]);
});

test("a waiting chore doesn't take an outage of the cluster for the holder's silence", async () => {
  const scene = stage({ className: 'local' });
  const lease = { metadata: { name: 'shoal-chore' }, spec: { holderIdentity: 'a reboot', leaseTransitions: 1 } };
  accepted(scene.call(1, 'POST', '/apis/coordination.k8s.io/v1/namespaces/kube-system/leases', lease), 201);
  const waiting = scene.start('role peer-3 server --yes');
  await scene.sleep(2_000);
  for (const number of [2, 3]) scene.world.crash(number);
  await scene.sleep(25_000);
  for (const number of [2, 3]) scene.world.start(number);
  await scene.sleep(8_000);
  assert.is(get(scene.state(), choreLockKey).spec.holderIdentity, 'a reboot');
  assertEnded(await scene.finish(waiting), 0);
});

test('a salvage stops a running chore', async () => {
  const scene = stage();
  const { running } = await stuckLeave(scene);
  for (const { name, engine } of scene.world.machines) if (name !== 'peer-2') engine.faults.paused += 1;
  scene.world.replication.writeUntil(Infinity);
  while (['Healthy', 'Degraded'].includes(scene.health())) await scene.sleep(2_000);
  const salvage = { volume: scene.record().metadata.name, node: scene.inSync()[0] };
  accepted(scene.call(1, 'POST', '/shoal/v1/volumes/salvage', salvage), 200);
  assertEnded(await scene.finish(running), 1, 'made way for another command');
  assert.equal([scene.phases(), scene.cordoned()], [['abandoned'], []]);
});

for (const flags of ['--yes', '--yes --force'])
  test(`a late request of leave ${flags} spares a new machine of the same name`, async () => {
    const scene = stage({ className: 'local' });
    scene.world.crash(3, true);
    scene.pass(20_000);
    const faults = [{ kind: 'late', match: 'POST /shoal/v1/leave', ms: 40_000, isReset: true }];
    assertEnded(await scene.shoal(`leave peer-3 ${flags}`, { faults }), 0);
    seeItIn(scene.world, scene.world.replace(3, 'peer-3'));
    scene.world.start(3);
    scene.until('the new machine', () => scene.members().length === 3, 20_000);
    await scene.sleep(45_000);
    assert.is(scene.members().length, 3);
  });

test('a leave that was killed after the removal is no problem, and can still be finished', async () => {
  const scene = stage({ className: 'local' });
  await scene.shoal('leave peer-3 --yes', { faults: [{ kind: 'kill', match: 'POST /shoal/v1/leave' }] });
  scene.until('its silence', () => scene.phases()[0] === 'interrupted', 40_000);
  assert.equal([scene.members().length, scene.problem('ChoreUnfinished')], [2, undefined]);
  assertEnded(await scene.shoal('leave peer-3 --yes'), 0, 'Workloads ready: 1 of 1');
  assert.equal(scene.phases(), []);
});

test('after the salvage of a stale copy, the newer one is reported when its server returns', async () => {
  const scene = stage({ plan: { witnessPeer: 3 } });
  const { world } = scene;
  world.replication.writeUntil(Infinity);
  world.crash(1, true);
  scene.until('one copy', () => scene.inSync().length === 1, 60_000);
  scene.writes();
  world.crash(2, true);
  world.start(1);
  scene.pass(40_000);
  world.replication.accepted('peer-1', scene.record().metadata.name);
  assertEnded(await scene.shoal('volume salvage data-db-0 --from peer-1 --yes'), 0);
  world.start(2);
  scene.until('the problem', () => scene.problem('LeftoverCopy'), 90_000);
  assert.match(scene.problem('LeftoverCopy'), /^peer-2 has an unused copy .* lost in a salvage/);
});

test("the status names the owner's cordon, and a witness that becomes a server waits for its copy", async () => {
  const scene = stage({ plan: { witnessPeer: 3 } });
  scene.cordon('peer-1', true);
  assert.match(scene.problem('SinglePointOfFailure'), '`kubectl uncordon peer-1`');
  scene.cordon('peer-1', null);
  assertEnded(await scene.shoal('role peer-3 server --yes'), 0);
  assert.is(scene.inSync().length, 3);
});

test('a volume that has lost its claim needs no copies for writes', () => {
  const scene = stage({ plan: { witnessPeer: 3 } });
  const state = { ...contentsOf(scene.state()) };
  const record = scene.record();
  place(state, keyOf(volumeRecords, record), { ...record, requiredCopies: 2 });
  assert.is(replicaDependencies(state).length, 2);
  const key = volumeKey(record.metadata.name);
  place(state, key, { ...get(state, key), status: { phase: 'Released' } });
  assert.equal(replicaDependencies(state), []);
});

test('the cluster refuses malformed and outdated records, and keeps a bounded number', () => {
  const scene = stage({ peers: 1, node: 1, className: 'local' });
  const lease = { metadata: { name: 'shoal-chore' }, spec: { holderIdentity: 'me', leaseTransitions: 2 } };
  accepted(scene.call(1, 'POST', '/apis/coordination.k8s.io/v1/namespaces/kube-system/leases', lease), 201);
  const spec = { kind: 'add', command: 'shoal add you@b', nodes: ['b'], served: [], reboots: [], epoch: 0 };
  const save = (name, changes, count = 2) =>
    scene.call(1, 'PUT', `/shoal/v1/chores/${name}`, { ...spec, ...changes }, `projectFence=_chores/${count}/me`)
      .status;
  for (const field of Object.keys(spec))
    for (const value of [undefined, null, {}, [null], [{}], true]) assert.is(save('a', { [field]: value }), 400, field);
  assert.equal(
    [save('A_'), save('a', { command: 'x'.repeat(300_000) }), save('a', { epoch: 1 }), save('a', {}, 1)],
    [400, 400, 409, 412],
  );
  for (const name of 'abcdefghij') assert.is(save(name), 200);
  assert.is(
    choresIn(scene.state())
      .map(({ metadata }) => metadata.name)
      .join(''),
    'cdefghij',
  );
  accepted(scene.call(1, 'POST', '/shoal/v1/chores/j', { event: 'cancelled', holder: 'an earlier one' }), 409);
});

test.run();
