// Who may connect to a compose project's ports, through deployments and rollbacks, and after an upgrade.

import { test } from 'uvu';
import * as assert from 'uvu/assert';
import { accessTo } from '../../../actors/agents/service/clients.ts';
import { audienceOf } from '../../../cluster/objects/network/public-ports.ts';
import { formatSubnet } from '../../../cluster/objects/values/ipv4.ts';
import { deployFactsOf } from '../../../cluster/state/projects/deploy-facts.ts';
import { get, list } from '../../../cluster/state/query.ts';
import { withoutReopening } from '../../../runtime/admin/deploy/changes/port-access.ts';
import { listPublicPorts } from '../../../runtime/admin/ingress/installation.ts';
import { backUp, composeFile, restore, withShop } from '../workloads/deployed-shop.ts';

const port = (number, ip) => ({ target: number, published: String(number), protocol: 'tcp', host_ip: ip });
const mailWith = (tag, ...ports) => composeFile({ mail: { image: `shop/app:${tag}`, ports } });
const audiencesOf = (service) =>
  service.spec.ports.map((each) => `${each.port} ${audienceOf(service, each)}`).join(', ');
const audiences = (shop) => audiencesOf(get(shop.cluster.state(), 'core/services/shop/mail-published'));

/** Leaves the Service as release 0.11.0 wrote it. */
const makeOld = ({ cluster }) =>
  cluster.client.patch(
    { apiVersion: 'v1', kind: 'Service', metadata: { namespace: 'shop', name: 'mail-published' } },
    { metadata: { annotations: { 'shoal.dev/public-ports': null } } },
  );

test('a port is private unless the file opens it, and the plan and `ps` say so', () =>
  withShop(composeFile({}), async (shop) => {
    const web = [port(443), port(80, '100.64.0.1')].map((each) => ({ ...each, protocol: 'udp' }));
    const file = mailWith(1, port(25, '0.0.0.0'), port(143), ...web);
    const plan = await shop.succeeds('deploy', file);
    assert.match(plan, 'port 25 admits everyone');
    assert.match(plan, 'port 143 admits only private networks, nodes and pods; to admit everyone, put 0.0.0.0: before');
    assert.is(audiences(shop), '25 public, 143 private, 443 public, 80 private');
    assert.match(
      await shop.succeeds('compose ps', file),
      /25\/tcp \(public\), 143\/tcp \(private\)[^]*put 0\.0\.0\.0:/,
    );
    assert.is(shop.problem('PortOpenByDefault'), undefined);
    assert.match(await shop.fails('deploy', mailWith(1, port(25, '203.0.113.1'))), "one machine's public address");
    assert.match(await shop.fails('deploy', mailWith(1, port(80, '10.0.0.1'))), "10.0.0.1:80 can't be private");
  }));

test('a port of the old default stops deployments, and only their automatic rollback opens it again', () => {
  const ports = [port(25, '0.0.0.0'), port(143, '0.0.0.0')];
  return withShop(mailWith(1, ...ports), async (shop) => {
    await makeOld(shop);
    assert.match(shop.problem('PortOpenByDefault'), 'shop/mail admits everyone at 25/TCP, 143/TCP');
    const refusal = await shop.fails('deploy --yes --confirm shop', mailWith(1, ports[0], port(143)));
    assert.match(refusal, '143 has been open to everyone, which is no longer the default; write "0.0.0.0:143:143"');
    assert.is(audiences(shop), '25 oldDefault, 143 oldDefault');

    const decided = [ports[0], port(143, '10.0.0.1')];
    assert.match(await shop.fails('deploy --rollback-on-failure', mailWith('crashes', ...decided)), 'Rolled back');
    assert.is(audiences(shop), '25 public, 143 public');
    await shop.succeeds('deploy', mailWith(2, ...decided));
    await shop.succeeds('deploy --rollback');
    assert.is(shop.tagsOf('mail'), '1');
    assert.is(audiences(shop), '25 public, 143 private');
    await shop.succeeds('deploy', mailWith(2, ports[0], port(143)));
  });
});

