// What the network guards read from the host and from the settings.

import { mkdtempSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { test } from 'uvu';
import * as assert from 'uvu/assert';
import { formatSubnet, parseSubnet } from '../../../../cluster/objects/values/ipv4.ts';
import {
  externalIpv6Ranges,
  networkAccessError,
  parseNetworkAccess,
} from '../../../../cluster/objects/network/network-access.ts';
import { createRandom } from '../../../../cluster/random.ts';
import {
  ensureConntrackSize,
  keepHalfClosedConnections,
} from '../../../../runtime/network/podnetwork/conntrack-size.ts';
import { kernelNames, tableName } from '../../../../runtime/network/podnetwork/names.ts';
import { sendersOf } from '../../../../runtime/network/podnetwork/senders.ts';
import { rememberIsolation } from '../../../../runtime/network/traffic/departed.ts';
import { parseListeners, reportedPorts } from '../../../../runtime/network/podnetwork/listeners.ts';
import { forAllowedClients } from '../../../../runtime/network/traffic/relay.ts';

test('a list in the settings is refused exactly if an entry would be ignored, and then allows nothing more', () => {
  const random = createRandom(1);
  const words = [
    '10.0.0.0/8',
    '192.0.2.1',
    '10.0.0.0/33',
    'fd00::/8',
    '80',
    '53/udp',
    '0',
    '65536',
    '80/SCTP',
    '}',
    'all',
  ];
  for (let round = 0; round < 500; round++) {
    const entries = Array.from({ length: random.between(1, 3) }, () => words[random.below(words.length)]);
    const value = entries.join([',', ', ', '\n'][random.below(3)]);
    for (const key of ['externalSourceRanges', 'routedSourceRanges', 'serviceAddressRanges', 'takeoverPorts']) {
      const parsed = parseNetworkAccess({ data: { [key]: value } })[key];
      const ipv6 = externalIpv6Ranges({ data: { [key]: value } }) ?? [];
      assert.is(
        parsed.length + ipv6.length === entries.length,
        networkAccessError(key, value) === null,
        `${key}: ${value}`,
      );
    }
  }
  assert.equal(
    ['', 'none'].map(
      (externalSourceRanges) => parseNetworkAccess({ data: { externalSourceRanges } }).externalSourceRanges,
    ),
    [null, []],
  );
});

test("listeners that IPv4 clients can reach are found, and those at the node's address are reported", () => {
  const listeners = parseListeners(`Netid State  Recv-Q Send-Q Local Address:Port Peer Address:Port Process
udp   UNCONN 0      0      127.0.0.53%lo:53        0.0.0.0:*
udp   UNCONN 0      0      192.168.122.1:53        0.0.0.0:*
udp   UNCONN 0      0      0.0.0.0%virbr0:67       0.0.0.0:*
udp   UNCONN 0      0      10.0.0.1%eth0:68        0.0.0.0:*
udp   UNCONN 0      0      0.0.0.0:51820           0.0.0.0:*
udp   UNCONN 0      0      0.0.0.0:40123           0.0.0.0:*
tcp   LISTEN 0      128    0.0.0.0:22              0.0.0.0:*
tcp   LISTEN 0      128    [::]:23                 [::]:*
tcp   LISTEN 0      4096   *:9100                  *:*
tcp   LISTEN 0      50     [::ffff:10.0.0.1]:8080  *:*
tcp   LISTEN 0      50     [::ffff:127.0.0.1]:8081 *:*
`);
  assert.equal(
    listeners.map(({ ip, port }) => `${ip}:${port}`),
    ['192.168.122.1:53', '10.0.0.1:68', ':51820', ':40123', ':22', ':9100', '10.0.0.1:8080'],
  );
  assert.equal(reportedPorts(listeners, '10.0.0.1', [{ port: 51_820, nodePort: 30_001 }]), [
    '22/TCP',
    '68/UDP',
    '8080/TCP',
    '9100/TCP',
    '51820/UDP',
  ]);
});

test("a subnet's packets may come from its next hop, and a route of the host's own turns the check off", () => {
  const names = kernelNames(tableName('peer')),
    subnet = (n) => parseSubnet(`10.244.${n}.0/24`);
  const nodes = [0, 1, 2, 3, 4, 5].map((n) => ({ name: `n${n}`, address: `10.0.0.${n}`, subnet: subnet(n) }));
  const route = (n, device, via, metric = names.metric) => ({ to: subnet(n), device, via, metric });
  const routes = [
    route(0, names.bridge, null, 0),
    route(1, 'eth1', '192.168.0.1'),
    route(2, 'eth0', '10.0.0.2'),
    route(3, names.tunnel, '10.244.3.0'),
    route(4, 'eth0', '10.0.0.4'),
    route(4, 'wg0', null, 0),
  ];
  assert.equal(sendersOf(names, nodes, routes, new Map([['192.168.0.1', 'mac']])), [
    { subnet: subnet(0), nextHop: null, macs: [] },
    { subnet: subnet(1), nextHop: { address: '192.168.0.1', mac: 'mac' }, macs: ['mac'] },
    { subnet: subnet(2), nextHop: { address: '10.0.0.2', mac: null }, macs: [] },
    { subnet: subnet(3), nextHop: null, macs: [] },
  ]);
});

test('an isolated pod that leaves the plan stays isolated until its address is reused', () => {
  const withDeparted = rememberIsolation(),
    open = { uid: 'a', ip: '10.244.0.2', hostPorts: [], ingress: null, egress: null };
  withDeparted([{ ...open, egress: [{ peers: [parseSubnet('10.0.0.0/8')], except: [], ports: null }] }]);
  assert.equal(withDeparted([]), [{ ...open, egress: [] }]);
  assert.equal(withDeparted([{ ...open, uid: 'b' }]), [{ ...open, uid: 'b' }]);
  assert.equal(withDeparted([]), []);
});

test('the relay admits only clients that both the cluster and the Service allow', () => {
  const plan = {
    access: parseNetworkAccess({ data: { externalSourceRanges: '10.1.0.0/16' } }),
    nodes: [{ address: '192.0.2.1' }],
  };
  const routes = [{}, { sourceRanges: [parseSubnet('10.0.0.0/8')] }, { sourceRanges: [parseSubnet('10.2.0.0/16')] }];
  assert.equal(
    forAllowedClients(routes, plan).map(({ sourceRanges }) => sourceRanges.map(formatSubnet)),
    [['10.1.0.0/16', '192.0.2.1/32'], ['10.1.0.0/16'], []],
  );
});

test('half-closed connections are tracked for at least an hour, where the peer may set that', () => {
  const dir = mkdtempSync(join(tmpdir(), 'shoal-conntrack-'));
  const file = join(dir, 'nf_conntrack_tcp_timeout_close_wait');
  function secondsAfter(before) {
    writeFileSync(file, `${before}\n`);
    keepHalfClosedConnections(dir);
    return Number(readFileSync(file, 'utf8'));
  }
  try {
    assert.not.throws(() => keepHalfClosedConnections(dir));
    assert.equal([60, 7_200].map(secondsAfter), [3_600, 7_200]);
  } finally {
    rmSync(dir, { recursive: true });
  }
});

test("the connection table grows to kube-proxy's size, never shrinks, and is reported when nearly full", () => {
  const dir = mkdtempSync(join(tmpdir(), 'shoal-conntrack-')),
    file = (name) => join(dir, `nf_conntrack_${name}`);
  function sized(before, cores) {
    for (const [name, value] of Object.entries(before)) writeFileSync(file(name), `${value}\n`);
    const warning = ensureConntrackSize(dir, cores);
    return [...['max', 'buckets'].map((name) => Number(readFileSync(file(name), 'utf8'))), warning];
  }
  try {
    assert.equal(sized({ max: 8_192, buckets: 8_192, count: 8_000 }, 1), [131_072, 32_768, null]);
    assert.equal(sized({}, 8), [262_144, 65_536, null]);
    assert.equal(sized({}, 1), [262_144, 65_536, null]);
    assert.match(sized({ count: 250_000 }, 1)[2], 'nearly full');
  } finally {
    rmSync(dir, { recursive: true });
  }
});

test('a relay admits only the clients of a private port, and the nodes', () => {
  const route = { name: 'shop/db:tcp', admitted: [parseSubnet('10.0.0.0/8')] };
  const [closed, open] = forAllowedClients([route, { name: 'shop/mail:tcp' }], { nodes: [{ address: '203.0.113.1' }] });
  assert.equal([closed.sourceRanges.map(formatSubnet), open.sourceRanges], [['10.0.0.0/8', '203.0.113.1/32'], null]);
});

test.run();
