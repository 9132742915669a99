// Who gets an address and port that several parties claim, and who may resolve outside names.

import { test } from 'uvu';
import * as assert from 'uvu/assert';
import { deniedClient } from '../../../../../actors/agents/dns/egress.ts';
import { networkPlan } from '../../../../../actors/agents/podnetwork/plan.ts';
import { routesFor } from '../../agents/all-routes.ts';
import { settingProblems } from '../../../../../actors/member/status/network/setting-problems.ts';
import { resources } from '../../../../../cluster/objects/objects.ts';
import { list } from '../../../../../cluster/state/query.ts';
import { withoutConflicts } from '../../../../../runtime/network/traffic/claims.ts';
import { addNode, create, createWorld, patch } from '../leader-world.ts';

/** Objects go straight into the state, as those that an earlier release has stored. */
function cluster() {
  const world = createWorld();
  world.lead();
  for (const n of [1, 2]) addNode(world, n);
  const add = (kind, path, rest, labels) => {
    const [namespace, name] = path.split('/'),
      apiVersion = kind === 'NetworkPolicy' ? 'networking.k8s.io/v1' : 'v1';
    create(
      world,
      JSON.stringify({ apiVersion, kind, metadata: { name, labels, ...(namespace && { namespace }) }, ...rest }),
    );
    world.run(1_000);
  };
  const change = (plural, path, fields, ms = 1_000) => {
    const [namespace, name] = path.split('/');
    assert.is(patch(world, plural, name, JSON.stringify(fields), namespace || undefined), '');
    if (ms > 0) world.run(ms);
  };
  world.run(500);
  add('ConfigMap', 'kube-system/shoal-network', { data: { clusterCIDR: '10.244.0.0/16' } });
  add('Namespace', '/aaa', {});
  return {
    world,
    add,
    change,
    configure: (data) => change('configmaps', 'kube-system/shoal-network', { data }),
    listen: (n, ports) =>
      change('nodes', `/peer-${n}`, { metadata: { annotations: { 'shoal.dev/listening-ports': ports } } }),
    service: (path, port, spec = { type: 'LoadBalancer' }) =>
      add('Service', path, { spec: { ports: [{ port }], ...spec } }),
    pod(path, podIP, ports = []) {
      add('Pod', path, { spec: { nodeName: 'peer-1', containers: [{ name: 'app', image: 'app', ports }] } });
      change('pods', path, { status: { phase: 'Running', podIP, hostIP: '10.0.0.1' } });
    },
    message: (name) =>
      list(world.state, resources.services).find((one) => one.metadata.name === name).status.conditions[0].message,
    events: (name) =>
      list(world.state, resources.events)
        .filter((event) => event.involvedObject.name === name && event.type === 'Warning')
        .map(({ message }) => message)
        .join('\n'),
    /** The outside addresses that the first node serves. */
    served(listeners = []) {
      const context = {
        plan: networkPlan(world.state, 'peer-1'),
        listeners,
        hostAddresses: () => new Set(['198.51.100.1']),
        warn() {},
      };
      return withoutConflicts(routesFor(world.state), context).flatMap(({ name, externalAddresses = [] }) =>
        externalAddresses.map(({ ip }) => `${name} ${ip}`),
      );
    },
  };
}

test("a stored Service loses a pod's address, cluster DNS and cluster IPs, with an event, until they are allowed", () => {
  const { service, served, events, configure } = cluster();
  service('aaa/pod', 80, { type: 'LoadBalancer', loadBalancerIP: '10.244.1.7' });
  service('aaa/many', 53, { externalIPs: ['10.244.0.1', '10.96.0.77', '192.0.2.1'] });
  assert.equal(served(), ['aaa/many:53 192.0.2.1']);
  assert.match(events('pod'), 'spec.loadBalancerIP 10.244.1.7 is in 10.244.0.0/16');
  assert.match(events('many'), 'external IP 10.244.0.1 is in 10.244.0.0/16');
  configure({ serviceAddressRanges: '10.0.0.0/8, 10.244.1.7' });
  assert.equal(served(), ['aaa/many:53 192.0.2.1', 'aaa/pod:80 10.244.1.7']);
});

test('no Service gets a port that a node uses, unless the port may be taken over', () => {
  const { service, served, events, message, listen, configure } = cluster();
  listen(1, '');
  listen(2, '22/TCP,9100/TCP');
  service('aaa/kubelet', 10_250);
  service('aaa/metrics', 9100);
  service('aaa/ssh', 22, { externalIPs: ['10.0.0.1', '10.0.0.2', '198.51.100.1'] });
  assert.equal(served(), ['aaa/metrics:9100 10.0.0.1', 'aaa/ssh:22 10.0.0.1', 'aaa/ssh:22 198.51.100.1']);
  assert.equal(
    served([
      { protocol: 'TCP', ip: '', port: 22 },
      { protocol: 'TCP', ip: '10.0.0.1', port: 9100 },
    ]),
    [],
  );
  assert.match(message('kubelet'), 'port 10250/TCP on the nodes is used by the kubelet');
  assert.match(events('metrics'), 'port 9100/TCP on node peer-2 is used by a program on the host');
  assert.match(events('ssh'), 'port 22/TCP on node peer-2 is used by SSH');
  configure({ takeoverPorts: '9100, 7443' });
  service('aaa/peers', 7443);
  assert.ok(served([{ protocol: 'TCP', ip: '', port: 9100 }]).includes('aaa/metrics:9100 10.0.0.2'));
  assert.match(message('peers'), 'used by the peers');
});

