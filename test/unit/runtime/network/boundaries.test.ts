// A boundary only narrows what other NetworkPolicies allow.

import { test } from 'uvu';
import * as assert from 'uvu/assert';
import { createPolicyCompiler } from '../../../../actors/agents/podnetwork/policy.ts';
import { networkPolicies } from '../../../../cluster/objects/kinds/network-policy.ts';
import { contains, formatAddress, subnetAround } from '../../../../cluster/objects/values/ipv4.ts';
import { intersection } from '../../../../cluster/objects/values/subnet-sets.ts';
import { createRandom } from '../../../../cluster/random.ts';
import { Objects } from '../../../../cluster/state/objects.ts';
import { objectsOf, translate } from '../../../../runtime/admin/deploy/translate/translate.ts';
import { commonIpv6Blocks, ipv6RangesOf } from '../../../../cluster/objects/values/ipv6.ts';

test('the intersection of two sets has exactly the addresses of both', () => {
  const random = createRandom(1);
  const draw = () =>
    Array.from({ length: random.below(6) }, () => subnetAround(random.below(64), 26 + random.below(7)));
  for (let round = 0; round < 500; round++) {
    const sets = [draw(), draw()];
    const common = intersection(...sets);
    for (let address = 0; address < 64; address++) {
      const has = (set) => set.some((range) => contains(range, formatAddress(address)));
      assert.is(has(common), sets.every(has), JSON.stringify([sets, address]));
    }
  }
});

test('the common IPv6 blocks of two lists admit exactly the addresses of both', () => {
  const random = createRandom(1);
  const some = (draw) => Array.from({ length: random.below(4) }, draw);
  const cidr = () => `::${random.below(64).toString(16)}/${122 + random.below(7)}`;
  const draw = () => some(() => ({ cidr: cidr(), except: some(cidr) }));
  for (let round = 0; round < 300; round++) {
    const lists = [draw(), draw()];
    const [common, ...given] = [commonIpv6Blocks(...lists), ...lists].map(ipv6RangesOf);
    for (let address = 0n; address < 64n; address++) {
      const has = (ranges) => ranges.some(({ first, last }) => first <= address && address <= last);
      assert.is(has(common), given.every(has), `${JSON.stringify(lists)} ${address}`);
    }
  }
});

test('a closed project keeps its published ports and what its networks keep apart', () => {
  const services = {
    web: { ports: [{ target: 22, published: '2222' }], networks: { front: null, back: null } },
    db: { networks: { back: null } },
    cache: { networks: { front: null } },
  };
  const project = { name: 'shop', services, networks: { front: {}, back: { internal: true } } };
  const surroundings = { imageOf: () => 'app:1', claims: new Map(), headless: new Map(), podRanges: ['10.244.0.0/16'] };
  const closed = { ...project, 'x-shoal': { closed: true } };
  assert.match(translate(closed, { ...surroundings, isPortable: true }).refusals.join(), "can't be enforced");
  const { plan } = translate(closed, surroundings);
  let objects = Objects.none;
  for (const policy of objectsOf(plan).filter(({ kind }) => kind === 'NetworkPolicy')) {
    const { name } = policy.metadata;
    objects = objects.with(`${networkPolicies}/shop/${name}`, {
      ...policy,
      metadata: { ...policy.metadata, uid: name },
    });
  }
  // Stands in for the pods that each kind of peer selects.
  const addresses = { web: 1, db: 2, cache: 3, stranger: 4, internet: 5 };
  function peersOf(_namespace, { from, to }) {
    const selects = (name, { ipBlock, namespaceSelector, podSelector }) => {
      if (ipBlock !== undefined) return name === 'internet';
      const inProject = namespaceSelector === undefined && name in services;
      return inProject && (podSelector.matchExpressions?.[0].values.includes(name) ?? true);
    };
    const names = Object.keys(addresses).filter((name) => (from ?? to)?.some((peer) => selects(name, peer)) ?? true);
    return { peers: names.map((name) => subnetAround(addresses[name], 32)), pods: () => [] };
  }
  const compile = createPolicyCompiler({ objects }, [], undefined, peersOf);
  function allowed(service, type, port) {
    const { metadata, spec } = plan.units.find(({ name }) => name === service).workload.spec.template;
    const rules = compile({ metadata: { ...metadata, namespace: 'shop' }, spec }, type);
    const open = rules.filter(({ ports }) => ports === null || ports.first === port).flatMap(({ peers }) => peers);
    return Object.keys(addresses).filter((name) => open.some(({ base }) => base === addresses[name]));
  }
  assert.equal(allowed('web', 'Ingress', 80), ['web', 'db', 'cache']);
  assert.equal(allowed('web', 'Ingress', 22), Object.keys(addresses));
  assert.equal(allowed('web', 'Egress'), ['web', 'db', 'cache', 'internet']);
  for (const type of ['Ingress', 'Egress']) assert.equal(allowed('db', type), ['web', 'db']);
});

test.run();
