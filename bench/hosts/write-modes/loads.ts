// `loads.ts FOLDER COUNTERS` does everyday work in that folder, and prints as JSON what each kind cost: its time until
// all of it is on disk, and the flushes in the disk's `stat` file COUNTERS.

import { execFileSync } from 'node:child_process';
import { fdatasyncSync, openSync, readFileSync, writeFileSync, writeSync } from 'node:fs';
import { DatabaseSync } from 'node:sqlite';

const [folder = '', counters = ''] = process.argv.slice(2);
const rowCount = 16_000;
const flushCount = (): number => Number(readFileSync(counters, 'utf8').trim().split(/ +/)[15]);
const syncAll = (): unknown => execFileSync('sync', ['--file-system', folder]);
const times = (count: number, step: (at: number) => unknown) => (): void => {
  for (let at = 0; at < count; at += 1) step(at);
};
/** The stride is a prime, so no row or page comes twice. */
const scattered = (at: number, count: number): number => (at * 7_919) % count;

function database(path: string, settings: string, rows: number): DatabaseSync {
  const db = new DatabaseSync(path);
  db.exec(`create table t (id integer primary key, body);
    with recursive n(i) as (select 0 union all select i + 1 from n where i < ${rows}) insert into t select i, zeroblob(900) from n;
    ${settings}`);
  return db;
}

function filledFile(path: string, mebibytes: number): number {
  writeFileSync(path, Buffer.alloc(mebibytes * 2 ** 20, 1));
  return openSync(path, 'r+');
}

function commits(path: string, settings: string): () => void {
  const db = database(path, settings, 1);
  return times(20, () => db.exec('insert into t (body) values (1)'));
}

/** Each prepares its file, and returns the work. */
const loads: Readonly<Record<string, (path: string) => () => unknown>> = {
  '20 commits of SQLite': (path) => commits(path, ''),
  'The same in WAL mode': (path) => commits(path, 'pragma journal_mode=wal; pragma synchronous=full'),
  "20 synced overwrites, as in PostgreSQL's log"(path) {
    const file = filledFile(path, 1);
    return times(20, (at) => {
      writeSync(file, Buffer.alloc(8_192, 2), 0, 8_192, at * 8_192);
      fdatasyncSync(file);
    });
  },
  'A transaction that changes 300 scattered rows'(path) {
    const db = database(path, '', rowCount);
    const ids = Array.from({ length: 300 }, (_, at) => scattered(at, rowCount));
    return () => db.exec(`update t set body = randomblob(900) where id in (${ids.join()})`);
  },
  '1,000 updates in WAL mode, at synchronous=normal'(path) {
    const db = database(path, 'pragma journal_mode=wal; pragma synchronous=normal', rowCount);
    return times(1_000, (at) => db.exec(`update t set body = randomblob(900) where id = ${scattered(at, rowCount)}`));
  },
  'An upload of 8 MiB': (path) => () => writeFileSync(path, Buffer.alloc(8 * 2 ** 20, 1), { flush: true }),
  '600 files of 15 kB': (path) => times(600, (at) => writeFileSync(`${path}-${at}`, Buffer.alloc(15_000, 1))),
};

const costs = Object.entries(loads).map(([name, prepare], at) => {
  const work = prepare(`${folder}/${at}`);
  syncAll();
  const [flushesBefore, startMs] = [flushCount(), performance.now()];
  work();
  syncAll();
  return [name, { flushes: flushCount() - flushesBefore, ms: performance.now() - startMs }];
});
console.log(JSON.stringify(Object.fromEntries(costs)));
