// All three hosts lose power under load, three times, and keep every acknowledged API write and every record that a
// pod had synced to its claim. Each data directory is a file system that drops what wasn't synced. Needs root and Docker.

import { readFileSync } from 'node:fs';
import { join } from 'node:path';
import { assert } from '../../cluster/assert.ts';
import { busybox } from '../docker.ts';
import { until } from '../e2e/cluster.ts';
import { patienceMs, printLogs, startHostCluster } from '../e2e/host-cluster.ts';
import { mountDisk } from './hosts/disks.ts';
import { lostWrites, startWrites } from './load/write-load.ts';

const cuts = 3,
  writesBetweenCuts = 100,
  recordsBetweenCuts = 20;

/** Acknowledges each record, once it is synced, in a file that is not on the disk. */
const recorder = `while read id < /proc/sys/kernel/random/uuid; do
  echo $id >> /data/records && /bin/busybox sync /data/records /data && echo $id >> /outside/acknowledged
  /bin/busybox usleep 50000
done`;

let disks = [];
const cluster = await startHostCluster({
  lans: [0, 0, 0],
  found(first, others) {
    disks = [first, ...others].map((peer) => mountDisk(peer));
    return first.start();
  },
});
const { peers, router } = cluster,
  acks = [];
const records = () =>
  readFileSync(join(router.dir, 'acknowledged'), { encoding: 'utf8', flag: 'a+' }).split('\n').slice(0, -1);

try {
  await cluster.peer(1).apply(statefulSet());
  startWrites(cluster, acks);
  for (let cut = 1; cut <= cuts; cut += 1) {
    const [writes, recorded] = [acks.length + writesBetweenCuts, records().length + recordsBetweenCuts];
    await until('more writes', () => acks.length >= writes && records().length >= recorded, patienceMs);
    await cutPower();
    await checkAfter(cut);
  }
} catch (error) {
  printLogs(peers);
  throw error;
} finally {
  await cluster.close();
}

async function cutPower() {
  for (const disk of disks) disk.cutPower();
  await Promise.all(peers.map((peer) => peer.stop('SIGKILL')));
  await Promise.all(
    peers.map(async ({ docker }) => {
      for (const { Id } of await docker.listContainers())
        await docker
          .getContainer(Id)
          .kill()
          .catch(() => {});
    }),
  );
  for (const disk of disks) disk.powerOn();
}

async function checkAfter(cut) {
  const [writes, recorded] = [[...acks], records()];
  await Promise.all(peers.map((peer) => peer.start()));
  for (const peer of peers) {
    await until(`${peer.name} to catch up`, () => peer.kubectl('get', '--raw', '/readyz'), patienceMs);
    const lost = await lostWrites(peer, writes);
    assert(lost === 0, `${peer.name} lost ${lost} acknowledged writes`);
  }
  const text = await until(
    'the pod',
    () => cluster.peer(1).kubectl('exec', 'recorder-0', '--', 'cat', '/data/records'),
    patienceMs,
  );
  const missing = recorded.filter((id) => !text.includes(id));
  assert(missing.length === 0, `the claim lost ${missing.length} synced records`);
  console.log(
    `power cut ${cut}: all ${writes.length} writes are on every peer, and all ${recorded.length} records in the claim`,
  );
}

function statefulSet() {
  const labels = { app: 'recorder' };
  const volumeMounts = [
    { name: 'data', mountPath: '/data' },
    { name: 'outside', mountPath: '/outside' },
  ];
  const pod = {
    containers: [{ name: 'recorder', image: busybox, command: ['sh', '-c', recorder], volumeMounts }],
    volumes: [{ name: 'outside', hostPath: { path: router.dir } }],
  };
  const claim = { accessModes: ['ReadWriteOnce'], resources: { requests: { storage: '10Mi' } } };
  return {
    apiVersion: 'apps/v1',
    kind: 'StatefulSet',
    metadata: { name: 'recorder' },
    spec: {
      selector: { matchLabels: labels },
      template: { metadata: { labels }, spec: pod },
      volumeClaimTemplates: [{ metadata: { name: 'data' }, spec: claim }],
    },
  };
}
