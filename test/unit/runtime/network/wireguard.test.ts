// From Nodes to WireGuard peers and routes: the choice of paths, their layout on a host, and what is written to `wg`.

import { test } from 'uvu';
import * as assert from 'uvu/assert';
import { routingOf } from '../../../../actors/agents/podnetwork/routing.ts';
import { contains, parseSubnet } from '../../../../cluster/objects/values/ipv4.ts';
import { withWireguard, wireguardOf } from '../../../../cluster/objects/network/node-wireguard.ts';
import { createRandom } from '../../../../cluster/random.ts';
import { podPathsOf } from '../../../../cluster/state/network/pod-paths.ts';
import { kernelNames } from '../../../../runtime/network/podnetwork/names.ts';
import { changesFor, parseDump } from '../../../../runtime/network/wireguard/device.ts';
import { layoutOf } from '../../../../runtime/network/wireguard/layout.ts';

const names = kernelNames('shoal-0123456789ab'),
  keyOf = (n) => `${String(n).padStart(42, 'A')}A=`;

function node(
  n,
  {
    address = `10.0.0.${n}`,
    nat,
    publicKey = keyOf(n),
    detours = [],
    ready = true,
    mtu = 1440,
    labels,
    publicPaths,
  } = {},
) {
  const annotations = {
    'shoal.dev/peer-id': `id-${n}`,
    'shoal.dev/lans': `${address.replace(/\d+$/, '0')}/24=${address}`,
    ...(nat && { 'shoal.dev/behind-nat': nat }),
  };
  return withWireguard(
    {
      metadata: { name: `n${n}`, creationTimestamp: `2026-01-01T00:00:0${n}Z`, annotations, labels },
      spec: { podCIDR: `10.244.${n}.0/24` },
      status: {
        addresses: [{ type: 'InternalIP', address }],
        conditions: [{ type: 'Ready', status: ready ? 'True' : 'False' }],
      },
    },
    { backend: 'adaptive', publicKey, problem: publicKey === null ? 'no tools' : null, mtu, detours, publicPaths },
  );
}

function hostOf(nodes, name, backend = 'adaptive', contacts = new Map()) {
  const paths = podPathsOf(backend, nodes),
    routing = routingOf(paths, name, contacts);
  const subnetOf = (each) => parseSubnet(paths.ends.get(each).node.spec.podCIDR);
  const detours = routing.paths.map((path) => ({
    path,
    address: paths.ends.get(path.node).address,
    subnet: subnetOf(path.node),
    device: 'eth0',
  }));
  const layout = layoutOf({
    names,
    topology: { subnet: subnetOf(name), mtu: 1440, detours },
    podRanges: [],
    outside: new Set(),
  });
  return { ...layout, to: (other) => routing.paths.find((path) => path.node === other) };
}

test('a LAN needs nothing, with or without the tools, and any other path is dropped without them', () => {
  for (const publicKey of [null, keyOf(2)]) assert.equal(hostOf([node(1), node(2, { publicKey })], 'n1').routes, []);
  for (const [backend, address] of [
    ['wireguard', '10.0.0.2'],
    ['adaptive', '10.0.1.2'],
  ]) {
    const { routes, peers, encrypted } = hostOf([node(1), node(2, { address, publicKey: null })], 'n1', backend);
    assert.equal([peers, encrypted], [[], [parseSubnet('10.244.2.0/24')]]);
    assert.equal(
      routes.map(({ type, table, to }) => `${type} ${table} ${to}`),
      ['blackhole main 10.244.2.0/24', ...(backend === 'wireguard' ? ['blackhole pods 10.0.0.2/32'] : [])],
    );
  }
});

