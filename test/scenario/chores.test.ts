// The chores' own code drives a simulated cluster with a database, which fails the test if it loses a synced write.

import { test } from 'uvu';
import * as assert from 'uvu/assert';
import { imageConfigOf } from '../../cluster/objects/records/images/image-config.ts';
import { composeServiceOf } from '../../cluster/objects/records/projects/project-runs.ts';
import { createRandom } from '../../cluster/random.ts';
import { takesConnections } from '../../cluster/state/projects/handovers.ts';
import { drainNotes } from '../../runtime/admin/chores/drain.ts';
import { rebootHosts } from '../../runtime/admin/chores/reboot.ts';
import { awaitRemoval, planRetirement } from '../../runtime/admin/chores/retire.ts';
import { insist, nodesOf, statusOf } from '../../runtime/admin/chores/site.ts';
import { jobRunnersAmong, slowStopNotes } from '../../runtime/admin/chores/slow-stops.ts';
import { runSteps } from '../../runtime/admin/chores/steps.ts';
import { restoreMinimums } from '../../runtime/admin/chores/volumes.ts';
import { claims, claimSpec, cluster, workload } from './volumes/replicated.ts';
import { accepted, deployment, deploymentsPath, isReady } from './world.ts';
import { thisRelease } from '../../cluster/release.ts';
import { planUpkeep } from '../../runtime/admin/chores/upkeep.ts';
import { operatorDatabase } from './operator-database.ts';
import { internalAddress } from '../../cluster/objects/network/node-network.ts';
import { grantAddressesAnnotation, grantsNamespace, personLabel } from '../../cluster/objects/records/grants.ts';
import { planRole } from '../../runtime/admin/chores/roles.ts';
import { historyRecordIn } from '../../runtime/admin/deploy/live/history.ts';
import { translate } from '../../runtime/admin/deploy/translate/translate.ts';
import { apiOver } from '../../runtime/admin/chores/transport.ts';
import { runChore, finishRepeated } from '../../runtime/admin/chores/chore.ts';
import { computer, runOn } from '../../runtime/client/computer.ts';
import { ConnectionLost } from '../../runtime/admin/ssh/connection.ts';
import { endAttempt } from '../../runtime/admin/chores/records.ts';
import { choresIn } from '../../cluster/state/nodes/chores.ts';
import { rfc3339 } from '../../cluster/objects/values/time.ts';

async function fails(promise, pattern) {
  const message = await promise.then(
    () => 'no failure',
    (error) => error.message,
  );
  assert.match(message, pattern, message);
}

/** The database starts on peer 2. */
function stage(peers, className, plan) {
  const scene = cluster({ peers, plan });
  const db = workload(2, [{ name: 'data', persistentVolumeClaim: { claimName: 'data' } }]);
  accepted(scene.call(1, 'POST', claims, { metadata: { name: 'data' }, spec: claimSpec(className) }), 201);
  scene.pass(1_000);
  accepted(scene.call(1, 'POST', deploymentsPath, { metadata: { name: 'db' }, spec: db }), 201);
  accepted(scene.call(1, 'POST', deploymentsPath, deployment('web', 1)), 201);
  scene.until('both pods', () => scene.pods().filter(isReady).length === 2, 30_000);
  scene.world.replication.writeUntil(scene.nowMs() + 1_000);
  scene.pass(2_000);

  const podsOf = (app) => scene.pods().filter(({ metadata }) => metadata.labels?.app === app);
  // Record the initial database pod now, because the command under test may evict it before it first calls `sleep`.
  const databases = new Set(podsOf('db').map(({ metadata }) => metadata.uid));
  const seen = { printed: [], rebooted: [], databases, webGaps: 0 };
  /** The renewals of the chores' lock. */
  const timers = new Set();
  async function sleep(ms) {
    for (let left = ms; left > 0; left -= 100) {
      scene.pass(100);
      for (const { metadata } of podsOf('db')) seen.databases.add(metadata.uid);
      if (!podsOf('web').some(isReady)) seen.webGaps++;
    }
    for (const work of timers) work();
  }
  async function request({ method, path, body }) {
    const [route, query] = path.split('?');
    for (;;) {
      scene.until('a leader', () => scene.leader() !== null, 60_000);
      const answer = scene.call(scene.leader().number, method, route, body && JSON.parse(body), query);
      if (answer !== null && answer.status !== 503)
        return { status: answer.status, body: JSON.stringify(answer.object) };
    }
  }
  const wallOffsetMs = Date.parse(podsOf('web')[0].metadata.creationTimestamp) - scene.nowMs();
  const dialogue = { print: (line) => seen.printed.push(line), confirm: async () => {} };
  const site = {
    api: apiOver(request),
    print: dialogue.print,
    timing: { healthyTimeoutMs: 20_000, settleMs: 1_000, pollMs: 1_000 },
    clock: { nowMs: scene.nowMs, wallMs: () => scene.nowMs() + wallOffsetMs, sleep },
  };

  function every(_ms, work) {
    timers.add(work);
    return () => timers.delete(work);
  }
  const simulated = (command) => runOn({ ...computer(), ...site.clock, every }, command);

  /** With `isKilled`, the command dies once it has told a machine to reboot. */
  function reboot({ downMs = 3_000, run, only, isKilled, api = site.api, ...options } = {}) {
    const killed = Promise.withResolvers();
    const machines = scene.world.machines.filter(({ number }) => number === (only ?? number));
    const hosts = machines.map((machine) => {
      const { number, life } = machine;
      let hasRebooted = false;
      const boot = () => `${seen.rebooted.filter((each) => each === number).length}`;
      return {
        destination: `you@${number}`,
        node: `peer-${number}`,
        boot: boot(),
        clockAheadMs: 0,
        report: dialogue.print,
        run,
        upgrade: async () => dialogue.print(`upgraded ${number}`),
        kernel: async () => `6.${boot()}`,
        async reboot() {
          seen.rebooted.push(number);
          hasRebooted = true;
          scene.strike({ kind: 'shutdown', peer: number, forMs: downMs });
          if (!isKilled) return;
          timers.clear();
          await new Promise(() => killed.resolve());
        },
        currentBoot: async () => (machine.life === null || (hasRebooted && machine.life === life) ? null : boot()),
      };
    });
    const command = () => rebootHosts({ ...site, api }, hosts, { ...dialogue, timeoutMs: 10_000, ...options });
    return Promise.race([killed.promise, simulated(command)]);
  }
  async function retire(names, options) {
    async function remove(name) {
      scene.world.machines.find((machine) => machine.name === name).leaves = true;
      await insist(site, () =>
        site.api.request('POST', '/shoal/v1/leave', { name, force: options?.force }).then(() => null, String),
      );
      await awaitRemoval(site, name);
    }
    const { steps } = await planRetirement(site, names, { remove, mayStopPods: async () => false, ...options });
    await runSteps(steps, dialogue);
  }
  const marks = async () =>
    JSON.stringify(
      (await nodesOf(site)).map(({ metadata, spec }) => [
        metadata.annotations,
        spec.unschedulable && 'cordon',
        spec.taints,
      ]),
    ).match(/cordon|PreferNoSchedule|maintenance|reboot/g) ?? [];
  return { scene, site, seen, dialogue, podsOf, reboot, retire, marks, request };
}

