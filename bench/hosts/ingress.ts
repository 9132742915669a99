// Measures the requests a second that one nginx gets over HTTPS, through Shoal's ingress and through Traefik alone with its
// defaults, by turns. Both proxies use the same pod, and run on its host, which is one of three. Needs root, Docker, Compose,
// traefik, nginx and wrk.
//
//     ROUNDS=5 SECONDS_EACH=5 npm run bench ingress [CHECKOUT]

import { execFileSync } from 'node:child_process';
import { writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { patienceMs } from '../../test/e2e/host-cluster.ts';
import { librariesOf } from '../../test/e2e/system-libraries.ts';
import { runTrial } from '../../test/trials/runner/trial.ts';
import { startSites } from '../../test/trials/updates/stage.ts';
import { until } from '../../test/until.ts';
import { median, printTable, sizeFrom, spread } from '../figures.ts';

const target = 0.6;
const host = 'shop.example.test';
const image = 'shoal.test/nginx:1';
const plainPort = 9443;
const { cluster, enableIngress, makeImage, deploy } = await startSites({ lans: [0, 0, 0], release: process.argv[2] });
const { router } = cluster;
const first = cluster.peer(1);
let plain;

const settings = `daemon off; master_process off; user root; pid /tmp/pid; error_log stderr; events { worker_connections 4096; }
  http { access_log off; server { listen 8080; root /www; } }`;

async function startSite() {
  const nginx = execFileSync('sh', ['-c', 'command -v nginx'], { encoding: 'utf8' }).trim();
  const files = Object.fromEntries(librariesOf([nginx]).map((path) => [path.slice(1), path]));
  const folders = ['tmp', 'var/lib/nginx', 'var/log/nginx'].map((folder) => [`${folder}/.keep`, '']);
  const accounts = { 'etc/passwd': 'root:x:0:0::/:/\n', 'etc/group': 'root:x:0:\n' };
  const texts = { 'nginx.conf': settings, 'www/index.html': 'hello\n', ...accounts, ...Object.fromEntries(folders) };
  await Promise.all([makeImage(image, { ...files, nginx }, texts), enableIngress()]);
  const command = ['/nginx', '-c', '/nginx.conf'];
  await deploy({ web: { image, command, restart: 'always', 'x-shoal': { domain: host, port: 8080 } } });
  return JSON.parse(await first.kubectl('-n', 'shop', 'get', 'pods', '-o', 'json')).items[0];
}

function startPlainTraefik(peer, podIP) {
  const file = join(peer.dir, 'routes.yaml');
  const routers = { web: { rule: `Host(\`${host}\`)`, service: 'web', tls: {} } };
  const services = { web: { loadBalancer: { servers: [{ url: `http://${podIP}:8080` }] } } };
  writeFileSync(file, JSON.stringify({ http: { routers, services } }));
  const quiet = ['--global.checknewversion=false', '--global.sendanonymoususage=false'];
  const flags = [`--entrypoints.web.address=:${plainPort}`, `--providers.file.filename=${file}`, ...quiet];
  return peer.spawn(['traefik', ...flags], join(peer.dir, 'traefik.log'));
}

async function rateOf(url, seconds) {
  const output = await router.ok(['wrk', '-t1', '-c32', `-d${seconds}s`, '-H', `Host: ${host}`, url]);
  if (/Non-2xx|Socket errors/.test(output)) throw new Error(`requests to ${url} failed:\n${output}`);
  return Number(/^Requests\/sec:\s*(\S+)/m.exec(output)[1]);
}

await runTrial({ cluster, beforeClose: () => plain?.kill() }, async () => {
  const { status } = await startSite();
  const peer = cluster.peers.find(({ ip }) => ip === status.hostIP);
  plain = startPlainTraefik(peer, status.podIP);
  const urls = [`https://${peer.ip}/`, `https://${peer.ip}:${plainPort}/`];
  for (const url of urls) {
    await until(url, () => router.ok(['curl', '-skf', '-H', `Host: ${host}`, url]), patienceMs);
    await rateOf(url, 1);
  }
  const rates = [[], []];
  for (let round = 0; round < sizeFrom('ROUNDS', 5); round++) {
    for (const side of round % 2 === 0 ? [0, 1] : [1, 0])
      rates[side].push(await rateOf(urls[side], sizeFrom('SECONDS_EACH', 5)));
  }
  const ratios = rates[0].map((rate, round) => rate / rates[1][round]);
  printTable(
    'requests a second over HTTPS on 32 connections: medians and ranges',
    ['Shoal', 'Traefik alone', 'ratio', 'target'],
    [[...rates.map((each) => spread(each)), spread(ratios, (each) => each.toFixed(2)), `at least ${target}`]],
  );
  if (median(ratios) < target) process.exitCode = 1;
});
