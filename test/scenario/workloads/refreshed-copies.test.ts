// What `shoal restore --refresh` says of the copy's sites.

import { test } from 'uvu';
import * as assert from 'uvu/assert';
import { get } from '../../../cluster/state/query.ts';
import { backUp, composeFile, restore, withShop } from './deployed-shop.ts';

const production = composeFile({});
const { volumes } = production.services.db;
const web = { image: 'shop/web:1', expose: ['80'], volumes, 'x-shoal': { domain: 'web.staging.example.com' } };
const staging = { ...production, name: 'shop-staging', services: { web } };

test("a refresh says whether the copy's site still answers", () =>
  withShop(production, async (shop) => {
    await shop.succeeds('deploy --yes --confirm shop-staging', staging);
    const annotations = { 'shoal.dev/copied-from': 'shop' };
    const namespace = get(shop.cluster.state(), 'core/namespaces//shop-staging');
    await shop.cluster.client.patch(namespace, { metadata: { annotations } });
    await shop.succeeds(backUp);
    const refresh = 'restore ~/backup --key-file ~/key --namespace shop --as shop-staging --refresh --yes';
    assert.match(await shop.succeeds(refresh), /web.staging.example.com.* answers/);
    shop.startAs('errs');
    assert.match(await shop.succeeds(refresh), /warning: .*web.staging.example.com.* 500[^]*reset it with --hook/);
  }));

test('a copy stays cut off through a start and a deployment, and the restore says how to end that', () =>
  withShop(production, async (shop) => {
    await shop.succeeds(backUp);
    assert.match(await shop.succeeds(`${restore} --as copy`), '`kubectl -n copy delete networkpolicy shoal-copy`');
    await shop.succeeds('compose -p copy start');
    await shop.succeeds('deploy -p copy --prune', { ...production, name: 'copy' });
    assert.ok(get(shop.cluster.state(), 'networking.k8s.io/networkpolicies/copy/shoal-copy'));
  }));

test.run();
