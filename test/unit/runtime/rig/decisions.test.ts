// What a rig decides without touching the computer: its checks, its share of the disk, its cuts and its turns.

import { setImmediate as nextTurn } from 'node:timers/promises';
import { test } from 'uvu';
import * as assert from 'uvu/assert';
import { allowanceOf, roomProblems, unloadedModules } from '../../../../runtime/rig/computer.ts';
import { cutRules } from '../../../../runtime/rig/network.ts';
import { combine } from '../../../../runtime/rig/slow-link.ts';
import { createTurns } from '../../../../runtime/rig/turns.ts';

const gibibyte = 2 ** 30;

test('a module is missing only if the kernel would have to load it', () => {
  const loaded = 'veth 40960 0 - Live 0x0\nbridge 389120 1 br_netfilter, Live 0x0\n';
  const loadable = [
    'kernel/drivers/net/veth.ko.xz:',
    'kernel/net/bridge/br_netfilter.ko.zst: kernel/net/bridge/bridge.ko.zst',
    'kernel/fs/some-name.ko: kernel/fs/ext4.ko',
  ].join('\n');
  const wanted = ['veth', 'br_netfilter', 'some_name', 'ext4'];
  assert.equal(unloadedModules(wanted, loaded, loadable), ['br_netfilter', 'some_name']);
});

test('too little disk or memory is reported with what is needed', () => {
  const problems = roomProblems(
    { hosts: 3, imageBytes: gibibyte },
    { diskBytes: gibibyte, memoryBytes: gibibyte },
    '/x',
  );
  assert.match(problems[0], 'need 9.5 GiB in /x, which has 1 GiB free');
  assert.match(problems[1], 'need 1.3 GiB of memory, and 1 GiB is available');
});

test("full disks don't fill the computer's, and the images always fit", () => {
  for (const hosts of [1, 3, 20]) {
    for (const imageBytes of [0, gibibyte, 10 * gibibyte]) {
      for (const diskBytes of [4, 10, 30, 70, 2_000].map((size) => size * gibibyte)) {
        const needs = { hosts, imageBytes };
        const free = { diskBytes, memoryBytes: 64 * gibibyte };
        if (roomProblems(needs, free, '').length > 0) continue;
        const { imagesDiskBytes, rootDiskBytes, engineDiskBytes } = allowanceOf(needs, free);
        assert.ok(imagesDiskBytes + hosts * (rootDiskBytes + engineDiskBytes) < diskBytes);
        assert.ok(imagesDiskBytes > 2 * imageBytes && rootDiskBytes > gibibyte);
      }
    }
  }
});

test('a cut drops packets in its own direction only, and the router has hooks of its own', () => {
  const drops = (cuts) => cutRules(cuts).match(/(?<=^chain )\w+|^.* drop$/gm);
  assert.equal(drops([{ from: ['host-1'], to: ['router', 'host-2'] }]), [
    'forward',
    'iifname { "host-1" } oifname { "host-2" } drop',
    'input',
    'iifname { "host-1" } drop',
    'output',
  ]);
  assert.equal(drops([{ from: ['router'], to: ['host-1'] }]), [
    'forward',
    'input',
    'output',
    'oifname { "host-1" } drop',
  ]);
});

test('overlapping delays add up, and a packet must survive each loss', () => {
  const quality = { delayMs: 20, lossPercent: 50 };
  assert.equal(combine([quality, quality]), { delayMs: 40, lossPercent: 75 });
});

test('a task on several hosts waits for each of them, also after a failure, and holds up no other host', async () => {
  const inTurn = createTurns();
  const [a, b, c] = [{}, {}, {}];
  const booting = Promise.withResolvers();
  const ran = [];
  const boot = inTurn([a], () => booting.promise).catch(() => undefined);
  const tasks = Object.entries({ 'a and b': [a, b], b: [b], c: [c] }).map(([name, hosts]) =>
    inTurn(hosts, async () => ran.push(name)),
  );
  await nextTurn();
  assert.equal(ran, ['c']);
  booting.reject(new Error('no boot'));
  await Promise.all([boot, ...tasks]);
  assert.equal(ran, ['c', 'a and b', 'b']);
});

test.run();
