// Tests which of a Docker container's changes an import would leave behind.

import { test } from 'uvu';
import * as assert from 'uvu/assert';
import { writtenPaths } from '../../../../../runtime/admin/compose/stray-databases.ts';

test('a database file that is mounted by itself is not outside the volumes', () => {
  const diff = ['A /app', 'A /app/app.db', 'A /app/app.db3', 'C /old.sqlite', 'D /gone.db'].join('\n');
  const mounts = [{ Source: '/home/shop/app.db', Destination: '/app/app.db', RW: true }];
  assert.equal(writtenPaths(diff, mounts), ['/app', '/app/app.db3', '/old.sqlite']);
});

test.run();