test('a shared subnet is routed directly only if it is private, or until its tunnel has been tried', () => {
  const hostAt = (prefix, ...stages) =>
    hostOf(
      stages.map((publicPaths, at) => node(at + 1, { address: `${prefix}.${at + 1}`, publicPaths })),
      'n1',
    );
  for (const prefix of ['10.0.0', '100.64.0']) assert.equal(hostAt(prefix, 'encrypted', 'encrypted').routes, []);
  assert.equal(hostAt('203.0.113', 'trial', undefined).routes, []);
  for (const other of [undefined, 'trial', 'encrypted']) {
    assert.is(hostAt('203.0.113', 'encrypted', other).to('n2').way, 'wireguard');
    assert.is(hostAt('203.0.113', other, 'encrypted').to('n2').way, 'wireguard');
  }
  const { peers, routes, encrypted } = hostAt('203.0.113', 'trial', 'trial');
  assert.equal(peers, [{ publicKey: keyOf(2), endpoint: '203.0.113.2', allowedIPs: ['10.244.2.0/32'] }]);
  assert.equal(encrypted, []);
  assert.equal(
    routes.filter(({ device }) => device === names.wireguard).map(({ to }) => to),
    ['10.244.2.0/32'],
  );
});

test('nodes behind NAT call the reachable one, at the address that their peer reached it at', () => {
  const nodes = [
    node(1),
    node(2, { address: '192.168.1.2', nat: '203.0.113.2' }),
    node(3, { address: '192.168.2.3', nat: '203.0.113.3', mtu: 1400 }),
  ];
  const contacts = new Map([['id-1', { host: '198.51.100.1', dialled: true, seenAs: '203.0.113.2' }]]);
  const two = hostOf(nodes, 'n2', 'adaptive', contacts);
  assert.equal(two.peers, [
    {
      publicKey: keyOf(1),
      endpoint: '198.51.100.1',
      allowedIPs: ['10.0.0.1/32', '10.244.1.0/24', '10.244.3.0/24', '192.168.2.3/32'],
    },
  ]);
  assert.equal(
    two.routes.filter(({ table, type }) => table === 'main' && type === 'unicast').map(({ to, mtu }) => [to, mtu]),
    [
      ['10.244.1.0/24', undefined],
      ['10.244.3.0/24', 1400],
      ['192.168.2.3/32', 1400],
    ],
  );
  assert.equal(
    hostOf(nodes, 'n1').peers.map(({ endpoint }) => endpoint),
    [null, null],
  );
});

test("equal private ranges at two sites are not one LAN, and no neighbour's address is taken over", () => {
  for (const address of ['192.168.1.2', '192.168.1.3']) {
    const nodes = [
      node(1),
      node(2, { address: '192.168.1.2', nat: '203.0.113.2' }),
      node(3, { address, nat: '203.0.113.3' }),
    ];
    const { way, relay, nodeTraffic } = hostOf(nodes, 'n2').to('n3');
    assert.equal([way, relay, nodeTraffic], ['relay', 'n1', 'none']);
  }
});

test("a worker relays nothing, and a node that copies another's key gets no traffic", () => {
  const behindNat = [2, 3].map((n) => node(n, { address: `192.168.${n}.2`, nat: `203.0.113.${n}` }));
  assert.is(hostOf([node(1, { labels: { 'shoal.dev/worker': 'true' } }), ...behindNat], 'n2').to('n3').way, 'none');
  const one = hostOf([node(1), node(2), node(3, { publicKey: keyOf(2) })], 'n1', 'wireguard');
  assert.equal([one.to('n2').way, one.to('n3').way], ['wireguard', 'none']);
});

