// What could take a site's guards away without a deployment's consent: an older command, and a restore.

import { test } from 'uvu';
import * as assert from 'uvu/assert';
import { hasPassword } from '../../../cluster/objects/network/site.ts';
import { get } from '../../../cluster/state/query.ts';
import { backUp, composeFile, restore, withShop } from './deployed-shop.ts';

const site = (guards) =>
  composeFile({ web: { image: 'shop/web:1', expose: ['80'], 'x-shoal': { domain: 'web.example.com', ...guards } } });

/** The status of an attempt to take the project's lock, by a command that sends these headers. */
function lockStatus({ cluster }, received) {
  const request = {
    method: 'PATCH',
    path: '/apis/coordination.k8s.io/v1/namespaces/shop/leases/shoal-deploy',
    query: 'fieldManager=test&force=true&dryRun=All',
    headers: { 'content-type': 'application/apply-patch+yaml' },
    received,
    body: Buffer.from(
      JSON.stringify({
        apiVersion: 'coordination.k8s.io/v1',
        kind: 'Lease',
        metadata: { name: 'shoal-deploy' },
        spec: { holderIdentity: 'deploy on ci' },
      }),
    ),
  };
  return new Promise((resolve, broken) =>
    cluster.world.request(1, request, { answer: ({ status }) => cluster.loop.after(0, () => resolve(status)), broken }),
  );
}

test("a command of 0.11.0 can't change a site with an allowlist, and a restore names it before it goes", () =>
  withShop(site({}), async (shop) => {
    await shop.cluster.reportPodNetworks();
    await shop.succeeds(backUp);
    assert.ok((await lockStatus(shop, {})) < 300);
    await shop.succeeds('deploy', site({ allow: ['192.168.1.0/24'] }));
    assert.is(await lockStatus(shop, {}), 403);
    assert.ok((await lockStatus(shop, { 'shoal-version': '0.12.0' })) < 300);

    const said = await shop.succeeds(`${restore} --confirm shop`);
    assert.match(said, /web.example.com would no longer have its allowlist[^]*This will set/);
  }));

test("a restore takes a site's password away only with --confirm, or the name typed at a terminal", () =>
  withShop(site({}), async (shop) => {
    const isGuarded = () => hasPassword(get(shop.cluster.state(), 'networking.k8s.io/ingresses/shop/web'));
    await shop.succeeds(backUp);
    await shop.succeeds('deploy', site({ password: 'ada:a-long-password' }));
    assert.match(await shop.fails(restore), /web.example.com would no longer ask for a password[^]*--confirm shop/);
    assert.match(await shop.fails(`${restore} --confirm blog`), '--confirm names blog');
    assert.ok(isGuarded());

    const questions = [];
    await shop.succeeds(restore.replace(' --yes', ''), undefined, [], (question) => {
      questions.push(question);
      return 'shop';
    });
    assert.equal([questions.length, isGuarded()], [1, false]);
  }));

test.run();
