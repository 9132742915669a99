// An update of the nftables table sends only what changed.

import { test } from 'uvu';
import * as assert from 'uvu/assert';
import { parseSubnet } from '../../../../cluster/objects/values/ipv4.ts';
import { defaultNetworkAccess } from '../../../../cluster/objects/network/network-access.ts';
import { ruleset } from '../../../../runtime/network/nftables/ruleset.ts';
import { difference } from '../../../../runtime/network/nftables/table.ts';
import { usableRoutes } from '../../../../runtime/network/traffic/usable.ts';
import { holdSets, trackHolds } from '../../../../runtime/network/nftables/holds.ts';

const route = (n, ...ports) => ({
  name: `default/s${n}:80`,
  protocol: 'TCP',
  clusterIP: `10.96.0.${n}`,
  port: 80,
  nodePort: 0,
  backends: ports.map((port) => ({ ip: '10.244.0.2', port })),
});
const three = [route(1, 1), route(2, 1), route(3, 1)];

function tableOf(given, nodes = []) {
  const routes = usableRoutes(given, { hostIP: '10.0.0.1', nodes, reservedPorts: [], warn: assert.unreachable });
  return ruleset({ bridge: 'b', subnet: null, onLoopback: false, hasTunnel: false, nodes, routes, pods: [] });
}

const commandsFor = (...after) =>
  difference('t', tableOf(three), tableOf(...after))
    .filter((command) => !command.includes('ct mark'))
    .map((command) => command.replace(/svc-\w+/, 'svc'));

test('an endpoint change rewrites one chain, with a rule for each endpoint or a map for many', () => {
  assert.equal(commandsFor(three.with(1, route(2, 7, 8))), [
    'flush chain t svc',
    'add rule t svc numgen random mod 2 0 meta l4proto tcp dnat ip to 10.244.0.2:7',
    'add rule t svc numgen random mod 1 0 meta l4proto tcp dnat ip to 10.244.0.2:8',
  ]);
  const many = Array.from({ length: 17 }, (_, n) => n + 1);
  assert.match(commandsFor(three.with(1, route(2, ...many))).at(-1), 'mod 17 map { 0 : 10.244.0.2 . 1, ');
});

test('a cluster IP for all ports changes only the address', () => {
  const commands = commandsFor(three.with(1, { ...route(2, 1), allPorts: true })).map((each) =>
    each.replace(/any-\w+/, 'any'),
  );
  assert.equal(
    commands.filter((each) => !each.includes(' chain ')),
    ['add rule t any numgen random mod 1 0 dnat ip to 10.244.0.2', 'add element t all-ports { 10.96.0.2 : goto any }'],
  );
});

test('a range of ports is one rule, and its connections keep their ports', () => {
  const externalAddresses = ['10.0.0.1', '10.0.0.100'].map((ip) => ({ ip, sourceRanges: null }));
  const range = { ...route(4, 10_000), protocol: 'UDP', port: 10_000, lastPort: 13_000, externalAddresses };
  const commands = commandsFor([...three, range]);
  assert.equal(
    commands.filter((each) => /^add rule t (svc|port-ranges) /.test(each)),
    [
      'add rule t svc numgen random mod 1 0 meta l4proto udp dnat ip to 10.244.0.2',
      'add rule t port-ranges ip daddr { 10.96.0.4, 10.0.0.1, 10.0.0.100 } udp dport 10000-13000 goto svc',
    ],
  );
});

test('Services come and go element by element', () => {
  assert.equal(commandsFor([...three.slice(1), route(4, 1)]), [
    'add chain t svc {  }',
    'delete element t services { 10.96.0.1 . tcp . 80 }',
    'delete element t cluster-ips { 10.96.0.1 }',
    'flush chain t svc',
    'add rule t svc numgen random mod 1 0 meta l4proto tcp dnat ip to 10.244.0.2:1',
    'add element t services { 10.96.0.4 . tcp . 80 : goto svc }',
    'add element t cluster-ips { 10.96.0.4 }',
    'delete chain t svc',
  ]);
});

test('a Service that loses its last endpoint leaves the map', () => {
  assert.equal(commandsFor(three.with(1, route(2))), [
    'delete element t services { 10.96.0.2 . tcp . 80 }',
    'flush chain t svc',
    'delete chain t svc',
  ]);
});

test('a new node adds its address, and no Service is rendered again', () => {
  const nodes = [{ name: 'b', address: '10.0.0.2', subnet: null }];
  assert.equal(commandsFor(three, nodes), ['add element t nodes { 10.0.0.2 }']);
  const [before, after] = [[], nodes].map((each) => tableOf(three, each).find(({ name }) => name.startsWith('svc-')));
  assert.is(after, before);
});

test('a join adds only elements, however many nodes there are', () => {
  const node = (n) => ({ name: `n${n}`, address: `10.0.0.${n}`, subnet: parseSubnet(`10.244.${n}.0/24`) });
  function table(...numbers) {
    const nodes = numbers.map(node),
      mac = (n) => `02:00:00:00:00:0${n}`;
    const senders = nodes.map(({ address, subnet }, at) => ({
      subnet,
      nextHop: { address, mac: mac(numbers[at]) },
      macs: [mac(numbers[at])],
    }));
    return ruleset({ bridge: 'b', subnet: null, nodes, senders, access: defaultNetworkAccess, routes: [], pods: [] });
  }
  assert.equal(
    difference('t', table(1, 2, 4), table(1, 2, 3, 4)).map((command) => command.replace('add element t ', '')),
    [
      'all-pods { 10.244.3.0/24 }',
      'gateways { 10.244.3.1 }',
      'probe-addresses { 10.244.3.254 }',
      'nodes { 10.0.0.3 }',
      'next-hops { 10.0.0.3 }',
      'checked-hops { 10.0.0.3 }',
      'hop-macs { 10.0.0.3 . 02:00:00:00:00:03 }',
      'checked-subnets-24 { 10.244.3.0 }',
      'subnet-macs-24 { 10.244.3.0 . 02:00:00:00:00:03 }',
    ],
  );
  assert.ok(difference('t', table(1, 2), table(1)).every((command) => command.startsWith('delete element')));
  assert.ok(difference('t', table(1, 2), table(1, 3)).includes('flush set t all-pods'));
});

test('while connections to a Service are delayed, reloading the rules neither extends the delay nor deletes a set element that may have expired', () => {
  const holdsAt = trackHolds();
  const setsAt = (nowMs, handover) => holdSets(holdsAt(three.with(1, { ...route(2), handover }), nowMs));
  assert.equal(difference('t', setsAt(0, 'first'), setsAt(12_000, 'first')), [
    'flush set t held-ips',
    'add element t held-ips { 10.96.0.2 timeout 18s }',
  ]);
  assert.equal([setsAt(30_000, 'first'), setsAt(31_000, 'first')], [[], []]);
  assert.equal(setsAt(32_000, 'second')[0].content, ['10.96.0.2 timeout 30s']);
});

test.run();
