// The checks of `shoal doctor`, on mock hosts, and the command's output.

import { once } from 'node:events';
import { mkdtempSync, readdirSync, rmSync, writeFileSync } from 'node:fs';
import { createServer } from 'node:net';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { test } from 'uvu';
import * as assert from 'uvu/assert';
import { judgeDisk } from '../../../../runtime/admin/doctor/disk.ts';
import { checkFirewall } from '../../../../runtime/admin/doctor/firewall.ts';
import { checkSockets, checkWireguard } from '../../../../runtime/admin/doctor/pod-network.ts';
import { checkReplicatedVolumes } from '../../../../runtime/admin/doctor/replicated-volumes.ts';
import {
  checkCgroups,
  checkClock,
  checkModules,
  checkNeighbourTable,
  checkRouteManager,
  checkTools,
} from '../../../../runtime/admin/doctor/system.ts';
import { shoalCommand } from '../../../e2e/cluster.ts';

const host = (run, files = {}) => ({
  run: async (...words) => run(words.join(' ')),
  read: (path) => files[path] ?? null,
  exists: (path) => path in files,
});
const without = (word) => (command) => (command.includes(word) ? null : '');
const needs = { tcpPorts: [7443, 6443], podRange: '10.244.0.0/16' };
const table = (name, hook, policy, ...rules) =>
  [
    `table ${name} {`,
    '\tchain c {',
    `\t\ttype filter hook ${hook} priority filter; policy ${policy};`,
    ...rules.map((rule) => `\t\t${rule}`),
    '\t}',
    '}',
  ].join('\n');

test('without nbd, replicated volumes need a QEMU that was built with FUSE', async () => {
  const check = async (help) => {
    const answers = { 'qemu-storage-daemon --version': 'version 9.1.0', 'qemu-storage-daemon --help': help };
    const machine = host((command) => answers[command] ?? null, { '/dev/fuse': '', '/dev/loop-control': '' });
    return (await checkReplicatedVolumes(tmpdir(), machine, null)).message;
  };
  assert.match(await check('--export [type=]fuse,id=<id>'), 'on FUSE');
  assert.match(await check('--export [type=]nbd,id=<id>'), 'has no FUSE export');
});

test('the ARP table must have room for every node that this one has a route to', () => {
  const check = (routes, entries) => {
    const files = {
      '/proc/sys/net/ipv4/neigh/default/gc_thresh3': '1024\n',
      '/proc/net/stat/arp_cache': `entries  allocs\n${entries.toString(16)} 00000004\n`,
      '/proc/net/route': `Iface\tDestination\n${'eth0\t0001F40A\n'.repeat(routes)}`,
    };
    return checkNeighbourTable(host(() => null, files))[0];
  };
  assert.is(check(3, 26).message, '26 of 1024 entries are in use');
  assert.match(check(1_000, 26).message, 'may need 1220 ARP entries');
  assert.match(check(3, 1_000).fix, 'gc_thresh3=4096');
  assert.equal(checkNeighbourTable(host(() => null)), []);
});

test('a firewall gets a fix in its own terms, for only what it lacks', async () => {
  const open = ['tcp dport { 22, 6000-8000 } accept', 'udp dport 8472 accept'];
  for (const [ruleset, fix] of [
    [table('ip filter', 'forward', 'drop'), undefined],
    [table('ip6 filter', 'input', 'drop'), undefined],
    [table('inet filter', 'input', 'drop', ...open, 'ip saddr 10.244.0.0/16 accept'), undefined],
    [
      table('inet filter', 'forward', 'drop'),
      'accept traffic from and to 10.244.0.0/16 in its input and forward chains',
    ],
    [
      table('ip filter', 'input', 'drop', 'jump ufw-user-input', 'tcp dport 6443 accept', 'udp dport 7443 accept'),
      'ufw allow 7443/tcp; ufw allow 8472/udp; ufw allow from 10.244.0.0/16',
    ],
    [
      table('inet firewalld', 'input', 'accept', ...open, 'reject with icmpx admin-prohibited'),
      'firewall-cmd --permanent --zone=trusted --add-source=10.244.0.0/16; firewall-cmd --reload',
    ],
  ])
    assert.is(
      (
        await checkFirewall(
          host(() => ruleset),
          needs,
        )
      )[0].fix,
      fix,
      ruleset,
    );

  const legacy = '-P INPUT DROP\n-A INPUT -p tcp -m multiport --dports 22,6443:7443 -j ACCEPT';
  const [{ message }] = await checkFirewall(
    host(() => legacy, { '/proc/net/ip_tables_names': 'filter' }),
    needs,
  );
  assert.is(message, 'iptables-legacy drops by default and has no rule for 8472/udp, pod traffic (10.244.0.0/16)');
});

