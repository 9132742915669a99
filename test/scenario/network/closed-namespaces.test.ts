// Closed namespaces, judged by the rules that a node would give to its kernel.

import { test } from 'uvu';
import * as assert from 'uvu/assert';
import { createPolicyCompiler } from '../../../actors/agents/podnetwork/policy.ts';
import { podsToTry } from '../../../actors/agents/paths/targets.ts';
import { contains } from '../../../cluster/objects/values/ipv4.ts';
import { get, list } from '../../../cluster/state/query.ts';
import { namespaceObjects } from '../../../runtime/admin/backup/namespace-objects.ts';
import { defaultClassAnnotation, ingressClass } from '../../../runtime/admin/ingress/manifest.ts';
import { composeFile, withShop } from '../workloads/deployed-shop.ts';

const web = { image: 'shop/web:1', expose: ['80'] };
const projectFile = (name, services = { web }, networks = undefined) => ({
  ...composeFile(services),
  name,
  networks,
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
      deploy: (name, services, networks) => shop.succeeds('deploy', projectFile(name, services, networks)),
      label: (name, labels) => change(name, { labels }),
      close: (name, value = 'true') => change(name, { labels: { 'shoal.dev/closed': value } }),
      openTo: (name, guests) => change(name, { annotations: { 'shoal.dev/open-to': guests } }),
      closedAs: (name) => get(state(), `core/namespaces//${name}`).metadata.labels['shoal.dev/closed'],
      policies: (name) => list(state(), 'networking.k8s.io/networkpolicies', name).map((each) => each.metadata.name),
    });
  });
}

test('projects are closed to each other, but not to monitors, nodes and the ingress, and reach open namespaces', () =>
  withProjects(async ({ close, closedAs, cluster, connects, deploy, label, openTo, problem }) => {
    assert.not.match(await deploy('shop-b'), 'closed');
    await deploy('shop-c');
    await close('shop-c', 'false');
    await deploy('shop-c');
    assert.equal(['shop', 'shop-b', 'shop-c'].map(closedAs), ['incoming', 'incoming', 'false']);
    const clientsOf = (name) => ['shop', 'shop-b', 'shop-c'].filter((each) => connects(`${each}/web`, `${name}/db`));
    assert.equal(['shop', 'shop-b', 'shop-c'].map(clientsOf), [['shop'], ['shop-b'], ['shop', 'shop-b', 'shop-c']]);
    assert.is(problem('ProjectsOpen'), undefined);

    await label('shop-c', { 'shoal.dev/reaches-all': 'true' });
    await openTo('shop', 'shop-b');
    assert.equal(clientsOf('shop'), ['shop', 'shop-b', 'shop-c']);
    assert.equal(clientsOf('shop-b'), ['shop-b', 'shop-c']);

    for (const { spec } of list(cluster.state(), 'core/nodes')) {
      const reached = [1, 253, 254].map((last) => connects(spec.podCIDR.replace('0/24', last), 'shop-b/db'));
      assert.equal(reached, [true, false, true], "a node's tunnel, a stranger and the node's probe");
    }
    const [{ spec, status }] = list(cluster.state(), 'core/pods', 'shop').filter(({ metadata }) =>
      metadata.name.startsWith('web'),
    );
    const tried = podsToTry(cluster.state(), { node: spec.nodeName }).map(({ ip }) => ip);
    assert.ok(tried.includes(status.podIP), 'a closed pod still shows that its node can be reached');
  }));

test('services on one external network reach each other, and a rollback takes a network back', () =>
  withProjects(async ({ client, connects, deploy, sleep, succeeds }) => {
    const onBus = { web: { ...web, networks: { default: null, bus: null } } };
    const networks = (bus) => ({ default: {}, bus });
    await deploy('shop', onBus, networks({ name: 'Event_Bus' }));
    await deploy('shop-b', onBus, networks({ name: 'Event_Bus', external: true }));
    await deploy('shop-c', onBus, networks({ name: 'Event_Bus' }));
    await deploy('shop-d', onBus, networks({ name: 'event-bus', external: true }));
    const others = ['shop-b', 'shop-c', 'shop-d'];
    const clientsOf = (target) => others.filter((each) => connects(`${each}/web`, target));
    assert.equal([clientsOf('shop/web'), clientsOf('shop/db')], [['shop-b'], []]);
    assert.equal(clientsOf('shop-b/web'), ['shop-b', 'shop-c']);
    assert.not.match(JSON.stringify(await client.list(policyKind, { namespace: 'shop' })), 'shop-b');

    await succeeds('deploy --rollback --project-name shop');
    await sleep(1_000);
    assert.equal([clientsOf('shop/web'), connects('shop/web', 'shop-b/web')], [[], false]);
    await deploy('shop-c');
    await sleep(1_000);
    assert.equal(clientsOf('shop-b/web'), ['shop-b']);
  }));

test('a service that its file keeps from its siblings is still reached on the network that the file shares', () =>
  withProjects(async ({ connects, deploy }) => {
    const on = (network) => ({ ...web, networks: { [network]: null } });
    const networks = { default: {}, bus: { name: 'bus', internal: true } };
    await deploy('shop', { web: on('bus'), cache: on('default') }, networks);
    await deploy('shop-b', { web: on('bus') }, { bus: { name: 'bus', external: true } });
    await deploy('shop-c');
    const clients = ['shop/cache', 'shop-b/web', 'shop-c/web'].filter((each) => connects(each, 'shop/web'));
    assert.equal([clients, connects('shop/web', 'shop-b/web')], [['shop-b/web'], true]);
  }));

