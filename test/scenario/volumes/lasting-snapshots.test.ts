// Deploys a project whose replicated volume takes minutes to copy for a restore point.

import { test } from 'uvu';
import * as assert from 'uvu/assert';
import { pointLimits } from '../../../cluster/limits/restore-points.ts';
import { volumeKey } from '../../../cluster/objects/kinds/storage.ts';
import { volumeRecords } from '../../../cluster/objects/records/volumes/replicated-volume.ts';
import { allPoints, pointRecordOf } from '../../../cluster/state/backups/restore-points.ts';
import { runningBackups } from '../../../cluster/state/backups/snapshot-order.ts';
import { get, list } from '../../../cluster/state/query.ts';
import { composeFile, withShop } from '../workloads/deployed-shop.ts';

const copyMs = 150_000;

function release(tag, { size = '1Gi', options } = {}) {
  const file = composeFile({}, options);
  file.services.db.image = `shop/db:${tag}`;
  file.volumes.data['x-shoal'] = { class: 'replicated', size };
  return file;
}

function withLargeVolume(play) {
  function prepared(shop) {
    const { snapshots, state, within } = shop.cluster;
    const calls = [];
    snapshots.copyMs = () => copyMs;
    snapshots.witness = ({ call }) => {
      calls.push(call.call);
      return () => {};
    };
    const point = () => allPoints(state())[0];
    const record = () => list(state(), volumeRecords)[0];
    const reaches = async (phase) =>
      assert.ok(await within(2 * copyMs, () => point().phase === phase), point().message);
    const holder = () => shop.cluster.world.machines.find(({ name }) => name === runningBackups(state())[0].node);
    async function remount() {
      const { id } = record().attachment;
      await shop.succeeds('compose stop');
      await shop.sleep(5_000);
      await shop.succeeds('compose start');
      assert.is.not(record().attachment.id, id);
    }
    return play({ ...shop, calls, point, record, reaches, holder, remount });
  }
  return withShop(release(1), prepared, { peers: 3 });
}

test('a deployment goes on after a minute, its point outlasts a new epoch, and a data rollback waits for it', () =>
  withLargeVolume(async (shop) => {
    assert.match(await shop.succeeds('deploy', release(2)), /warning: .* still being copied after 60 s[^]*counts once/);
    await shop.remount();
    const { phase, capturedAtMs } = shop.point();
    assert.equal([phase, shop.tagsOf('db')], ['taking', '2']);
    const output = await shop.succeeds('deploy --rollback --data --yes --confirm shop');
    assert.match(output, 'Waiting until the restore point');
    assert.match(output, 'of the present data. It is copied in the background');
    assert.equal(shop.calls.slice(0, 4), ['capture', 'finish-snapshot', 'upload', 'restore']);
    assert.is(allPoints(shop.cluster.state()).at(-1).capturedAtMs, capturedAtMs);
    assert.is(shop.problem('RestorePointLost'), undefined);
  }));

const rollBack = 'deploy --rollback --data --yes --confirm shop';

test('a data rollback starts its services while the undo point is copied, and a second one undoes it', () =>
  withLargeVolume(async (shop) => {
    await shop.succeeds('deploy', release(2));
    await shop.succeeds(rollBack);
    assert.equal([shop.point().reason, shop.point().phase, shop.tagsOf('db')], ['rollback', 'taking', '1']);
    assert.is(shop.problem('VolumesSetAside'), undefined);
    await shop.succeeds(rollBack);
    assert.is(shop.tagsOf('db'), '2');
    await shop.reaches('stored');
    await shop.sleep(1_000);
    assert.not.ok(pointRecordOf(shop.cluster.state(), 'shop').kept.some(({ unsaved }) => unsaved));
  }));

test('if the undo point is lost, the replaced volume outlasts later restores until it is dismissed', () =>
  withLargeVolume(async (shop) => {
    const { snapshots, state } = shop.cluster;
    snapshots.copyMs = () => 1_000;
    await shop.succeeds('deploy', release(2));
    await shop.reaches('stored');
    const replaced = shop.volume();
    const policy = () => get(state(), volumeKey(replaced))?.spec.persistentVolumeReclaimPolicy;
    snapshots.copyMs = () => copyMs;
    await shop.succeeds(rollBack);
    losses['its peer restarts'](shop);
    await shop.reaches('failed');
    await shop.sleep(10_000);
    assert.match(shop.problem('VolumesSetAside'), `${replaced} (data)`);
    snapshots.copyMs = () => 1_000;
    for (let count = 0; count < pointLimits.keptRestoresMax; count++) {
      await shop.succeeds('restore --namespace shop --before 0s --yes');
      await shop.reaches('stored');
    }
    assert.is(policy(), 'Retain');
    assert.match(await shop.succeeds('compose dismiss'), replaced);
    await shop.sleep(2_000);
    assert.is.not(policy(), 'Retain');
    assert.is(shop.problem('VolumesSetAside'), undefined);
  }));

