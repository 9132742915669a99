// Counts the disk flushes of everyday work on a replicated volume, with write-through and without, and with the data
// journal and without. It runs in a guest of `npm run test:machines`, whose kernel has `nbd`. A guest's processor is
// slow, so its times mislead; each flush is slowed too, so that writes queue up behind it as on a real disk.
//
//     npm run bench write-modes -- RELEASE_FOLDER [FLUSH_MS]
//
// Needs root, and what `.ci/run --install` installs.

import { readFileSync } from 'node:fs';
import { join, resolve } from 'node:path';
import { shellWord } from '../../cluster/shell-word.ts';
import { defaultHypervisor, hypervisors } from '../../test/machines/hypervisors.ts';
import { prepareImages } from '../../test/machines/images.ts';
import { openStage } from '../../test/machines/stage.ts';
import { printTable, ratio } from '../figures.ts';
import { inScratch } from '../scratch.ts';

const [release = '', flushMs = '20'] = process.argv.slice(2);
const volumes = [true, false].flatMap((hasJournal) =>
  ['always', 'never'].map((writeThrough) => ({
    name: `${writeThrough}-${hasJournal}`,
    annotations: { 'shoal.dev/write-through': writeThrough, 'shoal.dev/data-journal': `${hasJournal}` },
  })),
);
const manifests = volumes.flatMap(({ name, annotations }) => [
  {
    apiVersion: 'v1',
    kind: 'PersistentVolumeClaim',
    metadata: { name, annotations },
    spec: {
      storageClassName: 'replicated',
      accessModes: ['ReadWriteOnce'],
      resources: { requests: { storage: '256Mi' } },
    },
  },
  {
    apiVersion: 'v1',
    kind: 'Pod',
    metadata: { name },
    spec: {
      containers: [{ name: 'idle', image: 'shoal.dev/hello:1', volumeMounts: [{ name, mountPath: '/data' }] }],
      volumes: [{ name, persistentVolumeClaim: { claimName: name } }],
    },
  },
]);

/** Puts the copies on a disk of their own, and prints the file that has its counters. */
const slowDisk = `truncate -s 3G /slow; loop=$(losetup --find --show /slow); mkfs.ext4 -q -E assume_storage_prezeroed=1 $loop
dmsetup create slow --table "0 $(blockdev --getsz $loop) delay $loop 0 0 $loop 0 0 $loop 0 ${Number(flushMs)}"
mount -o X-mount.mkdir /dev/mapper/slow /var/lib/shoal/volumes
echo /sys/block/$(basename $loop)/stat`;

await inScratch('write-modes', async (logDir) => {
  const images = prepareImages(defaultHypervisor === 'uml', false);
  const { guests, type, useRelease, close } = await openStage(1, {
    images,
    hypervisor: hypervisors[defaultHypervisor],
    logDir,
  });
  const [guest] = guests;
  try {
    await Promise.all([useRelease(resolve(release)), guest.powerOn()]);
    await type('shoal add owner@m1 --election-timeout 20s --yes');
    const counters = await guest.run(slowDisk);
    await type(
      `echo ${shellWord(JSON.stringify({ apiVersion: 'v1', kind: 'List', items: manifests }))} | kubectl apply -f -`,
    );
    await type('kubectl wait --for=condition=Ready --timeout=10m pods --all');
    await guest.run('cat /sys/block/nbd*/pid');
    const loads = readFileSync(join(import.meta.dirname, 'write-modes/loads.ts'), 'utf8');
    await guest.run(`echo ${shellWord(loads)} >/root/loads.mts`);

    const costs: Record<string, { flushes: number; ms: number }>[] = [];
    for (const { name } of volumes) {
      const volume = await type(`kubectl get pvc ${name} -o jsonpath={.spec.volumeName}`);
      const folder = `/var/lib/shoal/attachments/${volume}.*/mount/data`;
      costs.push(JSON.parse(await guest.run(`/usr/lib/shoal/bin/node /root/loads.mts ${folder} ${counters}`)));
    }
    for (const [title, through, without] of [
      ['With the data journal', costs[0], costs[1]],
      ['Without it', costs[2], costs[3]],
    ] as const) {
      const rows = Object.entries(through).map(([work, { flushes, ms }]) => [
        work,
        `${flushes}`,
        `${without[work].flushes}`,
        ratio(without[work].ms, ms),
      ]);
      printTable(title, ['Work', 'Flushes with write-through', 'Without', "Write-through's rate"], rows);
    }
  } finally {
    await close();
  }
});