test('a range of the old default is named as one, and none of its ports closes unasked', () => {
  const range = (first, count, ip) => Array.from({ length: count }, (_, at) => port(first + at, ip));
  // Release 0.11.0 listed each port, as is still done for a short range.
  return withShop(mailWith(1, ...range(20_000, 30, '0.0.0.0')), async (shop) => {
    await makeOld(shop);
    assert.match(shop.problem('PortOpenByDefault'), 'admits everyone at 20000-20029/TCP, only');
    const refusalOf = (...ports) => shop.fails('deploy --yes --confirm shop', mailWith(1, ...ports));
    assert.match(await refusalOf(...range(19_990, 50)), 'write "0.0.0.0:20000-20029:20000-20029"');
    assert.match(await refusalOf(port(20_000, '10.0.0.1'), ...range(20_001, 49)), 'ports: 20001-20029 has been open');
    await shop.succeeds('deploy', mailWith(1, ...range(20_000, 50, '0.0.0.0')));
    assert.is(audiences(shop), '20000 public');
  });
});

test('a restore of an old backup opens no port that has been closed or removed since', () => {
  const ports = [25, 143, 993].map((number) => port(number, '0.0.0.0'));
  return withShop(mailWith(1, ...ports), async (shop) => {
    await makeOld(shop);
    await shop.succeeds(backUp);
    await shop.succeeds('deploy', mailWith(1, ports[0], port(143, '10.0.0.1')));
    await makeOld(shop);
    assert.match(await shop.succeeds(restore), 'only private networks may connect to 993/TCP');
    assert.is(audiences(shop), '25 oldDefault, 143 oldDefault, 993 private');

    await shop.succeeds('deploy', mailWith(1, ports[0], port(143, '10.0.0.1')));
    assert.is(audiences(shop), '25 public, 143 private');
    await shop.succeeds(restore);
    assert.is(audiences(shop), '25 public, 143 private, 993 private');
  });
});

test("a rollback to an old release keeps each port's present audience, and closes a port that is new", () => {
  const service = (numbers, annotations) => ({
    kind: 'Service',
    metadata: { name: 'mail-published', labels: { 'app.kubernetes.io/managed-by': 'shoal-deploy' }, annotations },
    spec: { type: 'LoadBalancer', ports: numbers.map((number) => ({ port: number, protocol: 'TCP' })) },
  });
  const after = (present) =>
    audiencesOf(withoutReopening([{ network: [service([25, 143, 993, 443])] }], [present])[0].network[0]);
  assert.is(after(service([25, 143])), '25 oldDefault, 143 oldDefault, 993 private, 443 public');
  const decided = service([25, 143, 443], { 'shoal.dev/public-ports': '25/TCP' });
  assert.is(after(decided), '25 public, 143 private, 993 private, 443 private');
});

const balancer = (spec, metadata) => ({
  apiVersion: 'v1',
  kind: 'Service',
  metadata: { namespace: 'shop', name: 'bare', ...metadata },
  spec: { type: 'LoadBalancer', ports: [{ name: 'a', port: 81 }], ...spec },
});

test('a load balancer can do without node ports, and the command of 0.11.0 opens no port', () =>
  withShop(composeFile({}), async ({ cluster }) => {
    const nodePortsOf = ({ spec }) => spec.ports.map(({ nodePort = 0 }) => nodePort);
    const ports = [
      { name: 'a', port: 81 },
      { name: 'b', port: 82, nodePort: 30_082 },
    ];
    const bare = balancer({ allocateLoadBalancerNodePorts: false, ports });
    assert.equal(nodePortsOf(await cluster.client.apply(bare)), [0, 30_082]);
    assert.equal(nodePortsOf(await cluster.client.patch(bare, { spec: { ports: [{ name: 'b', port: 82 }] } })), [0]);

    const old = balancer({}, { name: 'old', labels: { 'app.kubernetes.io/managed-by': 'shoal-deploy' } });
    const path = '/api/v1/namespaces/shop/services?fieldManager=shoal-deploy';
    assert.match(await cluster.client.request('POST', path, old).catch(String), 'would open port 81/TCP to everyone');
  }));

test('private ports and load balancers without node ports wait for the end of an upgrade', () =>
  withShop(
    mailWith(1, port(25, '0.0.0.0')),
    async (shop) => {
      assert.match(
        await shop.fails('deploy', mailWith(1, port(143))),
        'to keep 143 private, the cluster needs feature level 12',
      );
      const annotations = { 'shoal.dev/public-ports': 'none' };
      for (const service of [balancer({ allocateLoadBalancerNodePorts: false }), balancer({}, { annotations })])
        assert.match(await shop.cluster.client.apply(service).catch(String), 'needs feature level 12');
    },
    { isOld: true },
  ));

