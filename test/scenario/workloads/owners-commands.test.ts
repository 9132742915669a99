// What an owner's commands say, and how long they take, while something is down.

import { test } from 'uvu';
import * as assert from 'uvu/assert';
import { composeFile, withShop } from './deployed-shop.ts';

const shopAt = (tag, more) => composeFile({ web: { image: `shop/app:${tag}`, expose: ['80'], ...more } });

test('a failed deployment says whether the service is down', () =>
  withShop(shopAt(1), async (shop) => {
    assert.match(
      await shop.fails('deploy', shopAt('crashes')),
      /3 times\nThe previous version of web keeps serving\.\nFix/,
    );
    await shop.succeeds('deploy --rollback');
    const stopsFirst = shopAt('crashes', { deploy: { update_config: { order: 'stop-first' } } });
    assert.match(await shop.fails('deploy', stopsFirst), /3 times\nweb is down: none of its replicas is ready\.\nFix/);
  }));

test('`down -v` names the volumes of mounted folders, which it keeps', () => {
  const uploads = {
    type: 'bind',
    source: '/shop/uploads',
    target: '/uploads',
    'x-shoal': { kind: 'data', class: 'local' },
  };
  return withShop(shopAt(1, { volumes: [uploads] }), async (shop) => {
    const output = await shop.succeeds('compose down -v --confirm shop');
    assert.match(
      output,
      /volume data: deleted[^]*\nThe volume (folder-\S*uploads) stays.*`kubectl -n shop delete pvc \1`/,
    );
  });
});

test('commands move on within seconds from a member that is off', () => {
  async function play({ cluster, sleep, succeeds }) {
    cluster.cutPower('a', 600_000);
    await sleep(60_000);
    for (const line of ['compose ps', 'compose history', 'status']) {
      const startMs = cluster.loop.now();
      await succeeds(line);
      const seconds = (cluster.loop.now() - startMs) / 1000;
      assert.ok(seconds >= 3 && seconds < 10, `${line} took ${seconds} simulated seconds`);
    }
  }
  return withShop(shopAt(1), play, { peers: 3, names: ['a', 'b', 'c'] });
});

test.run();