for (const line of [
  'reboot you@peer-1 you@peer-2 you@peer-3',
  'upgrade you@peer-1 you@peer-2 you@peer-3 --release ~/next',
  'leave NODE',
])
  test(`${line.split(' ')[0]} waits for a point that is being uploaded`, () =>
    withLargeVolume(async (shop) => {
      const { snapshots } = shop.cluster;
      snapshots.copyMs = () => 1_000;
      snapshots.callMs = ({ call }) => (call === 'upload' ? 100_000 : 300);
      await shop.succeeds('deploy', release(2));
      const output = await shop.succeeds(`${line.replace('NODE', `${shop.holder().name} --lower-min-copies`)} --yes`);
      assert.match(output, 'Waiting, because a restore point of shop is not stored yet');
      assert.is(shop.point().phase, 'stored');
    }));

const losses = {
  'its store stops': (shop) => shop.holder().engine.kill('store'),
  'its peer restarts'({ holder, cluster: { world } }) {
    const { number } = holder();
    world.crash(number);
    world.start(number);
  },
};

for (const [title, strike] of Object.entries(losses))
  test(`a point is reported as lost, and not taken again, if ${title} during the copy`, () =>
    withLargeVolume(async (shop) => {
      await shop.succeeds('deploy', release(2));
      strike(shop);
      await shop.reaches('failed');
      await shop.sleep(10_000);
      assert.equal(shop.calls, ['capture', 'finish-snapshot']);
      // The leader may notice a restart before the peer reports it.
      const cause = title === 'its peer restarts' ? /its snapshot was lost|is not ready/ : 'its snapshot was lost';
      assert.match(shop.problem('RestorePointLost'), cause);
      assert.match(await shop.fails('deploy --rollback --data --yes --confirm shop'), 'has failed or is gone');
    }));

test('a second point reads another copy, and does not hide the loss of the first', () =>
  withLargeVolume(async (shop) => {
    shop.cluster.snapshots.copyMs = () => 2 * copyMs;
    await shop.succeeds('deploy', release(2));
    const { name } = shop.point();
    const first = shop.holder();
    assert.match(await shop.succeeds('deploy', release(3)), /An earlier point is still being copied[^]*Going on/);
    losses['its peer restarts']({ ...shop, holder: () => first });
    await shop.sleep(30_000);
    assert.match(shop.problem('RestorePointLost'), name);
    assert.is(shop.point().phase, 'taking');
  }));

test('a required point is stored before the deployment begins', () =>
  withLargeVolume(async (shop) => {
    const file = release(2, { options: { restore_point: 'required' } });
    assert.match(await shop.fails('deploy --timeout 70s', file), 'nothing was changed');
    assert.equal([shop.point().phase, shop.tagsOf('db')], ['failed', '1']);
    assert.not.match(await shop.succeeds('deploy', file), 'still being');
    assert.is(shop.point().phase, 'stored');
  }));

test('a deployment that the user declines gives its point up', () =>
  withLargeVolume(async (shop) => {
    assert.match(await shop.declines('deploy', release(2)), 'nothing was changed');
    assert.equal([shop.point().phase, shop.tagsOf('db')], ['failed', '1']);
  }));

test('a deployment that grows a volume waits for the copies of its own point and of an earlier one', () =>
  withLargeVolume(async (shop) => {
    await shop.succeeds('deploy', release(2));
    const output = await shop.succeeds('deploy', release(3, { size: '2Gi' }));
    assert.match(output, /Waiting, because data can't grow[^]*Took the restore point/);
    await shop.reaches('stored');
    assert.equal(
      allPoints(shop.cluster.state()).map(({ phase }) => phase),
      ['stored', 'stored'],
    );
    assert.is(shop.record().sizeBytes, 2 ** 31);
  }));

test('a claim that is enlarged by hand grows only after the copy', () =>
  withLargeVolume(async (shop) => {
    await shop.succeeds('deploy', release(2));
    const patch = {
      method: 'PATCH',
      path: '/api/v1/namespaces/shop/persistentvolumeclaims/data',
      contentType: 'application/merge-patch+json',
      body: JSON.stringify({ spec: { resources: { requests: { storage: '2Gi' } } } }),
    };
    shop.cluster.deliver(1, patch, { answer() {}, broken: assert.unreachable });
    await shop.succeeds('compose stop');
    await shop.sleep(10_000);
    assert.equal([shop.record().attachment, shop.record().sizeBytes], [null, 2 ** 30]);
    await shop.reaches('stored');
    assert.is(shop.record().sizeBytes, 2 ** 31);
  }));

test.run();
