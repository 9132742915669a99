// What `shoal join` and `shoal doctor` make of a node's address, the member's call back, and the path's MTU.

import { mkdtempSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { test } from 'uvu';
import * as assert from 'uvu/assert';
import { checkPathMtu, podRangeOf } from '../../../../runtime/admin/doctor/pod-network.ts';
import { chooseAddress } from '../../../../runtime/admin/machine/node-address.ts';
import { checkReachable, judgeCallBack } from '../../../../runtime/admin/machine/reachable.ts';
import { nodeAddress } from '../../../../runtime/cli/terminal/arguments.ts';
import { defaultSettings } from '../../../../runtime/peer/settings.ts';

const member = '192.0.2.1:7443',
  joiner = { hostIP: '10.0.0.5', hostIPSource: 'detected', listen: '0.0.0.0:7443' };

test('0.0.0.0 means auto, also when an earlier release stored it, and impossible addresses are refused', async () => {
  assert.equal(['0.0.0.0', '10.0.0.1', '240.0.0.1'].map(nodeAddress), ['auto', '10.0.0.1', '240.0.0.1']);
  for (const text of ['0.1.2.3', '224.0.0.1', '255.255.255.255'])
    assert.throws(() => nodeAddress(text), /No machine can have/);
  const chosen = await chooseAddress({ hostIP: '0.0.0.0', hostIPSource: 'given' }, { listen: joiner.listen });
  assert.is(chosen.hostIPSource, 'detected');
  assert.is.not(chosen.hostIP, '0.0.0.0');
});

test("a loopback address or the member's own is refused before anything is sent, unless the member is on this machine", async () => {
  assert.match((await checkReachable(member, { ...joiner, hostIP: '127.0.1.1' })).message, 'is a loopback address');
  assert.match((await checkReachable(member, { ...joiner, hostIP: '192.0.2.1' })).message, 'is that of the member');
  assert.is(await checkReachable('127.0.0.1:7443', { ...joiner, hostIP: '127.0.0.2' }), null);
});

test("NAT is refused only when it is certain, and a call that doesn't arrive is a warning", () => {
  const direct = { seenAs: '10.0.0.5', isOwn: true, isDirect: true, arrived: true };
  const nat = { seenAs: '198.51.100.7', isOwn: false, isDirect: true, arrived: false };
  const external = { hostIP: nat.seenAs, hostIPSource: 'external' };
  for (const [settings, callBack, expected] of [
    [{}, direct, /^ok/],
    [{}, { ...direct, arrived: false }, /^warn allow 7443\/TCP and 8472\/UDP/],
    [{ listen: '127.0.0.1:7443' }, { ...direct, arrived: false }, /^warn pass --listen 10.0.0.5:7443/],
    [{ listen: '10.1.0.5:7443' }, { ...direct, arrived: false }, /^undefined/],
    [{}, nat, /^fail .* pass --node-ip 198.51.100.7; .* --node-ip 10.0.0.5$/],
    [{}, { ...nat, arrived: true }, /^fail/],
    [{}, { ...nat, isDirect: false }, /^warn/],
    [{ hostIPSource: 'given' }, nat, /^warn/],
    [external, nat, /^warn forward 7443\/TCP/],
    [external, { ...nat, arrived: true }, /^ok/],
  ]) {
    const finding = judgeCallBack(member, { ...joiner, ...settings }, callBack);
    assert.match(`${finding?.status} ${finding?.fix}`, expected, JSON.stringify([settings, callBack]));
  }
  assert.match(judgeCallBack(member, joiner, nat).fix, 'install the package wireguard-tools');
  assert.is(judgeCallBack(member, joiner, nat, true).status, 'ok', 'with WireGuard, NAT is no obstacle');
});

test('doctor finds the MTU of a narrow path, and says nothing if ping gets no answer', async () => {
  const check = (pathMtu) =>
    checkPathMtu(
      {
        async run(program, ...args) {
          if (program === 'ip') return '2: eth0: <UP> mtu 1500 qdisc noqueue';
          return Number(args[args.indexOf('-s') + 1]) + 28 <= pathMtu ? '' : null;
        },
      },
      '192.0.2.1',
      '10.0.0.5',
    );
  assert.is((await check(1500))[0].status, 'ok');
  assert.match((await check(1400))[0].fix, 'mtu: "1350"');
  assert.equal(await check(0), []);
});

test("doctor uses the range of a stopped member's cluster, and assumes the default before a join", async () => {
  const dir = mkdtempSync(join(tmpdir(), 'shoal-range-')),
    fresh = defaultSettings();
  try {
    assert.is(
      await podRangeOf(dir, { ...fresh, membership: 'member', podRange: '10.50.0.0/16' }, false),
      '10.50.0.0/16',
    );
    assert.is(await podRangeOf(dir, { ...fresh, membership: 'left', podRange: '10.50.0.0/16' }, true), '10.244.0.0/16');
    assert.is(await podRangeOf(dir, { ...fresh, network: { clusterCIDR: '10.60.0.0/16' } }, false), '10.60.0.0/16');
  } finally {
    rmSync(dir, { recursive: true });
  }
});

test.run();
