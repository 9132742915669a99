// Tests the responses that visitors get through Traefik while a site is updated, moved, broken and given a password,
// and while a peer restarts. Needs root, Docker, Docker Compose 2, pebble and traefik. If SHOAL_PREVIOUS names a
// checkout of an earlier release, that release sets up the ingress and the site.

import { mkdirSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { text } from 'node:stream/consumers';
import { setTimeout as sleep } from 'node:timers/promises';
import * as assert from 'uvu/assert';
import { busybox } from '../docker.ts';
import { until } from '../e2e/cluster.ts';
import { patienceMs, shoalCommand, startHostCluster } from '../e2e/host-cluster.ts';
import { startPebble } from './acme/pebble.ts';
import { makeTraefik } from './acme/traefik.ts';
import { runTrial } from './runner/trial.ts';

const cluster = await startHostCluster({ lans: [0, 0, 0], inMemory: true });
const { router, peers } = cluster;
const first = cluster.peer(1);
const { SHOAL_PREVIOUS: previous } = process.env;
const firstCommand = previous ? [process.execPath, join(previous, 'runtime/cli/shoal.ts')] : shoalCommand;
const domain = 'shop.example.test';
const file = join(first.dir, 'shop', 'compose.yaml');
const say = (line) => console.log(`${(performance.now() / 1000).toFixed(0).padStart(4)} s  ${line}`);
const kubectl = (...args) => first.kubectl('-n', 'shop', ...args);
const eventually = (what, look) => until(what, async () => (await look()) || sleep(1_000, false), patienceMs);
let pebble;

async function shoal(args, { code = 0, command = shoalCommand } = {}) {
  const result = await first.run([...command, ...args, '--kubeconfig', first.kubeconfig]);
  say(`$ shoal ${args.join(' ')}\n${result.stdout}${result.stderr}`);
  assert.is(result.code, code, 'the exit code');
  return result.stdout + result.stderr;
}

/** Deploys a site whose front page shows its pod's name. It has a volume only if `replicas` is 1. */
function deploy({ version = 0, status = 200, replicas = 1, site = {}, ...options } = {}) {
  const script = `mkdir -p /tmp/www/cgi-bin; cd /tmp/www; echo version ${version} has started
    printf '#!/bin/sh\\necho Status: ${status} Any; echo; hostname\\n' >cgi-bin/index.cgi
    chmod +x cgi-bin/*; exec httpd -f -p 80`;
  const web = {
    image: busybox,
    command: ['sh', '-c', script],
    init: true,
    restart: 'always',
    deploy: { replicas },
    volumes: replicas === 1 ? ['data:/data'] : [],
    'x-shoal': { domain, port: 80, ...site },
  };
  writeFileSync(file, JSON.stringify({ services: { web }, volumes: { data: { 'x-shoal': { size: '32Mi' } } } }));
  return shoal(['deploy', '-f', file, '--yes', '--confirm', 'shop'], options);
}

const curl = (url, flags, { ip } = first) =>
  router.ok(['curl', '-sS', '-m', '20', '--cacert', pebble.rootFile, '--connect-to', `::${ip}:`, ...flags, url]);
const statusOf = (url, flags = [], peer = first) =>
  curl(url, ['-o', '/dev/null', '-w', '%{http_code} %{redirect_url}', ...flags], peer);
const front = `https://${domain}/`;

async function underLoad(what, work) {
  const visitor = router.spawn([process.execPath, join(import.meta.dirname, 'load/visitor.ts'), first.ip, domain, '/']);
  const output = text(visitor.stdout);
  await sleep(2_000)
    .then(work)
    .finally(() => visitor.stdin.end());
  const result = JSON.parse(await output);
  say(
    `${what}: ${result.failed.length} of ${result.sent} requests failed, and the longest took ${result.longestMs} ms`,
  );
  return result;
}

const steps = {
  async upgrade() {
    const pods = () => kubectl('get', 'pods', '-l', 'app.kubernetes.io/name=web', '-o', 'name');
    const before = await pods();
    await shoal(['ingress', 'update']);
    assert.match(await deploy(), 'web is unchanged');
    assert.is(await pods(), before);
  },
  async updates() {
    const { failed } = await underLoad('ten updates', async () => {
      for (let version = 1; version <= 10; version++) await deploy({ version });
    });
    assert.equal(failed, []);
  },
  async move() {
    const node = await kubectl('get', 'pods', '-o', 'jsonpath={.items[0].spec.nodeName}');
    const { failed } = await underLoad('a drain', async () => {
      await first.kubectl('drain', node, '--pod-selector', 'app.kubernetes.io/name=web', '--delete-emptydir-data');
      await kubectl('rollout', 'status', 'deployment/web', '--timeout', '2m');
    });
    await first.kubectl('uncordon', node);
    assert.equal(failed, []);
  },
  async broken() {
    assert.match(await deploy({ status: 500, code: 1 }), /status 500[^]*version 0 has started[^]*--rollback/);
    const problems = () => first.kubectl('get', '--raw', '/shoal/v1/status');
    await eventually('a problem', async () => (await problems()).includes('DomainNotServed'));
    assert.match(await shoal(['deploy', '-p', 'shop', '--rollback']), 'is served over HTTPS');
    assert.not.match(await problems(), 'DomainNotServed');
  },
  async keys() {
    await deploy({ replicas: 3, site: { www: true, sticky: true, password: 'ada:sé $$a:me' } });
    const login = ['-u', 'ada:sé $a:me'];
    for (const peer of peers) {
      assert.is(await statusOf(front, [], peer), '401');
      assert.is(await statusOf(front, ['-u', 'ada:wrong'], peer), '401');
      assert.is(await statusOf(front, login, peer), '200');
      assert.is(await statusOf(`https://www.${domain}/a?b=c`, [], peer), `301 ${front}a?b=c`);
    }
    assert.is(JSON.parse(await first.kubectl('get', '--raw', `/shoal/v1/pages/shop/${domain}`)).status, 200);
    async function podsSeen(flags) {
      const seen = new Set();
      for (const peer of [...peers, ...peers, ...peers]) seen.add(await curl(front, [...login, ...flags], peer));
      return seen.size;
    }
    const jar = join(router.dir, 'cookies');
    assert.equal([await podsSeen(['-b', jar, '-c', jar]), await podsSeen([])], [1, 3]);
    await deploy({ replicas: 3, site: { password: 'ada:new' } });
    await eventually('the new password', async () => (await statusOf(front, ['-u', 'ada:new'])) === '200');
    assert.is(await statusOf(front, login), '401');
  },
  async restarts() {
    // A pod with a replicated volume is fenced if its peer is killed, and stays away for longer than its lease.
    await deploy({ replicas: 3 });
    await eventually('an open site', async () => (await statusOf(front)) === '200');
    const { failed } = await underLoad('three restarts of the peer', async () => {
      // The last absence is long enough for the others to give the node up.
      for (const [signal, awayMs] of [
        ['SIGTERM', 0],
        ['SIGKILL', 0],
        ['SIGTERM', 15_000],
      ]) {
        await first.stop(signal);
        await sleep(awayMs);
        await first.start();
        await sleep(10_000);
      }
    });
    assert.equal(failed, []);
  },
  async cut() {
    await deploy({ replicas: 3 });
    await eventually('an open site', async () => (await statusOf(front)) === '200');
    const nodes = (await kubectl('get', 'pods', '-o', 'jsonpath={.items[*].status.hostIP}')).split(' ');
    const { failed } = await underLoad('a lost host', async () => {
      peers.findLast(({ ip }) => ip !== first.ip && nodes.includes(ip)).cut();
      await sleep(20_000);
    });
    assert.equal(
      failed.filter(({ status }) => status === 504),
      [],
      'a dial to the lost pod ran into its timeout',
    );
  },
};

await runTrial({ cluster, beforeClose: () => pebble?.close() }, async () => {
  mkdirSync(join(first.dir, 'shop'));
  pebble = await startPebble(router);
  await Promise.all(peers.map(({ docker }) => makeTraefik(docker)));
  for (const host of [domain, `www.${domain}`]) await pebble.point(host, first.ip);
  await shoal(['ingress', 'enable', '--acme', 'you@example.com', ...pebble.flags], { command: firstCommand });
  await deploy({ command: firstCommand });
  assert.is(await statusOf(front), '200');
  for (const name of process.argv.length > 2 ? process.argv.slice(2) : Object.keys(steps)) {
    try {
      await steps[name]();
      say(`PASS ${name}`);
    } catch (error) {
      say(`FAIL ${name}: ${error.message} ${JSON.stringify(error.actual)}`);
      console.log(
        await first.kubectl('-n', 'shoal-ingress', 'logs', 'daemonset/traefik', '--tail', '10').catch(String),
      );
      process.exitCode = 1;
    }
  }
});
