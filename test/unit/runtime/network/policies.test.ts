// A NetworkPolicy costs the sum of its addresses and ports, from the object to the nftables rules.

import { test } from 'uvu';
import * as assert from 'uvu/assert';
import { createPolicyCompiler } from '../../../../actors/agents/podnetwork/policy.ts';
import { contains, formatAddress, subnetAround } from '../../../../cluster/objects/values/ipv4.ts';
import { networkPolicies } from '../../../../cluster/objects/kinds/network-policy.ts';
import { disjoint, isInAny, without } from '../../../../cluster/objects/values/subnet-sets.ts';
import { createRandom } from '../../../../cluster/random.ts';
import { Objects } from '../../../../cluster/state/objects.ts';
import { policyObjects } from '../../../../runtime/network/nftables/policies.ts';

function rendered(ingress, podCount) {
  const policy = { metadata: { namespace: 'shop', name: 'allow', uid: 'p' }, spec: { podSelector: {}, ingress } };
  const allowed = createPolicyCompiler({ objects: Objects.none.with(`${networkPolicies}/shop/allow`, policy) });
  const pods = Array.from({ length: podCount }, (_, at) => {
    const containers = [{ ports: [{ name: 'http', containerPort: 8_000 + (at % 2) }] }];
    const rules = allowed({ metadata: { namespace: 'shop' }, spec: { containers } }, 'Ingress');
    return { ip: `10.244.0.${at + 2}`, ingress: rules, egress: null };
  });
  return policyObjects(pods).filter(({ kind }) => kind !== 'map');
}

test('1,000 ranges with exceptions and 20 ports on 30 pods are two sets and one rule', () => {
  const from = Array.from({ length: 1_000 }, (_, at) => ({
    ipBlock: { cidr: `${formatAddress(2 ** 24 + at * 512)}/24`, except: [`${formatAddress(2 ** 24 + at * 512)}/25`] },
  }));
  const ports = Array.from({ length: 20 }, (_, at) => ({ port: 100 + 2 * at }));
  const [peers, portSet, chain, ...rest] = rendered([{ from, ports }], 30);
  assert.is(peers.content.length, 1_000);
  assert.is(peers.content[0], '1.0.0.128/25');
  assert.is(portSet.content.length, 20);
  assert.equal(chain.content, [
    'ip saddr @probe-addresses drop',
    `ip saddr @${peers.name} tcp dport @${portSet.name} return`,
    'drop',
  ]);
  assert.equal(rest, []);
});

test("overlapping ports are merged, and a named port is each pod's own", () => {
  const ports = [{ port: 7_000, endPort: 8_000 }, { port: 7_500 }, { port: 'http' }, { protocol: 'UDP' }];
  const rules = (last) => [
    `ip saddr @probe-addresses tcp dport 7000-${last} return`,
    'ip saddr @probe-addresses udp dport 1-65535 return',
    'ip saddr @probe-addresses drop',
    `ip saddr 0.0.0.0/0 tcp dport 7000-${last} return`,
    'ip saddr 0.0.0.0/0 udp dport 1-65535 return',
    'drop',
  ];
  assert.equal(
    rendered([{ ports }], 4).map(({ content }) => content),
    [rules(8_000), rules(8_001)],
  );
});

test("an outsider who comes through another node doesn't pass for a private client", () => {
  const verdictFor = (ipBlock) => rendered([{ from: [{ ipBlock }] }], 1).at(-1).content[0];
  assert.is(verdictFor({ cidr: '10.0.0.0/8' }), 'ip saddr @probe-addresses drop');
  assert.is(verdictFor({ cidr: '0.0.0.0/0', except: ['10.0.0.0/8'] }), 'ip saddr @probe-addresses return');
});

test('a range without its exceptions has exactly the other addresses', () => {
  const random = createRandom(3);
  const draw = () => subnetAround(random.below(256), 24 + random.below(9));
  for (let round = 0; round < 200; round += 1) {
    const range = draw();
    const holes = Array.from({ length: random.below(5) }, draw);
    const rest = disjoint(without(range, holes));
    for (let address = 0; address <= 256; address += 1) {
      const ip = formatAddress(address);
      const wanted = contains(range, ip) && !holes.some((hole) => contains(hole, ip));
      if (isInAny(rest, ip) !== wanted) assert.unreachable(`${ip} in ${JSON.stringify({ range, holes })}`);
    }
  }
});

test.run();