function breakWeb(scene) {
  const spec = {
    strategy: { type: 'Recreate', rollingUpdate: null },
    template: { spec: { nodeSelector: { room: 'none' } } },
  };
  accepted(scene.call(1, 'PATCH', `${deploymentsPath}/web`, { spec }), 200);
}

test('a reboot that fails halfway is continued, moves the database once and no copy, and keeps the web serving', async () => {
  const { scene, seen, reboot, marks } = stage(4);
  const copies = () => scene.record().copies.map(({ id }) => id);
  const before = copies();
  let runs = 0;
  const run = async () => assert.is.not(++runs, 2, 'no mirror');
  await fails(reboot({ command: 'patch', run }), /^you@4: no mirror\nNot changed: you@1, you@2\.$/);
  assert.equal(await marks(), []);
  await reboot({ command: 'patch', run });
  assert.equal([seen.rebooted, seen.databases.size, seen.webGaps], [[3, 4, 1, 2], 2, 0]);
  assert.equal([copies(), scene.health(), await marks()], [before, 'Healthy', []]);
});

test('a repeated reboot patches no further machine while an application that its first attempt broke is down', async () => {
  const { scene, seen, reboot } = stage(3, 'local');
  const run = async () => breakWeb(scene);
  const options = { command: 'patch --token=secret', run, allowOutage: true };
  await fails(reboot(options), /default\/web has 0 of 1[^]*--accept-broken/);
  await fails(reboot(options), /first attempt no longer does: Deployment default\/web[^]*--accept-broken/);
  await fails(reboot({ ...options, only: 2 }), 'first attempt no longer does');
  assert.not.match(JSON.stringify(choresIn(scene.state())), 'secret');
  assert.equal(seen.rebooted, [3]);
  await reboot({ ...options, acceptBroken: true });
  assert.equal([seen.rebooted, choresIn(scene.state())], [[3, 1, 2], []]);
});

test('a killed reboot that broke an application stops the reboot of another machine, until it is cancelled', async () => {
  const { scene, site, seen, reboot } = stage(3, 'local');
  await reboot({ only: 3, command: 'patch', run: async () => breakWeb(scene), isKilled: true });
  const [{ metadata, holder }] = choresIn(scene.state());
  await fails(reboot({ only: 1 }), RegExp(`default/web[^]*shoal reboot you@3.*shoal chore cancel ${metadata.name}`));
  assert.equal(seen.rebooted, [3]);
  assert.not.match(seen.printed.join('\n'), 'may still be running');
  await endAttempt(site.api, metadata.name, holder, 'cancelled');
  await reboot({ only: 1 });
  assert.equal([seen.rebooted, choresIn(scene.state())], [[3, 1], []]);
});

