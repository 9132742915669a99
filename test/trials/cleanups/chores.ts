// What each program does to its data. A script fails unless all the data is still there.

const sql = (statement) => `psql -U postgres -XAtq -v ON_ERROR_STOP=1 -c "${statement}"`;
const wideRows = (count) => `select n, repeat('x', 1900) from (select generate_series(1, ${count}) n) numbers`;
const spill = (count) =>
  `[ "$(${sql(`with wide as materialized (${wideRows(count)}) select count(*) from wide`)})" = ${count} ]`;
const postgres = { service: 'db', answers: sql('select 1') };

export const chores = [
  { ...postgres, name: 'a spilling query', prepare: 'true', script: spill(80_000) },
  {
    ...postgres,
    name: 'VACUUM FULL',
    prepare: sql(`create table orders as ${wideRows(50_000)}`),
    script: [
      sql('vacuum full orders'),
      sql('checkpoint'),
      `[ "$(${sql('select count(*) from orders')})" = 50000 ]`,
    ].join('\n'),
  },
  {
    name: "Valkey's rewrite",
    service: 'valkey',
    answers: 'valkey-cli ping | grep -q PONG',
    prepare: 'valkey-cli debug populate 10000 key 10000',
    script: `valkey-cli bgrewriteaof | grep -q started
      until valkey-cli info persistence | grep -q aof_rewrite_in_progress:0; do usleep 200000; done
      valkey-cli info persistence | grep -q aof_last_bgrewrite_status:ok
      [ "$(valkey-cli dbsize)" = 10000 ]`,
  },
  {
    name: "etcd's defragmentation",
    service: 'etcd',
    answers: 'etcdctl get none',
    prepare: `for n in $(seq 60); do head -c 1000000 /dev/urandom | base64 | etcdctl --command-timeout 1m put key$n; done`,
    script: `etcdctl --command-timeout 2m defrag
      [ "$(etcdctl get --prefix --keys-only key | grep -c key)" = 60 ]`,
  },
];

export const overflowingQuery = { ...postgres, name: 'a query that cannot fit', script: spill(1_000_000) };
