// The names of namespaces' cgroups, and the port that reads and sets them, on a stand-in for /sys/fs/cgroup.

import { mkdirSync, mkdtempSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { test } from 'uvu';
import * as assert from 'uvu/assert';
import {
  isNamespaceCgroup,
  namespaceCgroupPath,
  startingIn,
  unlessStarting,
} from '../../../../runtime/engines/shared/namespace-cgroup.ts';
import { createNamespaceCgroups } from '../../../../runtime/engines/shared/namespace-cgroups.ts';
import { isPodCgroup, podCgroupPath } from '../../../../runtime/engines/shared/pod-cgroup.ts';

const uid = '0b5c6f1e-7a52-4c0d-9d3e-2f6a8b1c4d5e';

test("a pod's path has a kubelet's shape, whatever its namespace is named", () => {
  const shapes = {
    cgroupfs: /^\/shoal\/kubepods\/[a-z]+\/pod([\da-f-]{36})$/,
    systemd: /^\/shoal\.slice\/shoal-kubepods\.slice\/(shoal-kubepods-[a-z]+)\.slice\/\1-pod([\da-f_]{36})\.slice$/,
  };
  for (const [driver, shape] of Object.entries(shapes)) {
    const names = ['podinfo', 'shop', 'shop-pr-1', `pod${uid}`, 'a'.repeat(63)];
    const parents = names.map((name) => namespaceCgroupPath(driver, 'peer', name));
    assert.is(new Set([...parents, namespaceCgroupPath(driver, 'other', 'shop')]).size, names.length + 1);
    for (const parent of parents) {
      const path = podCgroupPath(driver, uid, parent);
      assert.match(path, shape);
      assert.is(path.replaceAll('kubepods', '').split('pod').length, 2);
      assert.equal([parent, path].map(isPodCgroup), [false, true]);
      assert.equal([parent, path].map(isNamespaceCgroup), [true, false]);
    }
  }
});

test("a namespace's cgroup is not removed while a pod starts in it, and a start waits for a removal", async () => {
  const steps = [];
  await startingIn('/ns/pod', () => unlessStarting('/ns', async () => void steps.push('removed too early')));
  const removal = Promise.withResolvers();
  const removing = unlessStarting('/ns', () => removal.promise.then(() => void steps.push('removed')));
  const starting = startingIn('/ns/pod', async () => void steps.push('started'));
  await new Promise(setImmediate);
  removal.resolve();
  await Promise.all([removing, starting]);
  assert.equal(steps, ['removed', 'started']);
});

test('on cgroup v2, the port finds namespaces and the pods of an earlier release, and sets their files', async () => {
  const root = mkdtempSync(join(tmpdir(), 'cgroups-'));
  const shop = namespaceCgroupPath('cgroupfs', 'peer', 'shop');
  const pod = podCgroupPath('cgroupfs', 'new', shop);
  const older = podCgroupPath('cgroupfs', 'old');
  function put(path, files) {
    mkdirSync(join(root, path), { recursive: true });
    for (const [name, text] of Object.entries(files)) writeFileSync(join(root, path, name), `${text}\n`);
  }
  put('/', { 'cgroup.controllers': 'cpu io memory pids' });
  put(shop, { 'pids.current': 99, 'pids.max': 100, 'cpu.weight': 100, 'io.weight': 100 });
  put(pod, { 'pids.current': 98, 'cpu.weight': 39 });
  put(older, { 'pids.current': 3, 'pids.max': 'max', 'cpu.stat': 'usage_usec 7000\nuser_usec 1' });
  const reply = Promise.withResolvers();
  const options = { owner: 'peer', readPids: () => undefined, sharesDisk: true, deliver: reply.resolve, root };
  try {
    const port = createNamespaceCgroups(options);
    const pods = ['new', 'old', 'pending'].map((each) => ({ namespace: 'shop', uid: each }));
    port.read('op', pods);
    const [own, beside, ...others] = (await reply.promise).event.groups;
    assert.equal(own.pods, [{ uid: 'new', path: pod, tasks: 98 }]);
    assert.equal(own.tasks, { current: 99, limit: 100, hasHitLimit: true });
    assert.equal([beside.path, beside.cpuUs, beside.tasks.limit, others], [older, 7_000, null, []]);
    port.apply([
      { path: shop, weight: 250, tasksMax: 900 },
      { path: pod, cpuShares: 2_048 },
    ]);
    const files = [`${shop}/cpu.weight`, `${shop}/io.weight`, `${shop}/pids.max`, `${pod}/cpu.weight`];
    const values = files.map((file) => Number(readFileSync(join(root, file), 'utf8')));
    assert.equal(values, [250, 250, 900, 79]);
  } finally {
    rmSync(root, { recursive: true });
  }
});

test.run();
