// Node subnets, load balancers, endpoint choice and NetworkPolicies, as they follow from the cluster state.

import { test } from 'uvu';
import * as assert from 'uvu/assert';
import { networkPlan } from '../../../../../actors/agents/podnetwork/plan.ts';
import { routesFor } from '../../agents/all-routes.ts';
import { subnetProblems } from '../../../../../actors/member/status/network/subnet-problems.ts';
import { formatSubnet } from '../../../../../cluster/objects/values/ipv4.ts';
import { resources } from '../../../../../cluster/objects/objects.ts';
import { list } from '../../../../../cluster/state/query.ts';
import { addNode, create, createWorld, patch, remove } from '../leader-world.ts';

function cluster(clusterCIDR = '10.244.0.0/16') {
  const world = createWorld();
  world.lead();
  for (const n of [1, 2, 3]) addNode(world, n, { labels: `topology.kubernetes.io/zone:${n < 3 ? 'a' : 'b'}` });
  world.run(500);
  add(world, 'ConfigMap', { name: 'shoal-network', namespace: 'kube-system' }, { data: { clusterCIDR } });
  return world;
}

function add(world, kind, metadata, rest) {
  const apiVersion = kind === 'NetworkPolicy' ? 'networking.k8s.io/v1' : 'v1';
  create(world, JSON.stringify({ apiVersion, kind, metadata, ...rest }));
  world.run(1_000);
}

function change(world, plural, name, fields, namespace) {
  assert.is(patch(world, plural, name, JSON.stringify(fields), namespace), '');
  world.run(1_000);
}

function addPod(world, app, n, podIP, { namespace = 'default', containerPort = 8080 } = {}) {
  const containers = [{ name: 'app', image: 'app', ports: [{ name: 'http', containerPort }] }];
  add(
    world,
    'Pod',
    { name: `${app}-${n}`, namespace, labels: { app } },
    { spec: { nodeName: `peer-${n}`, containers } },
  );
  const status = { phase: 'Running', podIP, conditions: [{ type: 'Ready', status: 'True' }] };
  change(world, 'pods', `${app}-${n}`, { status }, namespace);
}

function addService(world, name, spec, port = 80) {
  add(world, 'Service', { name }, { spec: { selector: { app: 'web' }, ports: [{ port }], ...spec } });
}

const subnets = (world) => list(world.state, resources.nodes).map(({ spec }) => spec?.podCIDR);
const serviceNamed = (world, name) => list(world.state, resources.services).find((one) => one.metadata.name === name);

function balancer(world, name) {
  const { loadBalancer, conditions } = serviceNamed(world, name).status;
  return loadBalancer.ingress?.map(({ ip }) => ip).join() ?? conditions?.[0].message;
}

test('a node waits while the range is full, and gets a subnet when one is freed or the range grows', () => {
  const world = cluster('10.244.0.0/23');
  assert.equal(subnets(world), ['10.244.0.0/24', '10.244.1.0/24', undefined]);
  remove(world, 'nodes', 'peer-1');
  addNode(world, 4);
  world.run(1_000);
  assert.equal(subnets(world), ['10.244.1.0/24', '10.244.0.0/24', undefined]);
  change(world, 'configmaps', 'shoal-network', { data: { clusterCIDR: '10.244.0.0/22' } }, 'kube-system');
  assert.equal(subnets(world), ['10.244.1.0/24', '10.244.0.0/24', '10.244.2.0/24']);
});

test('a cluster that is out of subnets says so, keeps pods off the node, and takes a further range', () => {
  const world = cluster('10.244.0.0/23'),
    third = () => list(world.state, resources.nodes)[2].spec;
  assert.equal(third().taints, [{ key: 'shoal.dev/no-pod-subnet', effect: 'NoSchedule' }]);
  assert.match(
    subnetProblems(world.state)[0].message,
    'No pod subnet is left for peer-3. Every subnet of 10.244.0.0/23 is taken. Append',
  );
  assert.ok(list(world.state, resources.events).some(({ reason }) => reason === 'CIDRNotAvailable'));
  change(
    world,
    'configmaps',
    'shoal-network',
    { data: { clusterCIDR: '10.244.0.0/23, 172.20.0.0/16' } },
    'kube-system',
  );
  assert.equal(subnets(world), ['10.244.0.0/24', '10.244.1.0/24', '172.20.0.0/24']);
  assert.equal([third().taints, subnetProblems(world.state)], [undefined, []]);
});