test("whatever the nodes publish, each tunnel's far end accepts what the near end sends into it", () => {
  for (let seed = 1; seed <= 150; seed++) {
    const random = createRandom(seed),
      pick = (items) => items[random.between(0, items.length - 1)];
    const numbers = [1, 2, 3, 4, 5, 6].slice(0, random.between(2, 6)),
      backend = pick(['adaptive', 'wireguard']);
    const nodes = numbers.map((n) =>
      node(n, {
        address: `10.0.${pick([0, 0, 1])}.${n}`,
        nat: pick([undefined, undefined, '203.0.113.1', '203.0.113.2']),
        ready: pick([true, true, false]),
        publicKey: pick([keyOf(n), keyOf(n), keyOf(n), null]),
        detours: pick([
          [],
          [],
          [{ node: '*', via: 'wireguard' }],
          [{ node: `n${pick(numbers)}`, via: pick(['wireguard', 'relay']), mtu: pick([1300, undefined]) }],
        ]),
      }),
    );
    const hosts = new Map(numbers.map((n) => [n, hostOf(nodes, `n${n}`, backend)]));
    const peerFor = (n, ip) =>
      numbers.find(
        (other) =>
          keyOf(other) ===
          hosts.get(n).peers.find(({ allowedIPs }) => allowedIPs.some((range) => contains(parseSubnet(range), ip)))
            ?.publicKey,
      );
    for (const [from, to] of numbers.flatMap((a) => numbers.filter((b) => b !== a).map((b) => [a, b]))) {
      const [there, back] = [hosts.get(from).to(`n${to}`), hosts.get(to).to(`n${from}`)].map(
        (path) => path && [path.way, path.relay, path.mtu, path.trial],
      );
      assert.equal(there, back, `seed ${seed}`);
      assert.ok(backend === 'adaptive' || (there !== undefined && there[0] !== 'direct'), `seed ${seed}`);
      if (there?.[0] !== 'wireguard' && there?.[0] !== 'relay') continue;
      let at = from;
      for (let hops = 0; at !== to; hops++) {
        const next = peerFor(at, `10.244.${to}.9`);
        assert.ok(
          hops < 2 && next !== undefined && peerFor(next, `10.244.${from}.9`) === at,
          `seed ${seed}: from ${from} to ${to}`,
        );
        at = next;
      }
    }
  }
});

test('a damaged annotation never reaches a command', () => {
  const random = createRandom(1),
    good = node(1, { detours: [{ node: 'n2', via: 'relay', mtu: 1300 }] }).metadata.annotations['shoal.dev/wireguard'];
  const read = (text) => wireguardOf({ metadata: { annotations: { 'shoal.dev/wireguard': text } } });
  assert.equal(read(good).detours, [{ node: 'n2', via: 'relay', mtu: 1300 }]);
  assert.equal(['', 'null', '[]', '{"backend":"adaptive","mtu":"1440"}'].map(read), [null, null, null, null]);
  for (let round = 0; round < 2_000; round++) {
    const at = random.between(0, good.length),
      piece = ['\\n', '"', '-', '1e9', ' ', 'null', '{', ''][random.between(0, 7)];
    const found = read(good.slice(0, at) + piece + good.slice(at + random.between(0, 3)));
    assert.match(found?.publicKey ?? keyOf(1), /^[\w+/]{43}=$/);
    for (const { mtu = 1440 } of found === null ? [] : [found, ...found.detours])
      assert.ok(Number.isInteger(mtu) && mtu >= 576 && mtu <= 9000);
  }
});

test('only differences are written to the device, and a working endpoint is kept', () => {
  const keys = { privateKey: 'private', publicKey: 'public' },
    peer = { publicKey: 'a', endpoint: '10.0.0.2', allowedIPs: ['10.0.0.2/32', '10.244.2.0/24'] };
  const dump =
    'private\tpublic\t51871\toff\na\t(none)\t203.0.113.2:40000\t10.244.2.0/24,10.0.0.2/32\t1000\t1\t1\toff\n';
  const changes = (nowSeconds, text = dump) =>
    changesFor({ keys, peers: [peer], keepsAlive: false }, parseDump(text, nowSeconds));
  assert.equal(changes(1_100), []);
  assert.ok(changes(1_200).includes('Endpoint = 10.0.0.2:51871'));
  assert.equal(changes(1_100, '(none)\t(none)\t0\toff\n').slice(0, 4), [
    '[Interface]',
    'PrivateKey = private',
    'ListenPort = 51871',
    '[Peer]',
  ]);
});

test.run();
