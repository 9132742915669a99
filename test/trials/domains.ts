// 200 domains, of which 20 break in five ways. The others must fail no request of a client that verifies certificates,
// and each of the 20 must be named with its cause. It also prints what the checks cost. Needs root, Docker, pebble and
// traefik.

import { dirname } from 'node:path';
import { setTimeout as sleep } from 'node:timers/promises';
import * as assert from 'uvu/assert';
import { cpuMs } from '../../bench/process.ts';
import { tlsAcmeAnnotation } from '../../cluster/objects/network/acme.ts';
import { runningPeer } from '../../runtime/host/pid.ts';
import { until } from '../e2e/cluster.ts';
import { shoalCommand, startHostCluster } from '../e2e/host-cluster.ts';
import { service, webSpec, workload } from '../e2e/three-hosts/fixtures.ts';
import { startPebble } from './acme/pebble.ts';
import { makeTraefik } from './acme/traefik.ts';
import { runTrial } from './runner/trial.ts';

const cluster = await startHostCluster({ lans: [0, 0, 0], inMemory: true });
const { router, peers } = cluster,
  first = cluster.peer(1);
const shoal = (...args) => first.ok([...shoalCommand, ...args, '--kubeconfig', first.kubeconfig]);
const say = (text) => console.log(`${(performance.now() / 1000).toFixed(0).padStart(4)} s  ${text}`);
const hosts = (prefix, count) => Array.from({ length: count }, (_, at) => `${prefix}-${at}.example.test`);
const good = hosts('good', 180);
const causes = {
  unknown: /has no address in DNS/,
  astray: /could not validate/,
  misspelt: /the Service wep does not exist/,
  secretless: /Its Secret \S+ does not exist/,
  unrouted: /Traefik has no route/,
};

function ingress(name, names, { backend = 'web', annotations = { [tlsAcmeAnnotation]: 'true' } } = {}) {
  const paths = [{ path: '/', pathType: 'Prefix', backend: { service: { name: backend, port: { number: 80 } } } }];
  const spec = {
    // A broken host's Secret comes first, where it would hide the one that the good hosts share.
    tls: [...Map.groupBy(names, (host) => (good.includes(host) ? name : host))].map(([key, group]) => ({
      hosts: group,
      secretName: `${key}-tls`,
    })),
    rules: names.map((host) => ({ host, http: { paths } })),
  };
  return { apiVersion: 'networking.k8s.io/v1', kind: 'Ingress', metadata: { name, annotations }, spec };
}
const shared = (at, ...before) => ingress(`site-${at}`, [...before, ...good.slice(at * 9, at * 9 + 9)]);
const apply = (items) =>
  first.ok(
    ['kubectl', '--kubeconfig', first.kubeconfig, 'apply', '-f', '-'],
    JSON.stringify({ apiVersion: 'v1', kind: 'List', items }),
  );

function expectDomains(what, isRight) {
  const look = async () =>
    isRight(JSON.parse(await shoal('status', '-o', 'json')).domains ?? []) || sleep(3_000, false);
  return until(what, look, 200_000);
}

/** Without visitors, and for a whole round of checks. */
async function sayIdleCpu(when) {
  const proxyOn = async ({ docker }) => {
    const { Id } = (await docker.listContainers()).find(({ Command }) => Command.startsWith('/traefik'));
    return (await docker.getContainer(Id).inspect()).State.Pid;
  };
  const pids = [
    ...peers.map(({ kubeconfig }) => runningPeer(dirname(kubeconfig))),
    ...(await Promise.all(peers.map(proxyOn))),
  ];
  const before = pids.map((pid) => cpuMs(pid)),
    windowMs = 60_000;
  await sleep(windowMs);
  const shares = pids.map((pid, at) => `${((100 * (cpuMs(pid) - before[at])) / windowMs).toFixed(1)}%`);
  say(`share of a core ${when}: peers ${shares.slice(0, 3).join(', ')}; Traefik ${shares.slice(3).join(', ')}`);
}

let pebble;
const trial = {
  cluster,
  async report() {
    console.log((await shoal('ingress', 'domains').catch(String)).replaceAll(/^.* is served over .*\n?/gm, ''));
    say(`${pebble?.orders()} orders`);
  },
  beforeClose: () => pebble?.close(),
};

await runTrial(trial, async () => {
  pebble = await startPebble(router);
  await Promise.all(peers.map(({ docker }) => makeTraefik(docker)));
  await shoal(
    'ingress',
    'enable',
    '--acme',
    'you@example.com',
    ...pebble.flags,
    '--acme-limit',
    'orders=400,new=400,domain=400',
  );
  for (const host of [...good, ...hosts('misspelt', 4), ...hosts('unrouted', 4)]) await pebble.point(host, first.ip);
  for (const host of hosts('astray', 4)) await pebble.point(host, router.ip);
  await sayIdleCpu('without domains');
  await apply([workload('Deployment', 'web', webSpec()), service('web', 'web')]);
  await apply(Array.from({ length: 20 }, (_, at) => shared(at)));
  say('applied 180 domains');
  await expectDomains('180 domains', (all) => all.filter(({ state }) => state === 'Serving').length === 180);
  say('all are Serving');

  let isDone = false;
  const statuses = [];
  const visiting = (async () => {
    for (let round = 0; !isDone; round++) {
      const targets = good.flatMap((host) => ['-o', '/dev/null', `https://${host}/`]);
      const options = ['-m', '10', '--cacert', pebble.rootFile, '--connect-to', `::${peers[round % 3].ip}:`];
      const { stdout } = await router.run(['curl', '-s', '-w', '%{http_code}\n', ...options, ...targets]);
      statuses.push(...stdout.trim().split('\n'));
    }
  })();
  const unparsable = { [tlsAcmeAnnotation]: 'true', 'traefik.ingress.kubernetes.io/router.priority': 'high' };
  try {
    await apply([
      ...[...hosts('unknown', 4), ...hosts('astray', 4)].map((host, at) => shared(at, host)),
      ingress('misspelt', hosts('misspelt', 4), { backend: 'wep' }),
      ingress('secretless', hosts('secretless', 4), { annotations: {} }),
      ingress('unrouted', hosts('unrouted', 4), { annotations: unparsable }),
    ]);
    const isNamed = ({ host, state, message }) => state === 'Failing' && causes[host.split('-')[0]]?.test(message);
    await expectDomains('20 causes', (all) => all.filter(isNamed).length === 20);
  } finally {
    isDone = true;
    await visiting;
  }
  const failed = statuses.filter((status) => status !== '200');
  say(`all 20 are named, and ${failed.length} of ${statuses.length} requests to the others failed`);
  assert.equal(failed, []);
  await sayIdleCpu('with 200 domains');
});
