// Two published charts with HTTPRoutes are served over HTTPS before and after a failover, and no route takes another
// namespace's domain. Needs root, Docker, arping, pebble and traefik. It also uses helm, and SHOAL_CHARTS must name a folder with:
// `crds`, the Gateway API's config/crd/standard; `alertmanager` and `prometheus-pushgateway`, the Prometheus community's
// charts; and `programs`, into which `dpkg -x` has unpacked prometheus-alertmanager and prometheus-pushgateway.
// The part `by-hand` updates a Gateway that was put together on the release in SHOAL_PREVIOUS.

import { join } from 'node:path';
import { setTimeout as sleep } from 'node:timers/promises';
import * as assert from 'uvu/assert';
import { traefikImage } from '../../runtime/admin/ingress/images.ts';
import { until } from '../e2e/cluster.ts';
import { patienceMs, shoalCommand, startHostCluster } from '../e2e/host-cluster.ts';
import { service, webSpec, workload } from '../e2e/three-hosts/fixtures.ts';
import { startPebble } from './acme/pebble.ts';
import { makeTraefik } from './acme/traefik.ts';
import { charts, helmArgs, makeImages } from './gateway-api/charts.ts';
import { runTrial } from './runner/trial.ts';

const { SHOAL_CHARTS: folder, SHOAL_PREVIOUS: previous } = process.env;
const isByHand = process.argv[2] === 'by-hand';
if (folder === undefined || (isByHand && previous === undefined)) {
  console.error(`This trial needs SHOAL_CHARTS${isByHand ? ' and SHOAL_PREVIOUS' : ''}. Its first lines say why.`);
  process.exit(77);
}

const virtualIP = '10.88.0.100';
const openRequests = 5;
const group = 'gateway.networking.k8s.io';
const lans = isByHand ? [0] : [0, 0, 0];
const cluster = await startHostCluster({ lans, inMemory: true, flags: ['--virtual-ip', virtualIP] });
const { router, peers } = cluster;
/** The one that is asked. */
let peer = cluster.peer(1);
let pebble;
const shoal = (...args) => peer.ok([...shoalCommand, ...args, '--kubeconfig', peer.kubeconfig]);
const say = (text) => console.log(`${(performance.now() / 1000).toFixed(0).padStart(4)} s  ${text}`);
const eventually = (what, look) =>
  until(what, async () => (await look().catch(() => false)) || sleep(1_000, false), 2 * patienceMs);
const installCrds = () => peer.kubectl('apply', '--server-side', '-f', join(folder, 'crds'));

const backendRefs = [{ name: 'web', port: 80 }];
const ownGateway = [{ namespace: 'shoal-ingress', name: 'shoal' }];
const object = (kind, name, spec) => ({ apiVersion: `${group}/v1`, kind, metadata: { name }, spec });
const route = (spec) => object('HTTPRoute', 'web', { parentRefs: ownGateway, rules: [{ backendRefs }], ...spec });
const paths = [{ path: '/', pathType: 'Prefix', backend: { service: { name: 'web', port: { number: 80 } } } }];
const ingress = {
  apiVersion: 'networking.k8s.io/v1',
  kind: 'Ingress',
  metadata: { name: 'web' },
  spec: { rules: [{ host: 'web.example.test', http: { paths } }] },
};

const curl = (url, ...more) =>
  router.ok(['curl', '-sS', '-m', '5', '--cacert', pebble.rootFile, '--connect-to', `::${virtualIP}:`, ...more, url]);
const answerOf = (url, ...more) => curl(url, '-o', '/dev/null', '-w', '%{http_code} %{redirect_url}', ...more);
const isServed = async ({ host, page, text }) => text.test(await curl(`https://${host}${page}`, '-f'));
const answers = (url) => eventually(url, async () => (await answerOf(url)) === '200');

async function expectDomains() {
  const isServing = (all, host) => all.some((each) => each.host === host && each.state === 'Serving' && each.isSecure);
  await eventually('the domains', async () => {
    const all = JSON.parse(await shoal('ingress', 'domains', '-o', 'json'));
    return charts.every(({ host }) => isServing(all, host));
  });
  say(await shoal('ingress', 'domains'));
  for (const chart of charts) {
    await eventually(chart.host, () => isServed(chart));
    assert.is(await answerOf(`http://${chart.host}/a?b`), `301 https://${chart.host}/a?b`);
  }
}

