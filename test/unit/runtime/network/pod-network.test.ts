// The parts of the pod network adapter that need no privileges: addresses, topology and what may reach nft.

import { mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { BlockList, isIPv4 } from 'node:net';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { test } from 'uvu';
import * as assert from 'uvu/assert';
import {
  contains,
  formatAddress,
  formatSubnet,
  parseAddress,
  parseSubnet,
} from '../../../../cluster/objects/values/ipv4.ts';
import { defaultNetworkConfig, parseClusterCidr } from '../../../../cluster/objects/network/network-config.ts';
import { createRandom } from '../../../../cluster/random.ts';
import { rangeElements } from '../../../../runtime/network/nftables/literals.ts';
import { chooseClusterCidr } from '../../../../runtime/network/podnetwork/cluster-cidr.ts';
import { launch } from '../../../../runtime/host/launcher.ts';
import { openLeases } from '../../../../runtime/network/podnetwork/leases.ts';
import { topologyOf } from '../../../../runtime/network/podnetwork/topology.ts';
import { createBalancer } from '../../../../runtime/network/traffic/balancer.ts';
import { affectedFrontends, frontendsOf } from '../../../../runtime/network/traffic/conntrack-sweep.ts';
import { usablePods, usableRoutes } from '../../../../runtime/network/traffic/usable.ts';

const hostRoute = (cidr, device, via = null) => ({ to: parseSubnet(cidr), device, via, metric: 0 });
const node = (name, address, cidr) => ({ name, address, subnet: parseSubnet(cidr) });
const route = (ips, more = {}) => ({
  name: 'default/web:80',
  protocol: 'TCP',
  clusterIP: '10.96.0.9',
  port: 80,
  nodePort: 0,
  backends: ips.map((ip) => ({ ip, port: 8080 })),
  ...more,
});

test('addresses and ranges parse as Node.js parses them', () => {
  const random = createRandom(1);
  const odd = ['', '00', '01', '256', '-1', '1e1', '0x1', ' 1', '1\n', '1 }', '١', '1.1'];
  const part = () => (random.chance(1, 8) ? odd[random.below(odd.length)] : random.below(256));
  for (let round = 0; round < 3_000; round++) {
    const text = Array.from({ length: 4 }, part).join('.'),
      prefix = random.below(35);
    const address = parseAddress(text),
      subnet = parseSubnet(`${text}/${prefix}`);
    assert.is(address !== null, isIPv4(text), text);
    assert.is(subnet !== null, isIPv4(text) && prefix <= 32, `${text}/${prefix}`);
    if (subnet === null) continue;
    assert.is(formatAddress(address), text);
    assert.equal(parseSubnet(formatSubnet(subnet)), subnet);
    const reference = new BlockList(),
      near = formatAddress(address ^ (1 << random.below(32)));
    reference.addSubnet(text, prefix);
    assert.is(contains(subnet, near), reference.check(near), `${near} in ${text}/${prefix}`);
  }
});

test('an unusable pod range is refused with the reason', () => {
  for (const [text, reason] of [
    ['fd00::/64', 'must be an IPv4 range'],
    ['10.244.0.1/16', 'did you mean 10.244.0.0/16?'],
    ['10.244.0.0/25', 'between /8 and /24'],
    ['10.0.0.0/8', 'Service range'],
    ['127.1.0.0/16', 'reserved range'],
  ])
    assert.match(parseClusterCidr(text, '10.96.0.0/16'), reason);
});

test("the default pod range avoids the host's networks", () => {
  const choose = (cidr) => chooseClusterCidr([hostRoute(cidr, 'eth0')], null);
  assert.equal(['0.0.0.0/1', '10.244.7.0/24', '10.0.0.0/8'].map(choose), [
    '10.244.0.0/16',
    '10.245.0.0/16',
    '172.30.0.0/16',
  ]);
});

test('only nodes on an Ethernet LAN get direct routes, and no route hides a host', () => {
  const links = [
    { name: 'eth0', mtu: 1400, ethernet: true, addresses: ['192.168.1.1'] },
    { name: 'wg0', mtu: 1420, ethernet: false, addresses: ['10.9.0.1'] },
  ];
  const routes = [
    hostRoute('0.0.0.0/0', 'eth0', '192.168.1.254'),
    hostRoute('192.168.1.0/24', 'eth0'),
    hostRoute('10.9.0.0/24', 'wg0'),
    hostRoute('10.244.200.0/24', 'eth1'),
  ];
  const nodes = [
    node('self', '192.168.1.1', '10.244.0.0/24'),
    node('near', '192.168.1.2', '10.244.1.0/24'),
    node('far', '192.168.2.2', '10.244.2.0/24'),
    node('vpn', '10.9.0.2', '10.244.3.0/24'),
    node('wrong', '192.168.2.3', '192.168.1.128/25'),
  ];
  const { remotes, mtu, warnings } = topologyOf({ config: defaultNetworkConfig, self: nodes[0], nodes }, links, routes);
  assert.equal(
    remotes.map(({ device }) => device),
    ['eth0', null, null],
  );
  assert.is(mtu, 1350);
  assert.match(warnings[0], "overlaps this host's network 10.244.200.0/24 on eth1");
  assert.match(warnings[1], '192.168.1.128/25 is not routed, because it contains the host 192.168.1.254');
});

test('a pod keeps its address, and a freed address is reused last', () => {
  const dir = mkdtempSync(join(tmpdir(), 'shoal-leases-')),
    file = join(dir, 'leases');
  const allocate = (uid, inUse) => openLeases(file).allocate(parseSubnet('10.244.0.0/29'), uid, inUse);
  try {
    const old = { uid: 'old', ip: allocate('old', []) };
    const others = ['a', 'b', 'c', 'd'].map((uid) => ({ uid, ip: allocate(uid, [old]) }));
    assert.equal(
      [old, ...others].map(({ ip }) => ip.at(-1)),
      ['2', '3', '4', '5', '6'],
    );
    assert.throws(() => allocate('e', [old, ...others]), /no IP addresses available in range 10.244.0.0\/29/);
    assert.is(allocate('e', []), '10.244.0.3');
    assert.is(allocate('old', []), old.ip);
    const subnet = parseSubnet('10.244.1.0/28'),
      all = [];
    openLeases(file).adopt({ uid: 'pod-0', ip: '10.244.1.14' });
    for (let n = 0; n < 12; n++) all.push({ uid: `pod-${n}`, ip: openLeases(file).allocate(subnet, `pod-${n}`, all) });
    assert.not(
      all.some(({ ip }) => ip === '10.244.1.14'),
      'the last address is for the path probes',
    );
    writeFileSync(file, '\0damaged\n10.244.0.3');
    assert.is(allocate('f', [old]), '10.244.0.3');
  } finally {
    rmSync(dir, { recursive: true });
  }
});

function surroundings() {
  const warnings = [],
    nodes = [node('here', '10.0.0.1', ''), node('there', '10.0.0.2', '')];
  const dockerSubnet = parseSubnet('172.17.0.0/16'),
    warn = (text) => warnings.push(text);
  return { hostIP: '10.0.0.1', nodes, dockerSubnet, reservedPorts: [7443], warnings, warn };
}

test('malformed values are left out without affecting the rest', () => {
  const bad = ['10.77.0.9 } two words', 'fd00::1', '10.0.0.1\n', 'example.com', ''];
  const usable = usableRoutes(
    [
      route([...bad, '10.244.0.2'], { externalAddresses: bad.map((ip) => ({ ip, sourceRanges: null })) }),
      ...bad.map((clusterIP) => route([], { clusterIP })),
      route([], { port: 70_000 }),
      route([], { protocol: 'tcp;' }),
      route([], { affinitySeconds: 0.5 }),
    ],
    surroundings(),
  );
  assert.equal(usable, [route(['10.244.0.2'], { externalAddresses: [] })]);
  assert.equal(rangeElements(['10.1.0.0/16', '10.0.0.0/8', '11.0.0.0/8', '10.0.0.0/8'].map(parseSubnet)), [
    '10.0.0.0/8',
    '11.0.0.0/8',
  ]);
});

test("an endpoint on another host's Docker bridge is skipped and reported", () => {
  const around = surroundings(),
    backends = ['here', 'there'].map((name) => ({ ip: '172.17.0.2', port: 80, node: name }));
  assert.equal(usableRoutes([route([], { backends })], around)[0].backends, [backends[0]]);
  assert.match(around.warnings[0], 'skips its pods on node there');
});

test("neither a Service nor a pod can take the peer's own port", () => {
  const externalAddresses = ['10.0.0.2', '192.0.2.1'].map((ip) => ({ ip, sourceRanges: null }));
  const [usable] = usableRoutes([route([], { port: 7443, externalAddresses })], surroundings());
  assert.equal(usable.externalAddresses, [externalAddresses[1]]);
  const hostPorts = [
    ['', 7443],
    ['a b', 80],
    ['', 81],
  ].map(([hostIP, hostPort]) => ({ protocol: 'TCP', hostIP, hostPort, containerPort: 80 }));
  assert.equal(usablePods([{ uid: 'u', hostPorts }], () => '10.244.0.2', surroundings())[0].hostPorts, [hostPorts[2]]);
});

test('conntrack is swept at the start and when an endpoint leaves, but not when one joins', () => {
  const affected = (before, after) => [...affectedFrontends(frontendsOf(before, []), frontendsOf(after, [])).keys()];
  const [none, one, two] = [[], ['10.244.0.2'], ['10.244.0.2', '10.244.0.3']].map((ips) => [
    route(ips, { protocol: 'UDP', nodePort: 30053 }),
  ]);
  for (const [before, after] of [
    [[], one],
    [none, one],
    [two, one],
    [one, []],
  ]) {
    assert.equal(affected(before, after), ['udp 10.96.0.9:80', 'udp :30053']);
  }
  assert.equal(affected(one, two), []);
  const [before, after] = [two, one].map(([each]) => [{ ...each, allPorts: true }]);
  assert.equal(affected(before, after).slice(2), ['tcp 10.96.0.9:*', 'udp 10.96.0.9:*']);
});

test('the relay honours session affinity and source ranges', () => {
  const pick = createBalancer();
  const sticky = route(['10.244.0.2', '10.244.0.3'], {
    affinitySeconds: 600,
    sourceRanges: [parseSubnet('10.0.0.0/8')],
  });
  assert.equal(
    ['10.0.0.1', '10.0.0.1', '10.0.0.2', '11.0.0.1'].map((client) => pick(sticky, client)?.ip),
    ['10.244.0.2', '10.244.0.2', '10.244.0.3', undefined],
  );
  assert.is(pick({ ...sticky, backends: sticky.backends.slice(1) }, '10.0.0.1').ip, '10.244.0.3');
});

test('the launcher passes arguments and input as they are, and outlasts failures', async () => {
  const words = ['$(echo a)', '`echo b`', ' two  words ', '*', '', '\\n', '\'"; echo é'];
  const large = Array.from({ length: 20_000 }, (_, index) => `${index} ${words[index % 3]}é`);
  const [printed, unread, copied, missing] = await Promise.all([
    launch(['printf', '%s|', ...words], []),
    launch(['sh', '-c', 'echo no >&2; exit 3'], large),
    launch(['cat'], large),
    launch(['no-such-program'], []),
  ]);
  assert.is(printed.stdout, `${words.join('|')}|`);
  assert.equal(unread, { code: 3, stdout: '', stderr: 'no' });
  assert.ok(copied.stdout === `${large.join('\n')}\n`);
  assert.is(missing.code, 127);
  assert.match(await launch(['echo', 'a\nb'], []).catch(String), 'line break');
});

test.run();
