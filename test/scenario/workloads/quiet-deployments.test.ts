// What a deployment says only once, and what it says at once.

import { test } from 'uvu';
import * as assert from 'uvu/assert';
import { composeFile, withShop } from './deployed-shop.ts';

const web = (tag) => ({ image: `shop/web:${tag}`, expose: ['80'], 'x-shoal': { domain: 'web.example.com' } });
const site = (tag, more) => composeFile({ web: { ...web(tag), dns: ['192.0.2.1'], ...more } });
const dnsWarning = /warning: .*dns: ignored/;
const volumeLine = '/data: the volume data';

test('a deployment repeats neither a warning nor an unchanged volume, except in a dry run', () =>
  withShop(site(1), async (shop) => {
    const second = await shop.succeeds('deploy', site(2));
    assert.not.match(second, dnsWarning);
    assert.not.match(second, volumeLine);
    assert.match(second, '1 earlier warning still applies');
    const dryRun = await shop.succeeds('deploy --dry-run', site(2));
    assert.match(dryRun, dnsWarning);
    assert.match(dryRun, volumeLine);

    await shop.succeeds('deploy db', site(2));
    const labelled = site(2, { labels: { 'a label': 'true' } });
    const third = await shop.succeeds('deploy', labelled);
    assert.match(third, 'is not valid as an annotation');
    assert.not.match(third, dnsWarning);
    await shop.succeeds('deploy', site(2));
    assert.match(await shop.succeeds('deploy', labelled), 'is not valid as an annotation');

    await shop.fails('deploy', site('crashes'));
    assert.match(await shop.succeeds('deploy', site(3)), dnsWarning);
  }));

test('a first deployment on one server warns neither of its single copy nor that it has no way back', () =>
  withShop(composeFile({}), async (shop) => {
    await shop.cluster.reportPodNetworks();
    const file = { ...composeFile({}), name: 'shop-b', volumes: { data: { name: 'shop-b_data' } } };
    const said = await shop.succeeds('deploy --rollback-on-failure', file);
    assert.match(said, 'volumes.data: not replicated');
    assert.not.match(said, 'warning', said);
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
