// Backs up two busy PostgreSQL databases, one on a local claim and one on a replicated claim, and restores them on
// fresh hosts with other names and addresses. No row that was committed before the backup may be missing, and
// pg_amcheck must be clean.

import { mkdtempSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { assert } from '../../../cluster/assert.ts';
import { until } from '../../e2e/cluster.ts';
import { patienceMs, shoalCommand } from '../../e2e/host-cluster.ts';
import { runTrial } from '../runner/trial.ts';
import { startDatabaseCluster } from '../volumes/database.ts';

const classes = ['local', 'replicated'];
/** A test peer's name is its last argument. */
const renaming = ['sh', '-c', 'case "$*" in *--name*) exec "$@"-new;; *) exec "$@";; esac', 'sh', ...shoalCommand];

export async function restoreDatabases(): Promise<void> {
  const dir = mkdtempSync(join(tmpdir(), 'shoal-restore-'));
  const files = { key: join(dir, 'key'), backup: join(dir, 'backup'), repository: join(dir, 'repository') };
  try {
    const old = await startDatabaseCluster();
    const committed = await runTrial({ cluster: old }, () => backUp(old, files));
    const founding = ['restore', files.backup, '--key-file', files.key];
    const restored = await startDatabaseCluster(undefined, { shoal: renaming, founding, lan: 1 });
    await runTrial({ cluster: restored }, () => check(restored, committed));
  } finally {
    rmSync(dir, { recursive: true });
  }
}

function databasesOf(cluster) {
  return Promise.all(classes.map((name) => cluster.addDatabase(name, name, '256Mi')));
}

/** Returns the rows that each database had committed before the backup began. */
async function backUp(cluster, { key, backup, repository }) {
  const shoal = (...args) => cluster.peer(1).ok([...shoalCommand, ...args, '--kubeconfig', cluster.peer(1).kubeconfig]);
  const databases = await databasesOf(cluster);
  await Promise.all(
    databases.map(({ sql }) => sql('create extension amcheck; create table rows (id int primary key, filler text)')),
  );
  const loads = databases.map(({ commitRows }) => commitRows());
  try {
    await until('some rows', () => loads.every(({ acknowledged }) => acknowledged.length >= 50), patienceMs);
    await cluster.peer(1).ok([...shoalCommand, 'backup', 'keygen', key]);
    const committed = loads.map(({ acknowledged }) => [...acknowledged]);
    console.log(await shoal('backup', backup, '--key-file', key, '--repository', repository));
    await Promise.all(loads.map(({ more }) => more(patienceMs)));
    console.log(await cluster.peer(1).ok([...shoalCommand, 'backup', 'verify', backup, '--key-file', key]));
    return committed;
  } finally {
    await Promise.all(loads.map(({ stop }) => stop()));
  }
}

async function check(cluster, committed) {
  for (const [at, { sql, client }] of (await databasesOf(cluster)).entries()) {
    const stored = new Set(
      (await until('the rows', () => sql('select id from rows'), patienceMs)).split('\n').map(Number),
    );
    assert(
      committed[at].every((id) => stored.has(id)),
      `the ${classes[at]} database has lost rows`,
    );
    await client('pg_amcheck', '--heapallindexed');
    console.log(
      `${classes[at]}: all ${committed[at].length} rows from before the backup are there, and pg_amcheck is clean`,
    );
  }
  await until(
    'healthy volumes',
    async () => (await cluster.volumes()).every(({ health }) => health === 'Healthy'),
    patienceMs,
  );
  assert(
    (await cluster.volumes()).every(({ copies }) => copies.every(({ node }) => node.endsWith('-new'))),
    'the nodes have new names',
  );
  console.log(await cluster.peer(1).ok([...shoalCommand, 'volume', '--kubeconfig', cluster.peer(1).kubeconfig]));
}
