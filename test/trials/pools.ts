// The host of a deployed PostgreSQL is cut off three times in a row, and each client must fully recover within 20 s.
// The clients are one that connects for each request, one that waits for an answer, and the default pools of
// node-postgres and SQLAlchemy. They run in the network of a pod on another host. No acknowledged row may be lost.
//
//     npm install --prefix /tmp/drivers pg && apt-get install python3-sqlalchemy python3-psycopg2
//     NODE_PATH=/tmp/drivers/node_modules npm run trial pools -- [--cuts 3] [--within 20]
//
// The 20 s limit assumes an idle machine. Needs root, and what `.ci/run --install` installs.

import { spawnSync } from 'node:child_process';
import { loadavg } from 'node:os';
import { join } from 'node:path';
import { createInterface } from 'node:readline';
import { setTimeout as sleep } from 'node:timers/promises';
import { parseArgs } from 'node:util';
import * as assert from 'uvu/assert';
import { printTable } from '../../bench/figures.ts';
import { projectFolder } from '../e2e/compose/desk.ts';
import { patienceMs, startHostCluster } from '../e2e/host-cluster.ts';
import type { HostPeer } from '../e2e/host-cluster.ts';
import { until } from '../until.ts';
import { say } from './guestbook/stage.ts';
import { runTrial } from './runner/trial.ts';
import { forgetVolumes, killProcessesOf } from './volumes/power.ts';

interface Answer {
  readonly kind: string;
  readonly worker: number;
  readonly startMs: number;
  readonly endMs: number;
  readonly id?: number;
}

/** The number of concurrent workers for each kind of client. The pool sizes are the drivers' defaults. */
const workers = { fresh: 1, waiting: 1, 'node-postgres': 10, SQLAlchemy: 5 };
const kinds = Object.keys(workers);
/** Use Debian's own Python, which sees the drivers installed by apt, but may not be the first on the PATH. */
const python = '/usr/bin/python3';

const { values } = parseArgs({
  options: { cuts: { type: 'string', default: '3' }, within: { type: 'string', default: '20' } },
});
const recoveryMsMax = Number(values.within) * 1000;
const hasDrivers =
  spawnSync(process.execPath, ['-e', "require('pg')"]).status === 0 &&
  spawnSync(python, ['-c', 'import sqlalchemy, psycopg2']).status === 0;
if (!hasDrivers) {
  console.log('SKIP it needs pg in NODE_PATH, and the packages python3-sqlalchemy and python3-psycopg2');
  process.exit(77);
}

const cluster = await startHostCluster({ lans: [0, 0, 0] });
const first = cluster.peer(1);
const answers: Answer[] = [];

async function deploy(): Promise<void> {
  const { shoal, write } = projectFolder(first, first.kubeconfig, 'pools');
  await first.ok(['sh', join(import.meta.dirname, 'guestbook', 'make-postgres.sh')]);
  const db = {
    image: 'postgres',
    environment: { POSTGRES_PASSWORD: 'example' },
    volumes: ['data:/var/lib/postgresql/data'],
    healthcheck: { test: ['CMD', 'pg_isready', '-U', 'postgres'], interval: '10s' },
  };
  const app = { image: 'postgres', entrypoint: ['sleep', '1d'], stop_grace_period: '0s', deploy: { replicas: 3 } };
  write({ 'compose.yaml': { services: { db, app }, volumes: { data: { 'x-shoal': { size: '256Mi' } } } } });
  await shoal.ok('up', '-d', '--wait');
}

/**
 * Returns the database's host, and an `app` container on another host. Throws unless the status says that the cluster
 * survives a node failure, so that the caller can retry.
 */
async function chooseHosts() {
  await sleep(1_000);
  const { survival } = JSON.parse(await first.kubectl('get', '--raw', '/shoal/v1/status'));
  assert.is(survival.verdict, 'yes', JSON.stringify(survival));
  const { items } = JSON.parse(await first.kubectl('-n', 'pools', 'get', 'pods', '-o', 'json'));
  const running = items.filter(({ metadata, status }) => status.phase === 'Running' && !metadata.deletionTimestamp);
  const hostOf = ({ spec }): HostPeer => cluster.peers.find(({ name }) => name === spec.nodeName);
  const victim = hostOf(running.find(({ metadata }) => metadata.name.startsWith('db-')));
  const app = running.find((pod) => pod.metadata.name.startsWith('app-') && hostOf(pod) !== victim);
  const host = hostOf(app);
  const container = host.docker.getContainer(app.status.containerStatuses[0].containerID.replace('docker://', ''));
  return { victim, host, container, pid: (await container.inspect()).State.Pid };
}