test("an older load balancer that adds a port doesn't get it from its holder, not even for a moment", () => {
  const { world, service, served, message, change } = cluster();
  service('aaa/old', 81);
  service('default/web', 80);
  change(
    'services',
    'aaa/old',
    {
      spec: {
        ports: [
          { name: 'a', port: 80 },
          { name: 'b', port: 81 },
        ],
      },
    },
    0,
  );
  assert.equal(
    served().filter((line) => line.endsWith('.1')),
    ['aaa/old:b 10.0.0.1', 'default/web:80 10.0.0.1'],
  );
  world.run(1_000);
  assert.match(message('old'), 'port 80/TCP on the nodes is used by Service default/web');
  assert.equal(served(), ['default/web:80 10.0.0.1', 'default/web:80 10.0.0.2']);
});

test("load balancers, node ports, external IPs and host ports don't take ports from each other", () => {
  const { service, pod, served, message, events, listen, change } = cluster();
  service('default/node', 80, { type: 'NodePort', ports: [{ port: 80, nodePort: 30_080 }] });
  service('default/external', 82, { externalIPs: ['10.0.0.1'] });
  service('default/web', 80);
  pod('default/mail', '10.244.0.2', [{ containerPort: 25, hostPort: 25 }]);
  for (const port of [30_080, 82, 25]) service(`aaa/lb-${port}`, port);
  for (const port of [30_080, 80]) service(`aaa/ip-${port}`, port, { externalIPs: ['10.0.0.1'] });
  assert.equal(
    served().filter((line) => line.startsWith('aaa')),
    [],
  );
  assert.match(message('lb-30080'), 'used by Service default/node');
  assert.match(message('lb-82'), 'used by Service default/external');
  assert.match(message('lb-25'), 'used by a host port of pod default/mail');
  assert.match(events('ip-80'), 'port 80/TCP on 10.0.0.1 is used by a Service of another namespace');
  listen(1, '25/TCP');
  assert.match(events('mail'), 'port 25/TCP on node peer-1 is used by a program on the host');
  change('pods', 'default/mail', { status: { phase: 'Succeeded' } });
  assert.ok(served().includes('aaa/lb-25:25 10.0.0.2'));
});

test("the load balancer doesn't take its own field ownership for another controller's", () => {
  const { service, served, change, listen } = cluster();
  service('default/web', 80);
  const managedFields = [
    {
      manager: 'kubectl',
      operation: 'Apply',
      apiVersion: 'v1',
      fieldsType: 'FieldsV1',
      fieldsV1: { 'f:spec': { 'f:type': {} } },
    },
  ];
  change('services', 'default/web', { metadata: { managedFields } });
  listen(2, '80/TCP');
  listen(2, '');
  assert.equal(served(), ['default/web:80 10.0.0.1', 'default/web:80 10.0.0.2']);
});

test('outside names need an egress rule that would reach DNS in Kubernetes', () => {
  const { world, add, pod, change, configure } = cluster();
  change('namespaces', '/kube-system', { metadata: { labels: { 'kubernetes.io/metadata.name': 'kube-system' } } });
  pod('default/app', '10.244.0.2');
  add('NetworkPolicy', 'default/egress', { spec: { podSelector: {}, policyTypes: ['Egress'] } });
  const may = (ip = '10.244.0.2', uid) => deniedClient(world.state, { ip, uid }) === null;
  const namespaceSelector = { matchLabels: { 'kubernetes.io/metadata.name': 'kube-system' } };
  const dns = [{ protocol: 'UDP', port: 53 }],
    https = [{ port: 443 }],
    block = (cidr) => [{ ipBlock: { cidr } }];
  for (const [rule, expected] of [
    [{ ports: dns }, true],
    [{ to: [{ namespaceSelector, podSelector: { matchLabels: { 'k8s-app': 'kube-dns' } } }], ports: dns }, true],
    [{ to: [{ namespaceSelector: {} }] }, true],
    [{ to: block('10.244.0.0/16'), ports: dns }, true],
    [{ to: block('0.0.0.0/0'), ports: https }, true],
    [{ to: [{ namespaceSelector }], ports: https }, false],
    [{ to: [{ podSelector: {} }] }, false],
    [{ to: block('192.0.2.0/24') }, false],
  ]) {
    change('networkpolicies', 'default/egress', { spec: { egress: [rule] } });
    assert.is(may(), expected, JSON.stringify(rule));
  }
  // A pod that hasn't reported its address yet, an unknown pod, and the node itself.
  const { uid } = list(world.state, resources.pods)[0].metadata;
  assert.equal(
    [may('10.244.0.3', uid), may('10.244.1.9'), may('10.244.0.1'), may('10.0.0.2')],
    [false, false, true, true],
  );
  configure({ dnsEgressChecks: 'false' });
  assert.ok(may());
});

test('each wrong setting that an earlier release has stored is a problem', () => {
  const { world, configure } = cluster();
  assert.equal(settingProblems(world.state), []);
  configure({ externalSourceRange: '10.0.0.4', loadBalancer: 'None', clusterCIDR: null });
  const problems = new Map(settingProblems(world.state).map(({ subject, message }) => [subject, message]));
  assert.equal([...problems.keys()].sort(), [
    'setting/clusterCIDR',
    'setting/externalSourceRange',
    'setting/loadBalancer',
  ]);
  assert.match(problems.get('setting/externalSourceRange'), /shoal-network: .* did you mean externalSourceRanges\?$/);
});

test.run();
