// Tests the HTTP checks that `shoal deploy` and the leader run on a website, and how its password and redirect are
// configured in Traefik.

import { createHash } from 'node:crypto';
import { test } from 'uvu';
import * as assert from 'uvu/assert';
import { listInstalled } from '../../../runtime/admin/deploy/live/installed.ts';
import { sitesToCheck, visitAfter, visitBefore } from '../../../runtime/admin/deploy/rollout/site-checks.ts';
import { installedIngress } from '../../../runtime/admin/ingress/update.ts';
import { accepted } from '../world.ts';
import { deployedSite, host, ingressPath, planOf } from './deployed-site.ts';

const middlewares = 'traefik.ingress.kubernetes.io/router.middlewares';
const annotated = (annotations) => ({ metadata: { annotations } });

function stage(options) {
  const site = deployedSite(options);
  const { scene, client, clock, status } = site;
  const answer = (code, path = '/') => scene.world.visits.pages.set(host + path, code);
  async function deploy(before, after, { plan = site.plan, changesPods = true, meanwhile = () => {} } = {}) {
    const installed = await listInstalled(client, 'default');
    answer(before);
    const sites = await visitBefore(client, sitesToCheck({ plan, installed, inFile: ['web'] }, changesPods));
    answer(after);
    return (await visitAfter(client, sites, clock, meanwhile)).map(({ state }) => state).join();
  }
  function problemsAfter(ms) {
    scene.pass(ms);
    return status().problems.map(({ reason }) => reason);
  }
  return { ...site, answer, deploy, problemsAfter };
}

test('a deployment fails its site check only on a server error that is new and persists', async () => {
  const { deploy, answer, plan } = stage();
  for (const code of [200, 302, 401, 404]) assert.is(await deploy(200, code), 'answers');
  assert.is(await deploy(200, 503), 'maintenance');
  assert.is(await deploy(200, 502, { meanwhile: () => answer(200) }), 'answers');
  assert.is(await deploy(200, 500, { changesPods: false }), '');
  assert.is(await deploy(200, 500, { plan: planOf({ check: false }) }), '');
  assert.is(await deploy(500, 500), 'failing');
  assert.is(await deploy(404, 500, { plan: { ...plan, units: [] } }), 'broken', 'another service was deployed');
});

test('a site check follows up to five redirects on the same host', async () => {
  const { scene, call, deploy, answer, problemsAfter } = stage();
  const { redirects } = scene.world.visits;
  function check() {
    const { status, redirectedTo } = call('GET', `/shoal/v1/pages/default/${host}`).object;
    return [status, redirectedTo];
  }
  answer(500, '/login?token=1');
  redirects.set(`${host}/`, `http://${host}/login?token=1#top`);
  assert.equal(check(), [500, '/login']);
  assert.is(await deploy(200, 200), 'failing');
  assert.equal(problemsAfter(1_000), ['DomainNotServed']);
  const elsewhere = ['//example.org/', `https://${host}.au/`, `https://${host}:8443/`, `ftp://${host}/`, 'http://['];
  for (const location of elsewhere) {
    redirects.set(`${host}/`, location);
    assert.equal(check(), [302, undefined], location);
  }
  redirects.set(`${host}/`, '1');
  for (const step of [1, 2, 3, 4]) redirects.set(`${host}/${step}`, `${step + 1}`);
  answer(500, '/5');
  assert.equal(check(), [500, '/5']);
  redirects.set(`${host}/5`, '/login?token=1');
  assert.equal(check(), [302, '/5']);
  assert.equal(problemsAfter(40_000), [], 'a long chain is no loop');
  redirects.set(`${host}/1`, '/');
  assert.equal(problemsAfter(100_000), ['DomainNotServed']);
  scene.world.visits.broken.set(host, { status: 302, location: '/', setsCookie: true });
  assert.is(call('GET', `/shoal/v1/pages/default/${host}`).object.isLoop, undefined);
});

test('a site that a deployment broke is monitored for 5xx responses until a later deployment succeeds', async () => {
  const { deploy, answer, problemsAfter, status } = stage();
  assert.is(await deploy(200, 500), 'broken');
  assert.equal(problemsAfter(1_000), ['DomainNotServed']);
  assert.is(status().domains[0].outage, 'down');
  answer(302);
  assert.equal(problemsAfter(40_000), []);
  assert.is(await deploy(200, 200, { changesPods: false }), 'answers');
  answer(500);
  assert.equal(problemsAfter(120_000), []);
});

