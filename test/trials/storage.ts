// Fills, freezes and removes the disks of one host with Docker. No pod may be lost for another's fault, no volume may
// come back empty, and the log must go on. Arguments select the parts by name.
// Needs root and Docker.

import { execFileSync, spawnSync } from 'node:child_process';
import fs from 'node:fs';
import { join } from 'node:path';
import { Readable } from 'node:stream';
import { setTimeout as sleep } from 'node:timers/promises';
import * as assert from 'uvu/assert';
import { busybox, busyboxFiles, finished } from '../docker.ts';
import { until } from '../e2e/cluster.ts';
import { patienceMs, printLogs, shoalCommand, startHostCluster } from '../e2e/host-cluster.ts';
import { mountDisk } from './hosts/disks.ts';
import { runTrial } from './runner/trial.ts';

let dataDisk;
const cluster = await startHostCluster({
  lans: [0],
  found(first) {
    dataDisk = mountDisk(first, '636M');
    return first.start();
  },
});
const peer = cluster.peer(1);

const pod = (name, script, { image = busybox, volumes = [], mounts = [], limits = {} } = {}) => ({
  apiVersion: 'v1',
  kind: 'Pod',
  metadata: { name },
  spec: {
    terminationGracePeriodSeconds: 0,
    volumes,
    containers: [
      {
        name: 'main',
        image,
        command: ['sh', '-c', `${script}; exec sleep 9999`],
        volumeMounts: mounts,
        resources: { limits },
      },
    ],
  },
});
const claim = (name, storage) => ({
  apiVersion: 'v1',
  kind: 'PersistentVolumeClaim',
  metadata: { name },
  spec: { storageClassName: 'local', accessModes: ['ReadWriteOnce'], resources: { requests: { storage } } },
});
const using = (claimName) => ({
  volumes: [{ name: 'data', persistentVolumeClaim: { claimName } }],
  mounts: [{ name: 'data', mountPath: '/data' }],
});
const configMap = (name, key) => ({ apiVersion: 'v1', kind: 'ConfigMap', metadata: { name }, data: { key } });
const write = (path, megabytes) => `dd if=/dev/zero of=${path} bs=1M count=${megabytes}`;

async function waitFor(what, isSo) {
  const startMs = performance.now();
  await until(what, async () => (await isSo().catch(() => false)) || sleep(1_000, false), patienceMs);
  console.log(`${((performance.now() - startMs) / 1000).toFixed(0).padStart(4)} s  ${what}`);
}

const phases = async () =>
  Object.fromEntries(
    JSON.parse(await peer.kubectl('get', 'pods', '-o', 'json')).items.map(({ metadata, status }) => [
      metadata.name,
      status.reason ?? status.phase,
    ]),
  );
const reach = (phase, ...names) =>
  waitFor(`${names.join(', ')}: ${phase}`, () => phases().then((all) => names.every((name) => all[name] === phase)));
const event = (pattern) => waitFor(`event ${pattern}`, async () => pattern.test(await peer.kubectl('get', 'events')));
const exec = (name, script) => peer.kubectl('exec', name, '--', 'sh', '-c', script);
const isTainted = async () =>
  (await peer.kubectl('get', 'nodes', '-o', 'jsonpath={..taints}')).includes('disk-pressure');

function createDisk(name) {
  const image = join(peer.dir, `${name}.img`);
  execFileSync('mkfs.ext4', ['-q', image, '64M'], { stdio: 'ignore' });
  return (dir) => execFileSync('mount', ['-o', 'loop,X-mount.mkdir', image, dir]);
}

