// Who tells the kernel the address of an NFS server.

import { test } from 'uvu';
import * as assert from 'uvu/assert';
import { nfsOptions } from '../../../../runtime/storage/volumes/nfs-options.ts';

test("without mount.nfs, the options gain the server's address", async () => {
  assert.equal(await nfsOptions('127.0.0.2', ['vers=4'], false), ['vers=4', 'addr=127.0.0.2']);
  assert.equal(await nfsOptions('[::1]', [], false), ['addr=::1']);
});

test('the options stay as they are with mount.nfs, or with an address of their own', async () => {
  assert.equal(await nfsOptions('127.0.0.2', ['vers=4'], true), ['vers=4']);
  assert.equal(await nfsOptions('127.0.0.2', ['addr=127.0.0.3'], false), ['addr=127.0.0.3']);
});

test.run();