function startClients(host: HostPeer, pid: number, address: string) {
  const programs = [
    [process.execPath, join(import.meta.dirname, 'pools/clients.ts')],
    [python, join(import.meta.dirname, 'pools/clients.py')],
  ];
  return programs.map((program) => {
    const child = host.spawn(['nsenter', '--net', `--target=${pid}`, ...program, address]);
    child.stderr.pipe(process.stderr);
    createInterface(child.stdout).on('line', (line) => answers.push({ ...JSON.parse(line), endMs: Date.now() }));
    return child;
  });
}

/** The recovery time of one kind of client: until all its workers have completed a query begun after `sinceMs`. */
function wholeAfterMs(kind: string, sinceMs: number): number {
  const later = answers.filter((answer) => answer.kind === kind && answer.startMs > sinceMs);
  const firsts = [...Map.groupBy(later, ({ worker }) => worker).values()].map(([{ endMs }]) => endMs);
  return firsts.length === workers[kind] ? Math.max(...firsts) - sinceMs : Infinity;
}

const allWhole = (sinceMs: number): Promise<boolean> =>
  until('whole clients', () => kinds.every((kind) => wholeAfterMs(kind, sinceMs) < Infinity), 3 * recoveryMsMax);

/** Cuts off the database's host once, and returns the recovery time of each kind of client. */
async function cutOnce(address: string): Promise<number[]> {
  const { victim, host, container, pid } = await until('a settled cluster', chooseHosts, 2 * patienceMs);
  const clients = startClients(host, pid, address);
  try {
    await allWhole(Date.now());
    say(`cutting off ${victim.name}; the clients are on ${host.name}`);
    victim.cut();
    const cutMs = Date.now();
    // Ignore a timeout: the table of results shows which clients never recovered.
    await allWhole(cutMs).catch(() => undefined);
    const ids = answers.flatMap(({ id }) => id ?? []);
    const psql = ['psql', '-XAt', `postgresql://postgres:example@${address}`, '-c', 'select id from rows'];
    const stored = new Set((await host.ok(['docker', 'exec', container.id, ...psql])).split('\n').map(Number));
    assert.is(new Set(ids).size, ids.length, "a row's number was given out twice");
    assert.equal(
      ids.filter((id) => !stored.has(id)),
      [],
      'rows were lost',
    );
    return kinds.map((kind) => wholeAfterMs(kind, cutMs));
  } finally {
    for (const client of clients) client.kill();
    victim.heal();
  }
}

const trial = {
  cluster,
  async beforeClose() {
    for (const peer of cluster.peers) {
      await peer.stop('SIGKILL');
      const containers = await peer.docker.listContainers({ all: true });
      await Promise.allSettled(containers.map(({ Id }) => peer.docker.getContainer(Id).remove({ force: true })));
      await killProcessesOf(peer);
      await forgetVolumes(peer);
    }
  },
};

await runTrial(trial, async () => {
  await deploy();
  const address = await first.kubectl('-n', 'pools', 'get', 'service', 'db', '-o', 'jsonpath={.spec.clusterIP}');
  const rows: string[][] = [];
  let longestMs = 0;
  while (rows.length < Number(values.cuts)) {
    const times = await cutOnce(address);
    const seconds = times.map((ms) => (ms / 1000).toFixed(1));
    say(`whole again after ${seconds.join(', ')} s`);
    rows.push([String(rows.length + 1), ...seconds, loadavg()[0].toFixed(1)]);
    longestMs = Math.max(longestMs, ...times);
  }
  printTable('Seconds until whole again; no row was lost', ['cut', ...kinds, 'load'], rows);
  assert.ok(longestMs <= recoveryMsMax, `the longest recovery took ${longestMs} ms`);
});
