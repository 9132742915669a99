// Deployments and data rollbacks in a cluster without a backup repository, whose restore points stay on the nodes.

import { test } from 'uvu';
import * as assert from 'uvu/assert';
import { pointLimits } from '../../../cluster/limits/restore-points.ts';
import { pointCopyChange } from '../../../actors/leader/controllers/volume/deleted/point-copies.ts';
import { deletedVolumes } from '../../../cluster/objects/records/volumes/deleted-volume.ts';
import { pointSummaries } from '../../../cluster/state/backups/restore-points.ts';
import { runningBackups } from '../../../cluster/state/backups/snapshot-order.ts';
import { list } from '../../../cluster/state/query.ts';
import { injectNow } from '../../../sim/world/injection/inject.ts';
import { composeFile, withShop } from '../workloads/deployed-shop.ts';

const rollBack = 'deploy --rollback --data --yes --confirm shop';

function release(tag, className = 'local', options = undefined) {
  const file = composeFile({}, options);
  file.services.db.image = `shop/db:${tag}`;
  file.volumes.data['x-shoal'] = { class: className };
  return file;
}

function withoutRepository(first, play, peers = 1) {
  async function prepared(shop) {
    const { state, world, snapshots } = shop.cluster;
    await shop.succeeds('backup schedule --off');
    const points = () => pointSummaries(state(), 'shop');
    const copies = () => list(state(), deletedVolumes).filter(({ point }) => point !== undefined);
    const files = () =>
      world.machines.flatMap(({ storage }) => [...storage.files.keys()].filter((path) => /point-[^/]+$/.test(path)));
    const reaches = async (what) => assert.ok(await shop.cluster.within(60_000, what), String(what));
    /** Runs `act` when a call of that kind begins. */
    function atCall(kind, act) {
      snapshots.witness = (work) => {
        if (work.call.call === kind) act(work);
        return () => {};
      };
    }
    return play({ ...shop, points, copies, files, reaches, atCall });
  }
  return withShop(first, prepared, { peers });
}

test("a local volume's newest point stays on its node, and a rollback of the data can be undone", () =>
  withoutRepository(release(1), async (shop) => {
    const { storage } = shop.cluster.world.machines[0];
    const write = (rows) => shop.cluster.snapshots.writeLocal(storage, shop.volume(), rows);
    const read = () => JSON.parse(storage.files.get(`/volumes/${shop.volume()}/blocks`));
    await shop.succeeds('deploy', release(2));
    write([7, 8]);
    await shop.succeeds('deploy', release(3));
    write([7, 8, 9]);
    await shop.reaches(() => shop.files().length === 1 && shop.copies().length === 1);
    assert.equal([shop.points().length, shop.copies()[0].point.isHeld], [1, false]);
    assert.match(await shop.succeeds('backup list --namespace shop'), /stored on \S+/);

    await shop.succeeds(rollBack);
    assert.equal([shop.tagsOf('db'), read()], ['2', [7, 8]]);
    await shop.succeeds(rollBack);
    assert.equal([shop.tagsOf('db'), read()], ['3', [7, 8, 9]]);

    shop.cluster.deliver(1, { method: 'DELETE', path: '/api/v1/namespaces/shop' }, { answer() {}, broken() {} });
    await shop.reaches(() => shop.files().length + shop.copies().length === 0);
  }));

test("a replicated volume's point is restored on the node that has it, also if that is not the pod's", () =>
  withoutRepository(
    release(1, 'replicated'),
    async (shop) => {
      await shop.succeeds('deploy', release(2, 'replicated'));
      const { copy } = shop.points()[0].parts[0].snapshot;
      const restores = [];
      shop.atCall('restore', ({ node, call }) => restores.push([node, call.repository, shop.copies()[0].point.isHeld]));
      await shop.succeeds(rollBack);
      assert.equal([shop.tagsOf('db'), restores], ['1', [[copy.node, null, true]]]);
    },
    3,
  ));