test("only the provider's balancer gets past source ranges at a node port", () => {
  const service = balancer({ loadBalancerSourceRanges: ['192.0.2.0/24'] });
  const clientsOf = (status) =>
    accessTo({ ...service, status }, service.spec.ports[0]).nodePortClients.map(formatSubnet);
  const loadBalancer = { ingress: [{ ip: '203.0.113.1' }] };
  assert.equal(clientsOf({ loadBalancer, conditions: [{ type: 'shoal.dev/LoadBalancerReady' }] }), ['192.0.2.0/24']);
  assert.ok(clientsOf({ loadBalancer }).includes('10.0.0.0/8'));
});

test("an upgrade leaves the ingress's node ports open, until `shoal ingress enable`", () =>
  withShop(composeFile({}), async ({ cluster }) => {
    function access() {
      const service = get(cluster.state(), 'core/services/shoal-ingress/traefik');
      const { clients, nodePortClients, skipsDockerRules = false } = accessTo(service, service.spec.ports[1]);
      return { isPublic: clients === undefined, hasPublicNodePort: nodePortClients === undefined, skipsDockerRules };
    }
    assert.equal(access(), { isPublic: true, hasPublicNodePort: true, skipsDockerRules: true });
    await listPublicPorts(cluster.client);
    assert.equal(access(), { isPublic: true, hasPublicNodePort: false, skipsDockerRules: false });
  }));

test("a service on the host's network is a problem on a public address, until its file accepts that", () => {
  const fileOf = (more) => composeFile({ turn: { image: 'shop/app:1', network_mode: 'host', ...more } });
  return withShop(fileOf(), async (shop) => {
    assert.is(shop.problem('PublicHostNetwork'), undefined);
    const annotations = { 'shoal.dev/public-address': '203.0.113.1' };
    await shop.cluster.client.patch(
      { apiVersion: 'v1', kind: 'Node', metadata: { name: shop.status().name } },
      { metadata: { annotations } },
    );
    await shop.sleep(2_000);
    assert.match(shop.problem('PublicHostNetwork'), /shop\/turn .* open at 203\.0\.113\.1/);
    assert.match(await shop.succeeds('deploy', fileOf({ 'x-shoal': { public: true } })), 'turn is unchanged');
    await shop.sleep(2_000);
    assert.is(shop.problem('PublicHostNetwork'), undefined);
  });
});

test("a service that is new on the host's network is refused if it may run on a public node", () => {
  const fileOf = (more) => composeFile({ turn: { image: 'shop/app:1', network_mode: 'host', ...more } });
  const on = (node) => ({ deploy: { placement: { constraints: [`node.hostname == ${node}`] } } });
  async function play(shop) {
    const [open, closed] = list(shop.cluster.state(), 'core/nodes').map(({ metadata }) => metadata.name);
    const annotations = { 'shoal.dev/public-address': '203.0.113.1' };
    assert.is(deployFactsOf(shop.cluster.state(), 'shop').hasPublicNode, false);
    await shop.cluster.client.patch(
      { apiVersion: 'v1', kind: 'Node', metadata: { name: open } },
      { metadata: { annotations } },
    );
    const refusal = /services\.turn\.network_mode: .* at 203\.0\.113\.1.*x-shoal: \{public: true\}/;
    for (const more of [{}, on(open), { deploy: { mode: 'global' } }, { 'x-shoal': { public: false } }])
      assert.match(await shop.fails('deploy --yes', fileOf(more)), refusal);
    assert.is(deployFactsOf(shop.cluster.state(), 'shop').hasPublicNode, true);
    assert.match(await shop.fails('deploy --dry-run', fileOf()), refusal);
    await shop.succeeds('deploy db', fileOf());
    await shop.succeeds('deploy --dry-run', fileOf(on(closed)));
    const accepted = { 'x-shoal': { public: true } };
    await shop.succeeds('deploy --dry-run', fileOf({ ...accepted, pre_start: [{ command: ['migrate'] }] }));
    await shop.succeeds('deploy --dry-run', fileOf({ ...accepted, deploy: { mode: 'global' } }));
    const job = { image: 'shop/app:1', network_mode: 'host', triggers: { manual: true }, ...accepted };
    await shop.succeeds('deploy --dry-run', { ...composeFile({}), jobs: { job } });

    await shop.succeeds('deploy', fileOf({ network_mode: undefined }));
    assert.match(await shop.fails('deploy', fileOf()), refusal);
    await shop.succeeds('deploy', fileOf(accepted));
    await shop.succeeds('deploy', fileOf({ image: 'shop/app:2' }));
    await shop.succeeds('compose down --confirm shop', fileOf());
    await shop.succeeds('deploy', fileOf());
  }
  return withShop(composeFile({}), play, { peers: 3 });
});

test.run();
