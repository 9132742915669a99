// Updates of a service whose volumes allow two writers.

import { test } from 'uvu';
import * as assert from 'uvu/assert';
import { isReady } from '../../../cluster/objects/conditions.ts';
import { list } from '../../../cluster/state/query.ts';
import { composeFile, withShop } from './deployed-shop.ts';

const mount = (source) => ({ type: 'volume', source, target: `/${source}`, volume: {} });

function version(tag, { className = 'replicated', size = '16Mi', isMarked = true, ...more } = {}) {
  const file = composeFile({ web: { image: `shop/web:${tag}`, expose: ['80'], volumes: [mount('uploads')], ...more } });
  delete file.services.db;
  file.volumes.uploads = { name: 'shop_uploads', 'x-shoal': { class: className, size, concurrent_writers: isMarked } };
  return file;
}

const reserving = (tag, cpus, className = 'local') =>
  version(tag, { className, deploy: { resources: { reservations: { cpus } } } });

async function limit(shop, hard) {
  const metadata = { name: 'share', namespace: 'shop' };
  await shop.cluster.client.create({ apiVersion: 'v1', kind: 'ResourceQuota', metadata, spec: { hard } });
  await shop.sleep(5_000);
}

/** Deploys the file, and reports the most containers and the fewest ready pods that the service had meanwhile. */
async function update(shop, file, command = shop.succeeds) {
  const pods = () =>
    list(shop.cluster.state(), 'core/pods', 'shop').filter((pod) => pod.spec.containers[0].name === 'web');
  const seen = { most: 0, fewest: Infinity };
  const nodes = new Set();
  let isOver = false;
  shop.cluster.watch(100, () => {
    if (isOver) return;
    seen.most = Math.max(seen.most, shop.tagsOf('web').split(',').length);
    seen.fewest = Math.min(seen.fewest, pods().filter((pod) => isReady(pod) && !pod.metadata.deletionTimestamp).length);
    for (const { spec } of pods()) if (spec.nodeName) nodes.add(spec.nodeName);
  });
  const said = await command('deploy', file);
  isOver = true;
  return { seen, nodes, said };
}

const startFirst = { most: 2, fewest: 1 };
const stopFirst = { most: 1, fewest: 0 };
const onThree = (first, play) => withShop(first, play, { peers: 3 });

for (const className of ['replicated', 'local'])
  test(`a service on a marked ${className} volume starts first, on its node, and outlasts a bad version`, () =>
    onThree(version(1, { className, isMarked: false }), async (shop) => {
      assert.equal((await update(shop, version(2, { className, isMarked: false }))).seen, stopFirst);
      const first = await update(shop, version(3, { className }));
      assert.equal(first.seen, stopFirst, "the old pod doesn't allow two writers");
      const { seen, nodes, said } = await update(shop, version(4, { className }));
      assert.equal([seen, nodes.size], [startFirst, 1]);
      assert.not.match(said, /warning/i);
      const failed = await update(shop, version('crashes', { className }), shop.fails);
      assert.is(failed.seen.fewest, 1);
      assert.match(failed.said, 'The previous version of web keeps serving');
    }));

test('without the mark, neither start-first nor a rollback to a marked release runs two pods', () =>
  withShop(version(1, { className: 'local' }), async (shop) => {
    const deploy = { update_config: { order: 'start-first' } };
    const file = version(2, { className: 'local', isMarked: false, deploy });
    const { seen, said } = await update(shop, file);
    assert.equal(seen, stopFirst);
    assert.match(said, 'ignored: one pod at a time writes to a volume');
    assert.equal((await update(shop, file, () => shop.succeeds('deploy --rollback'))).seen, stopFirst);
    assert.is(shop.tagsOf('web'), '1');
  }));

test('without the mark, the old pod also stops first if the node has no room for both', () => {
  const deploy = { resources: { reservations: { cpus: '1.2' } } };
  const large = (tag) => version(tag, { className: 'local', isMarked: false, deploy });
  return withShop(large(1), async (shop) => assert.equal((await update(shop, large(2))).seen, stopFirst));
});