test('a point is held while its deployment runs, and the one from before a failed deployment outlasts the next', () =>
  withoutRepository(release(1), async (shop) => {
    await shop.killedOnSaying('Took the restore point', 'deploy', release('crashes'));
    await shop.sleep(60_000);
    const [copy] = shop.copies();
    const laterMs = Date.parse(copy.at) + 2 * pointLimits.abandonedLockMs;
    assert.ok(copy.point.isHeld);
    assert.not.ok(pointCopyChange(shop.cluster.state(), copy, laterMs).point.isHeld);

    await shop.fails('deploy', release('crashes'));
    const [{ name: beforeFailure }] = shop.points();
    await shop.fails('deploy', release('crashes-soon'));
    await shop.reaches(() => shop.files().length === 2 && shop.copies().every(({ point }) => !point.isHeld));
    await shop.succeeds(`${rollBack} --point ${beforeFailure}`);
  }));

test('a point whose copy is gone is not restored', () =>
  withoutRepository(release(1), async (shop) => {
    await shop.succeeds('deploy', release(2));
    await shop.sleep(5_000);
    const { files } = shop.cluster.world.machines[0].storage;
    for (const path of files.keys()) if (path.startsWith('/volumes/point-')) files.delete(path);
    const volume = shop.volume();
    assert.match(await shop.fails(rollBack), "the restore point's copy of data is no longer on node");
    assert.equal([shop.volume(), shop.tagsOf('db'), shop.points()], [volume, '2', []]);
  }));

test('a deployment that gets no point stops, unless the flag or the file lets it go on', () =>
  withoutRepository(release(1), async (shop) => {
    const { callMs } = shop.cluster.snapshots;
    shop.cluster.snapshots.callMs = (call) => (call.call === 'capture' ? 3_600_000 : callMs(call));
    const refusal = await shop.fails('deploy --yes --timeout 90s', release(2));
    assert.match(refusal, /nothing was changed, because no restore point was taken.*--no-restore-point.*optional/);
    assert.is(shop.tagsOf('db'), '1');
    await shop.succeeds('deploy --no-restore-point', release(2));
    const output = await shop.succeeds('deploy --timeout 90s', release(3, 'local', { restore_point: 'optional' }));
    assert.match(output, 'the data has no way back');
    await shop.succeeds('deploy --rollback');
    assert.equal([shop.tagsOf('db'), shop.files()], ['2', []]);
  }));

test('a point pauses nothing if the schedule allows no pause', () =>
  withoutRepository(release(1), async (shop) => {
    const destination = { key: 'a2V5', repository: null, directory: '/backups' };
    await shop.cluster.client.request('PATCH', '/shoal/v1/backup/schedule', { destination, pauseMsMax: 0 });
    assert.match(await shop.fails('deploy', release(2)), /nothing was changed.*--max-pause is 0s.*--no-restore-point/);
    assert.equal([shop.tagsOf('db'), shop.points()], ['1', []]);
  }));

test("pruning a deleted claim erases its copy in a point, and not its successor's", () =>
  withoutRepository(release(1), async (shop) => {
    async function deleteWithPoint(tag) {
      const volume = shop.volume();
      await shop.succeeds('deploy', release(tag));
      await shop.succeeds('compose down -v --confirm shop');
      return volume;
    }
    const first = await deleteWithPoint(2);
    await shop.succeeds('deploy');
    const second = await deleteWithPoint(3);
    await shop.succeeds(`volume prune ${first} --yes`);
    await shop.sleep(5_000);
    assert.is(shop.files().length, 1);
    assert.match(await shop.succeeds(`volume prune ${second} --yes`), /restore point \S+ has a copy, and goes too/);
    await shop.reaches(() => shop.files().length + shop.points().length === 0);
  }));

test('a point goes to another copy if its node restarts before the snapshot', () =>
  withoutRepository(
    release(1, 'replicated'),
    async (shop) => {
      const { world, state } = shop.cluster;
      const nodes = [];
      shop.atCall('capture', ({ node }) => {
        if (nodes.push(node) > 1) return;
        const { number } = world.machines.find(({ name }) => name === runningBackups(state())[0].node);
        const crash = () =>
          injectNow(world, { kind: 'crash', peers: [number], atMs: world.heap.nowMs(), forMs: 3_000 });
        world.heap.at(world.heap.nowMs() + 1, crash);
      });
      await shop.succeeds('deploy', release(2, 'replicated'));
      assert.is.not(shop.points()[0].parts[0].snapshot.copy.node, nodes[0]);
    },
    3,
  ));

test.run();