test('no other machine goes down while the script of a chore that lost its connection may still be running', async () => {
  const { scene, site, seen, reboot } = stage(3, 'local');
  const patch = (error) =>
    fails(reboot({ only: 3, command: 'patch', run: () => Promise.reject(error) }), error.message);
  await patch(new ConnectionLost('the connection was lost'));
  await fails(reboot({ only: 1 }), /nothing was changed.*may still be running on peer-3.*shoal reboot you@3/);
  await fails(
    runChore(site, { kind: 'leave', command: 'shoal leave', nodes: ['peer-1'] }, assert.unreachable),
    'on peer-3',
  );
  await patch(new Error('the command failed with exit code 1'));
  scene.pass(1_000);
  await reboot({ only: 1 });
  assert.equal(seen.rebooted, [1]);
});

test('a script that has ended holds back no other chore, although its command fails before the reboot', async () => {
  const { scene, seen, reboot, request } = stage(3, 'local');
  const refusal = { status: 403, body: JSON.stringify({ message: 'the grant has ended' }) };
  const api = apiOver(async (sent) => (sent.body?.includes('"reboots":[{') ? refusal : request(sent)));
  await fails(reboot({ only: 3, command: 'patch', run: async () => {}, api }), 'the grant has ended');
  scene.pass(1_000);
  await reboot({ only: 1 });
  assert.equal(seen.rebooted, [1]);
});

test('after a reboot has broken one replica, neither its repeat nor the reboot of another machine goes on', async () => {
  const { scene, seen, reboot, podsOf } = stage(3, 'local');
  const label = (node, fit) => scene.call(1, 'PATCH', `/api/v1/nodes/${node}`, { metadata: { labels: { fit } } });
  for (const { name } of scene.world.machines) label(name, 'yes');
  const cache = deployment('cache', 3);
  const apart = { topologyKey: 'kubernetes.io/hostname', labelSelector: cache.spec.selector };
  cache.spec.template.spec.affinity = { podAntiAffinity: { requiredDuringSchedulingIgnoredDuringExecution: [apart] } };
  cache.spec.template.spec.nodeSelector = { fit: 'yes' };
  accepted(scene.call(1, 'POST', deploymentsPath, cache), 201);
  scene.until('its pods', () => podsOf('cache').filter(isReady).length === 3, 30_000);
  scene.pass(1_000);
  const options = { command: 'patch', run: async () => label('peer-3', 'no'), allowOutage: true };
  for (const only of [3, 3, 1]) await fails(reboot({ ...options, only }), 'default/cache has 2 of 3');
  assert.equal(seen.rebooted, [3]);
});

test('an upgrade with nothing left to change still checks what served before, but a renewal does not', async () => {
  const { scene, site } = stage(3, 'local');
  const upgrade = { kind: 'add', command: 'shoal upgrade a b', nodes: ['peer-1', 'peer-2'] };
  await fails(
    runChore(site, upgrade, (chore) => chore.begin().then(() => assert.unreachable('no mirror'))),
    'no mirror',
  );
  breakWeb(scene);
  scene.pass(3_000);
  await fails(
    finishRepeated(site, { kind: 'add', command: 'shoal upgrade b', nodes: ['peer-2'] }, false),
    'default/web',
  );
  await finishRepeated(site, { kind: 'add', command: 'shoal add b', nodes: ['peer-2'] }, true);
  assert.is(choresIn(scene.state()).length, 1);
  await finishRepeated(site, { ...upgrade, acceptBroken: true }, false);
  assert.equal(choresIn(scene.state()), []);
});

test("a failed upgrade holds up another machine's upgrade, but a failed join holds up nothing", async () => {
  const { scene, site } = stage(3, 'local');
  const add = (node, restartsNodes, work) =>
    runChore(site, { kind: 'add', command: `shoal add ${node}`, nodes: [node], restartsNodes }, work);
  const fail = (chore) => chore.begin().then(() => assert.unreachable('no mirror'));
  const check = (chore) => chore.refuseBroken();
  await fails(add('new', false, fail), 'no mirror');
  await fails(add('peer-1', true, fail), 'no mirror');
  breakWeb(scene);
  scene.pass(3_000);
  await add('newer', false, check);
  await fails(add('peer-2', true, check), 'The unfinished `shoal add peer-1`');
  await add('peer-1', true, async () => {});
  await add('peer-2', true, check);
  assert.equal(
    choresIn(scene.state()).flatMap(({ spec }) => spec.nodes),
    ['new'],
  );
});

test("an abandoned reboot's cordon ends with its hold, and the reboot can still be finished", async () => {
  const { scene, site, seen, reboot, marks } = stage(3, 'local');
  await reboot({ allowOutage: true, isKilled: true });
  const annotations = { 'shoal.dev/maintenance-until': rfc3339(site.clock.wallMs() + 50_000) };
  accepted(scene.call(1, 'PATCH', '/api/v1/nodes/peer-3', { metadata: { annotations } }), 200);
  scene.pass(40_000);
  assert.match(JSON.stringify((await statusOf(site)).problems), 'was interrupted. It keeps peer-3 cordoned');
  scene.pass(20_000);
  assert.equal(await marks(), []);
  await reboot({ allowOutage: true });
  assert.equal(seen.rebooted, [3, 1, 2]);
});

