// Freezes two web servers and two databases on one host for ten minutes, and checks that only the server whose restart
// can help is restarted. Needs root, Docker, Docker Compose 2 and PostgreSQL.

import { mkdirSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { setTimeout as sleep } from 'node:timers/promises';
import * as assert from 'uvu/assert';
import { busybox } from '../docker.ts';
import { until } from '../e2e/cluster.ts';
import { patienceMs, shoalCommand, startHostCluster } from '../e2e/host-cluster.ts';
import { runTrial } from './runner/trial.ts';
import { postgresBin } from './volumes/database.ts';

const outageMs = 10 * 60_000;
const cluster = await startHostCluster({ lans: [0], inMemory: true });
const host = cluster.peer(1);
const say = (line) => console.log(`${(performance.now() / 1000).toFixed(0).padStart(4)} s  ${line}`);
const shoal = (...args) => host.ok([...shoalCommand, ...args, '--kubeconfig', host.kubeconfig]);

/** One image under two names, since a database is told by its name. */
const makeImages = `mkdir -p image/bin image/etc && cd image && mkdir -m 1777 tmp data
  cp "$(command -v busybox)" bin && for name in $(busybox --list); do [ -e bin/$name ] || ln -s busybox bin/$name; done
  echo postgres:x:999:999::/tmp:/bin/sh >etc/passwd && cp /etc/ld.so.cache etc
  for file in ${postgresBin}/postgres ${postgresBin}/initdb ${postgresBin}/psql ${postgresBin}/pg_isready ${postgresBin}/../lib/plpgsql.so ${postgresBin}/../lib/dict_snowball.so; do
    realpath -s $file; ldd $file | grep -o '/[^ ]*'
  done | sort -u | xargs cp -L --parents -t .
  cp -rL --parents /usr/share/postgresql /usr/share/zoneinfo/UTC .
  tar -c . | docker import -c 'ENV PATH=${postgresBin}:/bin' - postgres:test && docker tag postgres:test shop:test`;

const every = { interval: '15s', timeout: '10s', retries: 2 };
const db = {
  image: 'postgres:test',
  user: '999',
  restart: 'always',
  expose: [5432],
  command: [
    'sh',
    '-ec',
    `[ -d /data/main ] || { initdb --no-sync --no-locale /data/main; echo host all all all trust >>/data/main/pg_hba.conf; }
    exec postgres -D /data/main -k /tmp -h '*'`,
  ],
  volumes: ['data:/data'],
  healthcheck: { test: 'pg_isready -h 127.0.0.1', start_period: '2m', ...every },
};

/** Its page runs `script`, and is its health check. */
const server = (image, script, more) => ({
  image,
  init: true,
  restart: 'always',
  expose: [80],
  environment: { PAGE: `#!/bin/sh\n${script} >/dev/null || echo Status: 500 Error; echo; echo up` },
  command: [
    'sh',
    '-c',
    'mkdir -p /tmp/www/cgi-bin; cd /tmp/www; echo "$$PAGE" >cgi-bin/up; chmod +x cgi-bin/up; exec httpd -f',
  ],
  healthcheck: { test: 'wget -qO- http://127.0.0.1/cgi-bin/up', start_period: '2m', ...every },
  ...more,
});

const query = `PGCONNECT_TIMEOUT=3 ${postgresBin}/psql -h db -U postgres -c 'select 1'`;
const projects = {
  hung: { web: server(busybox, 'true') },
  'turned-off': { web: server(busybox, 'true', { 'x-shoal': { restart_unhealthy: false } }) },
  shop: { db, web: server('shop:test', query) },
  'lone-db': { db },
};
const frozen = ['hung/web', 'turned-off/web', 'shop/db', 'lone-db/db'];

/** By `PROJECT/SERVICE`. */
async function containers() {
  const { items } = JSON.parse(await host.kubectl('get', 'pods', '-A', '-o', 'json'));
  const services = items.filter(({ metadata }) => metadata.ownerReferences?.[0].kind === 'ReplicaSet');
  return Object.fromEntries(
    services.flatMap(({ metadata, status }) =>
      (status.containerStatuses ?? []).map((each) => [`${metadata.namespace}/${each.name}`, each]),
    ),
  );
}
const eventually = (what, holds, ms = patienceMs) =>
  until(what, async () => holds(await containers()) || sleep(5_000, false), ms);

async function mainProcessOf({ containerID }) {
  const { Processes: rows } = await host.docker
    .getContainer(containerID.split('//')[1])
    .top({ ps_args: '-o pid,comm' });
  return Number(rows.find(([, name]) => ['httpd', 'postgres'].includes(name))[0]);
}

await runTrial({ cluster }, async () => {
  await host.ok(['sh', '-ec', `cd ${host.dir}; ${makeImages}`]);
  for (const [name, services] of Object.entries(projects)) {
    const file = join(host.dir, name, 'compose.yaml');
    mkdirSync(join(host.dir, name));
    writeFileSync(file, JSON.stringify({ services, volumes: services.db && { data: {} } }));
    await shoal('deploy', '-f', file, '--yes');
  }
  const before = await containers();
  const pids = new Map(await Promise.all(frozen.map(async (name) => [name, await mainProcessOf(before[name])])));
  for (const pid of pids.values()) process.kill(pid, 'SIGSTOP');
  const outage = sleep(outageMs);
  say(`froze ${frozen.join(', ')}`);

  await eventually('every check to fail', (all) => Object.values(all).every(({ ready }) => !ready));
  say('every check fails');
  await sleep(90_000);
  const { stdout: status } = await host.run([...shoalCommand, 'status', '--kubeconfig', host.kubeconfig]);
  say(`$ shoal status\n${status}`);
  assert.match(
    status.replaceAll(/\s+/g, ' '),
    'fails its health check `wget http://127.0.0.1/cgi-bin/up`: "command …: timed out after 10s"',
  );
  await eventually('the hung server to be back', (all) => all['hung/web'].ready, outageMs);
  say('the hung server is back');

  await outage;
  for (const name of frozen.slice(1)) process.kill(pids.get(name), 'SIGCONT');
  await eventually('every check to pass', (all) => Object.values(all).every(({ ready }) => ready));
  const restarts = Object.entries(await containers()).map(([name, { restartCount }]) => [name, restartCount]);
  say(`restarts: ${restarts.join('; ')}`);
  assert.equal(
    restarts.filter(([, count]) => count > 0),
    [['hung/web', 1]],
  );
});
