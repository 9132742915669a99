// The records of the cluster's DNS zone, and the choice of a standby server.

import { test } from 'uvu';
import * as assert from 'uvu/assert';
import { withStandby } from '../../../../actors/agents/dns/node-dns.ts';
import { lookup } from '../../../../actors/agents/dns/zone.ts';
import { create, createWorld } from '../leader/leader-world.ts';

const world = createWorld();
world.lead();
world.run(500);

function addService(name, spec, annotations) {
  create(world, JSON.stringify({ apiVersion: 'v1', kind: 'Service', metadata: { name, annotations }, spec }));
}

function addSlice(name, service, endpoints, addressType = 'IPv4') {
  create(
    world,
    JSON.stringify({
      apiVersion: 'discovery.k8s.io/v1',
      kind: 'EndpointSlice',
      addressType,
      endpoints,
      metadata: { name, labels: { 'kubernetes.io/service-name': service } },
      ports: [{ name: 'sql', port: 5432 }],
    }),
  );
}

const svc = 'default.svc.cluster.local';
const primary = { addresses: ['10.244.0.5'], hostname: 'db-0', nodeName: 'a' };
addService('web', { clusterIP: '10.96.0.20', ports: [{ name: 'http', port: 80 }] });
addService('my-db', { clusterIP: '10.96.0.21', ports: [{ port: 80 }] }, { 'shoal.dev/dns-alias': 'my_db' });
addService(
  'x2fa-web',
  { clusterIP: '10.96.0.23', ports: [{ port: 80 }] },
  { 'shoal.dev/dns-alias': '2fa.web,2fa_web' },
);
addService('no-alias', { clusterIP: '10.96.0.22', ports: [{ port: 80 }] });
addService('db', { clusterIP: 'None' });
addService('empty', { clusterIP: 'None' });
addService('outside', { type: 'ExternalName', externalName: 'db.example.' });
addService('alias', { type: 'ExternalName', externalName: `web.${svc}` });
addService('loop', { type: 'ExternalName', externalName: `loop.${svc}` });
addSlice('db-1', 'db', [
  primary,
  { addresses: ['10.244.1.5'], nodeName: 'b' },
  { addresses: ['10.244.2.5'], hostname: 'db-2', conditions: { ready: false } },
]);

function ask(type, name, dead = []) {
  const { code, records, forward } = lookup(
    { state: world.state, isNodeDead: (n) => dead.includes(n) },
    { name, type },
  );
  const values = records.map(({ data }) => (data.target ? `${data.target}:${data.port}` : data));
  return [...values, ...(forward ? [`forward ${forward}`] : [])].join(' ') || code;
}

const cases = [
  ['TXT', 'dns-version.cluster.local', '1.1.0'],
  ['A', `web.${svc}`, '10.96.0.20'],
  ['A', `my_db.${svc}`, '10.96.0.21'],
  ['A', `2fa.web.${svc}`, '10.96.0.23'],
  ['A', `2fa_web.${svc}`, '10.96.0.23'],
  ['A', `my.db.${svc}`, 'NXDOMAIN'],
  ['A', `no_alias.${svc}`, 'NXDOMAIN'],
  ['AAAA', `web.${svc}`, 'NOERROR'],
  ['SRV', `_http._tcp.web.${svc}`, `web.${svc}:80`],
  ['SRV', `_http._udp.web.${svc}`, 'NXDOMAIN'],
  ['SRV', `_sql._tcp.web.${svc}`, 'NXDOMAIN'],
  ['PTR', '20.0.96.10.in-addr.arpa', `web.${svc}`],
  ['A', `db.${svc}`, '10.244.0.5 10.244.1.5'],
  ['A', `db-0.db.${svc}`, '10.244.0.5'],
  ['A', `10-244-1-5.db.${svc}`, '10.244.1.5'],
  ['A', `db-2.db.${svc}`, 'NXDOMAIN'],
  ['SRV', `_sql._tcp.db.${svc}`, `db-0.db.${svc}:5432 10-244-1-5.db.${svc}:5432`],
  ['SRV', `db.${svc}`, `db-0.db.${svc}:5432 10-244-1-5.db.${svc}:5432`],
  ['PTR', '5.0.244.10.in-addr.arpa', `db-0.db.${svc}`],
  ['A', `empty.${svc}`, 'NXDOMAIN'],
  // [sig-network] DNS should provide DNS for ExternalName services
  ['A', `outside.${svc}`, 'db.example forward db.example'],
  ['CNAME', `outside.${svc}`, 'db.example'],
  ['A', `alias.${svc}`, `web.${svc} 10.96.0.20`],
  ['A', `loop.${svc}`, 'SERVFAIL'],
  ['A', '10-244-7-7.default.pod.cluster.local', '10.244.7.7'],
  ['A', '10-244-7-777.default.pod.cluster.local', 'NXDOMAIN'],
  ['A', svc, 'NOERROR'],
  ['A', 'web.nowhere.svc.cluster.local', 'NXDOMAIN'],
  ['A', `a/b.${svc}`, 'NXDOMAIN'],
  ['A', `web.${svc}.corp.example`, 'NXDOMAIN'],
  ['PTR', '99.0.96.10.in-addr.arpa', 'NXDOMAIN'],
  ['PTR', '1.2.0.192.in-addr.arpa', 'forward 1.2.0.192.in-addr.arpa'],
  ['A', 'mycluster.local', 'forward mycluster.local'],
];
for (const [type, name, expected] of cases) test(`${type} ${name}`, () => assert.is(ask(type, name), expected));

