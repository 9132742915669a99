// Data that no backup has is a problem, and fails a backup by hand, until its owner accepts that.

import { test } from 'uvu';
import * as assert from 'uvu/assert';
import { composeFile, withShop } from './deployed-shop.ts';

const save = 'backup save ~/backup --key-file ~/key';
const verify = 'backup verify ~/backup --key-file ~/key';

test('data without a schedule is a problem until the owner accepts that', () =>
  withShop(composeFile({}), async (shop) => {
    assert.is(shop.problem('NoBackupSchedule'), undefined);
    assert.match(await shop.fails('backup schedule --none'), 'there is a backup schedule');
    await shop.succeeds('backup schedule --off');
    assert.match(shop.problem('NoBackupSchedule'), '`shoal backup schedule --none`');
    assert.not.match(shop.problem('NoBackupSchedule'), 'shop');
    await shop.succeeds('backup schedule --none');
    assert.is(shop.problem('NoBackupSchedule'), undefined);
    await shop.succeeds('backup schedule --off');
    assert.ok(shop.problem('NoBackupSchedule'));
  }));

test("a backup by hand uses the schedule's repository, and lacks the data only on request", () =>
  withShop(composeFile({}), async (shop) => {
    assert.match(await shop.succeeds(save), 'Saved claim shop/data');
    await shop.succeeds('backup schedule --off');
    assert.match(await shop.fails(save), /no backup was written.* 1 claim\..*--no-volumes/);
    assert.match(await shop.succeeds(verify), 'The repository has every snapshot');
    await shop.succeeds(`${save} --no-volumes`);
    assert.match(await shop.fails(verify), "has none of the claims' data");
    await shop.succeeds(`${verify} --no-volumes`);
  }));

test('a written folder of a node is a problem, and fails a backup by hand, until it is accepted', () =>
  withShop(composeFile({}), async (shop) => {
    const path = '/apis/apps/v1/namespaces/shop/deployments';
    const send = (method, to, object, contentType = 'application/json') =>
      new Promise((answer, broken) =>
        shop.cluster.deliver(1, { method, path: to, body: JSON.stringify(object), contentType }, { answer, broken }),
      );
    const folders = { uploads: '/srv/uploads', logs: '/var/log/web', fonts: '/srv/fonts' };
    const volumeMounts = Object.keys(folders).map((name) => ({
      name,
      mountPath: `/${name}`,
      readOnly: name === 'fonts',
    }));
    const spec = {
      containers: [{ name: 'web', image: 'shop/web:1', volumeMounts }],
      volumes: Object.entries(folders).map(([name, folder]) => ({ name, hostPath: { path: folder } })),
    };
    const labels = { app: 'web' };
    const template = { metadata: { labels }, spec };
    await send('POST', path, { metadata: { name: 'web' }, spec: { selector: { matchLabels: labels }, template } });
    assert.match(shop.problem('FolderNotBackedUp'), 'Deployment shop/web writes to /srv/uploads on its node');
    assert.match(await shop.fails(save), /Saved claim shop\/data[^]*\/srv\/uploads/);
    assert.match(await shop.succeeds(verify), /shop\/web +\/srv\/uploads/);

    const metadata = { annotations: { 'shoal.dev/backup': 'false' } };
    await send('PATCH', `${path}/web`, { metadata }, 'application/merge-patch+json');
    assert.is(shop.problem('FolderNotBackedUp'), undefined);
    await shop.succeeds(save);
  }));

test.run();
