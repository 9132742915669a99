// Tests a project's releases and its operation: where a rollback leads and with which restore point, what each phase
// allows, and how the list and the history get along.

import { test } from 'uvu';
import * as assert from 'uvu/assert';
import { releaseLimits } from '../../../../../cluster/limits/releases.ts';
import { rollbackTargetOf, statusOf } from '../../../../../cluster/objects/records/projects/releases.ts';
import { createRandom, hashText } from '../../../../../cluster/random.ts';
import { whyNotRun } from '../../../../../runtime/admin/compose/lifecycle.ts';
import { historyOf } from '../../../../../runtime/admin/deploy/releases/history-conversion.ts';
import { checkAllowed } from '../../../../../runtime/admin/deploy/releases/operation.ts';
import { openReleases, readReleases } from '../../../../../runtime/admin/deploy/releases/release-store.ts';
import * as steps from '../../../../../runtime/admin/deploy/releases/releases.ts';
import { hashOf } from '../../../../../runtime/admin/deploy/translate/context.ts';
import { imageIn } from '../../../../../runtime/admin/deploy/translate/deployed.ts';
import {
  choosePoint,
  wayBackText,
  withUnrecordedPoint,
} from '../../../../../runtime/admin/deploy/releases/way-back.ts';

function unit(name, image, { kind = 'Deployment', network = [], padding } = {}) {
  const spec = { template: { spec: { containers: [{ name, image }] } }, padding };
  const workload = { kind, metadata: { name, namespace: 'shop' }, spec };
  return { name, workload, network, secrets: [{ data: 'password' }], after: [] };
}

const now = '2027-01-01T00:00:00.000Z';
const unitsOf = (release) => (Array.isArray(release) ? release : [unit('web', release)]);
const begin = (all, release, point, migrations = point ? ['web'] : []) =>
  steps.deploymentBegun(all, { units: unitsOf(release), migrations, point: point && { name: point }, now });
const finish = (all) => steps.operationSucceeded(all, { now });
const succeed = (...args) => finish(begin(...args));
const fail = (all, release, point, migrated) =>
  steps.operationFailed(begin(all, release, point), 'it crashed', migrated);
const rollBack = (all, target = rollbackTargetOf(all)) => steps.rollbackBegun(all, target);
const restore = (all, point) => steps.dataRollbackBegun(all, rollbackTargetOf(all), point, []);
const switchData = (all, undoPoint, isUndoable = true) =>
  steps.dataSwitched(steps.undoPointTaken(all, undoPoint), { orphans: [], resumes: [], isUndoable, now });
const targetOf = (all) => steps.releaseAt(all, rollbackTargetOf(all));
const wayBack = (all) => [imageIn(targetOf(all).units[0].workload), ...targetOf(all).points.map(({ name }) => name)];
const statuses = (all) => all.releases.map((release) => statusOf(all, release));

const first = succeed(steps.noReleases, 'v1');
const second = succeed(first, 'v2', 'of-1');

test('a list of public ports that changes nothing for a release of 0.11.0 makes no new one', () => {
  const spec = { ports: [{ port: 8000, protocol: 'TCP' }] };
  const published = (annotations) => [
    unit('web', 'v2', { network: [{ kind: 'Service', metadata: { name: 'web-published', annotations }, spec }] }),
  ];
  const old = succeed(first, published(undefined));
  assert.equal(wayBack(succeed(old, published({ 'shoal.dev/public-ports': '8000/TCP' }))), ['v1']);
  assert.equal(wayBack(succeed(old, published({ 'shoal.dev/public-ports': 'none' }))), ['v2']);
});

test('another update strategy makes no new release, so the way back stays', () => {
  const changed = unit('web', 'v2');
  changed.workload.spec.strategy = { type: 'RollingUpdate' };
  assert.is(begin(second, [changed]), second);
});

test('a rollback leads to the last release that succeeded and differs', () => {
  assert.is(targetOf(first), undefined);
  assert.equal(wayBack(second), ['v1', 'of-1']);
  assert.is(begin(second, 'v2'), second);
  assert.equal(wayBack(begin(second, 'v3')), ['v2']);
  assert.equal(wayBack(succeed(begin(second, 'v3'), 'v2')), ['v1', 'of-1'], 'after deploying the good file again');
  assert.not.match(JSON.stringify(second), 'password');
});

