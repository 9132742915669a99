// How long a replicated volume is down: at 1Gi and at 2Ti, with and without data, and beside many others. Needs root,
// QEMU and PostgreSQL. GIB_DATA and CLAIMS set its size, and PART picks `sizes` or `claims`.

import { execFile, execFileSync } from 'node:child_process';
import { randomBytes } from 'node:crypto';
import { closeSync, fsyncSync, mkdirSync, openSync, statSync, writeSync } from 'node:fs';
import { dirname, join } from 'node:path';
import { setTimeout as sleep } from 'node:timers/promises';
import { promisify } from 'node:util';
import { until } from '../test/e2e/cluster.ts';
import type { HostPeer } from '../test/e2e/host-cluster.ts';
import { startDatabaseCluster } from '../test/trials/volumes/database.ts';
import type { DatabaseCluster } from '../test/trials/volumes/database.ts';
import { copiesOn, forgetVolumes, killProcessesOf } from '../test/trials/volumes/power.ts';
import { printTable, sizeFrom } from './figures.ts';

const patienceMs = 240_000;

export async function benchVolumeOutages(): Promise<void> {
  const parts = { sizes: benchSizes, claims: benchClaims };
  for (const [name, part] of Object.entries(parts)) {
    if ((process.env['PART'] ?? name) !== name) continue;
    const cluster = await startDatabaseCluster(name === 'sizes' ? mountLargeDisk : undefined);
    await part(cluster).finally(cluster.close);
  }
}

/** Sparse, so that it takes only what is written to it. */
function mountLargeDisk({ dir, kubeconfig }: HostPeer): void {
  const image = join(dir, 'disk.img');
  mkdirSync(dirname(kubeconfig), { recursive: true });
  execFileSync(
    'mkfs.ext4',
    ['-q', '-m0', '-N', '20000', '-J', 'size=32', '-E', 'assume_storage_prezeroed=1', image, '2500G'],
    { stdio: 'ignore' },
  );
  execFileSync('mount', ['-o', 'loop,noinit_itable', image, dirname(kubeconfig)]);
}

async function secondsOf(work: () => Promise<unknown>): Promise<string> {
  const startMs = performance.now();
  await work();
  return ((performance.now() - startMs) / 1_000).toFixed(1);
}

async function powerOff(hosts: readonly HostPeer[]): Promise<void> {
  for (const host of hosts) host.cut();
  await Promise.all(hosts.map(killProcessesOf));
}

async function powerOn(hosts: readonly HostPeer[]): Promise<void> {
  await Promise.all(hosts.map(forgetVolumes));
  for (const host of hosts) host.heal();
  await Promise.all(hosts.map((host) => host.start()));
}

const healthy = ({ volumes }: DatabaseCluster): Promise<unknown> =>
  until('healthy volumes', async () => (await volumes()).every(({ health }) => health === 'Healthy'), patienceMs);

async function benchSizes(cluster: DatabaseCluster): Promise<void> {
  const { peers } = cluster;
  const [small, large] = await Promise.all([
    cluster.addDatabase('small', 'replicated', '1Gi'),
    cluster.addDatabase('large', 'replicated', '2Ti'),
  ]);
  const commit = ({ sql }: typeof small): Promise<unknown> =>
    until('a commit', () => sql('create table if not exists probe (n int); insert into probe values (1)'), patienceMs);
  const commitTimes = (): Promise<string[]> => Promise.all([small, large].map((each) => secondsOf(() => commit(each))));
  await healthy(cluster);

  const restarts: string[] = [];
  for (const [name, database] of Object.entries({ small, large }))
    restarts.push(
      await secondsOf(() =>
        cluster
          .peer(1)
          .kubectl('delete', 'pod', `${name}-0`)
          .then(() => commit(database)),
      ),
    );
  await healthy(cluster);
  const users = (await cluster.volumes()).map(({ attachedTo }) => attachedTo);
  const replica = peers.filter(({ name }) => !users.includes(name)).slice(0, 1);
  await powerOff(replica);
  const losses = await commitTimes();
  await powerOn(replica);
  await healthy(cluster);
  printTable(
    'volume-outages: seconds until the next commit',
    ['', '1Gi', '2Ti'],
    [
      ['the pod is restarted', ...restarts],
      ["a copy's host is lost", ...losses],
    ],
  );

  const gibibytes = sizeFrom('GIB_DATA', 4),
    startGibibyte = 1_100;
  const { name } = (await large.volume()) ?? { name: '' };
  const files = peers.flatMap(copiesOn).filter((file) => file.includes(name));
  const recovery = (): Promise<string> => secondsOf(() => powerOn(peers).then(() => commit(large)));
  await powerOff(peers);
  const withoutData = await recovery();
  await healthy(cluster);
  await powerOff(peers);
  for (const file of files) fill(file, startGibibyte, gibibytes);
  const script = `dd if="$0" bs=4M skip=${startGibibyte * 256} count=${gibibytes * 256} iflag=direct status=none | b2sum`;
  const hashing = await secondsOf(() =>
    Promise.all(files.map((file) => promisify(execFile)('sh', ['-c', script, file]))),
  );
  printTable(
    'volume-outages: after a power cut of all hosts',
    ['', 'seconds'],
    [
      ['until the next commit', withoutData],
      [`the same with ${gibibytes} GiB of data`, await recovery()],
      ['dd and b2sum on that data in the three copies, side by side', hashing],
    ],
  );
}

