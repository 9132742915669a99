// Takes restore points and backups of a busy shop whose volumes are on two nodes, and checks that they agree. One clerk
// stores each photo and then its row, and another each row and then its photo. The rows go to a local and a replicated
// volume. At the end, the rows' node is lost during a point's pause, and during a backup's. Needs root, Docker, QEMU and
// restic.
//
//     npm run trial one-instant -- [ROUNDS [MEGABYTES]]     # by default, 10 of each with 2000 MB of photos

import { readFileSync, writeFileSync } from 'node:fs';
import { loadavg } from 'node:os';
import { join } from 'node:path';
import { setTimeout as sleep } from 'node:timers/promises';
import * as assert from 'uvu/assert';
import { readBackup } from '../../runtime/admin/backup/file.ts';
import { readKeyFile } from '../../runtime/admin/backup/key.ts';
import { repositoryAt } from '../../runtime/admin/backup/repository.ts';
import { statFields } from '../../runtime/host/proc.ts';
import { busybox } from '../docker.ts';
import { until } from '../e2e/cluster.ts';
import { projectFolder } from '../e2e/compose/desk.ts';
import { patienceMs, shoalCommand, startHostCluster } from '../e2e/host-cluster.ts';
import { runTrial } from './runner/trial.ts';
import { stopVolumes } from './volumes/teardown.ts';

const [rounds = 10, megabytes = 2_000] = process.argv.slice(2, 4).map(Number);
const backupPauseMs = 10_000;
/** For a timer to fire, and for this process to notice, on a busy machine. */
const slackMs = 500;

/** Nothing is synced. Each clerk waits for the database's answer before its next step. */
const database = `while read table n; do echo $n >>/ledger/$table; echo $n >>/rows/$table; echo ok; done`;
const clerk = `n=$(busybox ls /photos/$1 | busybox wc -l)
while :; do
  n=$((n + 1))
  [ $1 = row-first ] || echo $n >/photos/$1/$n
  echo $1 $n; read answer || exit
  [ $1 = photo-first ] || echo $n >/photos/$1/$n
  busybox usleep 50000
done`;
const clerks = `busybox mkdir -p /photos/photo-first /photos/row-first
for order in photo-first row-first; do
  while :; do busybox nc db 5000 -e sh -c "$CLERK" sh $order; sleep 1; done &
done; trap exit TERM; wait`;

const cluster = await startHostCluster({ lans: [0, 0, 0] });
const { peers, router } = cluster;
const [first, webHost, dbHost] = peers;
const keyFile = join(router.dir, 'key');
const location = join(router.dir, 'repository');
const command = (...args) => [...shoalCommand, ...args, '--kubeconfig', first.kubeconfig];
const shoal = (...args) => first.ok(command(...args), '', 5 * patienceMs);
const project = projectFolder(first, first.kubeconfig, 'shop');
const pointsPath = '/shoal/v1/points/shop';
let orders = 0;

await runTrial({ cluster, beforeClose: () => stopVolumes(peers) }, async () => {
  await deploy();
  for (let round = 1; round <= rounds; round++) {
    await checkPoint(`point-${round}`);
    await checkBackup(join(router.dir, `${round}.backup`));
  }
  await loseNodeInPoint();
  await loseNodeInBackup();
});