const beginPart = (all, units, migrations = []) => steps.partBegun(all, { units, migrations, now });
const deployPart = (all, units, migrations) => steps.partSucceeded(beginPart(all, units, migrations), units);
const settledImages = (all) => steps.settledUnits(all).map(({ workload }) => imageIn(workload));

test('a deployment of other services leaves a failed one unfinished, and joins its release', () => {
  const [db, web, newDb] = [unit('db', 'db'), unit('web', 'v1'), unit('db', 'db2')];
  const good = succeed(first, [db, web]);
  const failed = fail(good, [db, unit('web', 'v2')], 'monday');
  assert.equal(steps.leftUnfinished(failed, [db]), ['web']);
  assert.equal(steps.leftUnfinished(failed, [web]), [], 'the failed service is deployed as it was');
  assert.equal(steps.leftUnfinished(good, [db]), []);
  assert.equal(steps.leftUnfinished(failed, [newDb]), ['web']);

  const both = deployPart(failed, [newDb], ['db']);
  assert.equal(
    [both.operation.migrated, wayBack(both)],
    [
      ['web', 'db'],
      ['db', 'monday'],
    ],
  );
  assert.equal(
    both.releases.at(-1).images.map(({ image }) => image),
    ['db2', 'v2'],
  );
  assert.equal(steps.leftUnfinished(beginPart(failed, [newDb]), [web]), ['db'], 'that one has not succeeded either');
});

test('a failed deployment can be finished one service at a time', () => {
  const [api, web] = [unit('api', 'v3'), unit('web', 'v3')];
  const failed = fail(succeed(first, [unit('api', 'v1'), unit('web', 'v1')]), [unit('api', 'v2'), unit('web', 'v2')]);
  const half = deployPart(failed, [api]);
  assert.equal(steps.leftUnfinished(half, [web]), []);
  assert.equal(settledImages(half), ['v3', 'v1']);
  assert.equal(steps.leftUnfinished(beginPart(half, [unit('api', 'v4')]), [web]), ['api']);
});

test('a migration of an earlier attempt keeps the deployment unfinished, and no release that ran is rewritten', () => {
  const [db, web] = [unit('db', 'db'), unit('web', 'v1')];
  const good = succeed(first, [db, web]);
  const again = fail(fail(good, [db, unit('web', 'v2')], 'monday'), [db, web]);
  assert.equal(steps.leftUnfinished(again, [db]), ['web']);
  assert.equal(deployPart(again, [db]).releases, again.releases);

  const changed = deployPart(again, [unit('db', 'db2')]);
  assert.equal(changed.releases.slice(0, -1), again.releases);
  assert.equal(settledImages(changed), ['db2', 'v1']);
  assert.equal([steps.leftUnfinished(changed, [web]), wayBack(changed)], [[], ['db', 'monday']]);
});

test('a service that was deployed alone stays finished through a later failure, unless that changes it', () => {
  const [api, web] = [unit('api', 'v2'), unit('web', 'v3')];
  const failed = fail(succeed(first, [unit('api', 'v1'), unit('web', 'v1')]), [api, unit('web', 'v2')]);
  const half = deployPart(failed, [api]);
  assert.equal(steps.leftUnfinished(fail(half, [web, api]), [web]), []);
  assert.equal(settledImages(fail(half, [web, api])), ['v2', 'v1']);
  assert.equal(steps.leftUnfinished(fail(half, [web, unit('api', 'v3')]), [web]), ['api']);
  assert.equal(steps.leftUnfinished(begin(half, [web, api], undefined, ['api']), [web]), ['api']);
});

test('a release has only the restore point from when it was last left', () => {
  assert.equal(wayBack(succeed(second, 'v3')), ['v2']);
  assert.equal(wayBack(succeed(finish(rollBack(second)), 'v3')), ['v1']);
  assert.equal(wayBack(succeed(second, 'v2', 'of-2')), ['v2', 'of-2'], 'the same file, with a one-off to run again');
});

test('the announced point is the way back after a failure that migrated nothing', () => {
  assert.equal(wayBack(succeed(fail(second, 'v3', 'monday', []), 'v4', 'friday')), ['v2', 'friday']);
  assert.equal(wayBack(succeed(fail(second, 'v3'), 'v4', 'friday')), ['v2', 'friday']);
  assert.equal(wayBack(succeed(fail(second, 'v3', 'monday', []), 'v4')), ['v2']);
});