test("an abandoned reboot's cordon ends at once if the only other server fails", async () => {
  const { scene, site, reboot } = stage(3, undefined, { witnessPeer: 3 });
  await reboot({ only: 1, isKilled: true });
  scene.pass(35_000);
  const status = JSON.stringify(await statusOf(site));
  assert.match(status, 'until the cordon on peer-1 has ended. Finish or cancel the chore');
  assert.not.match(status, /make room|add a node/i);
  scene.world.crash(2, true);
  scene.world.replication.writeUntil(Infinity);
  scene.writes(60_000);
  assert.is(scene.record().attachment.node, 'peer-1');
});

test('a replacement takes the lock from a running reboot, which then reboots nothing', async () => {
  const { scene, site, seen, reboot, marks } = stage(3, 'local');
  const replacement = { kind: 'add', command: 'shoal add you@d --replace d', nodes: ['d'], isEmergency: true };
  const run = () => runChore(site, replacement, (chore) => chore.begin());
  await fails(reboot({ command: 'patch', run, allowOutage: true }), 'made way for another command');
  assert.match(seen.printed.join('\n'), 'may still be running on peer-3');
  scene.pass(1_000);
  assert.equal([seen.rebooted, await marks()], [[], []]);
});

test('local data needs consent, and a reboot stops at a budget and at a machine that stays away', async () => {
  const { scene, seen, reboot, retire, marks } = stage(3, 'local');
  await fails(retire(['peer-2']), /the only copy of default\/data .* Pass --move-claims/);
  await fails(reboot(), /^nothing was changed: .* Pass --allow-outage/);
  assert.match(seen.printed.at(-1), /outage: .*default\/data/);

  await fails(reboot({ allowOutage: true, downMs: 14_000 }), 'you@3 does not answer over ssh');
  assert.equal([seen.rebooted, await marks()], [[3], []]);

  const spec = { minAvailable: 1, selector: { matchLabels: { app: 'db' } } };
  accepted(
    scene.call(1, 'POST', '/apis/policy/v1/namespaces/default/poddisruptionbudgets', {
      metadata: { name: 'db' },
      spec,
    }),
    201,
  );
  await fails(reboot({ allowOutage: true }), 'the disruption budget default/db does not allow');
  assert.match(seen.printed.join('\n'), 'warning: the disruption budget default/db');
  assert.equal([seen.rebooted, seen.databases.size], [[3, 1], 1]);
});

test("a rolling reboot waits for each replica of an operator's database to recover, and needs no consent to downtime", async () => {
  const { scene, site, seen, reboot } = stage(3);
  const database = operatorDatabase(scene, { needs: 'majority' });
  database.untilReady(3);
  // Simulate a slow operator: it deletes a rebooted machine's pod once the machine is back, and recreates it 8 s later.
  const { sleep } = site.clock;
  const readyAtReboot = [];
  let replaceAtMs = Infinity;
  site.clock.sleep = async (ms) => {
    await sleep(ms);
    if (seen.rebooted.length > database.removed.length && scene.world.machines.every(({ life }) => life !== null)) {
      database.remove(seen.rebooted.at(-1));
      replaceAtMs = scene.nowMs() + 8_000;
    } else if (scene.nowMs() >= replaceAtMs) {
      database.create(seen.rebooted.at(-1));
      replaceAtMs = Infinity;
    }
  };
  await reboot({ upgrade: true, command: 'patch', run: async () => readyAtReboot.push(database.ready()) });
  const steps = seen.printed.filter((line) => /^(upgraded|rebooting|its kernel)/.test(line));
  const stepsOf = (number) => [`upgraded ${number}`, 'rebooting', 'its kernel was 6.0, and is now 6.1'];
  assert.equal(steps, seen.rebooted.flatMap(stepsOf));
  assert.equal([readyAtReboot, database.removed.length, database.ready()], [[3, 3, 3], 3, 3]);
  assert.match(seen.printed.join('\n'), 'Waiting, because Database default/orders has 2 of 3 pods ready');
});

test("if cordoning a node makes an operator switch its database's primary, the reboot waits for the new primary", async () => {
  const { scene, site, seen, reboot } = stage(3);
  const database = operatorDatabase(scene, { needs: '1' });
  database.untilReady(3);
  database.label(3, { role: 'primary' });
  const budget = {
    metadata: { name: 'primary', ownerReferences: database.ownerReferences },
    spec: { minAvailable: 1, selector: { matchLabels: { role: 'primary' } } },
  };
  accepted(scene.call(1, 'POST', '/apis/policy/v1/namespaces/default/poddisruptionbudgets', budget), 201);
  scene.pass(1_000);
  const { sleep } = site.clock;
  let waits = 0;
  site.clock.sleep = async (ms) => {
    waits++;
    if (waits === 1) database.label(3, { role: 'standby' });
    if (waits === 10) database.label(1, { role: 'primary' });
    await sleep(ms);
  };
  await reboot({ only: 3, command: 'patch', run: async () => assert.ok(waits >= 10, 'there is no primary yet') });
  assert.equal(seen.rebooted, [3]);
  assert.match(seen.printed.join('\n'), 'The command waits for the operator of Database orders');
});