test('the Service kubernetes lists 16 nodes from all zones, and a join leaves it alone', () => {
  const world = cluster(),
    slices = () => list(world.state, resources.endpointSlices, 'default');
  const join = (n, zone) => {
    addNode(world, n, { labels: `topology.kubernetes.io/zone:${zone}` });
    world.run(1_000);
  };
  for (let n = 4; n <= 20; n += 1) join(n, 'a');
  const before = slices();
  join(21, 'a');
  assert.is(slices(), before);
  join(22, 'c');
  const listed = slices().flatMap(({ endpoints }) => endpoints.flatMap(({ addresses }) => addresses));
  assert.equal([listed.length, listed.includes('10.0.0.3'), listed.includes('10.0.0.22')], [16, true, true]);
});

test('deleted network settings are restored from the subnets in use', () => {
  const world = cluster('10.50.0.0/16');
  world.write([{ op: 'delete', key: 'core/configmaps/kube-system/shoal-network', expect: {} }]);
  assert.is(networkPlan(world.state, 'peer-1').config, null);
  addNode(world, 4);
  world.run(1_000);
  assert.is(subnets(world)[3], '10.50.3.0/24');
});

test('a port of the nodes goes to one load balancer at a time, and never away from SSH or the API', () => {
  const world = cluster();
  for (const [name, port] of [
    ['first', 80],
    ['second', 80],
    ['git', 22],
    ['api', 6444],
  ]) {
    addService(world, name, { type: 'LoadBalancer' }, port);
  }
  addService(world, 'fixed', { type: 'LoadBalancer', loadBalancerIP: '192.0.2.1' });
  assert.is(balancer(world, 'first'), '10.0.0.1,10.0.0.2,10.0.0.3');
  assert.is(balancer(world, 'fixed'), '192.0.2.1');
  assert.match(balancer(world, 'second'), 'port 80/TCP on the nodes is used by Service default/first');
  assert.match(balancer(world, 'git'), 'used by SSH');
  assert.match(balancer(world, 'api'), 'used by the Kubernetes API');
  change(world, 'services', 'first', { spec: { type: 'NodePort' } });
  const labels = { 'node.kubernetes.io/exclude-from-external-load-balancers': '' };
  change(world, 'nodes', 'peer-2', { metadata: { labels } });
  assert.equal(serviceNamed(world, 'first').status, { loadBalancer: {} });
  assert.is(balancer(world, 'second'), '10.0.0.1,10.0.0.3');
});

test('Services of another load balancer controller are left to it', () => {
  const world = cluster();
  addService(world, 'classy', { type: 'LoadBalancer', loadBalancerClass: 'example.com/lb' });
  addService(world, 'taken', { type: 'LoadBalancer' });
  addService(world, 'plain', { type: 'LoadBalancer' }, 81);
  const loadBalancer = { ingress: [{ ip: '192.0.2.9' }] };
  const managedFields = [{ manager: 'other', fieldsV1: { 'f:status': { 'f:loadBalancer': { 'f:ingress': {} } } } }];
  change(world, 'services', 'taken', { metadata: { managedFields }, status: { loadBalancer } });
  assert.is(balancer(world, 'classy'), undefined);
  assert.equal(serviceNamed(world, 'taken').status, { loadBalancer });
  change(world, 'configmaps', 'shoal-network', { data: { loadBalancer: 'none' } }, 'kube-system');
  assert.equal([balancer(world, 'plain'), balancer(world, 'taken')], [undefined, '192.0.2.9']);
});

test('a Local load balancer lists the nodes of its pods, and then the others if they pass connections on', () => {
  const world = cluster(),
    spec = { type: 'LoadBalancer', externalTrafficPolicy: 'Local' };
  addPod(world, 'web', 2, '10.244.1.2');
  addService(world, 'web', spec);
  assert.is(balancer(world, 'web'), '10.0.0.2');
  change(world, 'services', 'web', { metadata: { annotations: { 'shoal.dev/local-fallback': 'true' } } });
  assert.is(balancer(world, 'web'), '10.0.0.2,10.0.0.1,10.0.0.3');
});

test('each Service with a Local external policy gets its own health check port', () => {
  const world = cluster();
  for (const name of ['a', 'b']) addService(world, name, { type: 'LoadBalancer', externalTrafficPolicy: 'Local' });
  assert.equal(
    ['a', 'b'].map((name) => serviceNamed(world, name).spec.healthCheckNodePort),
    [29000, 29001],
  );
});

