// Closed namespaces, judged by the rules that a node would give to its kernel.

import { test } from 'uvu';
import * as assert from 'uvu/assert';
import { createPolicyCompiler } from '../../../actors/agents/podnetwork/policy.ts';
import { contains } from '../../../cluster/objects/values/ipv4.ts';
import { get, list } from '../../../cluster/state/query.ts';
import { confine } from '../../../runtime/admin/confine.ts';
import { namespaceObjects } from '../../../runtime/admin/backup/namespace-objects.ts';
import { composeFile, withShop } from '../workloads/deployed-shop.ts';

const web = { image: 'shop/web:1', expose: ['80'] };
const projectFile = (name, services = { web }) => ({
  ...composeFile(services),
  name,
  volumes: { data: { name: `${name}_data`, 'x-shoal': { class: 'local' } } },
});
const namespaceOf = (name) => ({ apiVersion: 'v1', kind: 'Namespace', metadata: { name } });
const settings = { apiVersion: 'v1', kind: 'ConfigMap', metadata: { namespace: 'kube-system', name: 'shoal-network' } };
const policyKind = { apiVersion: 'networking.k8s.io/v1', kind: 'NetworkPolicy' };
const refusalOf = (write) =>
  write.then(
    () => 'accepted',
    ({ message }) => message,
  );

function withProjects(play) {
  return withShop(projectFile('shop'), async (shop) => {
    const { client, state } = shop.cluster;
    await shop.cluster.reportPodNetworks();

    /** An end of a connection is `NAMESPACE/SERVICE`, or an address outside the cluster. */
    function endOf(text) {
      const [namespace, service] = text.split('/');
      if (service === undefined) return { ip: text };
      const pod = list(state(), 'core/pods', namespace).find(({ metadata }) => metadata.name.startsWith(service));
      return { pod, ip: pod.status.podIP };
    }
    function connects(from, to, port = 5432) {
      const compile = createPolicyCompiler(state());
      const passes = ({ pod }, type, { ip }) =>
        (pod && compile(pod, type))?.some(
          ({ peers, ports }) =>
            peers.some((range) => contains(range, ip)) && (!ports || (ports.first <= port && port <= ports.last)),
        ) ?? true;
      return passes(endOf(from), 'Egress', endOf(to)) && passes(endOf(to), 'Ingress', endOf(from));
    }
    async function change(name, metadata) {
      await client.patch(namespaceOf(name), { metadata });
      await shop.sleep(1_000);
    }
    await play({
      ...shop,
      client,
      connects,
      deploy: (name, services) => shop.succeeds('deploy', projectFile(name, services)),
      close: (name, value = 'true') => change(name, { labels: { 'shoal.dev/closed': value } }),
      openTo: (name, guests) => change(name, { annotations: { 'shoal.dev/open-to': guests } }),
      isClosed: (name) => get(state(), `core/namespaces//${name}`).metadata.labels['shoal.dev/closed'] === 'true',
      policies: (name) => list(state(), 'networking.k8s.io/networkpolicies', name).map((each) => each.metadata.name),
    });
  });
}

