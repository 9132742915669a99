// Events that grow a mounted volume. It belongs to a second project, so the ledger is its neighbour.

import assert from 'node:assert/strict';
import { quantityValue } from '../../cluster/objects/quantity.ts';
import { until } from '../until.ts';
import type { Event } from './events.ts';
import { patienceMs } from './guest.ts';
import type { Guest } from './guest.ts';
import type { Stage } from './stage.ts';

const mebibyte = 2 ** 20;
const firstMiB = 512;
const fileMiB = 16;
const project = {
  name: 'uploads',
  services: { keeper: { build: '../ledger', command: ['/bin/ledger', 'db'], volumes: ['files:/data'] } },
  volumes: { files: { 'x-shoal': { class: 'replicated', size: `${firstMiB}Mi` } } },
};
const kubectl = 'kubectl -n uploads';

/** By the step of growing: the program that takes it, and what runs in its place until the power is cut. */
const steps: Readonly<Record<string, readonly [program: string, script: string]>> = {
  'space is reserved': ['fallocate', '$real "$@"'],
  'the copy has grown, but not its record': ['dd', ':'],
  'the next front runs': ['dmsetup', '$real "$@"'],
  'the device has grown': ['resize2fs', ':'],
  'the file system is growing': ['resize2fs', '$real "$@" & sleep 0.2; kill -STOP $(pidof qemu-storage-daemon)'],
  'the file system has grown': ['resize2fs', '$real "$@"'],
};

export const growthEvents: Readonly<Record<string, Event>> = {
  'fill-volume': {
    allows: 'nothing',
    async happen(guest, stage) {
      const data = await deploy(guest, stage);
      const containers = await guest.run('docker ps -q');
      const startMs = performance.now();
      const count = (3 * firstMiB) / fileMiB;
      await guest.run(`cd ${data}; for n in $(seq ${count}); do cp /root/upload upload-$n; done; sync -f .`);
      const rate = Math.round((count * fileMiB * 1000) / (performance.now() - startMs));
      console.log(`  ${rate} MiB/s; the volume has ${await capacityMiB(stage)} MiB`);
      assert.ok((await capacityMiB(stage)) >= 4 * firstMiB);
      assert.equal(await guest.run('docker ps -q'), containers);
      await checkUploads(guest, data, count);
    },
  },
  'runaway-log': {
    allows: 'nothing',
    async happen(guest, stage) {
      const data = await deploy(guest, stage);
      const beforeMiB = await capacityMiB(stage);
      // Beyond the tenth that no copy takes, this leaves room for one small step.
      const spare = (): Promise<string> =>
        guest.run("df -m --output=size,avail / | awk 'END { print int($2 - $1 / 10) }'");
      await guest.run(`fallocate --length ${Number(await spare()) - 1_400}M /root/ballast; sleep 11`);
      await assert.rejects(guest.run(`cd ${data}; cat /dev/zero >>log`), /No space left/);
      await until('the warning', () => stage.type(`${kubectl} get events | grep 'must keep room'`), patienceMs);
      console.log(`  from ${beforeMiB} to ${await capacityMiB(stage)} MiB; the disk can spare ${await spare()} MiB`);
      assert.ok((await capacityMiB(stage)) > beforeMiB);
      assert.ok(Number(await spare()) > 900);
      // The volume counts as filling for ten more seconds, and would take the ballast's room.
      await guest.run(`rm ${data}/log; sleep 15; rm /root/ballast`);
    },
  },
  'power-cut-while-growing': {
    allows: 'kill',
    async happen(guest, stage) {
      const data = await deploy(guest, stage);
      let count = Number(await guest.run(`ls ${data} | grep -c ^upload- || :`));
      for (const [step, [program, script]] of Object.entries(steps)) {
        count += 1;
        await guest.run(`cd ${data}; cp /root/upload upload-${count}; sync upload-${count} .`);
        await intercept(guest, program, script);
        const sizeMiB = (await capacityMiB(stage)) + 256;
        const patch = JSON.stringify({ spec: { resources: { requests: { storage: `${sizeMiB}Mi` } } } });
        await stage.type(`${kubectl} patch pvc files -p '${patch}'`);
        await until(step, () => guest.run('ls /run/reached'), patienceMs);
        await guest.cutPower();
        await guest.powerOn();
        await until('the new size', async () => (await capacityMiB(stage)) === sizeMiB, patienceMs);
        await until('the mount', () => guest.run(`ls -d ${data}`), patienceMs);
        await checkUploads(guest, data, count);
        const blocks = await guest.run(
          `dumpe2fs -h $(findmnt -no SOURCE -T ${data}) | awk '/^Block count/ { print $3 }'`,
        );
        assert.equal(Number(blocks) * 4_096, sizeMiB * mebibyte);
        console.log(`  cut when ${step}: ${count} files are whole, in ${sizeMiB} MiB`);
      }
      await stage.type(`${kubectl} scale deployment keeper --replicas 0`);
      await until('the unmount', () => guest.run(`! ls -d ${data}`).then(() => true), patienceMs);
      await guest.run(`e2fsck -fn /var/lib/shoal/volumes/${await volumeName(stage)}.*.img`);
    },
  },
};

/** Deploys the project unless it runs. Resolves to a pattern for its volume's directory. */
async function deploy(guest: Guest, stage: Stage): Promise<string> {
  await stage.type(`${kubectl} get pvc files || {
    mkdir ../uploads; cd ../uploads; echo '${JSON.stringify(project)}' >compose.yaml; shoal deploy --yes
    ${kubectl} annotate pvc files shoal.dev/auto-grow=true
  }`);
  await guest.run(`[ -e /root/upload ] || { head -c ${fileMiB}M /dev/urandom >/root/upload; sync; }`);
  return `/var/lib/shoal/attachments/${await volumeName(stage)}.*/mount/data`;
}

const volumeName = ({ type }: Stage): Promise<string> =>
  type(`${kubectl} get pvc files -o jsonpath={.spec.volumeName}`);

const capacityMiB = async ({ type }: Stage): Promise<number> =>
  (quantityValue(await type(`${kubectl} get pvc files -o jsonpath={.status.capacity.storage}`)) ?? 0) / mebibyte;

async function checkUploads({ run }: Guest, data: string, count: number): Promise<void> {
  await run(
    `echo 3 >/proc/sys/vm/drop_caches; cd ${data}; for n in $(seq ${count}); do cmp /root/upload upload-$n; done`,
  );
}

/** Stops the volume's growth at the peer's next use of this program for it. A mount keeps that from outlasting a boot. */
async function intercept({ run }: Guest, program: string, script: string): Promise<void> {
  await run(`path=$(command -v ${program}); mkdir /run/real; cp $path /run/real/; cat >/run/stand-in <<'END'
#!/bin/sh
real=/run/real/${program}
case "${program} $*" in
  fallocate*--keep-size*.img | 'dmsetup load'* | resize2fs*) ;;
  dd*.state*) state=\${1#of=}; [ $(stat -c %s \${state%state}img) != $(head -1 $state | cut -d' ' -f1) ] || exec $real "$@" ;;
  *) exec $real "$@" ;;
esac
${script}
touch /run/reached; sleep 1000
END
chmod +x /run/stand-in; mount --bind /run/stand-in $path; mount -o remount,bind,exec $path; mount -o remount,exec /run`);
}