test('a node prefers live endpoints, then nearby ones, but never ends up with none', () => {
  const world = cluster();
  for (const n of [1, 2, 3]) addPod(world, 'web', n, `10.244.${n}.2`);
  addService(world, 'any', {});
  addService(world, 'sticky', { sessionAffinity: 'ClientIP' });
  addService(world, 'zone', { trafficDistribution: 'PreferSameZone' });
  addService(world, 'node', { trafficDistribution: 'PreferSameNode' });
  const targets = (name, down = {}) =>
    routesFor(world.state, { node: 'peer-1', zone: 'a', down: new Map(Object.entries(down)) })
      .find((route) => route.name === `default/${name}:80`)
      .backends.map(({ node }) => node.at(-1))
      .join('');
  assert.equal(
    ['any', 'zone', 'node'].map((name) => targets(name)),
    ['123', '12', '1'],
  );
  assert.is(targets('any', { 'peer-2': 'suspect', 'peer-3': 'dead' }), '1');
  assert.is(targets('sticky', { 'peer-2': 'suspect', 'peer-3': 'dead' }), '12');
  change(world, 'pods', 'web-1', { status: { conditions: [{ type: 'Ready', status: 'False' }] } });
  assert.is(targets('node'), '2');
  assert.is(targets('zone', { 'peer-2': 'dead' }), '3');
  assert.is(targets('any', { 'peer-2': 'dead', 'peer-3': 'dead' }), '23');
  change(world, 'nodes', 'peer-3', { metadata: { labels: { 'topology.kubernetes.io/zone': 'a' } } });
  assert.is(targets('zone'), '23');
});

test('a stored pod address that is not IPv4 never becomes an endpoint', () => {
  const world = cluster();
  ['10.244.0.2', '10.77.0.9 } two words', 'fd00::1'].forEach((ip, index) => addPod(world, 'web', index + 1, ip));
  addService(world, 'web', {});
  const slice = list(world.state, resources.endpointSlices).find(({ metadata }) => metadata.name.startsWith('web'));
  assert.equal(
    slice.endpoints.flatMap(({ addresses }) => addresses),
    ['10.244.0.2'],
  );
});

test('policies add up, and resolve selectors and port names', () => {
  const world = cluster();
  add(world, 'Namespace', { name: 'other', labels: { team: 'x' } }, {});
  addPod(world, 'db', 1, '10.244.0.2', { containerPort: 5432 });
  addPod(world, 'web', 2, '10.244.1.2');
  addPod(world, 'web', 3, '10.244.2.2', { namespace: 'other', containerPort: 9090 });
  addPod(world, 'job', 3, '10.244.2.3', { namespace: 'other' });
  const allowed = (direction, node = 'peer-1') =>
    networkPlan(world.state, node).pods[0][direction]?.map(
      ({ peers, ports }) => `${peers.map(formatSubnet)} ${ports === null ? 'any' : Object.values(ports)}`,
    );
  const policy = (name, spec) =>
    add(world, 'NetworkPolicy', { name }, { spec: { podSelector: { matchLabels: { app: 'db' } }, ...spec } });
  const podSelector = { matchLabels: { app: 'web' } },
    namespaceSelector = { matchLabels: { team: 'x' } };

  policy('a', { ingress: [{ from: [{ podSelector: { matchLabels: { app: 'nobody' } } }] }] });
  assert.equal([allowed('ingress'), allowed('egress'), allowed('ingress', 'peer-2')], [[], undefined, undefined]);
  policy('b', { ingress: [{ from: [{ podSelector }], ports: [{ port: 'http' }, { port: 'unknown' }] }] });
  policy('c', { ingress: [{ from: [{ podSelector, namespaceSelector }] }, { ports: [{ protocol: 'UDP' }] }] });
  assert.equal(allowed('ingress'), ['10.244.1.2/32 TCP,5432,5432', '10.244.2.2/32 any', '0.0.0.0/0 UDP,1,65535']);
  policy('d', { egress: [{ to: [{ namespaceSelector }, { ipBlock: { cidr: '::/0' } }], ports: [{ port: 'http' }] }] });
  assert.equal(allowed('egress'), ['10.244.2.3/32 TCP,8080,8080', '10.244.2.2/32 TCP,9090,9090']);
  change(world, 'pods', 'job-3', { status: { phase: 'Succeeded' } }, 'other');
  assert.equal(allowed('egress'), ['10.244.2.2/32 TCP,9090,9090']);
});

test.run();
