// Commands that stop a container refuse to take along a database that is outside its volumes.

import { test } from 'uvu';
import * as assert from 'uvu/assert';
import { mayRestartPods } from '../../../actors/leader/controllers/volume/replicated/observe.ts';
import { strayDatabasesOf } from '../../../cluster/objects/records/projects/stray-databases.ts';
import { get, list } from '../../../cluster/state/query.ts';
import { composeFile, withShop } from './deployed-shop.ts';

const wiki = (writes, more) =>
  composeFile({ wiki: { image: 'shop/wiki:1', expose: ['80'], environment: { SIM_WRITES: writes }, ...more } });
const holders = ({ cluster }) =>
  list(cluster.state(), 'core/pods', 'shop').filter((pod) => strayDatabasesOf(pod).length > 0);
const holderNames = (shop) => holders(shop).map(({ metadata }) => metadata.name);

/** The database appears with the second deployment, because it would fail the first. */
const withDatabase = (play, { peers = 1, ...more } = {}) =>
  withShop(
    wiki('/tmp/wiki.db', more),
    async (shop) => {
      await shop.succeeds('deploy', wiki('/app/data/wiki.db', more));
      assert.not.equal(holderNames(shop), []);
      await play(shop);
    },
    { peers },
  );

const giveUp = ({ cluster }) =>
  cluster.client.patch(
    { apiVersion: 'apps/v1', kind: 'Deployment', metadata: { namespace: 'shop', name: 'wiki' } },
    { metadata: { annotations: { 'shoal.dev/local-data': 'disposable' } } },
  );

test('compose restart, stop and down need --yes, unless they leave that service alone', () =>
  withDatabase(async (shop) => {
    const before = holderNames(shop);
    for (const command of ['restart', 'stop wiki', 'down --confirm shop'])
      assert.match(await shop.fails(`compose ${command}`), /wiki would lose its database .app.data.wiki.db[^]*--yes/);
    await shop.succeeds('compose restart db');
    assert.equal(holderNames(shop), before);
    await shop.succeeds('compose stop --yes');
    assert.is(shop.tagsOf('wiki'), '');
  }));

test('a reboot refuses even with --allow-outage, until the database is given up', () =>
  withDatabase(async (shop) => {
    const before = holderNames(shop);
    const line = 'reboot you@peer-1 --allow-outage --yes';
    assert.match(await shop.fails(line), /nothing was changed.*wiki.db.*local-data=disposable/);
    assert.equal(holderNames(shop), before);
    await giveUp(shop);
    assert.match(await shop.succeeds(line), 'peer-1 is back');
  }));

test('a node leaves only when forced, even if other replicas could serve', () =>
  withDatabase(
    async (shop) => {
      const before = holderNames(shop);
      const node = holders(shop).find(({ spec }) => spec.nodeName !== 'peer-1').spec.nodeName;
      const said = await shop.fails(`leave ${node} --move-claims --lower-min-copies --yes`);
      assert.match(said, /nothing was changed.*wiki.db.*--force/);
      assert.equal(holderNames(shop), before);
      assert.match(await shop.succeeds(`leave ${node} --force --yes`), /give up data: .*wiki.db/);
    },
    { peers: 3, deploy: { replicas: 3 } },
  ));

test("the pod isn't stopped to export or to grow its volume", () =>
  withDatabase(
    async (shop) => {
      const state = shop.cluster.state();
      assert.not.ok(mayRestartPods(state, get(state, 'core/persistentvolumeclaims/shop/data')));
      assert.match(await shop.fails('compose data export data ~/data.tar --yes'), 'wiki would lose its database');
    },
    { volumes: [{ type: 'volume', source: 'data', target: '/data', volume: {} }] },
  ));

test.run();
