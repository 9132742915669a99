// Scheduled backups survive the loss of their member, bring back a dropped table, and then a whole cluster from the
// repository and the key alone. PostgreSQL runs from a pushed image on a Retain volume, beside a web server with a
// local claim and a sparse file on a small replicated one. Needs root, Docker, QEMU, restic and PostgreSQL.

import { globSync, mkdtempSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { setTimeout as sleep } from 'node:timers/promises';
import { assert } from '../../cluster/assert.ts';
import { busybox } from '../docker.ts';
import { until } from '../e2e/cluster.ts';
import { patienceMs, shoalCommand, startHostCluster } from '../e2e/host-cluster.ts';
import { runTrial } from './runner/trial.ts';
import { stopVolumes } from './volumes/teardown.ts';

const postgresBin = globSync('/usr/lib/postgresql/*/bin').sort().at(-1);
assert(postgresBin !== undefined, 'install the package postgresql');
const dir = mkdtempSync(join(tmpdir(), 'shoal-backups-'));
const key = join(dir, 'key');
const repository = join(dir, 'repository');
const source = ['--repository', repository, '--key-file', key];
const startMs = performance.now();
const say = (text) => console.log(`${((performance.now() - startMs) / 1000).toFixed(0).padStart(4)} s  ${text}`);
const eventually = (what, check) =>
  until(what, async () => (await check().catch(() => undefined)) || sleep(1_000, undefined), 2 * patienceMs);

try {
  const before = await withCluster({ lans: [0, 0, 0] }, async (site) => {
    await takeOver(site);
    const data = await deploy(site);
    await backUp(site);
    await restoreTable(site, data);
    return data;
  });
  say('all hosts are destroyed');
  const found = (first) => first.start([...shoalCommand, 'restore', ...source]);
  await withCluster({ lans: [1, 1, 1], found }, (site) => checkRestored(site, before));
} finally {
  rmSync(dir, { recursive: true });
}

async function withCluster(options, work) {
  const cluster = await startHostCluster(options);
  const { peers, router } = cluster;
  const first = cluster.peer(1);
  const shoalOn = (peer, ...args) => peer.ok([...shoalCommand, ...args, '--kubeconfig', peer.kubeconfig]);
  const client = (program, ...args) => {
    const variables = ['PGCONNECT_TIMEOUT=2', 'PGUSER=postgres', `PGHOST=${peers.map(({ ip }) => ip).join()}`];
    return router.ok(['env', ...variables, join(postgresBin, program), ...args]);
  };
  const get = async (...args) => JSON.parse(await first.kubectl('get', ...args, '-o', 'json'));
  return runTrial({ cluster, beforeClose: () => stopVolumes(peers) }, () =>
    work({
      ...cluster,
      first,
      client,
      get,
      shoal: (...args) => shoalOn(first, ...args),
      sql: (text) => client('psql', '-XAtq', '--command', text),
      volumeOf: async (claim) => get('pv', (await get('pvc', claim)).spec.volumeName),
      readFiles: () => first.kubectl('exec', 'web-0', '--', 'md5sum', '/site/index.html', '/disk/sparse'),
    }),
  );
}

async function takeOver({ peers, first, shoal }) {
  const statusOn = async (peer) => JSON.parse(await peer.kubectl('get', '--raw', '/shoal/v1/status')).backups[0];
  await first.ok([...shoalCommand, 'backup', 'keygen', key]);
  say(await shoal('backup', 'schedule', ...source, '--at', '@yearly', '--keep', '1'));
  const { node } = await until(
    'a backup to begin',
    async () => (await statusOn(first)).running ?? undefined,
    patienceMs,
  );
  const victim = peers.find(({ name }) => name === node);
  await victim.stop('SIGKILL');
  const last = await eventually('another member to take over', async () => {
    const status = await statusOn(peers.find((peer) => peer !== victim));
    return status.last?.outcome === 'complete' && status.last;
  });
  assert(last.node !== node, `${node} finished its backup before it was killed`);
  say(`${node} was killed during a backup, and ${last.node} took it`);
  await victim.start();
}

async function deploy(site) {
  const { first, shoal, sql, volumeOf } = site;
  const container = await first.docker.createContainer({ Image: busybox, Cmd: ['sh', '-c', 'echo 1 >/version'] });
  await container.start();
  await container.wait();
  await container.commit({ repo: 'database' });
  await shoal('image', 'push', 'database');
  await first.apply(database(), web());
  await eventually('the database', () => sql('select 1'));
  await sql(`create extension amcheck; create table rows (id int primary key, filler text);
    insert into rows select id, md5(random()::text) from generate_series(1, 20000) id`);
  const settings = {
    metadata: { annotations: { 'shoal.dev/copies': '2' } },
    spec: { persistentVolumeReclaimPolicy: 'Retain' },
  };
  await first.kubectl('patch', 'pv', (await volumeOf('data-db-0')).metadata.name, '-p', JSON.stringify(settings));
  await site.readyPods('app=web', 1);
  const script = 'date >/site/index.html; truncate -s 200M /disk/sparse; date >>/disk/sparse; sync -f /disk';
  await first.kubectl('exec', 'web-0', '--', 'sh', '-ec', script);
  say('the applications run');
  return { rows: await checksum(site), files: await site.readFiles() };
}

function checksum({ sql }) {
  return sql(`select count(*), md5(string_agg(filler, '' order by id)) from rows`);
}

async function backUp({ first, shoal }) {
  const restic = (...args) => first.ok(['restic', '--no-cache', '-r', repository, '--password-file', key, ...args]);
  await restic('backup', '--host', 'shoal', '--tag', 'default/data-db-0', import.meta.filename);
  say(await shoal('backup', 'schedule', '--now'));
  const snapshots = JSON.parse(await restic('snapshots', '--json'));
  const names = new Set(snapshots.flatMap(({ tags }) => tags.filter((tag) => tag.startsWith('shoal-backup='))));
  assert(names.size === 1, `one backup is to be kept, not ${[...names].join(', ')}`);
  assert(
    snapshots.some(({ paths }) => paths[0] === import.meta.filename),
    "the retention has removed another's snapshot",
  );
}

async function restoreTable(site, before) {
  const { shoal, sql, get, volumeOf } = site;
  const webContainer = async () => (await get('pod', 'web-0')).status.containerStatuses[0].containerID;
  const [old, webBefore] = [await volumeOf('data-db-0'), await webContainer()];
  await sql('drop table rows');
  say(await shoal('volume', 'restore', 'data-db-0', '--key-file', key, '--yes'));
  await checkDatabase(site, before);
  assert((await get('pv', old.metadata.name)).status.phase === 'Released', 'the old volume is not kept');
  assert((await webContainer()) === webBefore, 'the web server was restarted');
  say('the dropped table is back, and the web server was not restarted');
}

async function checkDatabase(site, before) {
  assert((await eventually('the table', () => checksum(site))) === before.rows, 'the rows differ');
  await site.client('pg_amcheck', '--heapallindexed');
  const { metadata, spec } = await site.volumeOf('data-db-0');
  assert(spec.persistentVolumeReclaimPolicy === 'Retain', 'the volume is no longer Retain');
  assert(metadata.annotations['shoal.dev/copies'] === '2', 'the volume has lost its number of copies');
}

async function checkRestored(site, before) {
  await checkDatabase(site, before);
  await site.readyPods('app=web', 1);
  assert((await site.readFiles()) === before.files, "the web server's files differ");
  await eventually('three copies of the image', async () => {
    const { items } = JSON.parse(await site.first.kubectl('get', '--raw', '/apis/images.shoal.dev/v1/images'));
    return items[0].copies.length === 3;
  });
  say('PostgreSQL, its pushed image, its Retain volume and the files are back; pg_amcheck is clean');
}

/** The image holds only a shell. PostgreSQL's programs are this machine's. */
function database() {
  const paths = ['/lib', '/lib64', '/usr/lib', '/usr/share', '/etc/passwd'].filter((path) => globSync(path).length > 0);
  const script = `cd /data; [ -d main ] || { rm -rf new; initdb --no-sync -k -U postgres --no-locale new
      echo host all all all trust >>new/pg_hba.conf; sync -f new; mv new main; }
    exec postgres -D main -k '' -h '*' -c jit=off -c recovery_init_sync_method=syncfs`;
  return statefulSet(
    'db',
    { data: ['replicated', '256Mi'] },
    {
      hostNetwork: true,
      securityContext: { runAsUser: 65534, fsGroup: 65534, fsGroupChangePolicy: 'OnRootMismatch' },
      volumes: paths.map((path, at) => ({ name: `host-${at}`, hostPath: { path } })),
    },
    {
      image: 'database',
      imagePullPolicy: 'Never',
      command: ['sh', '-ec', script],
      env: [{ name: 'PATH', value: `${postgresBin}:/bin` }],
      volumeMounts: paths.map((mountPath, at) => ({ name: `host-${at}`, mountPath, readOnly: true })),
    },
  );
}

function web() {
  const container = { image: busybox, command: ['httpd', '-f', '-h', '/site'], volumeMounts: [] };
  return statefulSet('web', { site: ['local', '16Mi'], disk: ['replicated', '64Mi'] }, {}, container);
}

/** Each claim is mounted under its name. */
function statefulSet(name, claims, pod, container) {
  const labels = { app: name };
  const volumeMounts = [
    ...container.volumeMounts,
    ...Object.keys(claims).map((claim) => ({ name: claim, mountPath: `/${claim}` })),
  ];
  const containers = [{ ...container, name, volumeMounts }];
  return {
    apiVersion: 'apps/v1',
    kind: 'StatefulSet',
    metadata: { name },
    spec: {
      selector: { matchLabels: labels },
      template: { metadata: { labels }, spec: { ...pod, terminationGracePeriodSeconds: 5, containers } },
      volumeClaimTemplates: Object.entries(claims).map(([claim, [storageClassName, storage]]) => ({
        metadata: { name: claim },
        spec: { storageClassName, accessModes: ['ReadWriteOnce'], resources: { requests: { storage } } },
      })),
    },
  };
}
