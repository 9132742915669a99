// Which of a container's files count as a database that its owner would miss.

import { test } from 'uvu';
import * as assert from 'uvu/assert';
import { hidesPostgresVolume } from '../../../../../../cluster/objects/kinds/pod-data.ts';
import {
  strayDatabasesAmong,
  strayDatabaseText,
} from '../../../../../../cluster/objects/records/projects/stray-databases.ts';

test("a database is its file, or its server's folder", () => {
  for (const [file, database = file] of [
    ['/app/db.sqlite3'],
    ['/etc/headscale/db.sqlite'],
    ['/var/lib/grafana/grafana.db'],
    ['/home/node/.n8n/database.sqlite'],
    ['/srv/templates.db'],
    ['/srv/jupyterhub/jupyterhub.sqlite'],
    ['/root/.local/share/memos/memos.db'],
    ['/app/seeded.db-wal', '/app/seeded.db'],
    ['/var/lib/postgresql/15/main/global/pg_control', '/var/lib/postgresql/15/main/'],
    ['/var/lib/mysql/ibdata1', '/var/lib/mysql/'],
    ['/data/appendonlydir/appendonly.aof.1.incr.aof', '/data/'],
  ])
    assert.equal(strayDatabasesAmong([file], []), [database]);
});

test("caches, temporary folders, the system's files and scratch paths don't count", () => {
  const files = [
    '/tmp/a.db',
    '/var/tmp/a.db',
    '/var/cache/man/index.db',
    '/app/.mypy_cache/3.15/cache.db',
    '/app/http_cache.sqlite',
    '/app/sessions.db',
    '/app/celerybeat-schedule.db',
    '/root/.pki/nssdb/cert9.db',
    '/etc/aliases.db',
    '/etc/postfix/virtual.db',
    '/var/lib/rpm/rpmdb.sqlite',
    '/root/.rpmdb/rpmdb.sqlite',
    '/mnt/root/rpmdb.sqlite-wal',
    '/opt/signer/nss/cert9.db',
    '/opt/signer/nss/key4.db',
    '/home/app/.local/share/jupyter/nbsignatures.db',
    '/home/app/.ipython/profile_default/history.sqlite',
    '/var/www/site/.svn/wc.db',
    '/run/a.db',
    '/data/dump.rdb',
    '/app/index/a.db',
    '/app/a\n.db',
  ];
  assert.equal(strayDatabasesAmong([...files, '/app/indexes.db'], ['/app/index']), ['/app/indexes.db']);
});

test("the advice never mounts a volume over the application's code", () => {
  assert.match(strayDatabaseText('web', ['/app/data/a.db']), 'Add `- web-data:/app/data` to its volumes');
  assert.match(strayDatabaseText('db', ['/srv/pg/']), 'Add `- db-data:/srv/pg` to its volumes');
  assert.match(strayDatabaseText('web', ['/app/a.db']), 'keep the database in /data, add `- web-data:/data`');
});

test('the line for a cache silences all that was found', () => {
  const files = ['/app/a.db', '/app/a.db-wal', '/srv/b.db', '/srv/pg/global/pg_control'];
  const [, scratch] = /scratch: (\[.*\])/.exec(strayDatabaseText('web', strayDatabasesAmong(files, [])));
  assert.equal(strayDatabasesAmong(files, JSON.parse(scratch)), []);
});

test("PostgreSQL's VOLUME hides a volume above it up to version 17", () => {
  const hides = (image, mountPath, env) =>
    hidesPostgresVolume({ containers: [{ image, env, volumeMounts: [{ mountPath }] }] });
  assert.ok(hides('postgres:17-alpine', '/var/lib/postgresql/'));
  assert.not.ok(hides('postgres:18', '/var/lib/postgresql'));
  assert.not.ok(hides('postgres:17', '/var/lib/postgresql/data'));
  assert.not.ok(hides('postgres:17', '/var/lib/postgresql', [{ name: 'PGDATA', value: '/var/lib/postgresql/17' }]));
});

test.run();
