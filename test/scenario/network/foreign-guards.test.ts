// An Ingress that asks another controller for a guard is admitted, but Traefik serves it to nobody.

import { test } from 'uvu';
import * as assert from 'uvu/assert';
import { foreignGuardsOf } from '../../../cluster/objects/network/foreign-guards.ts';
import { levelOf } from '../../../cluster/state/level.ts';
import { install } from '../../../runtime/admin/ingress/installation.ts';
import { createClient } from '../../../sdk/client.ts';
import { releases } from '../../../sim/world/upgrade.ts';
import { calmPlan, createScene } from '../world.ts';

const nginx = 'nginx.ingress.kubernetes.io/';
const signIn = { [`${nginx}auth-url`]: 'https://sign-in.example.com' };
const middlewares = 'traefik.ingress.kubernetes.io/router.middlewares';
const options = { image: 'traefik:1', extraArgs: [] };

const rulesOf = (name, ...paths) => {
  const backend = { service: { name: 'web', port: { number: 80 } } };
  return [
    { host: `${name}.example.com`, http: { paths: paths.map((path) => ({ path, pathType: 'Prefix', backend })) } },
  ];
};
const ingress = (name, annotations = {}, spec = {}) => ({
  apiVersion: 'networking.k8s.io/v1',
  kind: 'Ingress',
  metadata: { name, namespace: 'default', annotations },
  spec: { rules: rulesOf(name, '/'), ...spec },
});

/** One peer, which begins on the previous release. */
function stage() {
  const faults = [{ kind: 'upgrade', atMs: 0, forMs: 1, order: [1], everyMs: 1, to: 'current' }];
  const scene = createScene(calmPlan(1, 1, { faults }));
  const peer = () => scene.world.machine(1).life.peer;
  scene.form();

  async function request({ method, path, body, contentType = 'application/json' }) {
    const [route, query = ''] = path.split('?');
    const bytes = body === undefined ? null : new TextEncoder().encode(body);
    let answer = null;
    scene.world.request(
      1,
      { method, path: route, query, body: bytes, headers: { 'content-type': contentType } },
      { answer: (given) => void (answer = given), broken: () => assert.unreachable('the connection broke') },
    );
    scene.until('an answer', () => answer !== null, 10_000);
    return answer;
  }
  const client = createClient({ request }, 'test');

  function upgrade() {
    scene.world.crash(1);
    scene.world.machine(1).release = releases.current;
    scene.world.start(1);
    scene.until(
      'the level',
      () => scene.leader() !== null && levelOf(peer().state()) === releases.current.maxLevel,
      120_000,
    );
  }

  /** What the first middleware of the Ingress is in Traefik's file, and what the status says about it. */
  async function outcomeOf(name) {
    scene.pass(2_000);
    const { metadata } = await client.get(ingress(name));
    const secret = await client.get({
      apiVersion: 'v1',
      kind: 'Secret',
      metadata: { namespace: 'shoal-ingress', name: 'middlewares' },
    });
    const defined = secret && JSON.parse(atob(secret.data['middlewares.yaml'])).http?.middlewares;
    const first = metadata.annotations?.[middlewares]?.split('@')[0];
    const isOurs = ({ reason, subject }) => reason === 'GuardNotEnforced' && subject === `ingress/default/${name}`;
    const problem = peer().status().problems.find(isOurs)?.message;
    return { middleware: defined?.[first] ?? first, problem: problem && /403 to everyone|to anyone/.exec(problem)[0] };
  }
  return { client, upgrade, outcomeOf };
}

const withheld = {
  middleware: { ipAllowList: { sourceRange: ['255.255.255.255'], rejectStatusCode: 403 } },
  problem: '403 to everyone',
};
const open = { middleware: undefined, problem: 'to anyone' };
const untouched = { middleware: undefined, problem: undefined };
const annotated = (annotations) => ({ metadata: { annotations } });

test('a new route is withheld until its annotation goes, and one from before the upgrade stays', async () => {
  const { client, upgrade, outcomeOf } = stage();
  await install(client, options);
  for (const name of ['old', 'grown']) await client.create(ingress(name, signIn));
  upgrade();
  await install(client, options);
  await client.patch(ingress('old'), annotated({ note: 'edited' }));
  assert.equal(await outcomeOf('old'), open);
  await client.patch(ingress('grown'), { spec: { rules: rulesOf('grown', '/', '/admin') } });
  assert.equal(await outcomeOf('grown'), withheld);

  await client.create(ingress('new', signIn));
  assert.equal(await outcomeOf('new'), withheld);
  await client.patch(ingress('new'), annotated({ 'shoal.dev/withheld': null, [middlewares]: null }));
  assert.equal(await outcomeOf('new'), withheld);
  await client.patch(ingress('new'), annotated({ [`${nginx}auth-url`]: null }));
  assert.equal(await outcomeOf('new'), untouched);
  await client.patch(ingress('new'), annotated(signIn));
  assert.equal(await outcomeOf('new'), withheld);

  await client.create(ingress('theirs', signIn, { ingressClassName: 'nginx' }));
  assert.equal(await outcomeOf('theirs'), untouched);
  await client.patch(ingress('theirs'), { spec: { ingressClassName: 'traefik' } });
  assert.equal(await outcomeOf('theirs'), withheld);
});

test('enabling the ingress withholds the routes that it would begin to serve', async () => {
  const { client, upgrade, outcomeOf } = stage();
  upgrade();
  await client.create(ingress('early', signIn));
  await client.create(ingress('theirs', signIn, { ingressClassName: 'nginx' }));
  assert.equal(await outcomeOf('early'), untouched);
  await install(client, options);
  assert.equal([await outcomeOf('early'), await outcomeOf('theirs')], [withheld, untouched]);
});

test('an annotation counts only if it turns someone away', () => {
  for (const [key, value, isGuard] of [
    [`${nginx}auth-type`, 'basic', true],
    ['alb.ingress.kubernetes.io/auth-type', 'none', false],
    ['haproxy.org/allow-list', '10.0.0.0/8, 192.168.0.0/16', true],
    [`${nginx}whitelist-source-range`, '0.0.0.0/0,::/0', false],
    [`${nginx}whitelist-source-range`, '10.0.0.0/0x', true],
    [`${nginx}denylist-source-range`, '', false],
    [`${nginx}server-snippet`, 'location /metrics {\n  deny all;\n}', true],
    [`${nginx}configuration-snippet`, '# deny all;\nauth_basic off;\nmore_set_headers "X-Frame-Options: deny";', false],
    [`${nginx}proxy-body-size`, '8m', false],
    ['konghq.com/plugins', 'cors, key-auth', true],
    ['konghq.com/plugins', 'cors', false],
    ['example.com/plugins', 'key-auth', false],
  ])
    assert.equal(foreignGuardsOf(annotated({ [key]: value })), isGuard ? [key] : [], `${key}: ${value}`);
});

test.run();