test('shrinking lowers the minimum of copies only with consent, and growing restores it', async () => {
  const { scene, site, seen, dialogue, retire } = stage(3);
  await fails(retire(['peer-2', 'peer-3']), 'Pass --lower-min-copies to let default/data take writes with one copy');
  scene.world.replication.writeUntil(Infinity);
  await retire(['peer-2', 'peer-3'], { lowerMinCopies: true });
  scene.writes();
  assert.equal([scene.inSync(), seen.databases.size, seen.webGaps], [['peer-1'], 2, 0]);
  const reasons = async () => (await statusOf(site)).problems.map(({ reason }) => reason);
  assert.equal(await reasons(), ['TooFewMembers', 'NoBackupSchedule']);

  assert.equal(await restoreMinimums(site, 2), []);
  await runSteps(await restoreMinimums(site, 3), dialogue);
  const [{ metadata }] = scene.call(1, 'GET', '/api/v1/persistentvolumes').object.items;
  assert.equal([metadata.annotations['shoal.dev/min-copies'], await restoreMinimums(site, 3)], ['2', []]);
  assert.ok((await reasons()).includes('VolumeDegraded'));
  scene.writes();
});

test('a reboot waits for a pod that runs to completion, and leaves the database beside it alone', async () => {
  const { scene, seen, reboot, podsOf } = stage(3);
  const spec = { ...podsOf('db')[0].spec, restartPolicy: 'Never' };
  accepted(scene.call(1, 'POST', '/api/v1/namespaces/default/pods', { metadata: { name: 'migration' }, spec }), 201);
  await fails(reboot(), 'you@2: pod default/migration has not finished its work');
  assert.equal([seen.rebooted, seen.databases.size], [[3, 1], 1]);
});

/** A project whose worker takes its whole grace period to stop, and shares a volume with the site. */
async function stageAlbum(web, more = {}) {
  const staged = stage(3);
  const common = { restart: 'always', volumes: [{ type: 'volume', source: 'media', target: '/media' }] };
  const depends_on = { queue: { condition: 'service_started' } };
  const services = {
    site: { ...common, 'x-shoal': { domain: 'album.example.com', port: 80 }, depends_on, ...web },
    worker: { ...common, stop_grace_period: '40s', environment: { SIM_IGNORE_TERM: '1' }, depends_on },
    queue: { ...common, stop_grace_period: '20s' },
    ...more,
  };
  const surroundings = { imageOf: () => 'shoal/app:1', claims: new Map(), headless: new Map() };
  const exposed = { site: ['80/tcp'], worker: ['80/tcp'], cache: ['6379/tcp'] };
  const configOf = (name) => ({ ...imageConfigOf({}), ports: exposed[name] ?? [] });
  const project = { name: 'default', services, volumes: { media: { 'x-shoal': { size: '64Mi' } } } };
  const { plan } = translate(project, { ...surroundings, configOf, className: 'replicated' });
  const history = { ...historyRecordIn('default'), data: { history: JSON.stringify({ current: plan.units }) } };
  for (const object of [
    ...plan.claims,
    ...plan.units.flatMap(({ secrets, workload }) => [...secrets, workload]),
    history,
  ])
    await staged.site.api.create(object);
  const podsOf = (name) => staged.scene.pods().filter((pod) => composeServiceOf(pod) === name);
  staged.scene.until('the album', () => Object.keys(services).every((name) => podsOf(name).some(isReady)), 60_000);
  return { ...staged, podsOf, node: podsOf('site')[0].spec.nodeName };
}

test('a site and its queue keep running until their worker has finished a long job', async () => {
  const { site, seen, reboot, podsOf, node } = await stageAlbum();
  const [worker] = podsOf('worker');
  const { sleep } = site.clock;
  let jobMs = 0;
  site.clock.sleep = async (ms) => {
    await sleep(ms);
    const old = podsOf('worker').find(({ metadata }) => metadata.uid === worker.metadata.uid);
    if (old?.metadata.deletionTimestamp === undefined) return;
    jobMs += ms;
    for (const name of ['site', 'queue']) assert.ok(podsOf(name).some(takesConnections), `${name} serves`);
  };
  await reboot({ only: Number(node.at(-1)) });
  const printed = seen.printed.join('\n');
  assert.ok(jobMs >= 38_000);
  assert.match(printed, 'stop default/worker first, and wait up to 40 s for it to finish its work');
  assert.match(printed, /Evicted pod default\/worker[^]*Evicted pod default\/site[^]*Evicted pod default\/queue/);
});

test("a drain's plan names the outage if the site depends on a service that is slow to stop", async () => {
  const { site, node } = await stageAlbum({ depends_on: { worker: { condition: 'service_started' } } });
  const notes = (await drainNotes(site, { node, staying: [] })).join('\n');
  assert.match(notes, /outage of default\/queue, default\/site lasts until default\/worker has stopped.* up to 40 s/);
  assert.not.match(notes, 'stop default/worker first');
});

test("a drain's plan names the outage of plain workloads that share a claim with a slow one", async () => {
  const volumes = [{ name: 'data', persistentVolumeClaim: { claimName: 'data' } }];
  const pod = (name, terminationGracePeriodSeconds) => ({
    metadata: { namespace: 'default', name },
    spec: { containers: [], volumes, terminationGracePeriodSeconds },
  });
  const notes = await slowStopNotes({}, [pod('web', 5), pod('importer', 60)]);
  assert.is(notes.length, 1);
  assert.match(notes[0], 'outage of default/web lasts until default/importer has stopped, which may take up to 60 s');
});

