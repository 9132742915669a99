// Rolls back the data of a project whose local volume takes minutes to copy.

import { test } from 'uvu';
import * as assert from 'uvu/assert';
import { runningBackups } from '../../../cluster/state/backups/snapshot-order.ts';
import { repository } from '../../week/cluster.ts';
import { jobOn } from '../../week/large-data.ts';
import { composeFile, withShop } from '../workloads/deployed-shop.ts';

function release(tag) {
  const file = composeFile({});
  file.services.db.image = `shop/db:${tag}`;
  return file;
}

/** Resolves with the command's output, and the version of the database that ran when each precopy ended. */
async function rollBack(shop, flags) {
  await shop.succeeds('deploy', release(2));
  await shop.sleep(60_000);
  const { snapshots } = shop.cluster;
  const running = [];
  snapshots.callMs = ({ call }) => (call === 'precopy' ? 120_000 : 1_000);
  snapshots.witness =
    ({ call }) =>
    () => {
      if (call.call === 'precopy') running.push(shop.tagsOf('db'));
    };
  return { output: await shop.succeeds(`deploy --rollback --data --confirm shop ${flags}`), running };
}

test('the present data is copied before the services stop', () =>
  withShop(release(1), async (shop) => {
    const { output, running } = await rollBack(shop, '--yes');
    assert.equal(running, ['2']);
    assert.not.match(output, 'may stop for longer');
  }));

test('--timeout ends the wait for that copy, with a warning', () =>
  withShop(release(1), async (shop) => {
    const { output, running } = await rollBack(shop, '--yes --timeout 70s');
    assert.equal(running, ['']);
    assert.match(output, /may stop for longer.* it took more than 1m10s/);
  }));

test('`shoal restore` waits for a Job that starts while the present data is copied', () =>
  withShop(release(1), async (shop) => {
    await shop.succeeds('deploy', release(2));
    await shop.sleep(60_000);
    const { snapshots, state } = shop.cluster;
    snapshots.callMs = ({ call }) => (call === 'precopy' ? 60_000 : 1_000);
    const volume = shop.volume();
    const restoring = shop.succeeds('restore --namespace shop --before 0s --yes');
    assert.ok(await shop.cluster.within(60_000, () => runningBackups(state()).length > 0));
    await shop.cluster.client.create(jobOn('data', { seconds: 600 }));
    await shop.sleep(120_000);
    assert.equal([shop.tagsOf('job'), shop.volume()], ['600', volume]);
    shop.deletePodOf('job');
    assert.match(await restoring, 'Waiting until pod import-');
    assert.is.not(shop.volume(), volume);
  }));

test('a rollback can be undone although a backup began during that copy', () => {
  function withPhotos(tag) {
    const file = release(tag);
    file.volumes.photos = { name: 'shop_photos', 'x-shoal': { class: 'local' } };
    file.services.db.volumes.push({ type: 'volume', source: 'photos', target: '/photos', volume: {} });
    return file;
  }
  return withShop(withPhotos(1), async (shop) => {
    const { snapshots, state, client } = shop.cluster;
    snapshots.callMs = () => 300;
    await shop.succeeds('deploy', withPhotos(2));
    await shop.sleep(5_000);
    snapshots.callMs = ({ call }) => (call === 'precopy' ? 120_000 : 300);
    const rollingBack = shop.succeeds('deploy --rollback --data --yes --confirm shop');
    assert.ok(await shop.cluster.within(60_000, () => runningBackups(state()).length > 0));
    await shop.sleep(100_000);
    const backups = ['shop/data', 'shop/photos'].map((claim) => ({
      action: 'backup',
      claim,
      repository,
      pauseMsMax: 20_000,
    }));
    await client.request('POST', '/shoal/v1/volumes/tasks', { action: 'backup-group', backups });
    await shop.sleep(60_000);
    assert.is(shop.tagsOf('db'), '2');
    assert.match(await rollingBack, /Waiting until a backup[^]*Took the restore point/);
    snapshots.callMs = () => 300;
    await shop.succeeds('deploy --rollback --data --yes --confirm shop');
    assert.is(shop.tagsOf('db'), '2');
  });
});

test.run();