test('endpoints on dead nodes are left out while a live one remains', () => {
  assert.is(ask('A', `db.${svc}`, ['a']), '10.244.1.5');
  assert.is(ask('A', `db.${svc}`, ['a', 'b']), '10.244.0.5 10.244.1.5');
  assert.is(ask('A', `db-0.db.${svc}`, ['a']), '10.244.0.5');
});

test('answers follow new slices and list each address once', () => {
  addSlice('db-2', 'db', [primary, { addresses: ['10.244.3.5'], hostname: 'db-3' }]);
  addSlice('db-6', 'db', [{ addresses: ['2001:db8::5'] }], 'IPv6');
  assert.is(ask('A', `db.${svc}`), '10.244.0.5 10.244.1.5 10.244.3.5');
  assert.is(ask('AAAA', `db.${svc}`), '2001:db8::5');
  assert.is(ask('PTR', '5.3.244.10.in-addr.arpa'), `db-3.db.${svc}`);
});

const node = (n, ready = 'True', containerRuntimeVersion = 'docker://28') => ({
  metadata: {},
  spec: { podCIDR: `10.244.${n}.0/24` },
  status: { conditions: [{ type: 'Ready', status: ready }], nodeInfo: { containerRuntimeVersion } },
});

test('the standby is the next ready node on the pod network', () => {
  const nodes = [node(0), node(1), node(2, 'Unknown'), node(3, 'True', 'process://1')];
  assert.equal(withStandby('10.244.0.1', nodes), ['10.244.0.1', '10.244.1.1']);
  assert.equal(withStandby('10.244.1.1', nodes), ['10.244.1.1', '10.244.0.1']);
  const worker = { ...node(1), metadata: { labels: { 'shoal.dev/worker': 'true' } } };
  assert.equal(withStandby('10.244.0.1', [node(0), worker, node(2)]), ['10.244.0.1', '10.244.2.1']);
  const witness = { ...node(1), metadata: { labels: { 'shoal.dev/witness': 'true' } } };
  assert.equal(withStandby('10.244.0.1', [node(0), witness, node(2)]), ['10.244.0.1', '10.244.2.1']);
  assert.equal(withStandby('10.244.0.1', [node(0)]), ['10.244.0.1']);
  assert.equal(withStandby('127.53.1.1', nodes), ['127.53.1.1']);
});

test("a compose service has Swarm's names, also in a project that shares a network", () => {
  const members = JSON.stringify([{ network: 'proxy', service: 'my-api', isExternal: true }]);
  for (const [name, annotations] of [
    ['my-shop', { 'shoal.dev/networks': members }],
    ['edge', { 'shoal.dev/networks': members }],
  ])
    create(world, JSON.stringify({ apiVersion: 'v1', kind: 'Namespace', metadata: { name, annotations } }));
  const labels = { 'app.kubernetes.io/managed-by': 'shoal-deploy' };
  const metadata = { namespace: 'my-shop', name: 'my-api', labels, annotations: { 'shoal.dev/dns-alias': 'my_api' } };
  const spec = { clusterIP: '10.96.0.30', ports: [{ port: 80 }] };
  create(world, JSON.stringify({ apiVersion: 'v1', kind: 'Service', metadata, spec }));
  const endpoints = [
    { addresses: ['10.244.0.7'], nodeName: 'a' },
    { addresses: ['10.244.1.7'], nodeName: 'b' },
  ];
  const ofSlice = { namespace: 'my-shop', name: 'my-api-1', labels: { 'kubernetes.io/service-name': 'my-api' } };
  create(
    world,
    JSON.stringify({
      apiVersion: 'discovery.k8s.io/v1',
      kind: 'EndpointSlice',
      addressType: 'IPv4',
      metadata: ofSlice,
      endpoints,
    }),
  );
  const askIn = (namespace, name, dead) => ask('A', `${name}.${namespace}.svc.cluster.local`, dead);
  assert.is(askIn('my-shop', 'tasks.my_api'), '10.244.0.7 10.244.1.7');
  assert.is(askIn('my-shop', 'tasks.my_api', ['a']), '10.244.1.7');
  assert.is(askIn('my-shop', 'my_shop_my_api'), '10.96.0.30');
  assert.is(askIn('edge', 'tasks.my-shop_my_api'), '10.244.0.7 10.244.1.7');
  assert.is(askIn('default', 'my-shop_my_api'), 'NXDOMAIN');
  assert.is(askIn('default', 'tasks.web'), 'NXDOMAIN');
  assert.is(askIn('my-shop', 'other.my_api'), 'NXDOMAIN');
});

test.run();