test("a database that is slow to stop isn't taken for a worker, although the file names no port or dependent of it", async () => {
  const slow = { restart: 'always', stop_grace_period: '1m' };
  const cache = { ...slow, volumes: [{ type: 'volume', source: 'media', target: '/media' }] };
  const { site, podsOf } = await stageAlbum({}, { cache, store: slow });
  const runners = await jobRunnersAmong(site, ['site', 'worker', 'queue', 'cache', 'store'].flatMap(podsOf));
  assert.equal(runners.map(composeServiceOf), ['worker']);
  const notes = await drainNotes(site, { node: podsOf('cache')[0].spec.nodeName, staying: [] });
  assert.match(notes.join('\n'), /outage of .*default\/site lasts until default\/cache has stopped/);
});

test('pods with files on a node wait for it through a slow reboot, but not after the command has given up', async () => {
  const { scene, reboot, podsOf } = stage(3, 'local');
  const volumes = { folder: { hostPath: { path: '/srv/uploads' } }, scratch: { emptyDir: {} } };
  for (const [name, volume] of Object.entries(volumes)) {
    const spec = workload(3, [{ name: 'data', ...volume }]);
    spec.selector.matchLabels.app = name;
    accepted(scene.call(1, 'POST', deploymentsPath, { metadata: { name }, spec }), 201);
  }
  scene.until('all pods', () => scene.pods().filter(isReady).length === 4, 30_000);
  const homes = () => Object.keys(volumes).map((app) => podsOf(app).map(({ spec }) => spec.nodeName));
  await reboot({ only: 3, allowOutage: true, downMs: 330_000, timeoutMs: 400_000 });
  assert.equal(homes(), [['peer-3'], ['peer-3']]);
  await fails(reboot({ only: 3, allowOutage: true, downMs: 60_000 }), 'does not answer');
  scene.until('a replacement', () => podsOf('scratch').some(isReady), 30_000);
});

test('nodes that leave together ask before they stop a pod that fits only on them', async () => {
  const { scene, seen, retire, podsOf, marks } = stage(5);
  for (const name of ['peer-4', 'peer-5'])
    accepted(scene.call(1, 'PATCH', `/api/v1/nodes/${name}`, { metadata: { labels: { gpu: 'yes' } } }), 200);
  const render = deployment('render', 1);
  render.spec.template.spec.nodeSelector = { gpu: 'yes' };
  accepted(scene.call(1, 'POST', deploymentsPath, render), 201);
  scene.until('its pod', () => podsOf('render').some(isReady), 30_000);
  const home = podsOf('render')[0].spec.nodeName;
  await fails(retire([home, home === 'peer-4' ? 'peer-5' : 'peer-4']), `${home} was not removed`);
  assert.match(seen.printed.at(-1), /default\/render runs only on peer-., and it fits on no other node/);
  assert.equal([podsOf('render').some(isReady), await marks()], [true, []]);
});

test('a node is not removed if an application has gone down since the removal was planned, unless the user agrees', async () => {
  const { scene, site, dialogue, podsOf, marks } = stage(3, 'local');
  const removed = [];
  let agrees = false;
  const options = { remove: async (node) => removed.push(node), mayLeaveDown: async () => agrees };
  const node = podsOf('web')[0].spec.nodeName === 'peer-3' ? 'peer-1' : 'peer-3';
  const { steps } = await planRetirement(site, [node], options);
  const template = { spec: { nodeSelector: { room: 'none' } } };
  const strategy = { type: 'Recreate', rollingUpdate: null };
  accepted(scene.call(1, 'PATCH', `${deploymentsPath}/web`, { spec: { strategy, template } }), 200);
  scene.until('the outage', () => !podsOf('web').some(isReady), 30_000);
  await fails(runSteps(steps, dialogue), `${node} was not removed, because Deployment default/web has 0 of 1`);
  assert.equal([removed, await marks()], [[], []]);
  agrees = true;
  await runSteps(steps, dialogue);
  assert.equal(removed, [node]);
});

test("the removal plan warns if a user's kubeconfig points only to nodes that are being removed", async () => {
  const { scene, site } = stage(4);
  const addresses = (await nodesOf(site)).slice(2).map(internalAddress);
  const labels = { [personLabel]: 'ada' };
  const annotations = { [grantAddressesAnnotation]: addresses.join(',') };
  accepted(scene.call(1, 'POST', '/api/v1/namespaces', { metadata: { name: grantsNamespace } }), 201);
  const account = { metadata: { name: 'ada', labels, annotations } };
  accepted(scene.call(1, 'POST', `/api/v1/namespaces/${grantsNamespace}/serviceaccounts`, account), 201);
  async function warningsFor(...names) {
    const { steps } = await planRetirement(site, names, {});
    return steps.flatMap(({ lines }) => lines).flatMap((line) => /The kubeconfig of .*?\./.exec(line) ?? []);
  }
  assert.equal(await warningsFor('peer-4', 'peer-3'), ['The kubeconfig of ada leads only to peer-3, peer-4.']);
  assert.equal(await warningsFor('peer-2', 'peer-3'), []);
});