/** By a user who may do anything in the namespace `default`. */
async function tryTakingDomains() {
  await peer.kubectl('create', 'rolebinding', 'colleague', '--clusterrole', 'cluster-admin', '--user', 'colleague');
  const [{ host, page, namespace }] = charts;
  const rules = [{ matches: [{ path: { type: 'Exact', value: page } }], backendRefs }];
  const listeners = [{ name: 'tls', protocol: 'TLS', port: 8443, tls: { mode: 'Passthrough' } }];
  const internal = [{ group: 'traefik.io', kind: 'TraefikService', name: 'api@internal' }];
  const apply = (item) =>
    peer.run(
      ['kubectl', '--kubeconfig', peer.kubeconfig, '--as', 'colleague', 'apply', '-f', '-'],
      JSON.stringify(item),
    );
  const attempts = [
    [/belongs to another namespace/, route({ hostnames: [host], rules })],
    [/belongs to another namespace/, { ...ingress, spec: { rules: [{ host, http: { paths } }] } }],
    [/without hostnames/, route({ rules })],
    [/the wildcard/, route({ hostnames: ['*.test'], rules })],
    [/is no Service/, route({ hostnames: ['mine.example.test'], rules: [{ backendRefs: internal }] })],
    [/only HTTPRoutes/, { ...route({ hostnames: [host] }), kind: 'GRPCRoute' }],
    [/only HTTPRoutes/, { ...route({ hostnames: [host] }), kind: 'TLSRoute' }],
    [/only an administrator/, object('Gateway', 'mine', { gatewayClassName: 'shoal', listeners })],
  ];
  for (const [reason, item] of attempts) assert.match((await apply(item)).stderr, reason);

  const foreign = [{ namespace, name: `${namespace}-alertmanager`, port: 9093 }];
  const borrowing = route({
    parentRefs: [{ ...ownGateway[0], sectionName: 'http' }],
    hostnames: ['mine.example.test'],
    rules: [{ backendRefs: foreign }],
  });
  assert.is((await apply(borrowing)).stderr, '');
  await eventually('the missing grant', async () => /RefNotPermitted/.test(await shoal('ingress', 'domains')));
  assert.is(await answerOf(`http://mine.example.test${page}`), '500');
  await peer.kubectl('delete', 'httproute', 'web');
  assert.ok(await isServed(charts[0]));
  say(`${attempts.length} ways to another namespace's domain were refused, and its Service needs a ReferenceGrant`);
}

/** Uploads that never send their bodies hold their requests open. */
async function tryBound() {
  const [other, { host }] = charts;
  const stalled = ['-X', 'POST', '-H', 'Content-Length: 100', '--http1.1', '-m', '20'];
  const upload = () => answerOf(`https://${host}/metrics/job/slow`, ...stalled).catch(String);
  const uploads = Promise.all(Array.from({ length: 2 * openRequests }, upload));
  await until('status 429', async () => (await answerOf(`https://${host}/metrics`)) === '429', 20_000);
  assert.ok(await isServed(other));
  await uploads;
  const find = async () =>
    JSON.parse(await shoal('status', '-o', 'json')).problems.find(({ reason }) => reason === 'TooManyOpenRequests');
  const { message } = await eventually('TooManyOpenRequests', find);
  assert.match(message, host);
  say(message);
}

/** Loses the node of the chart that has only one pod. */
async function failOver() {
  const node = await peer.kubectl('-n', 'push', 'get', 'pods', '-o', 'jsonpath={.items[0].spec.nodeName}');
  const lost = peers.find(({ name }) => name === node);
  const orders = pebble.orders();
  peer = peers.find((each) => each !== lost);
  lost.cut();
  await lost.stop('SIGKILL');
  const startMs = performance.now();
  const recover = async (chart) => {
    await eventually(chart.host, () => isServed(chart));
    say(`${chart.host} answers ${((performance.now() - startMs) / 1000).toFixed(1)} s after the loss of ${node}`);
  };
  await Promise.all(charts.map(recover));
  await expectDomains();
  assert.is(pebble.orders(), orders, 'orders after the failover');
}

