// A database outside a service's volumes stops its first deployment, and is a problem if it appears later.

import { test } from 'uvu';
import * as assert from 'uvu/assert';
import { strayDatabaseProblems } from '../../../actors/member/status/volumes/stray-database-problems.ts';
import { composeFile, withShop } from './deployed-shop.ts';

const wiki = (writes, more) =>
  composeFile({ wiki: { image: 'shop/wiki:1', expose: ['80'], environment: { SIM_WRITES: writes }, ...more } });
const problemsOf = (shop) => JSON.stringify(strayDatabaseProblems(shop.cluster.state()));
const said = /wiki keeps a database in \/app\/data\/wiki.db, .* Add `- wiki-data:\/app\/data` to its volumes/;

test('a first deployment fails at a database outside the volumes, until the file says that it is a cache', () =>
  withShop(composeFile({}), async (shop) => {
    assert.match(await shop.fails('deploy', wiki('/app/data/wiki.db')), said);
    assert.match(await shop.fails('deploy', wiki('/app/data/wiki.db')), said);
    await shop.succeeds('deploy', wiki('/app/data/wiki.db', { 'x-shoal': { scratch: ['/app/data'] } }));
    assert.not.match(problemsOf(shop), 'DatabaseOutsideVolumes');
  }));

test('a database that appears later is a problem, and goes with its container only by consent', () =>
  withShop(wiki('/tmp/wiki.db'), async (shop) => {
    await shop.succeeds('deploy', wiki('/app/data/wiki.db'));
    assert.match(problemsOf(shop), said);
    assert.match(await shop.fails('deploy', wiki('')), 'wiki would lose its database /app/data/wiki.db');
    assert.match(problemsOf(shop), said);
    await shop.succeeds('deploy --yes --confirm shop', wiki(''));
    assert.not.match(problemsOf(shop), 'DatabaseOutsideVolumes');
  }));

test('a deployment needs no consent if it keeps the container, or calls the database a cache', () =>
  withShop(wiki('/tmp/wiki.db'), async (shop) => {
    await shop.succeeds('deploy', wiki('/app/data/wiki.db'));
    await shop.succeeds('deploy', wiki('/app/data/wiki.db'));
    await shop.succeeds('deploy', wiki('/app/data/wiki.db', { 'x-shoal': { scratch: ['/app/data'] } }));
  }));

test.run();
