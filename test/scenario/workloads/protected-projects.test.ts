// What a project asks for, and how its deleted volumes come back.

import { test } from 'uvu';
import * as assert from 'uvu/assert';
import { restoredClaims } from '../../../cluster/backup/restored-claims.ts';
import { get } from '../../../cluster/state/query.ts';
import { remember } from '../../../runtime/admin/deploy/live/choices.ts';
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
    assert.match(await shop.succeeds('compose down -v --confirm shop'), /`shoal compose data undelete` brings it back/);
    assert.match(await shop.succeeds('deploy'), /old data of data, deleted at .* up to 24 h more.*undelete --at /);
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
    const policyOf = (name) =>
      get(shop.cluster.state(), `core/persistentvolumes//${name}`).spec.persistentVolumeReclaimPolicy;
    assert.equal([policyOf(first), policyOf(second)], ['Delete', 'Retain']);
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

test("deleting a project's namespace frees its volumes at once", () =>
  withShop(composeFile({}), async (shop) => {
    const key = `core/persistentvolumes//${shop.volume()}`;
    await shop.cluster.client.delete(get(shop.cluster.state(), 'core/namespaces//shop'));
    assert.ok(await shop.cluster.within(120_000, () => get(shop.cluster.state(), key) === null));
  }));

test('a restored cluster has no kept volumes, because no backup has their contents', () =>
  withShop(composeFile({}), async (shop) => {
    const key = `core/persistentvolumes//${shop.volume()}`;
    await shop.succeeds('compose down -v --confirm shop');
    const sources = { contents: { repository: {}, claims: [] }, allowsEmpty: false };
    assert.equal([...restoredClaims(shop.cluster.state(), sources, assert.unreachable)], [[key, null]]);
  }));

test('the deletions that release 0.10.0 recorded still count', () =>
  withShop(composeFile({}), async (shop) => {
    const { client } = shop.cluster;
    const claim = get(shop.cluster.state(), 'core/persistentvolumeclaims/shop/data');
    await shop.succeeds('compose down --confirm shop');
    await client.patch(claim, { metadata: { annotations: { 'shoal.dev/keep-volume': 'true' } } });
    await client.delete(claim);
    await shop.sleep(5_000);
    const volume = get(shop.cluster.state(), `core/persistentvolumes//${claim.spec.volumeName}`);
    const { namespaceUid, policy, hours } = JSON.parse(volume.metadata.annotations['shoal.dev/kept']);
    const annotations = { 'shoal.dev/kept': JSON.stringify({ namespaceUid, policy, hours }) };
    await client.patch(volume, { metadata: { annotations } });
    const { apiVersion, kind, metadata, spec } = claim;
    const claims = [{ apiVersion, kind, metadata: { name: 'data', labels: metadata.labels }, spec }];
    await remember(client, 'shop', { deletions: [{ at: '1970-01-01T00:01:00Z', claims }] });
    await shop.succeeds('compose data undelete --at 1970-01-01T00:01:00Z');
    assert.is(shop.volume(), claim.spec.volumeName);
    assert.equal(get(shop.cluster.state(), 'core/persistentvolumeclaims/shop/data').metadata.labels, metadata.labels);
    await shop.succeeds('deploy');
    await shop.succeeds('compose down -v --confirm shop');
    assert.match(await shop.fails('compose data undelete --at 1970-01-01T00:01:00Z'), /--at 2026/);
  }));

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
