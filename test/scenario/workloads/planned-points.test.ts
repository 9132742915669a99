// A deployment's plan promises a restore point only of the volumes that the point will have.

import { test } from 'uvu';
import * as assert from 'uvu/assert';
import { composeFile, withShop } from './deployed-shop.ts';

const share = { driver_opts: { type: 'nfs', o: 'addr=192.0.2.9', device: ':/share' } };
const web = (tag) => ({
  image: `shop/web:${tag}`,
  expose: ['80'],
  volumes: [{ type: 'volume', source: 'share', target: '/share' }],
});

test('the plan names an NFS volume as left out', () => {
  function fileOf(tag) {
    const file = composeFile({ web: web(tag) });
    return { ...file, volumes: { ...file.volumes, share } };
  }
  return withShop(fileOf(1), async (shop) => {
    const said = await shop.succeeds('deploy --dry-run', fileOf(2));
    assert.match(said, 'A restore point of data is taken first');
    assert.match(said, 'There will be no way back for the volume share: it is neither local nor replicated.');
    assert.match(await shop.succeeds('deploy', fileOf(2)), 'the restore point lacks the volume share');
  });
});

test('no point is promised or taken if it would have no volume', () => {
  const fileOf = (tag) => ({ name: 'shop', services: { web: web(tag) }, volumes: { share } });
  return withShop(fileOf(1), async (shop) => {
    const said = await shop.succeeds('deploy', fileOf(2));
    assert.not.match(said, /is taken first|Took the restore point/);
    assert.match(said, 'There will be no way back for the volume share');
  });
});

test.run();