test('a closed namespace keeps out other projects both ways, except those that are listed', () =>
  withProjects(async ({ close, connects, deploy, openTo, policies }) => {
    assert.match(await deploy('shop-b'), /can reach each other's services[^]*closeNewProjects/);
    assert.not.match(await deploy('shop-b'), 'closeNewProjects');
    await deploy('shop-c');
    const matrix = () =>
      ['shop>shop-b', 'shop-b>shop', 'shop-c>shop', 'shop>shop-c', 'shop>shop']
        .filter((pair) => connects(`${pair.split('>')[0]}/web`, `${pair.split('>')[1]}/db`))
        .join(' ');
    assert.is(matrix(), 'shop>shop-b shop-b>shop shop-c>shop shop>shop-c shop>shop');
    await close('shop');
    assert.is(matrix(), 'shop>shop');
    assert.ok(connects('shop/web', '192.168.1.20') && connects('192.168.1.20', 'shop/web'), 'the LAN');
    await close('shop-b');
    await openTo('shop', 'shop-b, shop-later');
    assert.is(matrix(), 'shop-b>shop shop>shop');
    await openTo('shop-c', '*');
    assert.is(matrix(), 'shop-b>shop shop>shop-c shop>shop');
    await openTo('shop', null);
    await openTo('shop-c', null);
    assert.is(matrix(), 'shop>shop');
    await close('shop', null);
    assert.equal([matrix(), policies('shop')], ['shop-c>shop shop>shop-c shop>shop', []]);
  }));

test('published ports stay open, and no deployment or policy reopens the rest', () =>
  withProjects(async ({ client, close, cluster, connects, deploy, policies, sleep, succeeds }) => {
    await deploy('shop-b');
    await close('shop');
    await deploy('shop', { web: { ...web, ports: [{ target: 80, published: '8080', protocol: 'tcp' }] } });
    const reached = () => [
      connects('shop-b/web', 'shop/web', 80),
      connects('shop-b/web', 'shop/web', 81),
      connects('shop-b/web', 'shop/db', 80),
    ];
    assert.equal(reached(), [true, false, false]);

    const spec = { podSelector: {}, policyTypes: ['Ingress', 'Egress'], ingress: [{}], egress: [{}] };
    const policy = (name, labels) => ({ ...policyKind, metadata: { namespace: 'shop', name, labels }, spec });
    await client.create(policy('everyone'));
    await client.create(policy('also-everyone', { 'shoal.dev/boundary': 'project' }));
    for (const write of [
      () => client.create(policy('wider', { 'shoal.dev/boundary': 'namespace' })),
      () => client.patch(policy('shoal.closed'), { spec }),
      () => client.delete(policy('shoal.closed')),
    ])
      assert.match(await refusalOf(write()), 'Shoal writes this policy for a closed namespace');
    assert.equal(reached(), [true, false, false]);
    const restored = namespaceObjects(cluster.state(), 'shop', 'shop').objects.map(
      ({ object }) => object.metadata.name,
    );
    assert.equal([restored.includes('everyone'), restored.includes('shoal.closed')], [true, false]);

    await deploy('shop');
    assert.equal(reached(), [false, false, false]);
    await succeeds('compose down -v --yes --confirm shop', projectFile('shop'));
    await deploy('shop');
    assert.equal(reached(), [false, false, false]);
    await client.delete(namespaceOf('shop'));
    await sleep(90_000);
    assert.equal([await client.get(namespaceOf('shop')), policies('shop')], [null, []]);
  }));

test('with the setting, a namespace is closed when a deployment or a grant first takes it, unless it is in use', () =>
  withProjects(async ({ client, connects, deploy, isClosed, close }) => {
    await client.patch(settings, { data: { closeNewProjects: 'true' } });
    assert.match(await deploy('shop-b'), "shop-b is closed to other projects' pods");
    await deploy('shop-b', { web: { ...web, image: 'shop/web:2' } });
    await deploy('shop');
    assert.equal([isClosed('shop-b'), isClosed('shop'), connects('shop/web', 'shop-b/db')], [true, false, false]);
    await close('shop-b', null);
    await deploy('shop-b');
    assert.not(isClosed('shop-b'), "an administrator's choice stays");

    await client.create(namespaceOf('shop-c'));
    assert.match(await deploy('shop-c'), "shop-c is closed to other projects' pods");
    assert.not(connects('shop/web', 'shop-c/db'), 'a namespace that was created for its quota');

    const [empty, used] = await Promise.all(['empty', 'used'].map((name) => client.create(namespaceOf(name))));
    const metadata = { namespace: 'used', name: 'db' };
    await client.create({ apiVersion: 'v1', kind: 'Service', metadata, spec: { ports: [{ port: 5432 }] } });
    assert.not(isClosed('empty'));
    const role = await client.get({
      apiVersion: 'rbac.authorization.k8s.io/v1',
      kind: 'ClusterRole',
      metadata: { name: 'edit' },
    });
    await confine(client, role, [empty, used], []);
    assert.equal([isClosed('empty'), isClosed('used')], [true, false]);
  }));

test('mistakes are refused, a new pod range stays closed, and a node without a pod network is a problem', () =>
  withProjects(async ({ client, close, connects, openTo, problem, sleep, cluster }) => {
    assert.match(await refusalOf(close('shop', 'yes')), 'must be "true" or "false"');
    assert.match(await refusalOf(close('shoal-ingress')), 'the ingress must reach every site');
    assert.match(await refusalOf(openTo('shop', 'Blog;wiki')), 'must list namespaces with commas');
    assert.match(await refusalOf(client.patch(settings, { data: { closeNewProjects: 'on' } })), 'must be "true"');

    await close('shop');
    assert.ok(connects('shop/web', '10.128.0.9'));
    const { clusterCIDR } = (await client.get(settings)).data;
    await client.patch(settings, { data: { clusterCIDR: `${clusterCIDR},10.128.0.0/16` } });
    await sleep(1_000);
    assert.not(connects('shop/web', '10.128.0.9'));

    assert.is(problem('NamespaceNotClosed'), undefined);
    const [node] = list(cluster.state(), 'core/nodes');
    await client.patch(node, { metadata: { annotations: { 'shoal.dev/lans': null } } });
    assert.match(problem('NamespaceNotClosed'), /^shop is closed, but its pod \S+ is open to other projects/);
  }));

test.run();