const noise = randomBytes(16 * 2 ** 20);

/** Writes into blocks that the file system doesn't use, which is far quicker than through the volume. */
function fill(path: string, startGibibyte: number, gibibytes: number): void {
  const file = openSync(path, 'r+');
  for (let done = 0; done < gibibytes * 2 ** 30; done += noise.length)
    writeSync(file, noise, 0, noise.length, startGibibyte * 2 ** 30 + done);
  fsyncSync(file);
  closeSync(file);
}

async function benchClaims(cluster: DatabaseCluster): Promise<void> {
  const claims = sizeFrom('CLAIMS', 20),
    [first, home] = [cluster.peer(1), cluster.peer(3)];
  const beats = Array.from({ length: claims }, (_, index) => join(cluster.router.dir, `busy-${index}`));
  const allWrite = (sinceMs: number): Promise<unknown> =>
    until('writes', () => beats.every((beat) => statSync(beat).mtimeMs > sinceMs), patienceMs);
  const revision = async (): Promise<number> =>
    Number(JSON.parse(await first.kubectl('get', '--raw', '/api/v1/namespaces')).metadata.resourceVersion);
  await first.apply(busyClaims(claims, home.name, cluster.router.dir));
  await allWrite(0);
  await healthy(cluster);
  const seconds = 30,
    before = await revision();
  await sleep(seconds * 1_000);
  const writes = (await revision()) - before;
  const lost = (await cluster.volumes()).filter(({ attachedTo }) => attachedTo === home.name).length;
  const outage = await secondsOf(() => powerOff([home]).then(() => allWrite(Date.now() + 500)));
  printTable(
    `volume-outages: ${claims} claims, each with four synced writes of 256 KiB a second`,
    ['', ''],
    [
      ['writes to the log a second', (writes / seconds).toFixed(1)],
      [`seconds until all write again after the node of ${lost} is lost`, outage],
    ],
  );
}

/** Each pod touches a file in `directory` after each write. */
function busyClaims(replicas: number, node: string, directory: string): object {
  const labels = { app: 'busy' };
  const script = `while :; do for n in \`seq 160\`; do sleep 0.25
    dd if=/dev/zero of=/data/file bs=256k count=1 seek=$n conv=notrunc,fsync status=none && : >${directory}/$POD; done; done`;
  const container = {
    name: 'writer',
    image: 'shoal.dev/host',
    command: ['sh', '-c', script],
    env: [{ name: 'POD', valueFrom: { fieldRef: { fieldPath: 'metadata.name' } } }],
    volumeMounts: [{ name: 'data', mountPath: '/data' }],
  };
  const preference = { matchExpressions: [{ key: 'kubernetes.io/hostname', operator: 'In', values: [node] }] };
  const affinity = { nodeAffinity: { preferredDuringSchedulingIgnoredDuringExecution: [{ weight: 100, preference }] } };
  const claim = {
    storageClassName: 'replicated',
    accessModes: ['ReadWriteOnce'],
    resources: { requests: { storage: '64Mi' } },
  };
  return {
    apiVersion: 'apps/v1',
    kind: 'StatefulSet',
    metadata: { name: 'busy' },
    spec: {
      replicas,
      podManagementPolicy: 'Parallel',
      selector: { matchLabels: labels },
      template: { metadata: { labels }, spec: { affinity, containers: [container] } },
      volumeClaimTemplates: [{ metadata: { name: 'data' }, spec: claim }],
    },
  };
}