test("WireGuard comes from the kernel or from wireguard-go, and only the backend wireguard can't do without it", async () => {
  const neither = (command) => (command.includes('wireguard') ? null : '');
  for (const [run, backend, expected] of [
    [without('modprobe'), 'wireguard', /^ok .*wireguard-go/],
    [without('wireguard-go'), undefined, /^ok .*kernel/],
    [neither, 'adaptive', /^warn the kernel has no/],
    [without('wg'), 'wireguard', /^fail wg is missing/],
    [without('wg'), 'auto', /^$/],
  ])
    assert.match(
      (await checkWireguard(host(run), backend)).map(({ status, message }) => `${status} ${message}`).join(),
      expected,
    );
});

test('what the pod network needs is a failure, and what is optional or unknown is a warning', async () => {
  const indexed = { '/proc/sys/kernel/osrelease': '6.1\n', '/lib/modules/6.1/modules.dep': '' };
  assert.is((await checkModules(host(without('veth'), indexed))).status, 'fail');
  assert.is((await checkModules(host(without('veth'), { '/sys/module/veth': '' }))).status, 'ok');
  assert.is((await checkModules(host(without('veth')))).status, 'warn');
  assert.is((await checkModules(host(without('vxlan'), indexed))).status, 'warn');
  assert.equal(
    (await checkTools(host(() => null))).map(({ status }) => status),
    ['fail', 'fail', 'warn'],
  );
  assert.is((await checkClock(host(() => 'no'))).status, 'warn');
  assert.is((await checkClock(host(() => 'yes'))).status, 'ok');
  assert.match(
    checkCgroups(host(null, { '/sys/fs/cgroup/cgroup.controllers': 'cpuset pids\n' })).message,
    'cpu, memory,',
  );
});

test('systemd-networkd is reported unless its last setting spares the routes to pods', async () => {
  const status = async (config) => (await checkRouteManager(host(() => config)))[0]?.status;
  assert.equal(
    await Promise.all(
      [null, '#ManageForeignRoutes=no', 'ManageForeignRoutes=yes\nManageForeignRoutes = false'].map(status),
    ),
    [undefined, 'warn', 'ok'],
  );
});

test('a disk must be durable and have room, and should be fast', () => {
  const status = (change, ms) => judgeDisk('/d', { type: 0xef53, bavail: 2 ** 20, bsize: 4096, ...change }, ms).status;
  assert.equal(
    [status({}, 1), status({}, 80), status({ bavail: 9 }, 1), status({ type: 0x01021994 }, 1)],
    ['ok', 'warn', 'fail', 'fail'],
  );
});

test('the command reads --config, reports a busy port as JSON, exits with 1 and leaves no files', async () => {
  const dir = mkdtempSync(join(tmpdir(), 'shoal-doctor-')),
    server = createServer().listen(0, '127.0.0.1');
  await once(server, 'listening');
  const listen = `127.0.0.1:${server.address().port}`;
  writeFileSync(join(dir, 'c.yaml'), `dir: data\nruntime: process\nlisten: ${listen}\napi-host: 127.0.0.1`);
  try {
    const { code, stdout } = await shoalCommand('doctor', '--config', join(dir, 'c.yaml'), '-o', 'json');
    const { ok, checks } = JSON.parse(stdout);
    assert.equal([code, ok, readdirSync(dir)], [1, false, ['c.yaml']]);
    assert.match(checks.find(({ check }) => check === 'ports').message, `${listen}: the port is already in use`);
  } finally {
    server.close();
    rmSync(dir, { recursive: true });
  }
});

test("`shoal doctor` warns if the host can't destroy sockets, and says why", async () => {
  assert.is((await checkSockets(async () => true)).status, 'ok');
  const [kernel, tool] = await Promise.all([
    checkSockets(async () => false),
    checkSockets(() => Promise.reject(new Error('ss: not found'))),
  ]);
  assert.match(`${kernel.status} ${kernel.fix}`, /^warn .*CONFIG_INET_DIAG_DESTROY/);
  assert.match(`${tool.status} ${tool.message} ${tool.fix}`, /^warn .*ss: not found.*iproute2/);
});

test.run();
