// Tests which of a Docker container's changes an import would leave behind.

import { pipeline } from 'node:stream/promises';
import { pack } from 'tar-stream';
import { test } from 'uvu';
import * as assert from 'uvu/assert';
import { hasOwnContents, writtenPaths } from '../../../../../runtime/admin/compose/stray-databases.ts';

test('a database file that is mounted by itself is not outside the volumes', () => {
  const diff = ['A /app', 'A /app/app.db', 'A /app/app.db3', 'C /old.sqlite', 'D /gone.db'].join('\n');
  const mounts = [{ Source: '/home/shop/app.db', Destination: '/app/app.db', RW: true }];
  assert.equal(writtenPaths(diff, mounts), ['/app', '/app/app.db3', '/old.sqlite']);
});

test("only a file with contents that the container has written is the container's own", async () => {
  const container = { Name: '/shop-web-1', Created: '2026-01-01T12:00:00.7Z' };
  function isOwn(header, contents) {
    async function docker(_args, { stdout }) {
      const archive = pack();
      archive.entry({ name: 'a.db', mtime: new Date('2026-01-01T12:00:00Z'), ...header }, contents);
      archive.finalize();
      await pipeline(archive, stdout, { end: false });
      return 0;
    }
    return hasOwnContents(docker, container, '/a.db');
  }
  assert.is(await isOwn({}, 'rows'), true);
  assert.is(await isOwn({}, Buffer.alloc(2 ** 23)), true);
  assert.is(await isOwn({ mtime: new Date('2026-01-01T11:59:59Z') }, 'rows'), false);
  assert.is(await isOwn({}, ''), false);
  assert.is(await isOwn({ type: 'directory' }), false);
  assert.is(await hasOwnContents(async () => 1, container, '/a.db-wal'), true, 'Docker could not copy it');
});

test.run();
