// Tests when `shoal deploy` takes a restore point (a snapshot of the project's volumes), and which restore point
// `--before` may use.

import { test } from 'uvu';
import * as assert from 'uvu/assert';
import { createRandom } from '../../../../../cluster/random.ts';
import { place } from '../../../../../cluster/state/indexes.ts';
import { emptyContents } from '../../../../../cluster/state/state.ts';
import { bringsBackClaims, pointBefore } from '../../../../../runtime/admin/backup/point-choice.ts';
import {
  declaredMigrations,
  migratingServices,
  withoutOneOffs,
} from '../../../../../runtime/admin/deploy/releases/migrations.ts';
import { checkKeys } from '../../../../../runtime/admin/deploy/translate/keys.ts';
import { translate } from '../../../../../runtime/admin/deploy/translate/translate.ts';
import { parseMoment } from '../../../../../runtime/cli/backup/moment.ts';

function unit(name, { image = '1', claim, needs, hash, env } = {}) {
  const volumes = claim ? [{ persistentVolumeClaim: { claimName: claim } }] : [];
  const workload = {
    kind: hash ? 'Job' : 'Deployment',
    metadata: { name, namespace: 'shop', annotations: { 'shoal.dev/compose': JSON.stringify({ hash }) } },
    spec: { template: { spec: { containers: [{ image, ...(env && { env }) }], volumes } } },
  };
  return { name, workload, network: [], secrets: [], after: needs ? [{ name: needs }] : [] };
}

test('a deployment counts as a possible data migration if it changes the image of a service that depends on a volume, or adds or changes a one-off Job', () => {
  const file = { db: { claim: 'data' }, api: { needs: 'db' }, web: { needs: 'api' }, docs: {}, setup: { hash: 'a' } };
  const deployed = Object.entries(file).map(([name, settings]) => unit(name, settings));
  const migrates = (name, change, live = deployed) =>
    migratingServices(
      [unit(name, { ...file[name], ...change })],
      deployed,
      live.map(({ workload }) => workload),
    ).length > 0;
  const those = (change, live) => Object.keys(file).filter((name) => migrates(name, change, live));
  assert.equal(those({}), []);
  assert.equal(those({}, []), [], 'after down');
  assert.equal(those({ image: '2' }), ['db', 'api', 'web', 'setup']);
  assert.not.ok(migrates('db', { env: [{ name: 'A' }] }));
  assert.ok(migrates('seed', { hash: 'a' }));
  assert.ok(migrates('setup', { hash: 'b' }, [unit('setup', { hash: 'b' })]), 'again after a rollback');
});

test('without depends_on, a service may migrate if a setting has a service with a volume as its host, but not in a history', () => {
  const deployed = [unit('db', { claim: 'data' }), unit('cache'), unit('web')];
  const planned = (value) => [unit('web', { image: '2', env: [{ name: 'A', value }] })];
  const migrates = (value) => migratingServices(planned(value), deployed, []).length > 0;
  const urls = ['postgres://a:b@db/shop', 'jdbc:mysql://db:3306/a', 'a:b@tcp(db:3306)/a', 'host=db user=a'];
  for (const value of ['db', 'DB:5432', 'db.shop.svc', 'Server=db;Port=1', 'wait-for db:5432', ...urls]) {
    assert.ok(migrates(value), value);
    assert.equal(declaredMigrations(planned(value), deployed), []);
  }
  for (const value of ['', 'redis://cache/db', '/var/db', 'db.example.com', 'db.other', 'mydb', 'the db is down'])
    assert.not.ok(migrates(value), value);
});

test("a service may migrate a database that its compose file's variables name by an alias", () => {
  const surroundings = { claims: new Map(), headless: new Map(), directory: '/shop', read: () => [] };
  const db = { container_name: 'shop_pg', volumes: [{ type: 'volume', source: 'data', target: '/data' }] };
  const services = { db, web: { environment: { DATABASE_URL: 'postgres://shop_pg/shop' } }, docs: {} };
  const project = { name: 'shop', services, volumes: { data: {} } };
  const unitsAt = (tag) =>
    translate(project, { ...surroundings, imageOf: (name) => (name === 'db' ? 'db:1' : `app:${tag}`) }).plan.units;
  assert.equal(migratingServices(unitsAt(2), unitsAt(1), []), ['web']);
});

test("a rollback skips one-off services, and their dependents wait for the one-offs' dependencies instead", () => {
  const oneOffs = [unit('migrate', { hash: 'a', needs: 'db' }), unit('seed', { hash: 'b', needs: 'migrate' })];
  const units = withoutOneOffs([unit('db'), ...oneOffs, unit('web', { needs: 'seed' })]);
  assert.equal(
    units.map(({ name }) => name),
    ['db', 'web'],
  );
  assert.ok(units[1].after.some(({ name }) => name === 'db'));
});

test('--before picks the newest stored restore point before the given time, unless a backup is newer', () => {
  const points = [
    [40, 'stored'],
    [30, 'uploading'],
    [20, 'stored'],
  ].map(([capturedAtMs, phase]) => ({ capturedAtMs, phase }));
  const chosen = (beforeMs, backupMs) =>
    pointBefore(points, beforeMs, { backup: { createdAt: new Date(backupMs) } })?.capturedAtMs;
  assert.equal([chosen(40, 10), chosen(39, 10), chosen(39, 25), chosen(19, 10)], [40, 20, undefined, undefined]);
});

test('--before accepts a duration, or a time with a time zone', () => {
  const random = createRandom(1);
  for (let round = 0; round < 200; round++) {
    const ms = (20_000_000 + random.below(20_000_000)) * 60_000;
    const time = new Date(ms).toISOString();
    assert.is(parseMoment(`${time.slice(0, 19)}Z`, 0), ms);
    assert.is(parseMoment(` ${time.slice(0, 16).replace('T', ' ')}+01:00`, 0), ms - 3_600_000);
    assert.is(parseMoment(`${round}h`, ms), ms - round * 3_600_000);
    assert.throws(() => parseMoment(time.slice(0, random.below(time.length)), ms), /Expected a duration/);
  }
  for (const text of ['2027-02-30T10:00Z', '-1h', '99999999999d'])
    assert.throws(() => parseMoment(text, 1e12), /Expected/);
});

test("a compose file's top-level x-shoal accepts only restore_point and data_rollback", () => {
  const refused = [];
  for (const value of [
    { restore_point: 'required' },
    { restore_point: true },
    { restore_point: 'optional', data_rollback: 'automatic' },
    { data_rollback: true },
    { domain: 'a.test' },
  ])
    checkKeys({ 'x-shoal': value }, { refuse: (key) => refused.push(key) });
  assert.equal(refused, ['x-shoal.restore_point', 'x-shoal.data_rollback', 'x-shoal']);
});

test("a restore by time takes the backup's objects only to bring back a deleted claim", () => {
  const state = emptyContents('10.96.0.0/16');
  const claim = { kind: 'PersistentVolumeClaim', metadata: { namespace: 'shop', name: 'data', uid: 'u' }, spec: {} };
  place(state, 'core/persistentvolumeclaims/shop/data', claim);
  const opened = { backup: { state }, contents: { repositoryId: 'f00' } };
  const point = { claims: ['data', 'newer'], repositoryId: 'f00' };
  assert.ok(bringsBackClaims(opened, 'shop', point, ['newer']));
  assert.not.ok(bringsBackClaims(opened, 'shop', point, ['data']));
  assert.not.ok(bringsBackClaims(opened, 'shop', { ...point, repositoryId: 'other' }, []));
});

test.run();
