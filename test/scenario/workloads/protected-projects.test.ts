// What a project asks for, and how its deleted volumes come back.

import { test } from 'uvu';
import * as assert from 'uvu/assert';
import { restoredClaims } from '../../../cluster/backup/restored-claims.ts';
import { get } from '../../../cluster/state/query.ts';
import { backUp, composeFile, restore, withShop } from './deployed-shop.ts';

const web = (options) => ({
  image: 'shop/web:1',
  expose: ['80'],
  'x-shoal': { domain: 'web.example.com', ...options },
});
const worker = { image: 'shop/worker:1', expose: ['80'] };
const production = composeFile({ web: web({ password: 'ada:sesame' }), worker });
const preview = composeFile({ web: web({ domain: 'web.preview.example.com' }), worker });

test("dropping a project's domain, password or service needs its name", () =>
  withShop(production, async (shop) => {
    assert.match(await shop.declines('deploy', preview), /the domain web.example.com would no longer be served/);
    for (const [line, file, loss] of [
      ['deploy --yes', preview, 'the domain web.example.com would no longer be served'],
      ['deploy', composeFile({ web: web(), worker }), 'web.example.com would no longer ask for a password'],
      ['deploy --prune', composeFile({ web: production.services.web }), 'the service worker would be removed'],
      ['compose down --yes', production, 'the service db would be removed'],
    ])
      assert.match(await shop.fails(line, file), RegExp(`shop is protected, and:[^]*${loss}[^]*--confirm shop`));
    assert.match(await shop.fails('deploy --confirm staging', preview), /this is the project shop/);
    await shop.fails('deploy', preview, [], () => 'y');
    assert.match(await shop.succeeds('deploy'), /web is unchanged/);

    await shop.succeeds('deploy', preview, [], () => 'shop');
    for (const line of ['deploy --rollback', 'deploy --rollback --to 1 --yes'])
      assert.match(await shop.fails(line), /web.preview.example.com would no longer be served/);
    await shop.succeeds('deploy --rollback --confirm shop');
  }));

test('volumes that `down -v` removes from a project come back, but never over newer ones', () =>
  withShop(composeFile({}), async (shop) => {
    const first = shop.volume();
    assert.match(
      await shop.succeeds('compose down -v --confirm shop'),
      /`shoal compose data undelete` brings the data back/,
    );
    assert.match(await shop.succeeds('deploy'), /old data of data, deleted at .* until 2026-01-08T.*undelete --at /);
    const second = shop.volume();
    assert.is.not(second, first);
    const [, undelete] = /newer volumes in their place: data[^]*`shoal (.*)`\.$/.exec(
      await shop.fails('compose data undelete'),
    );
    await shop.fails('compose down -v');
    await shop.succeeds('compose down -v --confirm shop');
    assert.match(await shop.fails('compose data undelete'), /choose the deletion to undo/);
    await shop.succeeds(undelete);
    await shop.succeeds('deploy');
    assert.is(shop.volume(), first);
    assert.match(await shop.succeeds('volume'), RegExp(`DELETED CLAIM.*\nshop/data .* ${second}\n`));
  }));

test("a restore doesn't change the list of deleted volumes", () =>
  withShop(composeFile({}), async (shop) => {
    const first = shop.volume();
    await shop.succeeds(backUp);
    await shop.succeeds('compose down -v --confirm shop');
    await shop.succeeds(restore);
    const [at] = /--at [\dTZ:-]+/.exec(await shop.fails('compose data undelete'));
    assert.match(await shop.fails('compose down -v'), 'shop is protected');
    await shop.succeeds(backUp);
    await shop.succeeds('compose down -v --confirm shop');
    await shop.succeeds(`compose data undelete ${at}`);
    assert.is(shop.volume(), first);
  }));

test('a release that a restore has dropped keeps its number', () =>
  withShop(composeFile({}), async (shop) => {
    await shop.succeeds(backUp);
    await shop.succeeds('deploy', composeFile({ worker }));
    await shop.succeeds(restore);
    await shop.succeeds('deploy', composeFile({ worker: { ...worker, image: 'shop/worker:2' } }));
    const { releases } = JSON.parse(await shop.succeeds('compose history -o json'));
    assert.equal(
      releases.map(({ number }) => number),
      [3, 1],
    );
  }));

