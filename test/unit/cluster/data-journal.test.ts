// Which replicated claims go without the data journal.

import { test } from 'uvu';
import * as assert from 'uvu/assert';
import { databaseAt } from '../../../cluster/state/volumes/known-databases.ts';

const data = '/var/lib/postgresql/data';
const moved = (value) => ({ env: [{ name: 'PGDATA', value }] });

test('the official image is recognised at its data directory, under any tag and from a mirror', () => {
  for (const [fields, path] of [
    [{}, data],
    [{}, `${data}/`],
    [{ image: 'postgres' }, '/var/lib/postgresql'],
    [{ image: `docker.io/library/postgres:18-alpine@sha256:${'a'.repeat(64)}` }, '/var/lib/postgresql/18/docker'],
    [{ image: 'mirror.example.com/docker/library/postgres:17' }, data],
    [{ args: ['-c', 'max_connections=50'] }, data],
    [{ args: ['postgres', '-c', 'max_connections=50'] }, data],
    [{ command: ['/usr/local/bin/docker-entrypoint.sh'], args: ['postgres'] }, data],
    [{ command: ['postgres'] }, data],
    [moved(`${data}/pgdata`), data],
    [moved('/db'), '/db'],
  ])
    assert.is(databaseAt({ image: 'postgres:17', ...fields }, path), 'PostgreSQL', JSON.stringify([fields, path]));
});

test('other images, programs and directories are not', () => {
  for (const [fields, path] of [
    [{ image: 'shop/all-in-one:1', ...moved(data) }, data],
    [{ image: 'shop/postgres:17' }, data],
    [{ image: 'postgres-backup:17' }, data],
    [{ image: 'not an image' }, data],
    [{ args: ['pg_dump', '-f', `${data}/dump`] }, data],
    [{ command: ['sh', '-c', 'valkey-server & postgres'] }, data],
    [{}, '/backups'],
    [{}, `${data}/archive`],
    [moved('/db'), data],
    [moved('/dbase'), '/db'],
    [{ env: [{ name: 'PGDATA', valueFrom: {} }] }, data],
  ])
    assert.is(databaseAt({ image: 'postgres:17', ...fields }, path), null, JSON.stringify([fields, path]));
});

test('a server that may not sync what it writes keeps the journal', () => {
  for (const fields of [
    { args: ['-c', 'fsync=off'] },
    { args: ['postgres', '-F'] },
    { args: ['postgres', '-c', '$(OPTIONS)'] },
    { command: ['postgres', '--full-page-writes=off'] },
    { args: ['-c', 'FULL_PAGE_WRITES=0'] },
    { args: ['-c', `archive_command=cp %p ${data}/archive/%f`] },
    { args: ['-c', 'config_file=/etc/postgresql/postgresql.conf'] },
  ])
    assert.is(databaseAt({ image: 'postgres:17', ...fields }, data), null, JSON.stringify(fields));
});

test('PostgreSQL keeps the journal if a mount or a variable can give it settings', () => {
  const mounting = (mountPath) => ({ volumeMounts: [{ name: 'other', mountPath }] });
  const initdb = (source) => ({ env: [{ name: 'POSTGRES_INITDB_ARGS', ...source }] });
  const found = (fields, inherited) => databaseAt({ image: 'postgres:17', ...fields }, data, inherited);
  for (const fields of [
    mounting(`${data}/postgresql.conf`),
    mounting(`${data}/postgresql.auto.conf`),
    mounting(`${data}/conf.d`),
    mounting('/usr/share/postgresql/postgresql.conf.sample'),
    mounting('/usr/share/postgresql/17'),
    mounting('/usr/local/share/postgresql/'),
    initdb({ value: '--data-checksums --set fsync=off' }),
    initdb({ value: '-c full_page_writes=off' }),
    initdb({ value: '--set work_mem=8MB $(MORE)' }),
    initdb({ valueFrom: { secretKeyRef: { name: 'db', key: 'args' } } }),
    { env: [{ name: 'POSTGRES_INITDB_ARGS_FILE', value: '/run/secrets/args' }] },
  ])
    assert.is(found(fields), null, JSON.stringify(fields));
  const inherited = () => initdb({ value: '--set fsync=off' }).env;
  assert.is(found({}, inherited), null);
  for (const fields of [
    mounting(data),
    mounting(`${data}/pg_hba.conf`),
    mounting('/docker-entrypoint-initdb.d'),
    mounting('/usr/share/postgresql/17/tsearch_data/words.dict'),
    initdb({ value: '--data-checksums --encoding=UTF8' }),
  ])
    assert.is(found(fields), 'PostgreSQL', JSON.stringify(fields));
});

test('MariaDB is recognised only if nothing that Shoal sees can give it a binary or relay log', () => {
  const mounting = (mountPath) => ({ volumeMounts: [{ name: 'other', mountPath }] });
  const found = (fields) => databaseAt({ image: 'mariadb:11', ...fields }, '/var/lib/mysql');
  for (const fields of [
    {},
    { args: ['--transaction-isolation=READ-COMMITTED', '--character-set-server=utf8mb4'] },
    { args: ['mariadbd'], env: [{ name: 'MARIADB_ROOT_PASSWORD', value: 'secret' }] },
    mounting('/docker-entrypoint-initdb.d'),
    mounting('/etc/localtime'),
  ])
    assert.is(found(fields), 'MariaDB', JSON.stringify(fields));
  for (const fields of [
    { args: ['--log-bin=binlog'] },
    { args: ['mysqld', '--log_bin'] },
    { args: ['--defaults-extra-file=/config/server.cnf'] },
    { args: ['--skip-name-resolve', '$(OPTIONS)'] },
    { args: ['--innodb-flush-log-at-trx-commit=0'] },
    { args: ['--innodb_flush_method=nosync'] },
    { args: ['mariadb-dump'] },
    { env: [{ name: 'MARIADB_MASTER_HOST', value: 'primary' }] },
    mounting('/etc/mysql/conf.d/server.cnf'),
    mounting('/etc/mysql/'),
    mounting('/etc/my.cnf.d'),
  ])
    assert.is(found(fields), null, JSON.stringify(fields));
});

test.run();
