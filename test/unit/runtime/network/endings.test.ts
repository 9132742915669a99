// Which sockets a host destroys, given its conntrack entries and the lost pod addresses.

import { test } from 'uvu';
import * as assert from 'uvu/assert';
import { mergeRanges, rangeOfSubnet, rangesOfAddresses } from '../../../../cluster/objects/values/address-ranges.ts';
import { formatAddress, parseSubnet } from '../../../../cluster/objects/values/ipv4.ts';
import { createRandom } from '../../../../cluster/random.ts';
import { endingsOf, prefixesOf } from '../../../../runtime/network/connections/endings.ts';
import { parseFlows } from '../../../../runtime/network/connections/flows.ts';

const around = {
  podSubnet: parseSubnet('10.244.0.0/24'),
  ipv6Prefix: 'fd00:1::/96',
  hostAddresses: new Set(['192.0.2.1', '10.244.0.1', '2001:db8::1']),
  nodes: [
    { name: 'other', address: '192.0.2.2', subnet: parseSubnet('10.244.1.0/24') },
    { name: 'odd', address: '10.244.8.8', subnet: null },
  ],
  routes: ['0.0.0.0/1', '10.244.9.0/24'].map((to) => ({ to: parseSubnet(to), device: 'eth1', via: null, metric: 0 })),
};
const lost = mergeRanges([
  ...rangesOfAddresses(['10.244.1.5', '10.244.0.9']),
  rangeOfSubnet(parseSubnet('10.244.8.0/21')),
]);
const apiServers = [
  { ip: '192.0.2.3', port: 80 },
  { ip: '192.0.2.4', port: 6443 },
];

/** Builds a line of conntrack output, with client port 1000 and server port 80. */
const entry = (client, dialled, server = dialled, seenAs = client) =>
  `tcp      6 431999 ESTABLISHED src=${client} dst=${dialled} sport=1000 dport=80 ` +
  `src=${server} dst=${seenAs} sport=80 dport=1000 [ASSURED] mark=0 use=1`;

const cases = [
  [
    "a pod's connection to a lost pod",
    entry('10.244.0.2', '10.244.1.5'),
    '10.244.0.2 ends 10.244.1.5:80, reset 10.244.1.5',
  ],
  [
    'a connection to a lost pod through a Service',
    entry('10.244.0.2', '10.96.0.7', '10.244.1.5'),
    '10.244.0.2 ends 10.96.0.7:80, reset 10.244.1.5',
  ],
  ["the host's", entry('10.244.0.1', '10.244.1.5'), 'host ends 10.244.1.5:80, reset 10.244.1.5'],
  ["an outside client's", entry('198.51.100.1', '192.0.2.1', '10.244.1.5', '192.0.2.1'), 'reset 10.244.1.5'],
  ["a lost client's connection to a pod", entry('10.244.1.5', '10.244.0.2'), '10.244.0.2 ends 10.244.1.5:1000'],
  ["a lost client's connection to the node", entry('10.244.1.5', '192.0.2.1'), ''],
  ["a lost client's connection to the outside", entry('10.244.0.9', '198.51.100.1', '198.51.100.1', '192.0.2.1'), ''],
  ['a connection to a pod that is not lost', entry('10.244.0.2', '10.96.0.7', '10.244.1.50'), ''],
  [
    "a connection to a deleted node's pod",
    entry('10.244.0.2', '10.244.10.2'),
    '10.244.0.2 ends 10.244.10.2:80, reset 10.244.10.2',
  ],
  ['a connection to a node whose address is in the pod range', entry('10.244.0.2', '10.244.8.8'), ''],
  ['a connection to a network that overlaps the pod range', entry('10.244.0.2', '10.244.9.3'), ''],
  [
    "an IPv6 visitor's connection to a lost pod of this node",
    entry('2001:db8::7', '2001:db8::1', 'fd00:1::af4:9'),
    '10.244.0.9 ends 2001:db8::7:1000, reset fd00:1::af4:9',
  ],
  ["an IPv6 address outside the pods' prefix", entry('fd00:1::af4:2', '2001:db8::af4:105'), ''],
  [
    "a pod's connection to a lost API server",
    entry('10.244.0.2', '10.96.0.1', '192.0.2.3'),
    '10.244.0.2 ends 10.96.0.1:80',
  ],
  [
    "the host's connection to a lost API server through its Service",
    entry('192.0.2.1', '10.96.0.1', '192.0.2.3'),
    'host ends 10.96.0.1:80',
  ],
  ["the host's direct connection to a lost API server", entry('192.0.2.1', '192.0.2.3'), ''],
  ["a connection to another port of a lost API server's host", entry('10.244.0.2', '192.0.2.4'), ''],
];

for (const [title, line, expected] of cases) {
  test(`${title}: ${expected || 'left alone'}`, () => {
    const { onHost, inPods, servers } = endingsOf(parseFlows(line), lost, around, apiServers);
    const ended = [['host', onHost], ...inPods].flatMap(([place, sockets]) =>
      sockets.map(({ peer }) => `${place} ends ${peer.ip}:${peer.port}`),
    );
    assert.is([...ended, ...[...servers].map((ip) => `reset ${ip}`)].join(', '), expected);
  });
}

test('the prefixes that filter the conntrack table match every lost address', () => {
  assert.equal(prefixesOf(lost), ['10.244.0.9 ', '10.244.1.5 ', '10.244.']);
  assert.equal(prefixesOf([rangeOfSubnet(parseSubnet('10.0.0.0/7'))]), ['']);
});

test('conntrack entries parse with or without counters and flags, and a corrupt line yields only addresses and ports', () => {
  const random = createRandom(1);
  const draw = (max) => Math.floor(random.between(0, max));
  for (let round = 0; round < 500; round++) {
    const [client, dialled, server] = [0, 1, 2].map(() => formatAddress(draw(2 ** 32)));
    const extra = ['', 'packets=3 bytes=180 ', '[UNREPLIED] '][round % 3];
    const line = entry(client, dialled, server).replace('dport=80 ', `dport=80 ${extra}`);
    assert.equal(parseFlows(`${line}\nudp 17 29 src=${client}\n`), [
      {
        client: { local: { ip: client, port: 1000 }, peer: { ip: dialled, port: 80 } },
        server: { local: { ip: server, port: 80 }, peer: { ip: client, port: 1000 } },
      },
    ]);
    const at = draw(line.length);
    for (const flow of parseFlows(`${line.slice(0, at)} ) or ( ${line.slice(at)}`)) {
      const ends = [flow.client, flow.server].flatMap(Object.values);
      for (const { ip, port } of ends) assert.match(`${ip}:${port}`, /^[\d.]+:\d+$/);
    }
  }
});

test.run();
