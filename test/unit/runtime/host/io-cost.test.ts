// Turning io.cost on and off, on a stand-in for /sys.

import { mkdirSync, mkdtempSync, readFileSync, rmSync, symlinkSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { dirname, join } from 'node:path';
import { test } from 'uvu';
import * as assert from 'uvu/assert';
import { speedIn } from '../../../../runtime/host/sharing/disk-speed.ts';
import { disableIoCost, enableIoCost } from '../../../../runtime/host/sharing/io-cost.ts';

const speed = { wbps: 1e8, rbps: 2e8, wseqiops: 5_000, rseqiops: 6_000, wrandiops: 3_000, rrandiops: 4_000 };

/** The claims are on a logical volume, on a partition of the disk 8:0. */
async function withHost(work) {
  const dir = mkdtempSync(join(tmpdir(), 'io-cost-'));
  const path = (name) => join(dir, 'sys', name);
  function put(name, text, write = writeFileSync) {
    mkdirSync(dirname(path(name)), { recursive: true });
    write(path(name), text);
  }
  const link = (name, target) => put(name, path(target), (from, to) => symlinkSync(to, from));
  put('devices/sda/dev', '8:0\n');
  put('devices/sda/sda2/partition', '2\n');
  link('devices/dm-0/slaves/sda2', 'devices/sda/sda2');
  link('dev/block/254:0', 'devices/dm-0');
  for (const name of ['qos', 'model']) put(`fs/cgroup/io.cost.${name}`, '');
  mkdirSync(join(dir, 'runtime'));
  const host = { sys: path(''), boot: 'first', measured: 0, deviceOf: () => '254:0' };
  host.bootId = () => host.boot;
  host.measure = async () => {
    host.measured += 1;
    return speed;
  };
  const settings = () => ['qos', 'model'].map((name) => readFileSync(path(`fs/cgroup/io.cost.${name}`), 'utf8'));
  try {
    await work({ dir, host, put, path, settings });
  } finally {
    rmSync(dir, { recursive: true });
  }
}

test('the disk below the claims is measured once, and turning io.cost off restores the defaults', () =>
  withHost(async ({ dir, host, settings }) => {
    await enableIoCost(dir, host);
    await enableIoCost(dir, host);
    assert.is(host.measured, 1);
    assert.equal(settings(), [
      '8:0 enable=1 ctrl=user rpct=95 rlat=25000 wpct=95 wlat=25000 min=50 max=100',
      '8:0 ctrl=user model=linear wbps=90000000 rbps=180000000 wseqiops=4500 rseqiops=5400 wrandiops=2700 rrandiops=3600',
    ]);
    assert.ok(disableIoCost(dir, host));
    assert.equal(settings(), ['8:0 enable=0 ctrl=auto', '8:0 ctrl=auto']);
    assert.not.ok(disableIoCost(dir, host));
  }));

test("the host's own settings of the current boot are restored", () =>
  withHost(async ({ dir, host, put, settings }) => {
    await enableIoCost(dir, host);
    host.boot = 'second';
    const own = '8:0 enable=1 ctrl=user rpct=90.00 rlat=9 wpct=90.00 wlat=9 min=1.00 max=200.00';
    put('fs/cgroup/io.cost.qos', `8:16 enable=0 ctrl=auto\n${own}\n`);
    put('fs/cgroup/io.cost.model', '8:0 ctrl=auto model=linear rbps=1\n');
    await enableIoCost(dir, host);
    disableIoCost(dir, host);
    assert.equal(settings(), [own, '8:0 ctrl=auto']);
  }));

test('a host that cannot share its disk says why, and is not measured', () =>
  withHost(async ({ dir, host, path }) => {
    const failure = (changes) => enableIoCost(dir, { ...host, ...changes }).catch(({ message }) => message);
    assert.match(await failure({ deviceOf: () => '0:45' }), 'not on a block device');
    rmSync(path('fs/cgroup/io.cost.qos'));
    assert.match(await failure({}), 'needs cgroup v2');
    assert.is(host.measured, 0);
  }));

test("fio's figures are read by job, and a missing one is an error", () => {
  const jobs = Object.entries(speed).map(([jobname, figure]) => ({
    jobname,
    [jobname.startsWith('r') ? 'read' : 'write']: { [jobname.endsWith('bps') ? 'bw_bytes' : 'iops']: figure + 0.2 },
  }));
  assert.equal(speedIn(`note: a remark\n${JSON.stringify({ jobs })}`), speed);
  assert.throws(() => speedIn(JSON.stringify({ jobs: jobs.slice(1) })), /no figure for wbps/);
});

test.run();