/** Traefik still has its flags, and a new one waits for the CRDs for ever. That must not hold up the Ingresses. */
async function removeCrds() {
  await peer.kubectl('delete', '-f', join(folder, 'crds'));
  const proxies = ['-n', 'shoal-ingress', 'pods', '--field-selector', `spec.nodeName=${peer.name}`];
  await peer.kubectl('delete', ...proxies);
  const address = ['curl', '-sf', '-m', '5', '-H', 'Host: web.example.test', `http://${peer.ip}/`];
  await eventually('a new Traefik', async () => / 1\/1 /.test(await peer.kubectl('get', ...proxies)));
  await eventually('the Ingress', async () => (await router.ok(address), true));
  say(await shoal('ingress', 'update', '--no-wait'));
  assert.not.match(await peer.kubectl('-n', 'shoal-ingress', 'get', 'daemonset', '-o', 'json'), 'kubernetesgateway');
}

async function serveCharts() {
  await makeImages(
    folder,
    peers.map(({ docker }) => docker),
  );
  await shoal(
    'ingress',
    'enable',
    '--acme',
    'you@example.com',
    ...pebble.flags,
    '--open-requests',
    `${openRequests}`,
    '--no-wait',
  );
  await peer.apply(ingress);
  await installCrds();
  for (const chart of charts) {
    await pebble.point(chart.host, virtualIP);
    await peer.ok(['helm', '--kubeconfig', peer.kubeconfig, ...helmArgs(folder, chart)]);
  }
  say(await shoal('ingress', 'update'));
  await expectDomains();
  say(await peer.kubectl('get', 'gatewayclasses,gateways,httproutes', '-A'));
  await tryTakingDomains();
  await tryBound();
  await failOver();
  await removeCrds();
}

async function updateByHand() {
  await installCrds();
  const rbac = ['--serviceaccount', 'shoal-ingress:traefik', '--clusterrole'];
  const rules = [{ apiGroups: ['', group], resources: ['*'], verbs: ['get', 'list', 'watch', 'update'] }];
  await peer.apply({
    apiVersion: 'rbac.authorization.k8s.io/v1',
    kind: 'ClusterRole',
    metadata: { name: 'by-hand' },
    rules,
  });
  await peer.kubectl('create', 'clusterrolebinding', 'by-hand', ...rbac, 'by-hand');
  const enable = ['ingress', 'enable', '--kubeconfig', peer.kubeconfig, '--image', traefikImage];
  await peer.ok([
    process.execPath,
    join(previous, 'runtime/cli/shoal.ts'),
    ...enable,
    '--',
    '--providers.kubernetesgateway=true',
  ]);
  await peer.apply(
    object('GatewayClass', 'traefik', { controllerName: 'traefik.io/gateway-controller' }),
    object('Gateway', 'traefik', {
      gatewayClassName: 'traefik',
      listeners: [{ name: 'web', protocol: 'HTTP', port: 8000 }],
    }),
    route({ parentRefs: [{ name: 'traefik' }], hostnames: ['web.example.test'] }),
  );
  await answers('http://web.example.test/');
  const statuses = [];
  let isUpdating = true;
  const updated = shoal('ingress', 'update').finally(() => (isUpdating = false));
  const visit = async () => statuses.push(await answerOf('http://web.example.test/').catch(String));
  const visiting = until('the update', async () => (await visit(), !isUpdating), 3 * patienceMs);
  say((await Promise.all([updated, visiting]))[0]);
  await visit();
  assert.equal([...new Set(statuses)], ['200']);
  await eventually('the domain', async () => /web.example.test is served/.test(await shoal('ingress', 'domains')));
  say(`${statuses.length} requests succeeded during the update. ${await shoal('ingress', 'domains')}`);
}

const trial = {
  cluster,
  async explain() {
    console.log(await peer.kubectl('get', 'gateways,httproutes', '-A', '-o', 'yaml').catch(String));
    console.log(await peer.kubectl('-n', 'shoal-ingress', 'logs', 'daemonset/traefik', '--tail=20').catch(String));
  },
  beforeClose: () => pebble?.close(),
};

await runTrial(trial, async () => {
  pebble = await startPebble(router);
  await Promise.all(peers.map(({ docker }) => makeTraefik(docker)));
  await peer.apply(workload('Deployment', 'web', webSpec()), service('web', 'web'));
  await (isByHand ? updateByHand() : serveCharts());
});
