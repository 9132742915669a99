// Two servers on public addresses are upgraded, and an outsider tries all their ports. After one deployment, only what
// the compose file opens and Shoal's own authenticated ports may answer, and the mail server must never have stopped.
// SHOAL_PREVIOUS names a checkout of release 0.11.0, with its dependencies installed.
// Needs root, Docker, Compose, WireGuard, gcc and tcpdump.
//
//     npm run trial open-ports [plain] [ufw]
//
// The part `ufw` downloads Debian's package of that name. To try another Docker, put its programs first on the PATH.

import { execFileSync } from 'node:child_process';
import { join } from 'node:path';
import { setTimeout as sleep } from 'node:timers/promises';
import * as assert from 'uvu/assert';
import { until } from '../e2e/cluster.ts';
import { projectFolder } from '../e2e/compose/desk.ts';
import { addIpv6, shell, visitor } from '../e2e/dual-stack.ts';
import { shoalCommand, startHostCluster } from '../e2e/host-cluster.ts';
import { say } from './guestbook/stage.ts';
import { capturing } from './hosts/capture.ts';
import { answers, outsider, scan, vpnClient, watch } from './open-ports/outsider.ts';
import { enableUfw } from './open-ports/ufw.ts';
import { chooseParts } from './runner/parts.ts';
import { runTrial } from './runner/trial.ts';

const checkout = process.env['SHOAL_PREVIOUS'];
if (checkout === undefined) throw new Error('set SHOAL_PREVIOUS to a checkout of the release to upgrade from');
const previous = [process.execPath, join(checkout, 'runtime/cli/shoal.ts')];

const standIn = '198.18.0.1';
const vpnAddressOf = (at) => `100.64.0.${at + 1}`;
const eventually = (what, look) => until(what, () => sleep(1_000).then(look), 240_000);

/** All run on the first server, so the second one passes their clients on. */
function fileOf({ mail = '', db = '', agent = {} } = {}) {
  const service = (ports, more) => ({
    build: '.',
    command: ['/whoami', ...ports.map(String)],
    restart: 'always',
    deploy: { placement: { constraints: ['node.hostname == host-1'] } },
    ...more,
  });
  return {
    services: {
      mail: service([25, 4190, 5353], { ports: [`${mail}25:25`, `${db}4190:4190`, `${mail}5353:5353/udp`] }),
      db: service([5432], { ports: [`${db}5432:5432`, `${db}5432:5432/udp`] }),
      agent: service([9100], { network_mode: 'host', ...agent }),
    },
  };
}

// The first command in a checkout builds its bundle, which a restarting peer shouldn't wait for.
execFileSync(shoalCommand[0], [shoalCommand[1], 'status', '--help']);
for (const part of chooseParts(['plain', 'ufw'], process.argv.slice(2))) await tryServers(part === 'ufw');

async function tryServers(hasUfw) {
  async function found(first, others, router, command) {
    const hosts = [first, ...others];
    await addIpv6(router, hosts);
    await shell(
      router,
      ...[outsider, vpnClient].map((ip) => `ip address add ${ip} dev lo`),
      `ip route replace 2001:db8::/64 dev lan0 src ${visitor} metric 1`,
    );
    for (const [at, host] of hosts.entries()) {
      await shell(
        host,
        ...[`192.0.2.${at + 1}`, vpnAddressOf(at)].map((ip) => `ip address add ${ip} dev lo scope global`),
      );
      if (hasUfw) await enableUfw(host);
    }
    await first.start(command);
  }
  const cluster = await startHostCluster({ lans: [0, 0], isPublic: true, shoal: previous, inMemory: true, found });
  await runTrial({ cluster }, async () => {
    const stage = stageOf(cluster, hasUfw);
    say(`Docker ${(await stage.first.docker.version()).Version}, ufw ${hasUfw ? 'on' : 'off'}`);
    const before = await deployAsBefore(stage);
    const watches = [watch(cluster.router, cluster.peer(1), 25)];
    await upgrade(stage, before);
    // A node without the pod leaves the load balancer if its peer is away for long.
    watches.push(watch(cluster.router, cluster.peer(2), 25));
    await moveToTunnel(stage);
    await deployAgain(stage);
    await stayClosed(stage);
    const attempts = watches.flatMap((stop) => stop());
    const failures = attempts.filter((line) => line.startsWith('failed'));
    assert.equal(failures, [], 'the mail server has stopped');
    assert.ok(attempts.length > 20);
    say(`the mail server answered all ${attempts.length} connections`);
    await obeyDockerRules(stage);
    await obeySourceRanges(stage);
    await hideNoVisitor(stage);
  });
}

