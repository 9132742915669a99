// A certificate is issued and renewed by Pebble while the leader is killed at each step of both orders. It also tries
// the virtual IP's ports, the redirect, and domains that lead nowhere. Needs root, Docker, arping, pebble and traefik.

import { X509Certificate } from 'node:crypto';
import { setTimeout as sleep } from 'node:timers/promises';
import * as assert from 'uvu/assert';
import { printTable } from '../../bench/figures.ts';
import { tlsAcmeAnnotation } from '../../cluster/objects/network/acme.ts';
import { until } from '../e2e/cluster.ts';
import { patienceMs, shoalCommand, startHostCluster } from '../e2e/host-cluster.ts';
import { service, webSpec, workload } from '../e2e/three-hosts/fixtures.ts';
import { startGate } from './acme/gate.ts';
import { startPebble } from './acme/pebble.ts';
import { makeTraefik } from './acme/traefik.ts';
import { runTrial } from './runner/trial.ts';

const virtualIP = '10.88.0.100',
  lifetimeSeconds = 210;
/** In the order in which successive leaders reach them. */
const steps = {
  'create the order': '/order-plz',
  'find the account': '/sign-me-up',
  'find the lost order': '/list-orderz/',
  'read the challenge': '/authZ/',
  'accept the challenge': '/chalZ/',
  finalize: '/finalize-order/',
  download: '/certZ/',
};

const cluster = await startHostCluster({ lans: [0, 0, 0], inMemory: true, flags: ['--virtual-ip', virtualIP] });
const { router, peers } = cluster,
  first = cluster.peer(1),
  rows = [];
const shoal = (...args) => first.ok([...shoalCommand, ...args, '--kubeconfig', first.kubeconfig]);
const status = async () => JSON.parse(await shoal('status', '-o', 'json'));
const say = (text) => console.log(`${(performance.now() / 1000).toFixed(0).padStart(4)} s  ${text}`);
let pebble, gate;

function ingress(name, backend, annotations = { [tlsAcmeAnnotation]: 'true' }) {
  const paths = [{ path: '/', pathType: 'Prefix', backend: { service: { name: backend, port: { number: 80 } } } }];
  const spec = { rules: [{ host: `${name}.example.test`, http: { paths } }] };
  return { apiVersion: 'networking.k8s.io/v1', kind: 'Ingress', metadata: { name, annotations }, spec };
}

function curl(url, ip, ...more) {
  const { hostname, protocol } = new URL(url),
    resolve = `${hostname}:${protocol === 'https:' ? 443 : 80}:${ip}`;
  return router.ok(['curl', '-sS', '-m', '5', '--cacert', pebble.rootFile, '--resolve', resolve, ...more, url]);
}

/** The certificate that every address serves, once they agree on one that is not `old`. */
function served(name, addresses, old) {
  const serialAt = async (ip) => {
    const output = await curl(`https://${name}.example.test/`, ip, '-f', '-w', '%{certs}');
    return new X509Certificate(output.slice(output.indexOf('-----BEGIN'))).serialNumber;
  };
  return until(
    `a new certificate for ${name}`,
    async () => {
      const serials = new Set(await Promise.all(addresses.map(serialAt)));
      return serials.size === 1 && !serials.has(old) && [...serials][0];
    },
    patienceMs,
  );
}

function problem(name, pattern) {
  const find = async () =>
    (await status()).problems.find(({ subject, message }) => subject.endsWith(name) && pattern.test(message))?.message;
  return until(`a problem like ${pattern}`, async () => (await find()) ?? sleep(2_000, undefined), patienceMs);
}

async function killAtEachStep(title, begin, old) {
  const failures = () => pebble.log().match(/order \S+ set INVALID/g)?.length ?? 0;
  const before = pebble.orders(),
    failedBefore = failures();
  for (const [at, [step, path]] of Object.entries(steps).entries()) {
    const late = sleep(lifetimeSeconds * 1_000, null, { ref: false });
    const [ip] = await Promise.all([Promise.race([gate.hold(path), late]), at === 0 && begin()]);
    const leader = peers.find((peer) => peer.ip === ip);
    assert.ok(leader, `no leader came to: ${step}`);
    await leader.stop('SIGKILL');
    say(`${title}: killed ${leader.name} at "${step}"`);
    await leader.start();
  }
  gate.open();
  const serial = await served('shop', [virtualIP, ...peers.map(({ ip }) => ip)], old);
  rows.push([title, Object.keys(steps).length, pebble.orders() - before]);
  // The killed member may have been answering the challenge, and the authority doesn't ask twice.
  assert.is(pebble.orders() - before, failures() > failedBefore ? 2 : 1, `orders of the ${title}`);
  return serial;
}

