// What a deployment says only once, and what it says at once.

import { test } from 'uvu';
import * as assert from 'uvu/assert';
import { composeFile, withShop } from './deployed-shop.ts';

const site = (tag, more) =>
  composeFile({ web: { image: `shop/web:${tag}`, expose: ['80'], 'x-shoal': { domain: 'web.example.com' }, ...more } });
const proxyWarning = /warning: .*X-Forwarded-For/;
const volumeLine = '/data: the volume data';

test('a deployment repeats neither a warning nor an unchanged volume, except in a dry run', () =>
  withShop(site(1), async (shop) => {
    const second = await shop.succeeds('deploy', site(2));
    assert.not.match(second, proxyWarning);
    assert.not.match(second, volumeLine);
    assert.match(second, '1 earlier warning still applies');
    const dryRun = await shop.succeeds('deploy --dry-run', site(2));
    assert.match(dryRun, proxyWarning);
    assert.match(dryRun, volumeLine);

    await shop.succeeds('deploy db', site(2));
    const labelled = site(2, { labels: { 'a label': 'true' } });
    const third = await shop.succeeds('deploy', labelled);
    assert.match(third, 'is not valid as an annotation');
    assert.not.match(third, proxyWarning);
    await shop.succeeds('deploy', site(2));
    assert.match(await shop.succeeds('deploy', labelled), 'is not valid as an annotation');

    await shop.fails('deploy', site('crashes'));
    assert.match(await shop.succeeds('deploy', site(3)), proxyWarning);
  }));

test("a service whose command isn't found fails at once, although it could be waiting for another", () =>
  withShop(composeFile({}), async (shop) => {
    const web = { image: 'shop/web:1', restart: 'always', expose: ['80'], entrypoint: ['sleep 0; exit 127'] };
    const startMs = shop.cluster.loop.now();
    const said = await shop.fails(
      'deploy',
      composeFile({ web: { ...web, environment: { SIM_PRINT: 'sh: serve: not found' } } }),
    );
    assert.match(said, /web failed: it exited with code 127, which means that a command [^]*sh: serve: not found/);
    assert.ok(shop.cluster.loop.now() - startMs < 30_000);
  }));

test.run();