const parts = {
  async limits() {
    const { docker } = peer,
      image = 'shoal.test/volume:1',
      limits = { 'ephemeral-storage': '2Mi' };
    await finished(
      docker,
      await docker.importImage(Readable.from(busyboxFiles()), { repo: image, changes: ['ENV PATH=/bin', 'VOLUME /v'] }),
    );
    const items = Array.from({ length: 60 }, (_, at) => ({ key: 'key', path: `copy-${at}` }));
    await peer.apply(
      configMap('small', 'value'),
      configMap('large', 'x'.repeat(700_000)),
      pod('hosts', write('/etc/hosts', 8), { limits }),
      pod('message', write('/dev/termination-log', 8), { limits }),
      pod('volume', write('/v/file', 8), { image, limits }),
      pod('copies', 'true', {
        limits: { memory: '16Mi' },
        mounts: [{ name: 'v', mountPath: '/v' }],
        volumes: [{ name: 'v', projected: { sources: [{ configMap: { name: 'large', items } }] } }],
      }),
      pod(
        'fits',
        `${write('/dev/shm/file', 8)}; dd of=/sparse bs=1M seek=99 count=0; echo nameserver 127.0.0.1 >/etc/resolv.conf`,
        {
          limits,
          volumes: [
            { name: 'shm', emptyDir: { medium: 'Memory' } },
            { name: 'c', configMap: { name: 'small' } },
            { name: 'e', emptyDir: {} },
          ],
          mounts: [
            { name: 'shm', mountPath: '/dev/shm' },
            { name: 'c', mountPath: '/c' },
            { name: 'e', mountPath: '/c/d', subPath: 'd' },
            { name: 'c', mountPath: '/c/copy', subPath: 'key' },
          ],
        },
      ),
    );
    await reach('Evicted', 'hosts', 'message', 'volume');
    await event(/FailedMount.*pod\/copies.*would take 41Mi/);
    await peer.stop();
    await peer.start();
    await reach('Running', 'fits');
    assert.is(await exec('fits', 'touch /c/d/file; cat /c/copy /etc/resolv.conf'), 'valuenameserver 127.0.0.1');
  },

  async hung() {
    const dir = join(peer.dir, 'hung'),
      names = Array.from({ length: 8 }, (_, at) => `stuck-${at}`);
    createDisk('hung')(dir);
    execFileSync('fsfreeze', ['--freeze', dir]);
    try {
      await peer.apply(
        ...names.map((name) =>
          pod(name, 'true', {
            volumes: [{ name: 'v', hostPath: { path: dir, type: 'Directory' } }],
            mounts: [{ name: 'v', mountPath: '/v', subPath: name }],
          }),
        ),
      );
      await event(/stuck-.*has not responded/);
      assert.match(peer.log(), 'has not responded');
      await peer.apply(claim('healthy', '1Mi'), pod('healthy', 'true', using('healthy')));
      await reach('Running', 'healthy');
      await peer.stop();
      await peer.start();
      await waitFor('a write after a restart', () => peer.apply(configMap('written', 'value')));
    } finally {
      spawnSync('fsfreeze', ['--unfreeze', dir]);
    }
    await reach('Running', ...names);
  },

  async full() {
    await peer.apply(
      claim('hog', '100Mi'),
      pod('database', write('/file', 2)),
      pod('bare', `${write('/file', 3)}; ${write('/e/file', 3)}`, {
        volumes: [{ name: 'e', emptyDir: {} }],
        mounts: [{ name: 'e', mountPath: '/e' }],
      }),
      pod(
        'hog',
        'until [ -e /go ]; do sleep 1; done; until [ -e /stop ]; do cat /dev/zero >>/data/file 2>&-; sleep 0.2; done; rm /data/file',
        using('hog'),
      ),
    );
    await reach('Running', 'database', 'bare', 'hog');
    await exec('hog', 'touch /go');
    await waitFor('the taint', isTainted);
    await event(/EvictionSkipped/);
    await waitFor('shoal status names the claim', async () =>
      (await peer.run([...shoalCommand, 'status', '--kubeconfig', peer.kubeconfig])).stdout.includes(
        'Claim default/hog holds',
      ),
    );
    for (let round = 0; round < 10; round += 1)
      await peer.apply(
        ...Array.from({ length: 15 }, (_, at) => configMap('churn', `${round} ${at}`.padEnd(1_000_000))),
      );
    console.log(`        150 MB written with ${fs.statfsSync(dataDisk.dir).bavail} blocks free`);
    await peer.stop('SIGKILL');
    await peer.start();
    await waitFor('a write after a start on the full disk', () => peer.apply(configMap('churn', 'last')));
    await waitFor('the hog is told to stop', async () => (await exec('hog', 'touch /stop')) === '');
    await waitFor('the taint is gone', async () => !(await isTainted()));
    await reach('Running', 'database', 'bare', 'hog');
  },

  async missing() {
    const dir = join(dataDisk.dir, 'volumes'),
      mount = createDisk('volumes'),
      visit = pod('visits', 'echo visit >>/data/visits', using('visits'));
    mount(dir);
    await peer.apply(claim('visits', '1Mi'), visit);
    await reach('Running', 'visits');
    await peer.kubectl('delete', 'pod', 'visits');
    await peer.stop();
    execFileSync('umount', ['--lazy', dir]);
    const before = fs.readdirSync(dir);
    await peer.start();
    await waitFor('new pods', () => peer.apply(visit, claim('new', '1Mi'), pod('new', 'true', using('new'))));
    await event(/FailedMount.*pod\/visits.*is not mounted/);
    await event(/FailedMount.*pod\/new.*is not mounted/);
    assert.equal(fs.readdirSync(dir), before);
    mount(dir);
    await reach('Running', 'visits', 'new');
    assert.is(await exec('visits', 'cat /data/visits'), 'visit\nvisit');
  },
};

await runTrial({ cluster }, async () => {
  for (const name of process.argv.length > 2 ? process.argv.slice(2) : Object.keys(parts)) {
    console.log(name);
    await parts[name]().catch(async (error) => {
      process.exitCode = 1;
      printLogs(cluster.peers);
      console.log(await peer.kubectl('get', 'pods,events').catch(String), '\nFAIL', error);
    });
    await peer.kubectl('delete', 'pods,pvc', '--all', '--timeout=60s');
  }
});
