// Rolls back the data of a project whose local volume takes minutes to copy.

import { test } from 'uvu';
import * as assert from 'uvu/assert';
import { composeFile, withShop } from '../workloads/deployed-shop.ts';

function release(tag) {
  const file = composeFile({});
  file.services.db.image = `shop/db:${tag}`;
  return file;
}

/** Resolves with the command's output, and the version of the database that ran when each precopy ended. */
async function rollBack(shop, flags) {
  await shop.succeeds('deploy', release(2));
  await shop.sleep(60_000);
  const { snapshots } = shop.cluster;
  const running = [];
  snapshots.callMs = ({ call }) => (call === 'precopy' ? 120_000 : 1_000);
  snapshots.witness =
    ({ call }) =>
    () => {
      if (call.call === 'precopy') running.push(shop.tagsOf('db'));
    };
  return { output: await shop.succeeds(`deploy --rollback --data ${flags}`), running };
}

test('the present data is copied before the services stop', () =>
  withShop(release(1), async (shop) => {
    const { output, running } = await rollBack(shop, '--yes');
    assert.equal(running, ['2']);
    assert.not.match(output, 'may stop for longer');
  }));

test('--timeout ends the wait for that copy, with a warning', () =>
  withShop(release(1), async (shop) => {
    const { output, running } = await rollBack(shop, '--yes --timeout 70s');
    assert.equal(running, ['']);
    assert.match(output, /may stop for longer.* it took more than 1m10s/);
  }));

test.run();