function stageOf(cluster, hasUfw) {
  const { router, peers } = cluster;
  const [first] = peers;
  return {
    ...cluster,
    first,
    hasUfw,
    old: projectFolder(first, first.kubeconfig, 'shop', previous),
    current: projectFolder(first, first.kubeconfig, 'shop'),
    shoal: (...args) => first.ok([...shoalCommand, ...args, '--kubeconfig', first.kubeconfig]),
    problems: async () => JSON.parse(await first.kubectl('get', '--raw', '/shoal/v1/status')).problems,
    /** Waits until the port gives the client these answers on the two servers. */
    expect: (source, port, expected, addresses = peers.map(({ ip }) => ip)) =>
      eventually(`port ${port} to answer ${source} with ${JSON.stringify(expected)}`, async () => {
        const found = await answers(
          router,
          source,
          addresses.map((ip) => [ip, port, 'TCP']),
        );
        assert.equal(found, expected, JSON.stringify(found));
        return true;
      }),
  };
}

async function deployAsBefore(stage) {
  const { old, peers } = stage;
  old.write({ Dockerfile: 'FROM scratch\nCOPY whoami /\n', 'compose.yaml': fileOf() });
  execFileSync('gcc', ['-static', '-o', join(old.dir, 'whoami'), `${import.meta.dirname}/open-ports/whoami.c`]);
  await old.shoal.ok('up');
  for (const port of [25, 5432]) await stage.expect(outsider, port, [outsider, peers[1].ip]);
  const { open, attempts } = await scan(stage);
  say(`0.11.0: of ${attempts} attempts, these answer: ${open.join(' ')}`);
  assert.ok(open.includes('5432/UDP') && open.some((port) => /^3\d{4}\//.test(port)));
  return open;
}

/** The second server also goes back once. WireGuard's port is blocked meanwhile. */
async function upgrade(stage, before) {
  const { first, peers, router } = stage;
  await shell(
    router,
    "nft 'table bridge hoster { chain forward { type filter hook forward priority 0; udp dport 51871 drop; }; }'",
  );
  await first.ok([...previous, 'upgrade', 'hold', '--kubeconfig', first.kubeconfig]);
  for (const [peer, command, seen] of [
    [peers[1], shoalCommand, '10.244.1.254'],
    [first, shoalCommand, standIn],
    [peers[1], previous, peers[1].ip],
    [peers[1], shoalCommand, standIn],
  ]) {
    await peer.stop();
    await peer.start([...command, 'start']);
    await stage.expect(outsider, 5432, [outsider, seen]);
  }
  say(await eventually('the new feature level', () => stage.shoal('upgrade', 'finish')));
  assert.equal((await scan(stage)).open, before, 'the upgrade has opened or closed a port');
  const problems = (await stage.problems()).filter(({ reason }) => /^(PortOpen|PublicHost)/.test(reason));
  for (const { message } of problems) say(`problem: ${message}`);
  assert.equal(problems.map(({ subject }) => subject).sort(), [
    'service/shop/agent',
    'service/shop/db-published',
    'service/shop/mail-published',
  ]);
}

async function moveToTunnel(stage) {
  const { router, peers, problems } = stage;
  const problem = async () => (await problems()).find(({ reason }) => reason === 'TrafficNotEncrypted');
  async function clearPackets() {
    const capture = await capturing(router, () =>
      stage.expect(outsider, 5432, [outsider, standIn]).then(() => sleep(2_000)),
    );
    return capture.count('net 10.244.0.0/16');
  }
  await eventually('a test of the tunnel', async () => /handshake|transfer/.test(await peers[1].ok(['wg', 'show'])));
  assert.ok((await clearPackets()) > 0);
  say(`with WireGuard's port blocked, traffic goes on: ${(await problem()).message}`);
  await shell(router, 'nft delete table bridge hoster');
  await eventually('the move to WireGuard', async () => (await problem()) === undefined);
  await eventually('no more clear text', async () => (await clearPackets()) === 0);
  say('with the port open, no packet of a pod crosses the switch in clear text');
}

async function deployAgain(stage) {
  const { current, hasUfw, router, peers } = stage;
  const refused = await current.shoal.run(['up', '--yes', '--confirm', 'shop']);
  say(refused.stderr);
  assert.is(refused.code, 1);
  assert.is(refused.stderr.match(/has been open to everyone/g)?.length, 5);

  current.write({
    'compose.yaml': fileOf({ mail: '0.0.0.0:', db: '100.64.0.1:', agent: { 'x-shoal': { public: true } } }),
  });
  say(await current.shoal.ok('up'));
  say(await current.shoal.ok('ps'));
  await stage.expect(outsider, 5432, [null, null]);
  await stage.expect(outsider, 25, [outsider, standIn]);
  const { open, attempts } = await scan(stage);
  say(`after one deployment: of ${attempts} attempts, these answer: ${open.join(' ')}`);
  const behindUfw = hasUfw ? [] : ['10250/TCP', '9100/TCP', '9100/UDP'];
  assert.equal(open, ['25/TCP', '5353/UDP', '6443/TCP', '7443/TCP', ...behindUfw].sort());
  assert.equal(
    (await stage.problems()).filter(({ reason }) => /^(PortOpen|PublicHost)/.test(reason)),
    [],
  );

  await shell(router, ...peers.map(({ ip }, at) => `ip route add ${vpnAddressOf(at)} via ${ip}`));
  await stage.expect(vpnClient, 5432, [vpnClient, '10.244.1.1'], [vpnAddressOf(0), vpnAddressOf(1)]);
  for (const peer of peers) assert.not.equal(await answers(peer, peer.ip, [[peers[0].ip, 5432, 'TCP']]), [null]);
  say("a VPN's client and the nodes reach the database");
}

async function stayClosed(stage) {
  const { old, current } = stage;
  old.write({ 'compose.yaml': fileOf() });
  assert.match((await old.shoal.run(['up', '--yes'])).stderr, /would open port \S+ to everyone/);
  await current.shoal.ok('up', '--rollback');
  await stage.expect(outsider, 5432, [null, null]);
  say('neither the old command nor a rollback opens the database again');
}

async function obeyDockerRules(stage) {
  const change = (flag) =>
    Promise.all(
      stage.peers.map((peer) => shell(peer, `iptables ${flag} DOCKER-USER -i eth0 ! -s 203.0.113.254 -j DROP`)),
    );
  await change('-I');
  await stage.expect(outsider, 25, [null, null]);
  await stage.expect('203.0.113.254', 25, ['203.0.113.254', standIn]);
  await change('-D');
  say('a rule in DOCKER-USER keeps the outsider out, and admits the client that it names');
}

function balancer(namespace, name, port, spec) {
  const ports = [{ name: 'web', port, targetPort: 5432 }];
  return {
    apiVersion: 'v1',
    kind: 'Service',
    metadata: { namespace, name },
    spec: { type: 'LoadBalancer', ports, ...spec },
  };
}

async function obeySourceRanges(stage) {
  const { first } = stage;
  const selector = { 'app.kubernetes.io/name': 'db' };
  const read = async (name) => JSON.parse(await first.kubectl('-n', 'shop', 'get', 'service', name, '-o', 'json')).spec;
  await first.apply(
    balancer('shop', 'office', 6432, { selector, loadBalancerSourceRanges: ['203.0.113.254/32'] }),
    balancer('shop', 'bare', 7432, { selector, allocateLoadBalancerNodePorts: false }),
  );
  for (const port of [6432, (await read('office')).ports[0].nodePort]) {
    await stage.expect('203.0.113.254', port, ['203.0.113.254', standIn]);
    await stage.expect(outsider, port, [null, null]);
  }
  await stage.expect(outsider, 7432, [outsider, standIn]);
  assert.is((await read('bare')).ports[0].nodePort, undefined);
  say("a manifest's load balancer is public, and its node port obeys its source ranges or is off");
}

/** The database's program stands in for Traefik, whose allowlists go by what it sees. */
async function hideNoVisitor(stage) {
  const { first } = stage;
  const namespace = 'shoal-ingress';
  const labels = { app: 'proxy' };
  const image = await first.kubectl('-n', 'shop', 'get', 'deploy/db', '-o', 'jsonpath={..image}');
  const containers = [{ name: 'proxy', image, command: ['/whoami', '5432'] }];
  await first.apply({ apiVersion: 'v1', kind: 'Namespace', metadata: { name: namespace } });
  await first.apply(
    {
      apiVersion: 'v1',
      kind: 'Pod',
      metadata: { namespace, name: 'proxy', labels },
      spec: { nodeName: first.name, containers },
    },
    balancer(namespace, 'traefik', 80, { selector: labels, externalTrafficPolicy: 'Local' }),
  );
  await first.kubectl('-n', namespace, 'annotate', 'service', 'traefik', 'shoal.dev/public-ports=80/TCP');
  await stage.expect(outsider, 80, [outsider], [first.ip]);
  const { spec } = JSON.parse(await first.kubectl('-n', namespace, 'get', 'service', 'traefik', '-o', 'json'));
  await stage.expect(vpnClient, spec.ports[0].nodePort, [vpnClient, standIn]);
  await stage.expect(
    vpnClient,
    spec.healthCheckNodePort,
    ['', ''].map((open) => (stage.hasUfw ? null : open)),
  );
  for (const port of [spec.ports[0].nodePort, spec.healthCheckNodePort])
    await stage.expect(outsider, port, [null, null]);
  say('the ingress admits outsiders only at its own port, and takes no visitor for a node');
}