test("a site's check path is monitored, and only users with access to its namespace can trigger a check", () => {
  const { answer, problemsAfter, status, call, callAs } = stage({ check: '/health' });
  answer(500, '/health');
  assert.equal(problemsAfter(120_000), ['DomainNotServed']);
  assert.match(status().problems[0].message, '/health answers with status 500');
  assert.is(call('GET', `/shoal/v1/pages/default/${host}`).object.status, 500);
  accepted(call('GET', `/shoal/v1/pages/other/${host}`), 404);
  accepted(callAs('stranger', 'GET', `/shoal/v1/pages/default/${host}`), 403);
});

test("a site's password and www redirect become Traefik middlewares that no other Ingress can use", async () => {
  const { scene, call, deploy } = stage({ www: true, password: 'ada:sé:same' });
  function stored() {
    scene.pass(500);
    const { data } = call('GET', '/api/v1/namespaces/shoal-ingress/secrets/middlewares').object;
    return JSON.parse(atob(data['middlewares.yaml'])).http?.middlewares;
  }
  const { metadata, spec } = call('GET', ingressPath).object;
  assert.equal(
    metadata.annotations[middlewares].split(','),
    Object.keys(stored()).map((name) => `${name}@file`),
  );
  const [{ redirectRegex }, { basicAuth }] = Object.values(stored());
  assert.equal(basicAuth.users, [`ada:{SHA}${createHash('sha1').update('sé:same').digest('base64')}`]);
  const redirect = (url) => url.replace(new RegExp(redirectRegex.regex.replace('(?i)', '')), redirectRegex.replacement);
  assert.is(redirect(`https://www.${host}/a?b`), `https://${host}/a?b`);
  assert.is(redirect(`https://www.${host}.au/`), `https://www.${host}.au/`);
  assert.equal([await deploy(200, 401), await deploy(200, 200)], ['answers', 'open']);
  const behind = `ada:sé:same@${host}/`;
  scene.world.visits.pages.set(behind, 500);
  assert.is(await deploy(401, 401), 'failing', 'the check logs in');

  const create = (annotations) =>
    call('POST', '/apis/networking.k8s.io/v1/namespaces/kube-public/ingresses', {
      metadata: { name: 'web', annotations },
      spec: { rules: [{ ...spec.rules[0], host: 'copy.example.com' }] },
    }).object;
  for (const key of [middlewares, middlewares.replace('.middle', '.Middle')])
    assert.match(create({ [key]: metadata.annotations[middlewares] }).message, 'belongs to another Ingress');
  assert.is(create(metadata.annotations).metadata.annotations[middlewares], 'shoal_kube-public_web_password@file');

  const off = annotated({ 'shoal.dev/password-secret': null, 'shoal.dev/redirect-www': null });
  assert.equal(
    [call('PATCH', ingressPath, off).object.metadata.annotations[middlewares], stored()],
    [undefined, undefined],
  );
});

test("a site password is refused behind another ingress controller or 0.6.0's Traefik, and updating Traefik keeps only the user's extra flags", async () => {
  const { call, client } = stage();
  const password = annotated({ 'shoal.dev/password-secret': 'any' });
  const elsewhere = call('PATCH', ingressPath, { ...password, spec: { ingressClassName: 'nginx' } });
  assert.match(elsewhere.object.message, "can't be enforced");
  const path = '/apis/apps/v1/namespaces/shoal-ingress/daemonsets/traefik';
  const { spec } = call('GET', path).object;
  spec.template.spec.containers[0].args = ['--serverstransport.forwardingtimeouts.dialtimeout=5s', '--accesslog=true'];
  accepted(call('PATCH', path, { ...annotated({ 'shoal.dev/ingress-revision': '1' }), spec }), 200);
  assert.match(call('PATCH', ingressPath, password).object.message, 'shoal ingress update');
  assert.equal((await installedIngress(client)).extraArgs, ['--accesslog=true']);
});

test.run();