test('after a failure that may have migrated, the user chooses between its point and the announced one', () => {
  const all = succeed(fail(fail(second, 'v3', 'monday'), 'v4', 'tuesday'), 'v5', 'friday');
  const choose = (names, asked) => {
    const points = names.map((name) => ({ name, phase: 'stored', takenAtMs: 0 }));
    const choice = choosePoint(all, targetOf(all), { points, obstacle: null }, asked);
    return choice.name ?? choice;
  };
  assert.match(choose(['monday', 'friday']), /choose one:\n.*--point monday`\n.*--point friday`$/);
  assert.is(choose(['monday', 'friday'], 'monday'), 'monday');
  assert.is(choose(['friday']), 'friday');
  assert.match(choose(['monday']), /friday, has failed or is gone[^]*--point monday/);
  assert.match(choose(['monday', 'friday', 'of-1'], 'of-1'), 'of-1 is not the restore point');
});

test('a rollback that is interrupted or fails keeps its target and its point', () => {
  const failed = steps.operationFailed(rollBack(second), 'it crashed');
  for (const all of [rollBack(second), rollBack(rollBack(second)), failed]) assert.equal(wayBack(all), ['v1', 'of-1']);
  assert.match(wayBackText(failed, ['of-1']), '`shoal deploy --rollback --data`');
  assert.match(wayBackText(failed, []), '`shoal deploy --rollback --to 2`');
  assert.equal(statuses(failed), ['rollback failed', 'current']);
  assert.equal(statuses(finish(rollBack(failed))), ['current', 'rolled back']);
});

test('a rollback of the data can be resumed and undone, but an automatic one leads to no failed release', () => {
  for (const deploy of [succeed, fail]) {
    const switched = switchData(restore(deploy(second, 'v3', 'of-2'), 'of-2'), 'of-3');
    assert.equal([wayBack(rollBack(switched)), rollBack(switched).operation.kind], [['v2'], 'dataRollback']);
    assert.equal(wayBack(finish(switched)), ['v3', 'of-3']);
    assert.equal(wayBack(fail(switched, 'v4', 'again')), ['v2', 'again']);
  }
  const automatic = switchData(restore(fail(second, 'v3', 'of-2'), 'of-2'), 'of-3', false);
  assert.equal(wayBack(finish(automatic)), ['v1', 'of-1']);
});

test('a rollback of the data that gives up before the switch leaves the project as it was', () => {
  for (const before of [second, fail(second, 'v3', 'of-2'), steps.operationFailed(rollBack(second), '')])
    assert.equal(steps.dataRollbackCancelled(restore(before, wayBack(before)[1]), before), before);
});

test('the other of two points stays a way back until the release runs', () => {
  const switched = switchData(restore(succeed(fail(second, 'v3', 'monday'), 'v4', 'friday'), 'friday'), 'undo');
  assert.match(wayBackText(steps.operationFailed(switched, ''), ['monday', 'friday']), '--data --point monday`');
  assert.equal(steps.releaseAt(finish(switched), 2).points, []);
});

test('a newer point that the command of 0.7.0 announced but did not record is offered too', () => {
  const points = ['friday', 'of-1', 'older'].map((name, age) => ({ name, reason: 'deployment', takenAtMs: 9 - age }));
  const offered = (list) => withUnrecordedPoint(second, targetOf(second), list).points.map(({ name }) => name);
  assert.equal([offered(points), offered(points.slice(1))], [['of-1', 'friday'], ['of-1']]);
});

test('the sites that worked before a failure must work again, whichever command follows', () => {
  const failed = steps.operationFailed(steps.withWorkingHosts(begin(second, 'v3', 'of-2'), ['a.test']), '');
  for (const all of [begin(failed, 'v3'), begin(failed, 'v4'), rollBack(failed), switchData(restore(failed, 'of-2'))])
    assert.equal(all.operation.workingHosts, ['a.test']);
});

test('going back crosses the migrations that are still in the data', () => {
  const undone = finish(switchData(restore(succeed(second, 'v3', 'of-2'), 'of-2'), 'of-3'));
  const all = succeed(succeed(undone, 'v4'), 'v5', 'of-4');
  const crossed = (target) => steps.migrationsCrossed(all, target).map(({ number }) => number);
  assert.equal([crossed(1), crossed(4), crossed(5)], [[2, 5], [5], []]);
});