async function deploy() {
  const literal = (text) => text.split('$').join('$$');
  const on = ({ name }) => ({
    image: busybox,
    restart: 'always',
    deploy: { placement: { constraints: [`node.hostname == ${name}`] } },
  });
  const services = {
    db: {
      ...on(dbHost),
      command: ['busybox', 'nc', '-ll', '-p', '5000', '-e', 'sh', '-c', literal(database)],
      expose: ['5000'],
      stop_grace_period: '1s',
      volumes: ['rows:/rows', 'ledger:/ledger'],
    },
    web: {
      ...on(webHost),
      command: ['sh', '-c', literal(clerks)],
      environment: { CLERK: literal(clerk) },
      volumes: ['photos:/photos'],
    },
  };
  const volumes = {
    photos: { 'x-shoal': { class: 'local', size: `${megabytes + 500}Mi` } },
    rows: { 'x-shoal': { class: 'local' } },
    ledger: { 'x-shoal': { class: 'replicated', size: '64Mi' } },
  };
  project.write({ 'compose.yaml': { services, volumes } });
  await project.shoal.ok('up', '-d');
  await first.ok([...shoalCommand, 'backup', 'keygen', keyFile]);
  const destination = ['--repository', location, '--key-file', keyFile];
  await shoal(
    'backup',
    'schedule',
    ...destination,
    '--at',
    '@yearly',
    '--max-pause',
    `${backupPauseMs / 1000}s`,
    '--now',
  );
  const fill = `for n in $(busybox seq ${megabytes}); do
    busybox dd if=/dev/urandom of=/photos/old-$n bs=1000000 count=1 iflag=fullblock 2>/dev/null || exit
  done`;
  await project.shoal.ok('exec', '-T', 'web', 'sh', '-c', fill);
}

async function restic(...args) {
  const { password } = repositoryAt(location, null, {}, await readKeyFile(keyFile));
  // A listing soon outgrows what `ok` can return.
  const output = join(router.dir, 'restic-output');
  const call = ['env', `RESTIC_PASSWORD=${password}`, 'restic', '-r', location, '--no-lock', '--no-cache', ...args];
  await router.ok(['sh', '-c', '"$@" >"$0"', output, ...call]);
  return readFileSync(output, 'utf8').trim();
}

async function filesOf(snapshot) {
  const lines = (await restic('ls', '--json', snapshot.id)).split('\n');
  return lines.map((line) => JSON.parse(line)).filter(({ type }) => type === 'file');
}

async function checkPhotos(snapshot) {
  const files = await filesOf(snapshot);
  const old = files.filter(({ name }) => name.startsWith('old-'));
  assert.is(
    old.reduce((sum, { size }) => sum + size, 0),
    megabytes * 1e6,
  );
  return files;
}

/** `snapshots` is by claim. Returns a line for the report. */
async function checkAgreement(snapshots) {
  const files = await checkPhotos(snapshots.photos);
  const counts = [];
  for (const order of ['photo-first', 'row-first']) {
    const photos = files.filter(({ path, size }) => path.startsWith(`/${order}/`) && size > 0).map(({ name }) => name);
    for (const claim of ['rows', 'ledger']) {
      const rows = (await restic('dump', snapshots[claim].id, `/${order}`)).split('\n');
      const [earlier, later] = (order === 'photo-first' ? [photos, rows] : [rows, photos]).map((ids) => new Set(ids));
      assert.equal([...later.difference(earlier)], [], `${order}: ${claim} and photos disagree`);
      assert.ok(earlier.size - later.size <= 1, `${order}: more than one order is half done in ${claim}`);
    }
    counts.push(photos.length);
  }
  assert.ok(Math.min(...counts) > orders, 'the shop has taken no new order');
  orders = Math.min(...counts);
  return `${counts.join(' and ')} orders agree`;
}

async function takePoint(name) {
  const file = join(router.dir, 'request');
  writeFileSync(file, JSON.stringify({ name, reason: 'deployment', claims: ['photos', 'rows', 'ledger'] }));
  await first.kubectl('create', '--raw', `${pointsPath}/take`, '-f', file);
  async function ended() {
    await sleep(2_000);
    const { points } = JSON.parse(await first.kubectl('get', '--raw', pointsPath).catch(() => '{"points":[]}'));
    return points.find((point) => point.name === name && ['stored', 'failed'].includes(point.phase));
  }
  const point = await until(`the point ${name}`, ended, 5 * patienceMs);
  assert.is(point.phase, 'stored', JSON.stringify(point));
  return { ...point, snapshots: Object.fromEntries(point.parts.map(({ claim, snapshot }) => [claim, snapshot])) };
}

