// Prometheus scrapes a global node exporter on three nodes and on a fourth that joins, and coturn relays through the
// virtual IP with 3,000 published ports. Needs root, Docker and Compose. It downloads Debian's packages of the three.
//
//     npm run trial node-services [exporter] [turn]

import { execFileSync } from 'node:child_process';
import { chmodSync, mkdirSync, writeFileSync } from 'node:fs';
import { dirname, join } from 'node:path';
import { setTimeout as sleep } from 'node:timers/promises';
import * as assert from 'uvu/assert';
import { until } from '../e2e/cluster.ts';
import { patienceMs, shoalCommand, startHostCluster, peerOn } from '../e2e/host-cluster.ts';
import { say } from './guestbook/stage.ts';
import { images, makeImages } from './node-services/images.ts';
import { chooseParts } from './runner/parts.ts';
import { runTrial } from './runner/trial.ts';
import { removePodVolumes } from '../../runtime/storage/volumes.ts';

// A mount with `rslave` needs a shared root, which systemd gives a real node.
if (!execFileSync('findmnt', ['-no', 'PROPAGATION', '/'], { encoding: 'utf8' }).includes('shared')) {
  const again = ['--mount', 'sh', '-c', 'mount --make-rshared / && exec "$@"', 'sh', ...process.argv];
  process.execve('/usr/bin/unshare', ['unshare', ...again]);
}

const parts = chooseParts(['exporter', 'turn'], process.argv.slice(2));
const virtualIP = '10.88.0.100';
const outsiders = parts.includes('exporter') ? 1 : 0;
const lans = Array(3 + outsiders).fill(0);
const cluster = await startHostCluster({ lans, outsiders, named: true, flags: ['--virtual-ip', virtualIP] });
const host = cluster.peer(1);
const latecomers = cluster.outsiders.map(peerOn);
const shoal = (...args) => host.ok([...shoalCommand, ...args, '--kubeconfig', host.kubeconfig]);
const compose = (project, ...args) =>
  host.ok([...shoalCommand, 'compose', '--kubeconfig', host.kubeconfig, '-p', project, ...args]);
const eventually = (what, look) =>
  until(
    what,
    () =>
      sleep(1_000)
        .then(look)
        .catch(() => false),
    2 * patienceMs,
  );

async function deploy(name, files) {
  const dir = join(host.dir, name);
  mkdirSync(dir, { recursive: true });
  for (const [file, text] of Object.entries(files)) writeFileSync(join(dir, file), text);
  const said = await shoal('deploy', '-f', join(dir, 'compose.yaml'), '--yes');
  say(`$ shoal deploy\n${said}`);
  return said;
}

/** The exporter has the settings that its makers give, and Swarm's mode. */
const monitoring = `services:
  node_exporter:
    image: ${images['prometheus-node-exporter']}
    container_name: node_exporter
    command: ['--path.rootfs=/host']
    network_mode: host
    pid: host
    restart: unless-stopped
    volumes: ['/:/host:ro,rslave']
    deploy: {mode: global}
  prometheus:
    image: ${images.prometheus}
    command: ['--config.file=/etc/prometheus.yml', '--storage.tsdb.path=/tmp/data']
    hostname: '{{.Node.Hostname}}-prometheus'
    environment: {TASK: '{{.Service.Name}}.{{.Task.Slot}}'}
    ports: ['9090:9090']
    volumes: ['./prometheus.yml:/etc/prometheus.yml:ro']
    x-shoal: {scratch: [/tmp/data]}
`;
const scraping = `scrape_configs:
  - job_name: nodes
    scrape_interval: 5s
    dns_sd_configs: [{names: [tasks.node_exporter], type: A, port: 9100, refresh_interval: 5s}]
`;

async function untilScraped(peers) {
  const url = `http://${virtualIP}:9090/api/v1/query?query=node_uname_info`;
  const expected = peers.map(({ ip }) => `${ip}:9100`).join();
  await eventually(`Prometheus to scrape ${expected}`, async () => {
    const { data } = JSON.parse(await cluster.router.ok(['curl', '-sf', '-m', '5', url]));
    return (
      data.result
        .map(({ metric }) => metric.instance)
        .sort()
        .join() === expected
    );
  });
  say(`Prometheus scrapes ${expected}`);
}

