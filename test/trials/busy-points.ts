// Takes snapshots of a busy PostgreSQL and a busy SQLite on local volumes, restores each, and has the database check
// it. It drives one node's volume tasks without a cluster. Needs root, restic and PostgreSQL.
//
//     npm run trial busy-points -- [POINTS [postgres|sqlite]]

import { execFile, spawn } from 'node:child_process';
import { once } from 'node:events';
import { chmodSync, globSync, mkdirSync, mkdtempSync, readFileSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { DatabaseSync } from 'node:sqlite';
import { promisify } from 'node:util';
import { assert } from '../../cluster/assert.ts';
import { volumeTaskLimits } from '../../cluster/limits/volume-tasks.ts';
import { createSession } from '../../runtime/storage/tasks/session.ts';
import { runTrial } from './runner/trial.ts';

interface Database {
  /** Starts the load, and returns the process to pause. */
  start(data: string): Promise<number>;
  /** How many transactions the running database has committed. */
  committed(data: string): Promise<number>;
  /** Checks a restored copy, and returns how many transactions it has. */
  check(data: string): Promise<number>;
}

const [points = '50', only] = process.argv.slice(2);
const dir = mkdtempSync(join(tmpdir(), 'shoal-busy-points-'));
const repository = { location: join(dir, 'repository'), password: 'throwaway', environment: {}, id: null };
const session = createSession(dir, new AbortController().signal);
const stops: (() => unknown)[] = [];
const env = { PATH: `${globSync('/usr/lib/postgresql/*/bin').at(-1)}:${process.env.PATH}`, PGHOST: dir };

async function asPostgres(text: string): Promise<string> {
  const args = ['--reuid=postgres', '--regid=postgres', '--clear-groups', 'sh', '-ec', text];
  return (await promisify(execFile)('setpriv', args, { env, cwd: dir })).stdout.trim();
}

const serve = (data: string, options: string): Promise<string> =>
  asPostgres(`pg_ctl -w -t 300 -D ${data}/db -l ${dir}/log -o "-h '' -k ${dir} ${options}" start`);
const halt = (data: string): Promise<string> => asPostgres(`pg_ctl -w -D ${data}/db -m immediate stop`);
const history = 'select count(*) from pgbench_history';

const postgres: Database = {
  async start(data) {
    await asPostgres(`initdb --data-checksums --no-sync --wal-segsize=1 ${data}/db`);
    // A small log and cache make for frequent checkpoints, renamed segments and writes to the tables' files.
    await serve(data, '-c max_wal_size=8MB -c min_wal_size=4MB -c shared_buffers=2MB');
    stops.push(() => halt(data));
    await asPostgres('pgbench -i -q');
    // It fails when the server stops.
    void asPostgres('pgbench -n -c 2 -R 100 -T 86400').catch(() => {});
    return Number.parseInt(readFileSync(join(data, 'db/postmaster.pid'), 'utf8'), 10);
  },
  committed: async () => Number(await asPostgres(`psql -Atc '${history}'`)),
  async check(data) {
    rmSync(join(data, 'db/postmaster.pid'));
    await serve(data, '-p 5433 -c fsync=off');
    try {
      await asPostgres('pg_amcheck -p 5433 --install-missing --heapallindexed postgres');
      const sums = `select sum(abalance) from pgbench_accounts union select sum(tbalance) from pgbench_tellers
        union select sum(bbalance) from pgbench_branches union select sum(delta) from pgbench_history`;
      assert(!(await asPostgres(`psql -p 5433 -Atc '${sums}'`)).includes('\n'), 'the balances disagree');
      return Number(await asPostgres(`psql -p 5433 -Atc '${history}'`));
    } finally {
      await halt(data);
    }
  },
};

/** One database stays open with a write-ahead log. The other has a rollback journal, and is opened only now and then. */
const sqliteWriter = `const { DatabaseSync } = require('node:sqlite');
const open = (name) => new DatabaseSync(name, { timeout: 60000 });
const schema = \`create table accounts (id integer primary key, balance, filler); create index by_balance on accounts (balance);
  create table history (delta); with recursive n(i) as (select 0 union all select i + 1 from n where i < 9999)
  insert into accounts select i, 0, randomblob(600) from n;\`;
const transfer = () => \`begin; insert into history values (1); update accounts set balance = balance + 1,
  filler = randomblob(600) where id = \${Math.floor(Math.random() * 10000)}; commit\`;
function briefly(sql) { const db = open('journal.db'); db.exec(sql); db.close(); }
const wal = open('wal.db');
wal.exec('pragma journal_mode = wal; pragma mmap_size = 100000000; pragma wal_autocheckpoint = 100;' + schema);
briefly(schema + transfer());
setInterval(() => { wal.exec(transfer()); if (Math.random() < 0.02) briefly(transfer()); }, 10);
console.log('ready');`;

function askBoth(data: string, sql: string): unknown[] {
  return ['wal.db', 'journal.db'].map((name) => {
    const db = new DatabaseSync(join(data, name), { timeout: 60_000 });
    const [value] = Object.values(db.prepare(sql).get() ?? {});
    db.close();
    return value;
  });
}

const sqlite: Database = {
  async start(data) {
    const writer = spawn(process.execPath, ['-e', sqliteWriter], { cwd: data });
    stops.push(() => writer.kill('SIGKILL'));
    await once(writer.stdout, 'data');
    return Number(writer.pid);
  },
  committed: async (data) =>
    askBoth(data, 'select count(*) from history')
      .map(Number)
      .reduce((a, b) => a + b),
  check(data) {
    assert(askBoth(data, 'pragma integrity_check').join() === 'ok,ok', 'the integrity check failed');
    const gaps = askBoth(data, 'select sum(balance) - (select sum(delta) from history) from accounts');
    assert(gaps.join() === '0,0', 'the balances disagree');
    return sqlite.committed(data);
  },
};

async function tryPoints(handle: string, database: Database): Promise<void> {
  const data = join(dir, 'volumes', handle);
  mkdirSync(data);
  chmodSync(data, 0o777);
  const pid = await database.start(data);
  const run = (call) => session.run({ call, pids: [[pid]] });
  const source = { kind: 'local', handle, containers: [handle], pauseMsMax: volumeTaskLimits.pauseMsDefault };
  const pauses: number[] = [];
  let transactions = 0;
  while (pauses.length < Number(points)) {
    await run({ call: 'precopy', handle });
    const committed = await database.committed(data);
    await run({ call: 'capture', repository, source });
    const { snapshot, repositoryId, pausedMs } = (await run({ call: 'upload', claim: handle })).saved;
    repository.id = repositoryId;
    await run({ call: 'restore', repository, snapshot, target: { handle: 'restored' } });
    const found = await database.check(join(dir, 'volumes/restored'));
    assert(found >= committed, `the point has ${found} of ${committed} transactions`);
    assert(found > transactions, 'the load has stopped');
    transactions = found;
    pauses.push(pausedMs);
  }
  pauses.sort((a, b) => a - b);
  const late = pauses.filter((ms) => ms > volumeTaskLimits.pauseMsDefault).length;
  console.log(
    `${handle}: ${points} points passed their checks, over ${transactions} transactions. Pauses: median ` +
      `${pauses[pauses.length >> 1]} ms, longest ${pauses.at(-1)} ms, ${late} over a point's limit.`,
  );
}

chmodSync(dir, 0o1777);
mkdirSync(join(dir, 'volumes/restored'), { recursive: true });
const trial = { afterClose: () => rmSync(dir, { recursive: true, force: true, maxRetries: 3 }) };

await runTrial(trial, async () => {
  for (const [name, database] of Object.entries({ postgres, sqlite }))
    if (name === (only ?? name)) await tryPoints(name, database).finally(() => stops.pop()?.());
});
