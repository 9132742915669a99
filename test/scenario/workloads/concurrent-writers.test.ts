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
      const { seen, nodes, said } = await update(shop, version(3, { className }));
      assert.equal([seen, nodes.size], [startFirst, 1]);
      assert.not.match(said, /warning/i);
      const failed = await update(shop, version('crashes', { className }), shop.fails);
      assert.is(failed.seen.fewest, 1);
      assert.match(failed.said, 'The previous version of web keeps serving');
    }));

test('an unmarked volume, stop-first and a larger size each make the service stop first', () =>
  onThree(version(1), async (shop) => {
    const both = await update(shop, version(2, { volumes: [mount('uploads'), mount('data')] }), (_, file) =>
      shop.succeeds('deploy --yes', file),
    );
    assert.equal(both.seen, stopFirst);
    assert.match(both.said, "concurrent_writers has no effect, because it isn't set for /data");
    const accepted = (_, file) => shop.succeeds('deploy --yes', file);
    const ordered = version(3, { deploy: { update_config: { order: 'stop-first' } } });
    assert.equal((await update(shop, ordered, accepted)).seen, stopFirst);
    assert.equal((await update(shop, version(4, { size: '32Mi' }))).seen, stopFirst);
    assert.equal((await update(shop, version(5, { size: '32Mi' }))).seen, startFirst);
  }));

for (const className of ['replicated', 'local'])
  test(`without room for two pods beside a ${className} volume, the old one stops first, unless that is in vain`, () => {
    const reserving = (tag, cpus) => version(tag, { className, deploy: { resources: { reservations: { cpus } } } });
    return onThree(reserving(1, '1.2'), async (shop) => {
      assert.equal((await update(shop, reserving(2, '1.2'))).seen, stopFirst);
      const tooLarge = await update(shop, reserving(3, '2.5'), (_, file) => shop.fails('deploy --timeout 60s', file));
      assert.equal([tooLarge.seen.fewest, shop.tagsOf('web')], [1, '2']);
    });
  });

test('a quota for one pod makes the old one stop first', () =>
  withShop(version(1, { className: 'local' }), async (shop) => {
    const metadata = { name: 'one', namespace: 'shop' };
    await shop.cluster.client.create({
      apiVersion: 'v1',
      kind: 'ResourceQuota',
      metadata,
      spec: { hard: { pods: '1' } },
    });
    await shop.sleep(5_000);
    const changed = version(1, { className: 'local', environment: { MODE: 'new' } });
    assert.equal((await update(shop, changed)).seen, stopFirst);

    const larger = version(1, { className: 'local', deploy: { resources: { reservations: { cpus: '1' } } } });
    const refused = await update(shop, larger, shop.fails);
    assert.equal([refused.seen.fewest, shop.tagsOf('web')], [1, '1']);
  }));

test('a mark that is no boolean is refused', () =>
  withShop(version(1, { className: 'local' }), async (shop) => {
    const said = await shop.fails('deploy', version(2, { className: 'local', isMarked: 'yes' }));
    assert.match(said, 'concurrent_writers: expected true or false');
  }));

test.run();
