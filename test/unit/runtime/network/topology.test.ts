// Both ends of a path must choose the same way, whatever their own routes say.

import { test } from 'uvu';
import * as assert from 'uvu/assert';
import { parseSubnet } from '../../../../cluster/objects/values/ipv4.ts';
import { defaultNetworkConfig, parseNetworkConfig } from '../../../../cluster/objects/network/network-config.ts';
import { lansOf, withLans } from '../../../../cluster/objects/network/node-lans.ts';
import { createRandom } from '../../../../cluster/random.ts';
import { topologyOf } from '../../../../runtime/network/podnetwork/topology.ts';

const route = (cidr, device, via = null) => ({ to: parseSubnet(cidr), device, via, metric: 0 });

/** The interfaces are eth0, eth1 and so on, unless named. The default route leaves through eth0. */
function host(address, interfaces, ...routes) {
  const links = interfaces.map((text, at) => {
    const [cidr, name = `eth${at}`] = text.split(' ');
    return { name, cidr, mtu: 1500, ethernet: true, addresses: [cidr.split('/')[0]] };
  });
  return {
    address,
    links,
    routes: [route('0.0.0.0/0', 'eth0', '192.0.2.254'), ...links.map(({ cidr, name }) => route(cidr, name)), ...routes],
  };
}

/** Each host's next hop to the other, or `vxlan`. The LANs take the way through the annotation. */
function ways(...hosts) {
  const topology = (at, nodes) =>
    topologyOf({ config: defaultNetworkConfig, self: nodes[at], nodes }, hosts[at].links, hosts[at].routes);
  const bare = hosts.map(({ address }, at) => ({
    name: `node-${at}`,
    address,
    subnet: parseSubnet(`10.244.${at}.0/24`),
  }));
  const nodes = bare.map((node, at) => ({
    ...node,
    lans: lansOf(withLans({ metadata: {} }, topology(at, bare).lans)),
  }));
  return hosts.map((_, at) =>
    topology(at, nodes)
      .remotes.map(({ device, nextHop }) => (device ? `${nextHop} ${device}` : 'vxlan'))
      .join(),
  );
}

test('machines with a public and a private interface route over the private LAN', () => {
  const founder = host('192.0.2.1', ['192.0.2.1/24', '10.0.0.1/24']),
    joiner = host('10.0.0.2', ['198.51.100.2/24', '10.0.0.2/24']);
  assert.equal(ways(founder, joiner), ['10.0.0.2 eth1', '10.0.0.1 eth1']);
  assert.equal(ways(joiner, founder), ['10.0.0.1 eth1', '10.0.0.2 eth1']);
});

test('a host route or a wider netmask on one side makes both tunnel', () => {
  const plain = host('10.0.0.2', ['10.0.0.2/24']);
  assert.equal(ways(host('10.0.0.1', ['10.0.0.1/24']), plain), ['10.0.0.2 eth0', '10.0.0.1 eth0']);
  assert.equal(ways(host('10.0.0.1', ['10.0.0.1/24'], route('10.0.0.2/32', 'eth0', '10.0.0.254')), plain), [
    'vxlan',
    'vxlan',
  ]);
  assert.equal(ways(host('10.0.1.1', ['10.0.1.1/16']), plain), ['vxlan', 'vxlan']);
});

test('equal private ranges at two sites are not one LAN, and container bridges are not published', () => {
  const site = (n) => host(`192.0.${n}.1`, [`192.0.${n}.1/24`, `192.168.1.${n}/24`, '172.17.0.1/16 docker0']);
  assert.equal(ways(site(2), site(3)), ['vxlan', 'vxlan']);
  const self = { name: 'a', address: '192.0.2.1', subnet: null },
    { links, routes } = site(2);
  const { lans } = topologyOf({ config: null, self, nodes: [] }, links, routes);
  assert.equal(withLans({ metadata: {} }, lans).metadata.annotations, {
    'shoal.dev/lans': '192.0.2.0/24=192.0.2.1,192.168.1.0/24=192.168.1.2',
  });
});

test('two hosts with random interfaces and routes agree', () => {
  const random = createRandom(1),
    seen = new Set();
  const draw = (n) => {
    const ips = [0, 1, 2].filter((lan) => lan === n % 2 || random.chance(1, 2)).map((lan) => `10.0.${lan}.${n}`);
    const extra = random.chance(1, 2)
      ? [route(`10.0.${random.below(3)}.${3 - n}/32`, 'eth0', random.chance(1, 2) ? '10.0.0.254' : null)]
      : [];
    return host(
      ips[random.below(ips.length)],
      ips.map((ip) => `${ip}/${random.chance(1, 5) ? 16 : 24}`),
      ...extra,
    );
  };
  for (let round = 0; round < 500; round++) {
    const hosts = [draw(1), draw(2)],
      [there, back] = ways(...hosts);
    assert.is(there === 'vxlan', back === 'vxlan', JSON.stringify(hosts));
    seen.add(there === 'vxlan');
    if (there === 'vxlan') continue;
    const holder = (at, way) => hosts[at].links.find(({ addresses }) => addresses[0] === way.split(' ')[0]).name;
    assert.equal(
      [holder(1, there), holder(0, back)],
      [back.split(' ')[1], there.split(' ')[1]],
      'replies take the same link',
    );
  }
  assert.is(seen.size, 2);
});

test("the mtu key lowers the pods' MTU, and a bad value is reported", () => {
  const { address, links, routes } = host('10.0.0.1', ['10.0.0.1/24']),
    self = { name: 'a', address, subnet: null };
  const withMtu = (mtu) =>
    topologyOf(
      { config: parseNetworkConfig({ data: { clusterCIDR: '10.244.0.0/16', mtu } }), self, nodes: [] },
      links,
      routes,
    );
  assert.equal(
    [undefined, '', '1350', '9000'].map((text) => withMtu(text).mtu),
    [1450, 1450, 1350, 1450],
  );
  for (const text of ['big', '100', '1e3', '1400 up', '-1']) {
    assert.is(withMtu(text).mtu, 1450);
    assert.match(withMtu(text).warnings[0], 'must be a number of bytes from 576 to 9000');
  }
});

test.run();