/** Runs `work`, and measures from outside how long the web service stays stopped each time. */
async function watchingPauses(work, paused = () => {}) {
  const containers = await webHost.docker.listContainers();
  const { Id } = containers.find(({ Command }) => Command.includes('/photos'));
  const { Pid } = (await webHost.docker.getContainer(Id).inspect()).State;
  const pauses = [];
  let sinceMs = null;
  const timer = setInterval(() => {
    const isStopped = statFields(readFileSync(`/proc/${Pid}/stat`, 'utf8'))[0] === 'T';
    if (isStopped && sinceMs === null && pauses.length === 0) paused();
    if (!isStopped && sinceMs !== null) pauses.push(Math.round(performance.now() - sinceMs));
    sinceMs = isStopped ? (sinceMs ?? performance.now()) : null;
  }, 5);
  const result = await work().finally(() => clearInterval(timer));
  assert.is(sinceMs, null, 'the web service is still paused');
  return { result, pauses, text: `paused for ${pauses.join(' and ')} ms at load ${loadavg()[0].toFixed(1)}` };
}

async function checkPoint(name) {
  const { result: point, pauses, text } = await watchingPauses(() => takePoint(name));
  assert.is(point.gapMs, 0, point.gapCause);
  assert.is(pauses.length, 1);
  console.log(`${name}: ${await checkAgreement(point.snapshots)}; ${text}.`);
}

async function checkBackup(file) {
  const { pauses, text } = await watchingPauses(() =>
    shoal('backup', file, '--repository', location, '--key-file', keyFile),
  );
  const { claims, gaps } = (await readBackup(file, await readKeyFile(keyFile))).contents;
  assert.equal(gaps, [{ namespace: 'shop', gapMs: 0 }]);
  assert.is(pauses.length, 1);
  const snapshots = Object.fromEntries(claims.map(({ name, snapshot }) => [name, snapshot]));
  console.log(`backup: ${await checkAgreement(snapshots)}; ${text}.`);
}

async function losingNode(limitMs, work) {
  function lose() {
    void dbHost.stop('SIGKILL');
    dbHost.cut();
  }
  const { result, pauses, text } = await watchingPauses(work, lose);
  assert.ok(Math.max(...pauses) <= limitMs + slackMs, text);
  return { result, text };
}

async function loseNodeInPoint() {
  const { result: point, text } = await losingNode(backupPauseMs, () => takePoint('lost-node'));
  await checkPhotos(point.snapshots.photos);
  const lacking = point.lacking.find(({ claim }) => claim === 'rows');
  assert.match(lacking.reason, `node ${dbHost.name} is not ready`);
  assert.ok(point.parts.length === 1 || point.gapMs > 0);
  console.log(`With a node lost, the point has ${point.claims}, with a gap of ${point.gapMs} ms; ${text}.`);
  console.log(`It lacks rows: ${lacking.reason}.`);
  dbHost.heal();
  await dbHost.start();
  async function isBack() {
    await sleep(2_000);
    const { code } = await project.shoal.run(['exec', '-T', 'db', 'sh', '-c', 'echo >/ledger/probe']);
    return code === 0 && !/Degraded|Resync/.test(await shoal('volume'));
  }
  await until('the database', isBack, 3 * patienceMs);
}

async function loseNodeInBackup() {
  const { result, text } = await losingNode(backupPauseMs, () => first.run(command('backup', 'schedule', '--now')));
  assert.is(result.code, 1, result.stdout);
  assert.match(result.stdout + result.stderr, "can't back up claim shop/rows");
  const source = ['--repository', location, '--key-file', keyFile];
  const [name] = /^\S+(?= +incomplete)/m.exec(await shoal('backup', 'list', ...source));
  const report = await first.run([...shoalCommand, 'backup', 'verify', ...source, '--backup', name]);
  assert.match(report.stdout, /not saved:[^]*shop\/rows/);
  await checkPhotos({ id: /shop\/photos +([\da-f]{8})/.exec(report.stdout)[1] });
  console.log(`With a node lost, the backup has the photos; ${text}.\n${report.stdout}`);
}
