// A site whose Traefik labels ask for an allowlist, a password and a real sign-in server in another project. Strangers
// must be turned away and users let in, through every node and the virtual IP, also after a host is lost.
// Needs root, Docker, Docker Compose 2, pebble, arping, traefik and oauth2-proxy.

import { createHash } from 'node:crypto';
import { mkdirSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { setTimeout as sleep } from 'node:timers/promises';
import * as assert from 'uvu/assert';
import { busybox } from '../docker.ts';
import { until } from '../e2e/cluster.ts';
import { patienceMs, shoalCommand, startHostCluster } from '../e2e/host-cluster.ts';
import { startPebble } from './acme/pebble.ts';
import { makeProgramImage, makeTraefik } from './acme/traefik.ts';
import { runTrial } from './runner/trial.ts';

const virtualIp = '10.88.0.200';
const found = (founder, _others, _router, command) => founder.start([...command, '--virtual-ip', virtualIp]);
const cluster = await startHostCluster({ lans: [0, 0, 0], inMemory: true, found });
const { router, peers } = cluster;
const first = cluster.peer(1);
const domain = 'wiki.example.test';
const signInImage = 'oauth2-proxy:test';
/** The visitors' addresses, all of which the router has. The allowlist has the office, the LAN and the pods. */
const office = '198.51.100.7';
const outsiders = ['203.0.113.9', '172.31.9.9'];
const allowed = [office, '10.0.0.0/8'];
const jar = join(router.dir, 'cookies');
const say = (line) => console.log(`${(performance.now() / 1000).toFixed(0).padStart(4)} s  ${line}`);
const eventually = (what, look) => until(what, async () => (await look()) || sleep(1_000, false), patienceMs);
const hashed = (name, password) => `${name}:{SHA}${createHash('sha1').update(password).digest('base64')}`;
let pebble;

async function shoal(args, code = 0) {
  const result = await first.run([...shoalCommand, ...args, '--kubeconfig', first.kubeconfig]);
  say(`$ shoal ${args.join(' ')}\n${result.stdout}${result.stderr}`);
  assert.is(result.code, code, 'the exit code');
  return result.stdout + result.stderr;
}

function saved(path, content) {
  const file = join(first.dir, path);
  mkdirSync(join(file, '..'), { recursive: true });
  writeFileSync(file, JSON.stringify(content));
  return file;
}

/** It signs users in from a password file, so its identity provider is never asked. */
const signInServer = {
  image: signInImage,
  restart: 'always',
  expose: [4180],
  configs: ['users'],
  command: [
    '--http-address=0.0.0.0:4180',
    '--htpasswd-file=/users',
    '--upstream=static://202',
    '--reverse-proxy',
    '--set-xauthrequest',
    '--email-domain=*',
    '--provider=github',
    '--client-id=unused',
    '--client-secret=unused',
    `--cookie-secret=${'k'.repeat(32)}`,
  ],
};
const configs = { users: { content: `${hashed('ada', 'sesame')}\n` } };

/** Every page shows who is signed in, the visitor's address, and the size of the request. */
function wiki(middlewares) {
  const script = `mkdir -p /tmp/www/cgi-bin; cd /tmp/www; echo admin >admin; echo open >open
    printf '#!/bin/sh\\necho; echo $$HTTP_X_AUTH_REQUEST_USER $$HTTP_X_FORWARDED_FOR $$(head -c $\${CONTENT_LENGTH:-0} | wc -c)\\n' >cgi-bin/index.cgi
    chmod +x cgi-bin/*; exec httpd -f -p 80`;
  const labels = Object.entries({
    'routers.wiki.rule': `Host(\`${domain}\`)`,
    'routers.wiki.middlewares': middlewares,
    'routers.admin.rule': `Host(\`${domain}\`) && Path(\`/admin\`)`,
    'routers.admin.middlewares': 'office,login',
    'routers.open.rule': `Host(\`${domain}\`) && PathPrefix(\`/public/\`)`,
    'routers.open.middlewares': 'strip,note',
    'middlewares.office.ipallowlist.sourcerange': allowed.join(),
    'middlewares.login.basicauth.users': hashed('root', 'secret'),
    'middlewares.strip.stripprefix.prefixes': '/public',
    'middlewares.note.headers.customResponseHeaders.X-Note': '{{ env "HOME" }}',
    'middlewares.size.buffering.maxRequestBodyBytes': '4000000',
    'middlewares.own.forwardauth.address': 'http://sign-in:4180/',
    'middlewares.own.forwardauth.authResponseHeaders': 'X-Auth-Request-User',
    'middlewares.careless.forwardauth.address': 'http://sign-in:4180/ping',
  }).map(([name, value]) => `traefik.http.${name}=${value}`);
  const deploy = { replicas: 3, labels: ['traefik.enable=true', ...labels] };
  const web = { image: busybox, command: ['sh', '-c', script], init: true, restart: 'always', expose: [80], deploy };
  return saved('wiki/compose.yaml', { services: { web, 'sign-in': signInServer }, configs });
}

async function visit(path, { from = office, through = first.ip, flags = [] } = {}) {
  const route = ['--interface', from, '--connect-to', `::${through}:`];
  const options = ['-s', '-m', '10', '--cacert', pebble.rootFile, '-w', ' %{http_code}', ...route, ...flags];
  const { stdout } = await router.run(['curl', ...options, `https://${domain}${path}`]);
  return { status: Number(stdout.slice(-3)), body: stdout.slice(0, -4).trim() };
}
const statusOf = async (...args) => (await visit(...args)).status;

/** Signs in at the server's own form, which the project `sso` serves on a domain of its own. */
async function signIn() {
  const form = ['-d', 'username=ada&password=sesame', '-D', '-', '--connect-to', `::${first.ip}:`];
  const answer = await router.ok([
    'curl',
    '-sS',
    '--cacert',
    pebble.rootFile,
    ...form,
    'https://sso.example.test/oauth2/sign_in',
  ]);
  writeFileSync(jar, `Cookie: ${/^set-cookie: (_oauth2_proxy=[^;]+)/im.exec(answer)[1]}\n`);
}
const asUser = ['-H', `@${jar}`];

async function checkGuards(through) {
  const stranger = await visit('/', { through });
  assert.equal([stranger.status, /Sign in/.test(stranger.body)], [403, true], 'a stranger gets the form');
  assert.is(await statusOf('/', { through, flags: ['-H', 'X-Auth-Request-User: ada'] }), 403);
  assert.equal(await visit('/', { through, flags: asUser }), { status: 200, body: `ada ${office} 0` });
  assert.is(await statusOf('/admin', { through, flags: asUser }), 401);
  assert.equal(await visit('/admin', { through, flags: ['-u', 'root:secret'] }), { status: 200, body: 'admin' });
  for (const from of outsiders) {
    const flags = [...asUser, '-u', 'root:secret', '-H', `X-Forwarded-For: ${office}`];
    for (const path of ['/', '/admin'])
      assert.equal(await visit(path, { from, through, flags }), { status: 403, body: 'Forbidden' });
    assert.equal(await visit('/public/open', { from, through }), { status: 200, body: 'open' });
  }
  say(`the guards hold through ${through}`);
}

/** No outsider gets a guarded page while `work` runs. */
async function whileOutsidersTry(addresses, work) {
  const statuses = [];
  let isDone = false;
  async function keepTrying() {
    for (let turn = 0; !isDone; turn++) {
      const flags = [...asUser, '-u', 'root:secret', '-m', '2', '-k'];
      const through = addresses[turn % addresses.length];
      for (const from of outsiders) statuses.push(await statusOf('/admin', { from, through, flags }));
      await sleep(100);
    }
  }
  const trying = keepTrying();
  await work().finally(() => (isDone = true));
  await trying;
  const counts = [...Map.groupBy(statuses, String)].map(([status, all]) => `${all.length} got ${status}`);
  say(`of the outsiders' requests, ${counts.join(', ')}`);
  assert.not.ok(statuses.includes(200), 'an outsider got in');
}

const nodeOf = (namespace, selector) =>
  first.kubectl('-n', namespace, 'get', 'pods', '-l', selector, '-o', 'jsonpath={.items[0].status.hostIP}');

await runTrial({ cluster, beforeClose: () => pebble?.close() }, async () => {
  pebble = await startPebble(router);
  for (const { docker } of peers) {
    await makeTraefik(docker);
    await makeProgramImage(docker, 'oauth2-proxy', signInImage);
  }
  for (const address of [office, ...outsiders]) await router.ok(['ip', 'address', 'add', `${address}/32`, 'dev', 'lo']);
  for (const host of [domain, 'sso.example.test']) await pebble.point(host, first.ip);
  writeFileSync(jar, '');
  await shoal(['ingress', 'enable', '--acme', 'you@example.com', ...pebble.flags]);

  await first.kubectl('cordon', first.name);
  const sso = { services: { server: { ...signInServer, 'x-shoal': { domain: 'sso.example.test' } } }, configs };
  await shoal(['deploy', '-f', saved('sso/compose.yaml', sso)]);
  await first.kubectl('uncordon', first.name);
  await signIn();

  const shared = wiki('office,sso@file,size');
  assert.match(await shoal(['deploy', '-f', shared], 1), 'the middleware sso@file is not defined');
  const forwardAuth = { address: 'http://server.sso:4180/', authResponseHeaders: ['X-Auth-Request-User'] };
  await shoal(['ingress', 'middlewares', saved('shared.yaml', { http: { middlewares: { sso: { forwardAuth } } } })]);
  const nodes = peers.map(({ ip }) => ip);
  await whileOutsidersTry(nodes, () => shoal(['deploy', '-f', shared]));
  for (const through of [...nodes, virtualIp]) await checkGuards(through);
  assert.match((await visit('/public/open', { flags: ['-I'] })).body, 'x-note: {{ env "HOME" }}');
  for (const [bytes, status] of [
    [3_000_000, 200],
    [5_000_000, 413],
  ]) {
    writeFileSync(join(router.dir, 'upload'), Buffer.alloc(bytes));
    const flags = [...asUser, '--data-binary', `@${join(router.dir, 'upload')}`];
    assert.is(await statusOf('/cgi-bin/index.cgi', { flags }), status);
  }

  assert.match(await shoal(['ingress', 'middlewares', saved('none.yaml', { http: { middlewares: {} } })], 1), 'wiki');
  assert.match(await shoal(['deploy', '-f', wiki('office')], 1), 'would no longer have its sign-in');
  assert.match(await shoal(['deploy', '-f', wiki('careless'), '--confirm', 'wiki'], 1), 'in spite of its sign-in');
  await shoal(['deploy', '-f', wiki('office,own')]);
  await checkGuards(first.ip);
  await shoal(['deploy', '-f', wiki('office,sso@file,size')]);

  say('the holder of the virtual IP loses its Traefik, and must not pass outsiders on as its own');
  const addresses = await Promise.all(peers.map((peer) => peer.ok(['ip', 'address'])));
  const bare = peers[addresses.findIndex((text) => text.includes(`${virtualIp}/`))];
  const keepOff = (values) => ({
    spec: {
      template: {
        spec: {
          affinity: values && {
            nodeAffinity: {
              requiredDuringSchedulingIgnoredDuringExecution: {
                nodeSelectorTerms: [
                  { matchExpressions: [{ key: 'kubernetes.io/hostname', operator: 'NotIn', values }] },
                ],
              },
            },
          },
        },
      },
    },
  });
  async function placeTraefik(values) {
    const inIngress = ['-n', 'shoal-ingress'];
    await first.kubectl(
      ...inIngress,
      'patch',
      'daemonset',
      'traefik',
      '--type',
      'merge',
      '-p',
      JSON.stringify(keepOff(values)),
    );
    await first.kubectl(...inIngress, 'rollout', 'status', 'daemonset/traefik', '--timeout', '2m');
    await sleep(5_000);
  }
  await whileOutsidersTry([bare.ip, virtualIp], () => placeTraefik([bare.name]));
  for (const from of outsiders) {
    assert.is(await statusOf('/public/open', { from, through: virtualIp }), 200);
    assert.is(await statusOf('/admin', { from, through: virtualIp, flags: ['-u', 'root:secret'] }), 403);
  }
  await placeTraefik(null);

  const lostIp = await nodeOf('sso', 'app.kubernetes.io/name=server');
  const left = nodes.filter((ip) => ip !== lostIp);
  await whileOutsidersTry([...left, virtualIp], async () => {
    const cutMs = performance.now();
    peers.find(({ ip }) => ip === lostIp).cut();
    say(`cut off ${lostIp}, which has the sign-in server`);
    for (const through of [...left, virtualIp])
      await eventually('a user to get in', async () => {
        assert.is.not(await statusOf('/', { through, flags: ['-m', '2'] }), 200, 'a stranger got in');
        return (await statusOf('/', { through, flags: [...asUser, '-m', '2'] })) === 200;
      });
    say(`users get in again after ${Math.round((performance.now() - cutMs) / 1000)} s`);
  });
  await signIn();
  for (const through of [...left, virtualIp]) await checkGuards(through);
});