async function tryWrongDomains() {
  const before = pebble.orders();
  await first.apply(ingress('blog', 'hello'));
  say(await problem('blog-tls', /blog.example.test has no address in DNS. Point it at 10.88.0.100/));
  assert.is(pebble.orders(), before, 'orders for a name that is not in DNS');
  await pebble.point('blog.example.test', router.ip);
  say(await problem('blog-tls', /DNS leads to 10.88.0.254, which is not the cluster/));
  // A router that forwards its port 80 for clients outside, but has no hairpin NAT for the cluster.
  await router.ok(['ip', 'address', 'add', '192.0.2.1/32', 'dev', 'lo']);
  await router.ok(['iptables', '-t', 'nat', '-A', 'OUTPUT', '-d', '192.0.2.1', '-j', 'DNAT', '--to', virtualIP]);
  await pebble.point('blog.example.test', '192.0.2.1');
  await served('blog', ['192.0.2.1']);
  assert.match(await curl('https://blog.example.test/', virtualIP), 'Hello from hello-');
  rows.push(['a wrong record, then a router without hairpin NAT', 0, pebble.orders() - before]);
}

async function tryPlainHttp() {
  const answer = (url, ...more) =>
    curl(url, virtualIP, '-o', '/dev/null', '-w', '%{http_code} %{redirect_url}', ...more);
  await until(
    'the redirect',
    async () => (await answer('http://shop.example.test/a?b')) === '301 https://shop.example.test/a?b',
    30_000,
  );
  assert.is(await answer('http://plain.example.test/'), '200', 'an Ingress that did not ask');
  for (const path of ['../../version', '..%2f..%2fversion']) {
    const url = `http://shop.example.test/.well-known/acme-challenge/${path}`;
    assert.not.match(await answer(url, '--path-as-is'), /^(200|401)/, `${path} reached the API`);
  }
}

async function addRange() {
  const data = { loadBalancerRange: '10.88.0.101-10.88.0.110' };
  await first.kubectl('-n', 'kube-system', 'patch', 'configmap', 'shoal-network', '-p', JSON.stringify({ data }));
  await served('shop', ['10.88.0.101']);
  await served('shop', [virtualIP, ...peers.map(({ ip }) => ip)]);
  say('with a load balancer range, the virtual IP and the nodes still serve');
}

const trial = {
  cluster,
  async explain() {
    console.log(pebble?.log().slice(-3_000));
    console.log(await first.kubectl('-n', 'shoal-ingress', 'logs', 'daemonset/traefik', '--tail=5').catch(String));
  },
  report: () =>
    printTable(
      'orders',
      ['case', 'leaders killed', 'orders'],
      rows.map((row) => row.map(String)),
    ),
  beforeClose() {
    gate?.close();
    pebble?.close();
  },
};

await runTrial(trial, async () => {
  pebble = await startPebble(router, { lifetimeSeconds });
  gate = startGate(router, pebble);
  for (const { docker } of peers) await makeTraefik(docker);
  await first.apply(
    workload('Deployment', 'shop', webSpec(), { replicas: 2 }),
    service('shop', 'shop'),
    workload('Deployment', 'hello', { containers: [{ name: 'web', image: 'shoal.dev/hello:1' }] }),
    service('hello', 'hello', {}, { targetPort: 8080 }),
  );
  say(
    await shoal('ingress', 'enable', '--acme', 'you@example.com', ...pebble.flags, '--acme-directory', gate.directory),
  );
  await pebble.point('shop.example.test', virtualIP);
  const serial = await killAtEachStep('first order', () =>
    first.apply(ingress('shop', 'shop'), ingress('plain', 'shop', {})),
  );
  await tryPlainHttp();
  await addRange();
  await killAtEachStep('renewal', () => undefined, serial);
  await first.kubectl('delete', 'ingress', 'shop');
  await tryWrongDomains();
  say(await shoal('status'));
});