test('an unmarked volume and stop-first each make the service stop first, but a larger size does not', () =>
  onThree(version(1), async (shop) => {
    const both = await update(shop, version(2, { volumes: [mount('uploads'), mount('data')] }), (_, file) =>
      shop.succeeds('deploy --yes --confirm shop', file),
    );
    assert.equal(both.seen, stopFirst);
    assert.match(both.said, "concurrent_writers has no effect, because it isn't set for /data");
    const accepted = (_, file) => shop.succeeds('deploy --yes --confirm shop', file);
    const ordered = version(3, { deploy: { update_config: { order: 'stop-first' } } });
    assert.equal((await update(shop, ordered, accepted)).seen, stopFirst);
    assert.equal((await update(shop, version(4))).seen, stopFirst);
    assert.equal((await update(shop, version(5, { size: '32Mi' }))).seen, startFirst);
  }));

for (const className of ['replicated', 'local'])
  test(`without room for two pods beside a ${className} volume, the old one stops first, unless that is in vain`, () => {
    return onThree(reserving(1, '1.2', className), async (shop) => {
      assert.equal((await update(shop, reserving(2, '1.2', className))).seen, stopFirst);
      const tooLarge = await update(shop, reserving(3, '2.5', className), (_, file) =>
        shop.fails('deploy --timeout 60s', file),
      );
      assert.equal([tooLarge.seen.fewest, shop.tagsOf('web')], [1, '2']);
    });
  });

test('a quota for one pod makes the old one stop first', () =>
  withShop(version(1, { className: 'local' }), async (shop) => {
    await limit(shop, { pods: '1' });
    const changed = version(1, { className: 'local', environment: { MODE: 'new' } });
    assert.equal((await update(shop, changed)).seen, stopFirst);

    assert.equal((await update(shop, reserving(1, '1'))).seen, stopFirst);
    const tooLargeForTheNode = await update(shop, reserving(1, '2.5'), shop.fails);
    assert.equal([tooLargeForTheNode.seen.fewest, shop.tagsOf('web')], [1, '1']);
  }));

test('under a full quota, the old pod stops first for a new one of any size that the quota allows', () =>
  withShop(reserving(1, '0.5'), async (shop) => {
    await limit(shop, { 'requests.cpu': '700m' });
    assert.equal((await update(shop, reserving(2, '0.7'))).seen, stopFirst);
    assert.equal((await update(shop, reserving(3, '0.3'))).seen, stopFirst);
    assert.equal((await update(shop, reserving(4, '0.4'))).seen, startFirst);
    const refused = await update(shop, reserving(5, '0.8'), shop.fails);
    assert.equal([refused.seen.fewest, shop.tagsOf('web')], [1, '4']);
    assert.match(refused.said, 'exceeded quota');
  }));

test("a quota's room for the new pod is judged with the defaults of a LimitRange", () =>
  withShop(reserving(1, '0.5'), async (shop) => {
    const limits = [{ type: 'Container', defaultRequest: { cpu: '800m' } }];
    const metadata = { name: 'defaults', namespace: 'shop' };
    await shop.cluster.client.create({ apiVersion: 'v1', kind: 'LimitRange', metadata, spec: { limits } });
    await limit(shop, { 'requests.cpu': '700m' });
    const refused = await update(shop, version(2, { className: 'local' }), shop.fails);
    assert.equal([refused.seen.fewest, shop.tagsOf('web')], [1, '1']);
  }));

test('without room on the node, the old pod also stops first for one that has another volume', () =>
  withShop(reserving(1, '1.2'), async (shop) => {
    const file = reserving(2, '1.2');
    file.services.web.volumes.push(mount('previews'));
    file.volumes.previews = { ...file.volumes.uploads, name: 'shop_previews' };
    assert.equal((await update(shop, file, () => shop.succeeds('deploy --yes --confirm shop', file))).seen, stopFirst);
  }));

test('a mark that is no boolean is refused', () =>
  withShop(version(1, { className: 'local' }), async (shop) => {
    const said = await shop.fails('deploy', version(2, { className: 'local', isMarked: 'yes' }));
    assert.match(said, 'concurrent_writers: expected true or false');
  }));

test.run();