async function tryExporter() {
  const said = await deploy('monitoring', { 'compose.yaml': monitoring, 'prometheus.yml': scraping });
  assert.match(said, 'node-exporter: 3 of 3 ready');
  await untilScraped(cluster.peers);
  await latecomers[0].start([...shoalCommand, 'join', `${host.ip}:7443`, '--token', await shoal('token', 'create')]);
  await untilScraped([...cluster.peers, ...latecomers]);
  say(`$ shoal compose ps\n${await compose('monitoring', 'ps')}`);
  assert.is((await compose('monitoring', 'logs', 'node_exporter')).match(/Listening on/g).length, 4);

  const inside = (service, script) => compose('monitoring', 'exec', '-T', service, 'sh', '-c', script);
  assert.match(
    await inside('prometheus', 'echo $(busybox hostname) $TASK'),
    /^host-\d-prometheus monitoring_prometheus.1$/,
  );
  assert.match(await inside('prometheus', 'busybox wget -qO- http://monitoring_prometheus:9090/-/ready'), 'Ready');

  // As /var/lib and /run are.
  for (const dir of [dirname(host.dir), ...cluster.peers.map((peer) => peer.dir)]) chmodSync(dir, 0o755);
  const secrets = cluster.peers.flatMap(({ kubeconfig, docker }) => [kubeconfig, docker.modem.socketPath]);
  const look = `busybox ls /host${host.dir}; for path in ${secrets.join(' ')}; do [ ! -r /host$path -a ! -w /host$path ] || echo OPEN $path; done`;
  const seen = await inside('node_exporter', look);
  assert.match(seen, 'shoal.log');
  assert.not.match(seen, 'OPEN');
  say("the exporter sees its node's files, but neither Docker's socket nor the cluster's keys");
}

const turn = (deploy) =>
  JSON.stringify({
    services: {
      coturn: {
        image: images.turnserver,
        command: `-n --no-auth --no-cli --no-tls --no-dtls --log-file=stdout --pidfile= --relay-threads=1 --external-ip=${virtualIP} --min-port=10000 --max-port=12999`,
        ports: ['3478:3478', '3478:3478/udp', '10000-12999:10000-12999/udp'],
        deploy,
      },
    },
  });

async function relay(first) {
  const client = [
    process.execPath,
    join(import.meta.dirname, 'node-services/turn-client.ts'),
    virtualIP,
    cluster.router.ip,
  ];
  const relays = JSON.parse(await cluster.router.ok([...client, '100', first]));
  const ports = relays.map(({ port }) => port);
  assert.ok(relays.every(({ address, port }) => address === virtualIP && port >= 10_000 && port <= 12_999));
  say(`${first} first: 100 of 100 relayed, on ports from ${Math.min(...ports)} to ${Math.max(...ports)}`);
}

async function tryTurn() {
  const { stdout } = await host.run([...shoalCommand, 'status', '-o', 'json', '--kubeconfig', host.kubeconfig]);
  const [{ holder }] = JSON.parse(stdout).floatingIPs;
  const said = await deploy('turn', {
    'compose.yaml': turn({ placement: { constraints: [`node.hostname != ${holder}`] } }),
  });
  assert.match(said, 'ports 10000-12999/udp admit only private networks');
  await relay('client');
  await relay('relay');

  // coturn admits a peer by its address, which only a pod on the virtual IP's own node sees.
  await deploy('turn', { 'compose.yaml': turn({ mode: 'global' }) });
  for (const first of ['peer', 'client', 'relay']) await relay(first);

  const rules = (await host.ok(['nft', 'list', 'ruleset']))
    .split('\n')
    .filter((line) => /\b1[0-2]\d{3}\b/.test(line) && /udp/.test(line));
  say(`the lines of nftables that name the range's ports:\n${rules.join('\n')}`);
  assert.ok(rules.length < 15);
  const { spec } = JSON.parse(await host.kubectl('-n', 'turn', 'get', 'service', 'coturn-published', '-o', 'json'));
  assert.equal(
    spec.ports.map(({ nodePort }) => nodePort),
    [undefined, undefined, undefined],
  );
}

async function stopLatecomers() {
  for (const peer of latecomers) {
    await peer.stop('SIGKILL');
    await removePodVolumes({ dir: join(peer.dir, 'shoal'), log: console.log });
  }
}

await runTrial({ cluster, beforeClose: stopLatecomers }, async () => {
  await makeImages(host);
  try {
    if (parts.includes('turn')) await tryTurn();
  } finally {
    if (parts.includes('exporter')) await tryExporter();
  }
});
