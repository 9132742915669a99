// Deleted data across an upgrade and its rollback, and then on a small disk that fills up.

import { execFileSync } from 'node:child_process';
import { mkdirSync, mkdtempSync, readdirSync, rmSync, statfsSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import * as assert from 'uvu/assert';
import { busybox } from '../../docker.ts';
import { until } from '../../e2e/cluster.ts';
import { projectFolder } from '../../e2e/compose/desk.ts';
import { patienceMs, shoalCommand, startHostCluster } from '../../e2e/host-cluster.ts';
import { runTrial } from '../runner/trial.ts';

const sleeping = ['sh', '-c', 'trap exit TERM; busybox sleep 86400 & wait'];
const file = { services: { db: { build: '.', command: sleeping, volumes: ['data:/data'] } }, volumes: { data: {} } };

/** The test hosts are made on an ext4 file system of 3 GiB. */
export async function upgradeDeletedData(previous: readonly string[]): Promise<void> {
  const outer = tmpdir();
  const dir = mkdtempSync(join(outer, 'shoal-small-'));
  const [image, disk] = [join(dir, 'image'), join(dir, 'd')];
  mkdirSync(disk);
  execFileSync('mkfs.ext4', ['-q', '-m', '0', image, '3G']);
  execFileSync('mount', ['-o', 'loop', image, disk]);
  process.env['TMPDIR'] = disk;
  process.once('exit', () => {
    execFileSync('umount', ['--lazy', disk]);
    rmSync(dir, { recursive: true });
  });
  const cluster = await startHostCluster({ lans: [0], shoal: previous }).finally(() => (process.env['TMPDIR'] = outer));
  await runTrial({ cluster }, async () => {
    await acrossReleases(cluster.peer(1), previous);
    await onSmallDisk(cluster.peer(1), disk);
  });
}

async function acrossReleases(node, previous) {
  const old = projectFolder(node, node.kubeconfig, 'shop', previous).shoal;
  const { shoal, write } = projectFolder(node, node.kubeconfig, 'shop');
  const takeDown = (command) => command.ok('down', '-v', '--confirm', 'shop');
  async function restartAs(command) {
    await node.stop();
    await node.start([...command, 'start']);
  }
  async function undelete(command, when) {
    await command.ok('data', 'undelete');
    await command.ok('up');
    assert.is(await command.ok('exec', '-T', 'db', 'busybox', 'cat', '/data/row'), 'kept');
    console.log(`the row is back: ${when}`);
  }
  write({ Dockerfile: `FROM ${busybox}\nENV BUILT=yes\n`, 'compose.yaml': file });
  await old.ok('up');
  await old.ok('exec', '-T', 'db', 'sh', '-c', 'echo kept > /data/row');
  await old.ok('protect');
  await takeDown(old);
  await restartAs(shoalCommand);
  await undelete(shoal, 'deleted before the upgrade, and asked for during it');
  await takeDown(shoal);
  await restartAs(previous);
  await undelete(old, 'deleted during the upgrade, and asked for after its rollback');
  await takeDown(old);
  await restartAs(shoalCommand);
  const finish = [...shoalCommand, 'upgrade', 'finish', '--kubeconfig', node.kubeconfig];
  await until('the new feature level', () => node.ok(finish), patienceMs);
  await until('the volume to go', async () => (await node.kubectl('get', 'pv', '-o', 'name')) === '', patienceMs);
  await undelete(shoal, 'deleted before the upgrade, and asked for after it');
  await takeDown(old);
  await undelete(old, "deleted and asked for with the previous release's command");
}

async function onSmallDisk(node, disk) {
  const volume = (...args) => node.ok([...shoalCommand, 'volume', ...args, '--kubeconfig', node.kubeconfig]);
  const deleted = async () => JSON.parse(await volume('-o', 'json')).deleted;
  const exec = (name, script) => node.kubectl('-n', name, 'exec', 'db', '--', 'sh', '-c', script);
  const freeMiB = () => Math.floor((statfsSync(disk).bavail * statfsSync(disk).bsize) / 2 ** 20);
  async function run(namespace) {
    const containers = [
      { name: 'db', image: busybox, command: sleeping, volumeMounts: [{ name: 'v', mountPath: '/v' }] },
    ];
    const volumes = [{ name: 'v', persistentVolumeClaim: { claimName: 'data' } }];
    await node.apply({
      apiVersion: 'v1',
      kind: 'Pod',
      metadata: { name: 'db', namespace },
      spec: { containers, volumes },
    });
    await node.kubectl('-n', namespace, 'wait', '--for=condition=Ready', 'pod/db', '--timeout=120s');
  }
  async function install(namespace, storageClassName, mebibytes) {
    const spec = {
      storageClassName,
      accessModes: ['ReadWriteOnce'],
      resources: { requests: { storage: `${mebibytes}Mi` } },
    };
    await node.kubectl('create', 'namespace', namespace);
    await node.apply({ apiVersion: 'v1', kind: 'PersistentVolumeClaim', metadata: { name: 'data', namespace }, spec });
    await run(namespace);
  }
  async function uninstall(namespace) {
    await node.kubectl('delete', 'namespace', namespace);
    const isMeasured = (each) => each.namespace === namespace && each.bytes !== null;
    await until('the deleted volume', async () => (await deleted()).some(isMeasured), patienceMs);
  }
  const fill = (namespace, mebibytes) =>
    exec(namespace, `busybox dd if=/dev/zero of=/v/large bs=1M count=${mebibytes} conv=fsync`);

  await install('wiki', 'replicated', 1024);
  await exec('wiki', 'echo kept > /v/row');
  await uninstall('wiki');
  console.log(await volume());
  console.log(await volume('salvage', 'wiki/data'));
  await run('wiki');
  assert.is(await exec('wiki', 'busybox cat /v/row'), 'kept');
  await uninstall('wiki');

  const wanted = freeMiB() + 200;
  await install('logs', 'local', wanted);
  await fill('logs', wanted);
  assert.equal(await deleted(), []);
  console.log(`a program has written ${wanted} MiB at full speed, with ${wanted - 200} MiB free`);
  await uninstall('logs');
  console.log(`${freeMiB()} MiB are free before a new replicated claim of 1,500 MiB`);
  await install('large', 'replicated', 1500);
  assert.equal(await deleted(), []);
  assert.not.ok(readdirSync(join(node.dir, 'shoal/volumes')).some((name) => name.endsWith('~erased')));
  const events = await node.kubectl('get', 'events', '-A');
  assert.not.match(events, /DiskPressure|FillingDisk|Evicted|ProvisioningFailed/, events);
  console.log(events.match(/.*DeletedDataErased.*/g).join('\n'));
}