test("a project's volumes come back after its namespace has gone, but not unasked into a later one", () =>
  withShop(composeFile({}), async (shop) => {
    const first = shop.volume();
    const namespace = () => get(shop.cluster.state(), 'core/namespaces//shop');
    async function deleteNamespace() {
      await shop.cluster.client.delete(namespace());
      assert.ok(await shop.cluster.within(120_000, () => namespace() === null));
    }
    await deleteNamespace();
    assert.is(get(shop.cluster.state(), `core/persistentvolumes//${first}`), null);
    await shop.succeeds('compose data undelete');
    await shop.succeeds('deploy');
    assert.is(shop.volume(), first);
    await deleteNamespace();
    await shop.cluster.client.create({ apiVersion: 'v1', kind: 'Namespace', metadata: { name: 'shop' } });
    const [, at] = /(--at \S+) +data \(from an earlier namespace/.exec(await shop.fails('compose data undelete'));
    await shop.succeeds(`compose data undelete ${at}`);
    assert.is(shop.volume(), first);
  }));

test('the second of two undeletes at once says that nothing is left', () =>
  withShop(composeFile({}), async (shop) => {
    await shop.succeeds('compose down -v --confirm shop');
    const both = await Promise.allSettled([1, 2].map(() => shop.succeeds('compose data undelete')));
    assert.equal(both.map(({ status }) => status).sort(), ['fulfilled', 'rejected']);
    assert.match(both.find(({ reason }) => reason).reason.message, 'shop has no deleted volumes to bring back');
  }));

test('`down -v` says until when the data is kept, or before it acts that there is no room', () =>
  withShop(composeFile({}), async (shop) => {
    assert.match(await shop.fails('compose down -v'), /data would be deleted; its data is kept until 2026-01-08T/);
    const { engine } = shop.cluster.world.machine(1);
    engine.otherBytes = () => engine.diskBytes - 2 ** 30;
    await shop.sleep(35_000);
    assert.match(await shop.fails('compose down -v'), /data would be deleted; .* no room to keep it on peer-1/);
    const output = await shop.succeeds('compose down -v --confirm shop');
    assert.match(output, /Deleting the volume data: .* no room to keep it[^]*db: removed/);
    assert.not.match(output, 'undelete');
  }));

test('a volume that is kept below feature level 12 comes back, before and after the upgrade', () =>
  withShop(
    composeFile({}),
    async (shop) => {
      const first = shop.volume();
      const volume = () => get(shop.cluster.state(), `core/persistentvolumes//${first}`);
      assert.match(await shop.succeeds('compose down -v --confirm shop'), /kept until 2026-01-02T/);
      await shop.succeeds('compose data undelete');
      assert.is(volume().spec.persistentVolumeReclaimPolicy, 'Delete');
      await shop.succeeds('deploy');
      await shop.succeeds('compose down -v --confirm shop');
      assert.is(volume().spec.persistentVolumeReclaimPolicy, 'Retain');
      const sources = { contents: { repository: {}, claims: [] }, allowsEmpty: false };
      const replaced = [...restoredClaims(shop.cluster.state(), sources, assert.unreachable)];
      assert.equal(replaced, [[`core/persistentvolumes//${first}`, null]], 'no backup has its contents');
      await shop.succeeds('upgrade you@peer-1 --release ~/next --yes');
      assert.ok(await shop.cluster.within(60_000, () => volume() === null));
      await shop.succeeds('compose data undelete');
      assert.equal([shop.volume(), volume().spec.persistentVolumeReclaimPolicy], [first, 'Delete']);
    },
    { isOld: true },
  ));

test('an undelete names the volumes that the other half of an interrupted `down -v` has removed', () => {
  const file = composeFile({});
  file.services.db.volumes.push({ type: 'volume', source: 'files', target: '/files' });
  file.volumes.files = { ...file.volumes.data, name: 'shop_files' };
  return withShop(file, async (shop) => {
    await shop.killedAfter('DELETE .*/persistentvolumeclaims/data', 'compose down -v --confirm shop');
    await shop.sleep(5_000);
    await shop.succeeds('compose down -v --confirm shop');
    const [first] = /--at \S+/.exec(await shop.fails('compose data undelete'));
    const [, second] = /still deleted: files.*`shoal (.*)`/.exec(await shop.succeeds(`compose data undelete ${first}`));
    assert.match(await shop.succeeds(second), /^volume files: back\nStart/);
  });
});

test('a volume whose deletion has not finished is not called back', () =>
  withShop(composeFile({}), async (shop) => {
    const first = shop.volume();
    const path = '/api/v1/namespaces/shop/persistentvolumeclaims/data';
    const contentType = 'application/merge-patch+json';
    const holdWith = (finalizers) =>
      new Promise((answer, broken) => {
        const body = JSON.stringify({ metadata: { finalizers } });
        shop.cluster.deliver(1, { method: 'PATCH', path, contentType, body }, { answer, broken });
      });
    await holdWith(['kubernetes.io/pvc-protection', 'example.com/hold']);
    assert.match(await shop.fails('compose down -v --confirm shop'), /data is not deleted yet/);
    assert.match(await shop.fails('compose data undelete'), /data is still being deleted/);
    await holdWith([]);
    await shop.succeeds('compose data undelete');
    assert.is(shop.volume(), first);
  }));

test.run();
