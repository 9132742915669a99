// PostgreSQL on a claim, and clients that append unique numbers to lists in it. Every answer is a whole list.

import { randomInt } from 'node:crypto';
import { globSync } from 'node:fs';
import { createInterface } from 'node:readline';
import { setTimeout as sleep } from 'node:timers/promises';
import { busybox } from '../../docker.ts';

export const postgresBin = globSync('/usr/lib/postgresql/*/bin').at(-1);

const listLength = 30;
const clientsPerDatabase = 2;
const answerMsMax = 10_000;

const script = `cd /data
if [ ! -d main ]; then
  rm -rf new; initdb --no-sync --data-checksums --no-locale --wal-segsize=1 -U postgres new
  echo host all all all trust >>new/pg_hba.conf
  echo 'create table lists (key int primary key, list text)' | postgres --single -F -D new postgres
  sync -f .; mv new main; sync -f .
fi
rm -f main/postmaster.pid
exec postgres -D main -k '' -h '*' -c checkpoint_timeout=30 -c recovery_init_sync_method=syncfs`;

/** The container takes PostgreSQL from its host. `name` is also that of the storage class. */
export function databaseManifests(name: string, nodePort: number): object[] {
  const labels = { app: name };
  const shared = globSync(['/usr', '/lib', '/lib64', '/etc/passwd']);
  const container = {
    name: 'postgres',
    image: busybox,
    command: ['sh', '-ec', script],
    env: [{ name: 'PATH', value: `${postgresBin}:/usr/bin:/bin` }],
    readinessProbe: { tcpSocket: { port: 5432 }, periodSeconds: 1 },
    volumeMounts: [
      { name: 'data', mountPath: '/data' },
      ...shared.map((mountPath, i) => ({ name: `host-${i}`, mountPath, readOnly: true })),
    ],
  };
  const pod = {
    securityContext: { runAsUser: 65534, fsGroup: 65534, fsGroupChangePolicy: 'OnRootMismatch' },
    containers: [container],
    volumes: shared.map((path, i) => ({ name: `host-${i}`, hostPath: { path } })),
  };
  const claim = {
    storageClassName: name,
    accessModes: ['ReadWriteOnce'],
    resources: { requests: { storage: '160Mi' } },
  };
  const spec = {
    selector: { matchLabels: labels },
    template: { metadata: { labels }, spec: pod },
    volumeClaimTemplates: [{ metadata: { name: 'data' }, spec: claim }],
  };
  const service = { type: 'NodePort', selector: labels, ports: [{ port: 5432, nodePort }] };
  return [
    { apiVersion: 'apps/v1', kind: 'StatefulSet', metadata: { name }, spec },
    { apiVersion: 'v1', kind: 'Service', metadata: { name }, spec: service },
  ];
}

/** `spawn` starts a program where it can reach these servers' node port. */
export function startAppending(spawn, ips: readonly string[], nodePort: number) {
  const operations = [];
  let appended = 0;
  let acknowledged = 0;
  let isStopped = false;
  let isReadOnly = false;

  /** `use` gets a function that resolves to a query's one row, and rejects if none comes. Resolves to whether all did. */
  async function session(use): Promise<boolean> {
    const address = `host=${ips[randomInt(ips.length)]} port=${nodePort} user=postgres connect_timeout=3`;
    const psql = spawn([
      `${postgresBin}/psql`,
      '-XqAt',
      '-v',
      'ON_ERROR_STOP=1',
      `${address} tcp_user_timeout=${answerMsMax} keepalives_idle=5`,
    ]);
    const lines = createInterface(psql.stdout)[Symbol.asyncIterator]();
    psql.stdin.on('error', () => undefined);
    psql.stderr.resume();
    async function query(sql: string): Promise<string> {
      psql.stdin.write(`${sql};\n`);
      const line = await Promise.race([lines.next(), sleep(answerMsMax, { done: true }, { ref: false })]);
      if (line.done) throw new Error('no answer');
      return line.value;
    }
    const [{ status }] = await Promise.allSettled([query('select 1').then(() => use(query))]);
    psql.stdin.end();
    return status === 'fulfilled';
  }

  const lastKey = (): number => Math.floor(appended / listLength);

  async function append(query): Promise<void> {
    const value = `${++appended},`;
    const operation = { key: String(lastKey()), op: 'append', value, answer: 'unknown', calledMs: performance.now() };
    operations.push(operation);
    const answer = await query(`insert into lists values (${operation.key}, '${value}')
      on conflict (key) do update set list = lists.list || excluded.list returning list`);
    Object.assign(operation, { answer, returnedMs: performance.now() });
    acknowledged += 1;
  }

  async function read(query, key: number): Promise<void> {
    const calledMs = performance.now();
    const value = await query(`select max(list) from lists where key = ${key}`);
    operations.push({ key: String(key), op: 'read', value, calledMs, returnedMs: performance.now() });
  }

  async function work(query): Promise<void> {
    for (; !isStopped; await sleep(randomInt(200)))
      await (isReadOnly || randomInt(5) === 0 ? read(query, randomInt(lastKey() + 1)) : append(query));
  }

  const clients = Array.from({ length: clientsPerDatabase }, async () => {
    for (; !isStopped; await sleep(1_000)) await session(work);
  });
  return {
    acknowledged: () => acknowledged,
    async withoutWrites(meanwhile) {
      isReadOnly = true;
      await meanwhile().finally(() => (isReadOnly = false));
    },
    stop() {
      isStopped = true;
      return Promise.all(clients);
    },
    readAll: () =>
      session(async (query) => {
        for (let key = 0; key <= lastKey(); key++) await read(query, key);
      }),
    /** Leaves out the unanswered appends that no list ever showed, which keeps the search small. */
    history() {
      const shown = new Set(
        operations.flatMap(({ op, value, answer }) => (op === 'read' ? value : answer).match(/\d+,/g) ?? []),
      );
      return operations.filter(({ answer, value }) => answer !== 'unknown' || shown.has(value));
    },
  };
}