test('forced nodes give up only the data that the plan names, also if they hold it between them', async () => {
  const { scene, site, seen, dialogue } = stage(4);
  const holders = scene.inSync();
  const { steps } = await planRetirement(site, holders, { force: true, remove: async () => {} });
  await runSteps(steps, dialogue);
  assert.match(seen.printed[0], `give up data: The claim default/data has good copies only on peer-`);

  const late = await planRetirement(site, ['peer-2'], { force: true, remove: () => assert.unreachable('removed') });
  const spec = workload(2, [{ name: 'data', hostPath: { path: '/srv/uploads' } }]);
  spec.selector.matchLabels.app = 'late';
  accepted(scene.call(1, 'POST', deploymentsPath, { metadata: { name: 'late' }, spec }), 201);
  scene.pass(2_000);
  await fails(runSteps(late.steps, dialogue), 'more would be lost than planned: Deployment default/late');
});

test('the extra pod of an abandoned drain goes by itself', async () => {
  const { scene, site, podsOf } = stage(2, 'local');
  const until = new Date(site.clock.wallMs() + 10_000).toISOString();
  await site.api.patch(podsOf('web')[0], { metadata: { annotations: { 'shoal.dev/surge-until': until } } });
  scene.until('a second pod', () => podsOf('web').length === 2, 1_000);
  scene.until('one pod', () => podsOf('web').length === 1, 15_000);
});

test('the reboot plan warns if all replicas of a workload run on one node', async () => {
  const { scene, seen, podsOf, reboot } = stage(3, 'replicated');
  accepted(scene.call(1, 'PATCH', `${deploymentsPath}/db`, { spec: { replicas: 3 } }), 200);
  scene.until('three pods', () => podsOf('db').filter(isReady).length === 3, 30_000);
  await fails(reboot({ confirm: () => Promise.reject(new Error('declined')) }), 'declined');
  assert.equal(seen.printed.join().match(/all \d+ replicas of \S+/g), ['all 3 replicas of default/db']);
});

test('an upgrade updates the ingress once every member is to run this release', async () => {
  const { site } = stage(1, 'local');
  const { spec } = deployment('traefik', 1);
  spec.template.spec.containers[0].name = 'traefik';
  const metadata = { namespace: 'shoal-ingress', name: 'traefik', labels: { 'app.kubernetes.io/managed-by': 'shoal' } };
  await site.api.create({ apiVersion: 'v1', kind: 'Namespace', metadata: { name: metadata.namespace } });
  await site.api.create({ apiVersion: 'apps/v1', kind: 'DaemonSet', metadata, spec: { ...spec, replicas: undefined } });
  const plan = async (version) =>
    (await planUpkeep(site, { versions: new Map([['peer-1', version]]), removed: [] }, {})).flatMap(
      ({ lines }) => lines,
    );
  assert.equal(await plan('0.5.0'), []);
  assert.equal(await plan(thisRelease.version), [
    "update the ingress to this release's settings, with the image shoal/app:1",
  ]);
});

const minimumOf = (scene) =>
  scene.call(1, 'GET', '/api/v1/persistentvolumes').object.items[0].metadata.annotations['shoal.dev/min-copies'];

test('a server becomes a witness once its pods and its copy have moved, and can become a server again', async () => {
  const { scene, site, seen, dialogue, podsOf, marks } = stage(3);
  scene.world.replication.writeUntil(Infinity);
  const give = async (role, options = {}) => runSteps(await planRole(site, 'peer-2', role, options), dialogue);
  const ask = () => scene.call(1, 'POST', '/shoal/v1/role', { name: 'peer-2', role: 'witness' }).object.message;
  assert.match(ask(), 'peer-2 is cordoned, and waits for its pods');
  assert.match(ask(), 'peer-2 is cordoned, and waits for pod default/');
  await give('witness');
  scene.writes();
  assert.equal([scene.inSync(), scene.health(), scene.files()[1]], [['peer-1', 'peer-3'], 'Healthy', 0]);
  assert.equal([podsOf('db').length, seen.webGaps, await marks()], [1, 0, []]);
  assert.match(seen.printed.join('\n'), /whoever controls it[^]*one disk only[^]*Pass --lower-min-copies/);

  assert.is(minimumOf(scene), '2');
  const { problems } = await statusOf(site);
  assert.match(problems.map(({ message }) => message).join(), '`shoal role peer-2 witness --lower-min-copies`');
  await give('witness', { lowerMinCopies: true });
  assert.equal([minimumOf(scene), (await statusOf(site)).survival.verdict], ['1', 'yes']);
  await fails(planRole(site, 'peer-3', 'witness', {}), 'add a second server first');

  await give('server');
  scene.until('three copies', () => scene.inSync().length === 3 && scene.record().requiredCopies === 2, 30_000);
  assert.is(minimumOf(scene), '2');
});

test('--lower-min-copies leaves a minimum alone that the owner chose', async () => {
  const { scene, site, seen, dialogue } = stage(3, undefined, { witnessPeer: 3 });
  const volume = `/api/v1/persistentvolumes/${scene.record().metadata.name}`;
  accepted(scene.call(1, 'PATCH', volume, { metadata: { annotations: { 'shoal.dev/min-copies': '2' } } }), 200);
  await runSteps(await planRole(site, 'peer-3', 'witness', { lowerMinCopies: true }), dialogue);
  assert.equal([minimumOf(scene), seen.printed[0].includes('has a minCopies that you chose')], ['2', true]);
});