test('while a rollback is unfinished, no command starts the services as they are', () => {
  const refused = (all) =>
    ['deploy', 'deployPart', 'rollback', 'start', 'run', 'replaceData', 'stop', 'copy', 'remove'].filter((command) => {
      try {
        checkAllowed(all, command);
        return false;
      } catch (error) {
        assert.match(error.message, 'Finish it with `shoal deploy --rollback');
        return true;
      }
    });
  for (const all of [second, begin(second, 'v3'), fail(second, 'v3')]) assert.equal(refused(all), []);
  const restoring = restore(second, 'of-1');
  for (const all of [rollBack(second), restoring, switchData(restoring)])
    assert.equal(refused(all), ['deployPart', 'start', 'run', 'replaceData']);
  assert.equal(refused(steps.operationFailed(rollBack(second), '')), ['deployPart', 'start', 'run']);
});

test('a one-off runs again only under its own release', () => {
  const job = unit('migrate', 'v3', { kind: 'Job' });
  const units = [unit('web', 'v3'), job];
  assert.is(whyNotRun(job.workload, succeed(second, units)), undefined);
  assert.match(whyNotRun(job.workload, finish(rollBack(succeed(second, units)))), 'rolled back');
  assert.match(whyNotRun(job.workload, fail(second, units)), 'unfinished');
  assert.match(whyNotRun(job.workload, succeed(succeed(second, units), 'v4')), 'not part of the current release');
});

test('after `down -v`, starting one service forgets the images of no others', () => {
  const images = (all) => steps.deployedUnits(all).map(({ workload }) => imageIn(workload));
  const down = steps.projectRemoved(succeed(first, [unit('web', 'web@2'), unit('db', 'db@1'), unit('old', 'old@1')]));
  const deploy = (all, units, inFile) => steps.operationSucceeded(begin(all, units), { units, inFile, now });
  const partly = deploy(down, [unit('db', 'db@2')], ['web', 'db']);
  assert.equal(images(partly), ['db@2', 'web@2']);
  assert.equal(images(steps.amended(down, [unit('db', 'db@2')], now)), ['db@2', 'web@2', 'old@1'], 'for `run`');
  assert.equal(images(deploy(partly, [unit('web', 'web@3')], ['web'])), ['web@3']);
  assert.equal([targetOf(partly), partly.current], [undefined, 3]);
});

/** A cluster that has only ConfigMaps. Like a server-side apply, a write drops the keys that it doesn't name. */
function cluster() {
  const data = new Map();
  const client = {
    data,
    writesLeft: Infinity,
    get: async ({ kind, metadata }) => {
      if (kind === 'Namespace') return {};
      return data.has(metadata.name) ? { data: data.get(metadata.name) } : null;
    },
    async apply(object) {
      if (client.writesLeft-- <= 0) throw new Error('killed');
      data.set(object.metadata.name, object.data);
      return object;
    },
    save: async (all) => (await openReleases(client, 'shop', 'shop')).save(all),
    read: (namespace = 'shop') => readReleases(client, namespace),
    history: () => JSON.parse(data.get('shoal-deploy').history),
    writeAsBefore: (history) => data.set('shoal-deploy', { project: 'shop', history: JSON.stringify(history) }),
  };
  return client;
}

test('the history of 0.7.0 leads that command to the same release and point, whatever came before', async () => {
  const random = createRandom(1);
  const client = cluster();
  let all = second;
  for (let step = 0; step < 120; step++) {
    const { phase } = all.operation ?? {};
    const point = targetOf(all)?.points.at(-1)?.name;
    const moves = [
      () => begin(all, `v${random.below(4)}`, random.below(2) ? `p${step}` : undefined),
      () => rollBack(all),
    ];
    if (point !== undefined) moves.push(() => restore(all, point));
    if (phase === 'restoringData') moves.push(() => switchData(all, `u${step}`));
    if (phase === 'deploying' || phase === 'rollingBack')
      moves.push(() => steps.operationFailed(all, 'it crashed'), ...Array(3).fill(() => finish(all)));
    const next = moves[random.below(moves.length)]();
    await client.save(next);
    all = await client.read();
    assert.equal(wayBack(all), wayBack(next));

    const history = client.history();
    const units = history.isUnfinished ? history.current : history.previous;
    assert.equal(units, targetOf(all).units);
    if (history.returning?.hasSwitched) continue;
    assert.is(history.left?.hash === hashOf(units) ? history.left.point : undefined, wayBack(all).slice(1).at(-1));
  }
});

