// Contract tests for a pod's cgroup, which Docker and containerd must pass with either cgroup driver and version.

import { EventEmitter, once } from 'node:events';
import { existsSync, globSync, mkdtempSync, readFileSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { basename, dirname, join } from 'node:path';
import * as assert from 'uvu/assert';
import { createDiskSpace } from '../../runtime/host/sharing/disk-space.ts';
import { deletedBytesIn } from '../../runtime/host/sharing/open-files.ts';
import { until } from '../until.ts';
import { launch, makePod } from './engine.ts';

const isV2 = existsSync('/sys/fs/cgroup/cgroup.controllers');
const dirsOf = (cgroup) => globSync(`/sys/fs/cgroup{,/*}${cgroup}`);
const weightOf = (cgroup) => Number(readFileSync(dirsOf(`${cgroup}/cpu.{weight,shares}`)[0], 'utf8'));

export function podCgroupContract(it) {
  it("a pod's cgroup is named after its UID, weighs what its containers request, and is removed with the pod", async (harness) => {
    const place = await makePod(harness);
    const id = await launch(harness, 'sleep 600', { name: 'a', cpuRequestMilli: 100 }, place);
    await launch(harness, 'sleep 600', { name: 'b', cpuRequestMilli: 300 }, place);
    const { usage } = await harness.call({ call: 'usage', detailed: true });
    const [first] = usage.containers.map(({ details }) => details.cgroup);
    const pod = dirname(first);
    assert.match(pod, new RegExp(`kubepods.ns[a-z]{12}.pod${place.pod.uid.replace('-', '[-_]')}(.slice)?$`));
    assert.is(usage.containers[0].details.oomKills, 0);
    assert.is(weightOf(pod), isV2 ? 16 : 102 + 307);
    const resources = { cpuRequestMilli: 900, cpuLimitMilli: 0, memoryLimitBytes: 0 };
    await harness.call({ call: 'update-container', id, resources });
    assert.is(weightOf(pod), isV2 ? 47 : 921 + 307);
    await harness.call({ call: 'remove-sandbox', id: place.sandbox });
    assert.equal(dirsOf(pod), []);
  });

  it("a namespace's pods share a cgroup, which is removed with the last of them", async (harness) => {
    const places = [];
    for (const name of ['first', 'second']) {
      const pod = { namespace: 'shop-pr-1', name, uid: `${process.pid}-${name}` };
      places.push({ ...(await makePod(harness, { pod })), pod });
      await launch(harness, 'sleep 600', {}, places.at(-1));
    }
    const { usage } = await harness.call({ call: 'usage', detailed: true });
    const [shared, ...others] = new Set(usage.containers.map(({ details }) => dirname(dirname(details.cgroup))));
    assert.equal(others, []);
    await harness.call({ call: 'remove-sandbox', id: places[0].sandbox });
    assert.not.equal(dirsOf(shared), []);
    await harness.call({ call: 'remove-sandbox', id: places[1].sandbox });
    assert.equal(dirsOf(shared), []);
  });

  it("a claim's size includes a file that is deleted but still open", async (harness) => {
    const source = mkdtempSync(join(tmpdir(), 'pvc-'));
    try {
      const script = 'exec 3>/data/log; busybox rm /data/log; busybox head -c 3145728 /dev/zero >&3; busybox sleep 600';
      await launch(harness, script, { mounts: [{ source, target: '/data', readOnly: false }] });
      await until('the deleted log is counted', async () => (await deletedBytesIn(basename(source))) >= 3 * 2 ** 20);
      assert.is(await deletedBytesIn('pvc-other'), 0);
    } finally {
      rmSync(source, { recursive: true });
    }
  });

  it("what a container's ended processes wrote counts, and so does the size of a node's folder", async (harness) => {
    // A tmpfs counts no writes.
    const source = mkdtempSync('/var/tmp/media-');
    const replies = new EventEmitter();
    const storage = { root: async () => source };
    const port = createDiskSpace({ folder: source, storage, deliver: ({ op, event }) => replies.emit(op, event) });
    const ask = async (call, ...rest) => (await Promise.all([once(replies, call), port[call](call, ...rest)]))[0][0];
    try {
      const script = 'for n in 1 2 3; do busybox head -c 1048576 /dev/zero >/m/$n; done; busybox sleep 600; exit';
      const id = await launch(harness, script, { mounts: [{ source, target: '/m', readOnly: false }] });
      await until('the writes count', async () => (await ask('listOpenFiles', [id])).written[id] >= 3 * 2 ** 20);
      assert.is(Math.round((await ask('walkNodeFolder', source)).used / 2 ** 20), 3);
      assert.equal(await ask('walkNodeFolder', '/dev'), {});
      assert.equal(await ask('walkNodeFolder', join(source, '1')), {});

      const mounts = [{ source, target: '/m', readOnly: false }];
      const loop = (body) =>
        launch(harness, `while :; do n=$((n + 1)); ${body}; busybox usleep 50000; done`, { mounts });
      const journal = await loop('{ busybox rm /m/journal; busybox usleep 50000; } >/m/journal');
      const filler = await loop('busybox usleep 20000 >/m/new-$n');
      await until('a watch sees a short write', async () => {
        const seen = (await ask('watchOpenFiles', [id, journal, filler], 500)).files.map(({ container }) => container);
        assert.equal(
          seen.filter((container) => container !== filler),
          [],
        );
        return seen.length > 0;
      });
    } finally {
      rmSync(source, { recursive: true, force: true, maxRetries: 20 });
    }
  });
}