test('add --lower-min-copies also helps two servers that have no witness', async () => {
  const { scene, site, dialogue, retire } = stage(3);
  await retire(['peer-3']);
  assert.is(minimumOf(scene), '2');
  await runSteps(await planUpkeep(site, { versions: new Map(), removed: [] }, { lowerMinCopies: true }), dialogue);
  assert.is(minimumOf(scene), '1');
});

test('a minimum of three that the owner chose falls no further than the two servers need', async () => {
  const { scene, site, dialogue } = stage(3);
  const volume = `/api/v1/persistentvolumes/${scene.record().metadata.name}`;
  accepted(scene.call(1, 'PATCH', volume, { metadata: { annotations: { 'shoal.dev/min-copies': '3' } } }), 200);
  scene.until('the minimum', () => scene.record().requiredCopies === 3, 10_000);
  await runSteps(await planRole(site, 'peer-3', 'witness', { lowerMinCopies: true }), dialogue);
  assert.is(minimumOf(scene), '2');
});

test('a server does not become a witness while only one other could take its data', async () => {
  const { scene, site } = stage(3);
  const cordon = (unschedulable) => scene.call(1, 'PATCH', '/api/v1/nodes/peer-3', { spec: { unschedulable } });
  cordon(true);
  await fails(planRole(site, 'peer-2', 'witness', {}), 'peer-3 is down or cordoned');
  cordon(null);
  scene.world.crash(3);
  await insist(site, async () => ((await nodesOf(site)).every(isReady) ? 'all are ready' : null));
  await fails(planRole(site, 'peer-2', 'witness', {}), 'peer-3 is down or cordoned');
});

test('a witness is not blamed for standing by, or for a server that is down, and its removal names the price', async () => {
  const { scene, site, seen, dialogue, retire } = stage(4, undefined, { witnessPeer: 4 });
  const confirmRole = async () => runSteps(await planRole(site, 'peer-4', 'witness', {}), dialogue);
  await confirmRole();
  assert.match(seen.printed.at(-1), 'Beside 3 servers, it votes only in place of a lost one');
  await retire(['peer-3'], { lowerMinCopies: true });
  const plan = (await planRetirement(site, ['peer-4'], {})).steps.flatMap(({ lines }) => lines);
  assert.match(plan.join('\n'), /^remove the witness peer-4 permanently\nwarning: only one server then votes/);
  scene.world.crash(1);
  await insist(site, async () => ((await nodesOf(site)).every(isReady) ? 'all are ready' : null));
  await fails(confirmRole(), /peer-1 is unreachable(?!.*shoal leave peer-4)/);
});

for (const seed of [1, 2])
  test(`changes of role that are interrupted, repeated or reversed end as the last one says, with seed ${seed}`, async () => {
    const random = createRandom(seed);
    const { scene, site, dialogue, marks, request } = stage(3);
    scene.world.replication.writeUntil(Infinity);
    const give = async (through, node, role) =>
      runSteps(await planRole(through, node, role, { lowerMinCopies: true }), dialogue);
    // A killed command makes no further request, so it tidies nothing up.
    function interrupt(node, role, writes) {
      const { promise: killed, resolve: kill } = Promise.withResolvers();
      let left = writes;
      function untilKilled(call) {
        if (call.method !== 'GET') left--;
        return left >= 0 ? request(call) : new Promise(() => kill());
      }
      const api = apiOver(untilKilled);
      return Promise.race([killed, give({ ...site, api }, node, role)]);
    }
    const node = `peer-${2 + random.below(2)}`;
    for (const role of ['server', 'witness', 'server']) {
      await interrupt(node, 'witness', 2 + random.below(6));
      await give(site, node, role);
      const copies = role === 'witness' ? 2 : 3;
      const isSettled = () => scene.inSync().length === copies && scene.record().requiredCopies === copies - 1;
      scene.until(`the copies beside a ${role}`, isSettled, 30_000);
      const { members } = await statusOf(site);
      assert.equal([members.some(({ witness }) => witness), await marks()], [role === 'witness', []]);
    }
  });

test('two servers and a witness reboot without an outage, and the last server cannot leave', async () => {
  const { scene, seen, reboot, retire } = stage(3, undefined, { witnessPeer: 3 });
  await reboot();
  assert.equal([seen.rebooted.toSorted(), seen.webGaps, scene.health()], [[1, 2, 3], 0, 'Healthy']);
  await fails(retire(['peer-1', 'peer-2']), 'the last server cannot leave');
});

test("a server is not rebooted while the other's copy is out of sync, even with --allow-outage", async () => {
  const { scene, seen, reboot } = stage(3, undefined, { witnessPeer: 3 });
  scene.world.replication.writeUntil(Infinity);
  scene.strike({ kind: 'storage', peer: 1, harm: 'bad-disk', forMs: 60_000 });
  scene.until('one copy', () => scene.inSync().length === 1, 30_000);
  await fails(reboot({ only: 2, allowOutage: true }), 'only peer-2 has its latest writes');
  assert.equal(seen.rebooted, []);
});

test.run();