test('an interruption between the two records loses nothing, but a history that was written alone wins', async () => {
  const client = cluster();
  await client.save(second);
  const before = client.history();
  client.writesLeft = 1;
  await client.save(rollBack(second)).catch(() => undefined);
  assert.equal([client.history(), (await client.read()).operation.kind], [before, 'rollback']);

  client.writeAsBefore(before);
  assert.equal([(await client.read()).operation, wayBack(await client.read())], [undefined, ['v1', 'of-1']]);

  const left = { hash: hashOf(before.current), point: 'of-2' };
  client.writeAsBefore({ current: unitsOf('v3'), previous: before.current, left });
  const adopted = await client.read();
  assert.equal(statuses(adopted), ['replaced', 'replaced', 'current']);
  assert.equal([wayBack(adopted), adopted.releases[0].points[0].name], [['v2', 'of-2'], 'of-1']);
});

test('the stamps by which the command of 0.11.0 trusts the list match, also after an interruption', async () => {
  const client = cluster();
  const records = () => ['shoal-deploy.releases', 'shoal-deploy'].map((name) => client.data.get(name));
  await client.save(second);
  const [list, history] = records();
  const stamp = hashText(history.history).toString(16);
  assert.equal([list.stamp, history.stamp], [stamp, stamp]);
  client.writesLeft = 1;
  await client.save(rollBack(second)).catch(() => undefined);
  assert.equal([records()[0].replacedStamp, records()[1].stamp], [stamp, stamp]);
});

test('a project that has only a history rolls back to its previous deployment and restore point', async () => {
  const client = cluster();
  const previous = unitsOf('v2');
  client.writeAsBefore({ current: unitsOf('v3'), previous, left: { hash: hashOf(previous), point: 'of-2' } });
  const all = await client.read();
  assert.equal(
    [statuses(all), wayBack(all)],
    [
      ['replaced', 'current'],
      ['v2', 'of-2'],
    ],
  );
});

test('a data rollback that the command of 0.7.0 has left unfinished goes on in its direction', async () => {
  const client = cluster();
  const history = historyOf(second);
  client.writeAsBefore({ ...history, returning: { hasSwitched: false } });
  const { kind, phase, target, point } = (await client.read()).operation;
  assert.equal([kind, phase, target, point], ['dataRollback', 'restoringData', 1, 'of-1']);

  const returning = { hasSwitched: true };
  client.writeAsBefore({ current: history.previous, previous: history.current, isUnfinished: true, returning });
  const switched = await client.read();
  assert.equal([switched.operation.phase, wayBack(switched)], ['rollingBack', ['v1']]);
});

test('a damaged record of releases leaves the last two', async () => {
  for (const damage of [{ releases: '{' }, { releases: '{"releases":7}' }, { units: '{}' }, { units: 'null' }]) {
    const client = cluster();
    await client.save(succeed(second, 'v3', 'of-2'));
    Object.assign(client.data.get('shoal-deploy.releases'), damage);
    assert.equal(wayBack(await client.read()), ['v2', 'of-2']);
  }
});

test('the list is bounded in count and in bytes, and failures push out no release that worked', async () => {
  const client = cluster();
  let all = first;
  for (let count = 0; count < 30; count++) all = (count < 15 ? succeed : fail)(all, `w${count}`);
  await client.save(all);
  const kept = statuses(await client.read());
  assert.equal([kept.length, kept.indexOf('current')], [15, releaseLimits.succeededMax - 1]);

  for (let count = 0; count < 6; count++)
    all = succeed(all, [unit('web', `x${count}`, { padding: 'x'.repeat(80_000) })]);
  await client.save(all);
  assert.equal(statuses(await client.read()), ['replaced', 'replaced', 'current']);
});

test("in a restored copy, no release has the original's namespace or domains", async () => {
  const ingress = {
    kind: 'Ingress',
    metadata: { name: 'web', namespace: 'shop' },
    spec: { rules: [{ host: 'a.test' }] },
  };
  const client = cluster();
  await client.save(succeed(succeed(succeed(first, [unit('web', 'old', { network: [ingress] })]), 'v3'), 'v4'));
  for (const time of ['as restored', 'once saved']) {
    const store = await openReleases(client, 'copy', 'copy');
    assert.is(store.get().releases.length, 4);
    assert.not.match(JSON.stringify(store.get()), /"shop"|a\.test/, time);
    await store.save(store.get());
  }
});

test.run();
