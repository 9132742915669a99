// What could take a site's guards away without a deployment's consent: an older command, and a restore.

import { test } from 'uvu';
import * as assert from 'uvu/assert';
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

    assert.match(await shop.succeeds(restore), /web.example.com would no longer have its allowlist[^]*This will set/);
  }));

test.run();