test('a project of an older release closes at its next deployment, with consent if it has neighbours', () =>
  withProjects(async ({ client, close, closedAs, connects, deploy, fails, problem, sleep, succeeds }) => {
    await close('shop', null);
    assert.match(await deploy('shop'), 'shop is now closed to other projects');
    await close('shop', null);
    await deploy('shop-b', {
      web: { ...web, environment: { URL: 'postgres://a:b@db.shop:5432/x', A: 'web.shop.example' } },
    });
    await deploy('shop-c', { web: { ...web, environment: { SITE: 'www.shop', DB: 'db.shop-b', WEB: 'my-web.shop' } } });
    assert.match(problem('ProjectsOpen'), /^Other projects can reach the services of shop,/);

    assert.match(await succeeds('deploy --dry-run', projectFile('shop')), 'the settings of shop-b mention db.shop\n');
    const output = await fails('deploy --yes', projectFile('shop'));
    assert.match(output, /no longer reach shop[^]*the settings of shop-b mention db.shop\n[^]*--confirm shop/);
    assert.not.match(output, 'shop-c');
    assert.equal([closedAs('shop'), connects('shop-b/web', 'shop/db')], [undefined, true]);
    await succeeds('deploy --confirm shop', projectFile('shop'));
    await sleep(1_000);
    assert.equal([connects('shop-b/web', 'shop/db'), problem('ProjectsOpen')], [false, undefined]);

    // Until it is deployed again, an older project may be on any network.
    await close('shop-b', null);
    await deploy('shop', { web: { ...web, networks: { bus: null } } }, { bus: { name: 'bus', external: true } });
    assert.equal([connects('shop-b/web', 'shop/web'), connects('shop-b/web', 'shop/db')], [true, false]);
    assert.not(connects('shop-c/web', 'shop/web'));

    await client.create(namespaceOf('shop-d'));
    await deploy('shop-d');
    assert.is(closedAs('shop-d'), 'incoming', 'a namespace that was created for its quota');
    const members = [{ network: 'a b', service: 'web' }];
    assert.match(await refusalOf(client.request('PUT', '/shoal/v1/deploy/shop/networks', { members })), 'DNS labels');
  }));

test('a project closes only once the upgrade is finished, so that older peers and a rollback find it as it was', () =>
  withShop(
    projectFile('shop'),
    async ({ cluster, succeeds }) => {
      const closedAs = () => get(cluster.state(), 'core/namespaces//shop').metadata.labels['shoal.dev/closed'];
      assert.match(await succeeds('deploy'), "doesn't close shop to other projects yet");
      await succeeds('upgrade you@peer-1 --release ~/next --yes');
      assert.is(closedAs(), undefined);
      await succeeds('deploy');
      assert.is(closedAs(), 'incoming');
    },
    { isOld: true },
  ));

test('a nightly job and an ingress controller of your own are named before a project closes', () =>
  withProjects(async ({ client, close, deploy, fails }) => {
    await close('shop', null);
    const containers = [{ name: 'dump', image: 'shop/web:1', args: ['pg_dump', '-h', 'db.shop'] }];
    const template = { spec: { restartPolicy: 'Never', containers } };
    await client.create({
      apiVersion: 'batch/v1',
      kind: 'CronJob',
      metadata: { namespace: 'kube-system', name: 'dump' },
      spec: { schedule: '0 3 * * *', suspend: true, jobTemplate: { spec: { template } } },
    });
    assert.match(await fails('deploy --yes', projectFile('shop')), 'the settings of kube-system mention db.shop\n');

    const site = (name) => deploy(name, { web: { ...web, 'x-shoal': { domain: `${name}.example.com` } } });
    assert.not.match(await site('shop-b'), 'reaches-all');
    await client.delete(ingressClass);
    const metadata = { name: 'nginx', annotations: { [defaultClassAnnotation]: 'true' } };
    await client.create({ ...ingressClass, metadata, spec: { controller: 'k8s.io/ingress-nginx' } });
    assert.match(await site('shop-c'), /controller nginx reaches shop-c only if .* shoal.dev\/reaches-all=true/);
  }));

test('a namespace that is closed both ways keeps out other projects, except those that are listed', () =>
  withProjects(async ({ close, connects, deploy, openTo, policies }) => {
    await deploy('shop-b');
    await deploy('shop-c');
    for (const name of ['shop', 'shop-b', 'shop-c']) await close(name, 'false');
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

test('mistakes are refused, a new pod range stays closed, and a node without a pod network is a problem', () =>
  withProjects(async ({ client, close, connects, openTo, problem, sleep, cluster }) => {
    assert.match(await refusalOf(close('shop', 'yes')), 'must be "true", "incoming" or "false"');
    assert.match(await refusalOf(close('shoal-ingress')), 'the ingress must reach every site');
    assert.match(await refusalOf(openTo('shop', 'Blog;wiki')), 'must list namespaces with commas');
    assert.match(await refusalOf(client.patch(settings, { data: { closeNewProjects: 'true' } })), 'is not a setting');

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
