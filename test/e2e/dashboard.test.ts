// The dashboard in Chromium, on three real peers. The tests build on each other, and end by killing the peers.

import { readFileSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { test } from 'uvu';
import * as assert from 'uvu/assert';
import { parse } from 'yaml';
import { clusterTests, shoalCommand, until } from './cluster.ts';
import { closeAll, executablePath, go, incidents, openPage, sees, startDashboard, wide } from './dashboard/browser.ts';
import { answerWithUpkeep, application, hundredNodes, markup, podSpec } from './dashboard/fixtures.ts';
import { assertMetricsAreServed, scrape } from './dashboard/monitoring.ts';
import { addReleases, answerWithSite, createProject, addVariablesAndSchedules } from './dashboard/project.ts';

const isSkipped = executablePath === undefined && process.env['SHOAL_BROWSER'] !== 'required';
if (isSkipped) console.log('SKIP the dashboard: no Chromium in /usr/bin');
test.after(closeAll);
const step = clusterTests(test, { peers: 3, runtime: 'process' }, isSkipped ? test.skip : test);

const link = (name) => page.getByRole('link', { name, exact: true }).first();
const activeState = (name) => page.locator('.state.active > text', { hasText: name }).first().waitFor();
let page, dashboard, leader, viewer;

step('the printed link opens the map, signed in', async (cluster) => {
  leader = await cluster.leader();
  await leader.kubectlOk('create', '--validate=false', '-f', 'examples/monitoring/access.yaml');
  await leader.kubectlOk('create', 'namespace', 'shop');
  for (const [namespace, name, replicas] of [
    ['shop', 'web', 3],
    ['shop', 'cart', 2],
    ['default', 'billing', 1],
  ]) {
    await leader.api.json('POST', `/apis/apps/v1/namespaces/${namespace}/deployments`, application(name, replicas));
  }
  dashboard = await startDashboard(leader.kubeconfig);
  page = await openPage(await dashboard.link());
  await sees(page, '6 of 6');
  await sees(page, 'Survives the failure of any node');
  for (const text of ['CPU used', 'Memory used']) await sees(page, text);
  await sees(page, 'Disk used', '3-nodes');
  assert.not.match(page.url(), 'code');
  assert.is(await page.locator('.voters .node').count(), 3);
  await page.locator('.node.leader').waitFor();
});

step('a used link signs nobody else in, and offers a new one', async () => {
  const other = await openPage(await dashboard.link());
  await sees(other, 'Sign in to Shoal', 'sign-in');
  await other.getByRole('button').click();
  await other.goto(await dashboard.link(1));
  await sees(other, 'Replicated log');
  await other.close();
});

step('the keyboard leads from the map to the statechart and the log of a pod', async () => {
  async function follow(name, key = 'Tab') {
    const target = await link(name).elementHandle();
    for (let presses = 0; !(await target.evaluate((element) => element.matches(':focus-visible'))); presses++) {
      assert.ok(presses < 30, `${name} is out of reach`);
      await page.keyboard.press(key);
    }
    await page.keyboard.press('Enter');
  }
  await follow('Applications');
  await sees(page, 'shoal.dev/host');
  await sees(page, '3/3', 'applications');
  await follow('web');
  await sees(page, 'Deployment in shop', 'application');
  await follow(/^web-/);
  await sees(page, 'Running, ready');
  await sees(page, 'web is listening');
  await sees(page, 'Scratch disk', 'pod-status');
  await follow('Statechart');
  await activeState('running');
  await sees(page, 'active.sandboxed.running', 'pod');
  await follow(/^container app/);
  await sees(page, 'running.readiness.ready', 'container');
  await follow('Logs', 'Shift+Tab');
  await sees(page, 'web is listening', 'logs');
  await page.reload();
  await sees(page, 'web is listening');
});

step('every view has a link', async () => {
  const views = [
    ['/applications/shop/Deployment/cart?tab=events', 'ScalingReplicaSet', 'events'],
    ['/applications/shop/Deployment/cart?tab=logs', 'cart is listening'],
    ['/applications?search=nothing', 'None matches the filter', 'empty'],
    ['/nodes/peer-1', /^[\d.]+ [KM]iB$/, 'node-use'],
    ['/nodes/peer-2?tab=statechart', 'Next state', 'node'],
    ['/nodes/peer-2?tab=agents&actor=kubelet', 'service-routes', 'agents'],
    ['/controllers?actor=deployment', 'resting', 'controllers'],
    ['/pods/shop/gone', 'not found'],
    ['/constructor/%', 'No such page'],
  ];
  for (const [route, ...expected] of views) {
    await go(page, route);
    await sees(page, ...expected);
  }
});

step('a rehearsal shows on the map', async () => {
  await go(page, '/rehearsal');
  await page.getByLabel('Look for fixes').uncheck();
  await page.getByRole('button', { name: 'Rehearse now' }).click();
  const [billing] = await leader.api.pods();
  await link(new RegExp(`^${billing.spec.nodeName} fails`)).click();
  await sees(page, /Down for about \d+ s/, 'rehearsal');
  await page
    .locator('.node.bad')
    .getByRole('link', { name: /billing.*: Down/ })
    .waitFor();
});

step('what needs attention comes with its cause, and a finished Job reads as completed', async () => {
  const apps = '/apis/apps/v1/namespaces/default/deployments',
    jobs = '/apis/batch/v1/namespaces/default/jobs';
  const crashing = application('crashing', 1),
    homeless = application('homeless', 1);
  crashing.spec.template.spec = podSpec('exit 3');
  homeless.spec.template.spec.nodeSelector = { disk: 'ssd' };
  for (const object of [crashing, homeless]) await leader.api.json('POST', apps, object);
  const template = { spec: { ...podSpec('true'), restartPolicy: 'Never' } };
  await leader.api.json('POST', jobs, { metadata: { name: 'migrate' }, spec: { template } });
  await go(page, '/applications');
  await page.getByRole('row', { name: /migrate Completed/ }).waitFor();
  await sees(page, 'Completed', 'completed-job');
  await go(page, '/');
  await sees(page, /node affinity\/selector/);
  await page.getByRole('heading', { name: 'crashing is crashing in a loop, and 1 more problem' }).waitFor();
  await sees(page, 'container app exited with code 3', 'causes');
  await link(/default\/crashing-/).click();
  await sees(page, /exit code 3|CrashLoopBackOff/, 'failing-pod');
  for (const path of [`${apps}/crashing`, `${apps}/homeless`, `${jobs}/migrate?propagationPolicy=Background`]) {
    await leader.api.json('DELETE', path);
  }
});

step('Services, Ingresses and claims have their pages', async () => {
  const core = '/api/v1/namespaces/shop',
    ingresses = '/apis/networking.k8s.io/v1/namespaces/shop/ingresses';
  const paths = ['web', 'search'].map((name) => ({
    path: `/${name}`,
    pathType: 'Prefix',
    backend: { service: { name, port: { number: 80 } } },
  }));
  const claim = {
    storageClassName: 'local',
    accessModes: ['ReadWriteOnce'],
    resources: { requests: { storage: '1Gi' } },
  };
  const objects = [
    [`${core}/services`, 'web', { selector: { app: 'web' }, ports: [{ port: 80 }] }],
    [ingresses, 'front', { rules: [{ host: 'shop.test', http: { paths } }] }],
    [`${core}/persistentvolumeclaims`, 'data', claim],
    [`${core}/persistentvolumeclaims`, 'cache', { ...claim, storageClassName: 'fast' }],
    [
      `${core}/pods`,
      'db',
      { ...podSpec('exec sleep 3600'), volumes: [{ name: 'data', persistentVolumeClaim: { claimName: 'data' } }] },
    ],
  ];
  for (const [path, name, spec] of objects) await leader.api.json('POST', path, { metadata: { name }, spec });
  await link('Network').click();
  await page.getByRole('row', { name: /web 3\/3 ready shop ClusterIP/ }).waitFor();
  await sees(page, 'The Service search does not exist', 'network');
  await link('Storage').click();
  await page.getByRole('row', { name: /data Healthy .* peer-\d in sync db/ }).waitFor();
  await sees(page, 'The storage class fast does not exist', 'storage');
  await link('Cluster').click();
  await sees(page, 'The storage class fast does not exist', 'attention');
  for (const [path, name] of objects.toReversed()) await leader.api.json('DELETE', `${path}/${name}`);
});

step('it shows addresses, certificates, backups and pushed images, healthy and broken', async () => {
  for (const [state, texts] of [
    ['healthy', ['3.5 h ago', 'in 61 d', '3 of 3']],
    ['broken', ['on no node', 'leads to 192.0.2.9', 'no space left']],
  ]) {
    await answerWithUpkeep(page, state === 'broken');
    for (const [at, route] of ['/', '/network', '/storage'].entries()) {
      await go(page, route);
      await sees(page, texts[at], `${state}-${route.slice(1) || 'cluster'}`);
    }
    await go(page, '/');
    await sees(page, texts[0]);
    const headline = await page.getByRole('status').getByRole('heading').innerText();
    assert.is(headline === 'shop.test is down', state === 'broken', headline);
    await page.unrouteAll({ behavior: 'wait' });
  }
});

step("the front page lists projects first, and each project's page shows the commands to manage it", async () => {
  const row = (name) => page.getByRole('row', { name }).waitFor();
  await createProject(leader);
  await row(/my_blog Running/);
  assert.is(await page.locator('main .card').first().getAttribute('aria-label'), 'Projects');
  await answerWithSite(page);
  await row(/my_blog Failing/);
  await sees(page, 'All projects', 'projects-first');
  await link('my_blog').click();
  await row(/^blog.test Fails Its page . answers 500/);
  await row(/^static.blog.test Answers/);
  await row(/^site Healthy 1.1 0 [\d.]+ [KM]iB [\d.]+ [KM]iB 64 MiB [\d.]+ MiB/);
  const fact = (name, text) => page.locator('.facts > div', { hasText: name }).getByText(text).waitFor();
  await fact('Health', 'blog.test: fails');
  await fact('Backups', 'Complete');
  await fact('Variables', 'None stored');
  await addVariablesAndSchedules(leader);
  await fact('Variables', '2 stored');
  await fact('Schedules', '1 active');
  await row(/^site-clean None yet – 0 3 29 2 . Europe.Berlin \w/);
  await row(/^Last finished A rollback leads here .* 2(\.\d)? h ago site: blog:2/);
  await sees(page, markup);
  assert.is(await page.locator('main img').count(), 0);
  await addReleases(leader);
  await row(/^3 Failed site failed: .* site: blog:3 May have migrated data: site/);
  await row(/^2 Current A rollback leads here .* 2(\.\d)? h ago site: blog:2 .* a1b2$/);
  await row(/^1 Replaced .* site: blog:1 c3d4 .gone./);
  await fact('Release', '3: failed');
  await sees(page, markup);
  const tab = (name) => page.getByRole('navigation', { name: 'Details' }).getByRole('link', { name }).click();
  await tab('Volumes');
  await row(/^uploads Healthy/);
  await tab('Backups');
  await row(/^s3:backups.test.shoal Complete/);
  await tab('Restore points');
  await row(/^a1b2 Stored .* Lacks media/);
  await link('Show the log of site').click();
  for (const text of ['shoal deploy -p my_blog --rollback --data', 'shoal compose -p my_blog restart site'])
    await sees(page, text);
  await sees(page, 'site is listening', 'project');
  assert.is(await page.locator('main img').count(), 0);
  await page.setViewportSize({ width: 390, height: 800 });
  await sees(page, 'Restore points', 'narrow-project');
  assert.is(await page.evaluate(() => document.documentElement.scrollWidth), 390);
  await page.setViewportSize(wide);
  await page.unrouteAll({ behavior: 'wait' });
  await leader.kubectlOk('delete', 'namespace', 'my-blog');
  await sees(page, 'No such project');
});

step('markup in names, annotations, events, logs and files stays text', async () => {
  async function staysText(route) {
    await go(page, '/nowhere');
    await sees(page, 'No such page');
    await go(page, route);
    await sees(page, markup);
    assert.is(await page.locator('main img').count(), 0);
  }
  // The API refuses markup in a pod's name and labels, but not in the name of its owner.
  const owner = { apiVersion: 'example.test/v1', kind: 'Thing', name: markup, uid: 'owner', controller: true };
  const metadata = { name: 'odd', annotations: { note: markup }, ownerReferences: [owner] };
  const involvedObject = { kind: 'Pod', namespace: 'default', name: 'odd' },
    path = '/api/v1/namespaces/default';
  await leader.api.json('POST', `${path}/pods`, { metadata, spec: podSpec(`echo '${markup}'; exit 1`) });
  await leader.api.json('POST', `${path}/events`, { metadata: { name: 'odd' }, involvedObject, message: markup });
  await staysText('/applications');
  await staysText(`/nodes/${encodeURIComponent(markup)}`);
  for (const [tab, element] of [
    ['details', 'td'],
    ['events', 'td'],
    ['logs', 'pre'],
  ]) {
    await go(page, `/pods/default/odd?tab=${tab}`);
    await page.getByRole('region', { name: tab }).locator(element, { hasText: markup }).waitFor();
    await sees(page, markup, `markup-${tab}`);
  }
  await go(page, '/pods/default/odd?actor=container+app');
  await activeState('backOff');
  await leader.api.json('DELETE', `${path}/pods/odd`);

  await go(page, '/rehearsal');
  const open = (value) =>
    page.setInputFiles('[type=file]', {
      name: 'r.json',
      mimeType: 'application/json',
      buffer: Buffer.from(JSON.stringify(value)),
    });
  await open({ trials: 1 });
  await sees(page, 'r.json is not the output');
  const trial = { failure: { title: markup, kind: 'node', nodes: [markup] }, quorumLost: true, outcomes: {} };
  const fixes = [{ description: markup, command: markup }];
  await open({ survives: false, applications: [], assumptions: [], fixes, trials: [trial] });
  await sees(page, 'From r.json', 'markup-rehearsal');
  await staysText('/rehearsal');
});

step('it follows a dark system, unless told otherwise, and fits a narrow window', async () => {
  const isDark = () => page.evaluate(() => Number(/\d+/.exec(getComputedStyle(document.body).backgroundColor)) < 128);
  assert.not(await isDark());
  await page.emulateMedia({ colorScheme: 'dark' });
  assert.ok(await isDark());
  await go(page, '/');
  await sees(page, 'Recent changes', 'dark');
  await page.setViewportSize({ width: 390, height: 800 });
  for (const [name, text] of [
    ['Applications', '3/3'],
    ['Controllers', 'Next state'],
    ['Cluster', 'Recent changes'],
  ]) {
    await link(name).click();
    await sees(page, text, `narrow-${name.toLowerCase()}`);
    assert.is(await page.evaluate(() => document.documentElement.scrollWidth), 390, name);
  }
  await page.setViewportSize(wide);
  await page.getByLabel('Theme').selectOption('light');
  assert.not(await isDark());
});

step('a peer serves it too, and a user sees only their namespace', async (cluster) => {
  await leader.kubectlOk(
    '-n',
    'shop',
    'create',
    'rolebinding',
    'view',
    '--clusterrole=view',
    '--serviceaccount=shop:default',
  );
  const tokenPath = '/api/v1/namespaces/shop/serviceaccounts/default/token';
  const {
    status: { token },
  } = await leader.api.json('POST', tokenPath, { spec: {} });
  const direct = await openPage(`${cluster.peer(3).api.server}/dashboard`, { ignoreHTTPSErrors: true });
  for (const [typed, expected, picture] of [
    ['wrong', 'This token is invalid', 'token'],
    [token, /^cart-/, 'restricted'],
  ]) {
    await direct.getByLabel('Token').fill(typed);
    await direct.keyboard.press('Enter');
    await sees(direct, expected, picture);
  }
  assert.not.match(await direct.innerText('main'), /billing|Leader/);
  assert.not.match(await direct.evaluate(() => JSON.stringify([localStorage, sessionStorage, document.cookie])), token);
  const [billing] = await leader.api.pods();
  await go(direct, `/pods/default/${billing.metadata.name}`);
  await sees(direct, 'cannot get resource "pods"', 'forbidden');
  await direct.close();

  // This kubeconfig names only the peer that is about to die.
  leader = await cluster.leader();
  const { clusters, contexts, users, ...rest } = parse(readFileSync(leader.kubeconfig, 'utf8'));
  const config = {
    ...rest,
    clusters: [clusters[0]],
    contexts: [contexts[0]],
    users: [{ ...users[0], user: { token } }],
  };
  writeFileSync(join(cluster.dir, 'viewer'), JSON.stringify(config));
  viewer = await openPage(await (await startDashboard(join(cluster.dir, 'viewer'))).link());
  await sees(viewer, /^cart-/);
  assert.not.match(await viewer.innerText('main'), /billing|Leader/);
  await go(viewer, '/rehearsal');
  await viewer.getByRole('button', { name: 'Rehearse now' }).click();
  await sees(viewer, "your roles don't let you list them all. Ask an administrator", 'rehearsal-refused');
});

step('when the leader that serves it is killed, it shows the election through another peer', async () => {
  await leader.kill();
  await sees(viewer, new RegExp(`Live from (?!${leader.name})`));
  await viewer.close();
  await page.getByRole('listitem', { name: `${leader.name}, voter, Unreachable` }).waitFor();
  await page.getByRole('listitem', { name: 'leader, Ready' }).waitFor();
  await sees(page, '6 of 6');
  await page.getByRole('heading', { name: `${leader.name} is unreachable` }).waitFor();
  await sees(page, 'One more failure can stop writes', 'leader-killed');
  await go(page, `/nodes/${leader.name}?tab=statechart`);
  await activeState(/unreachable|lost/);
});

step('it opens without a quorum, and shows the recovery', async ({ peers, dir }) => {
  const [second, survivor] = peers.filter((peer) => peer !== leader);
  await second.kill();
  await sees(page, `${survivor.name} has no quorum`);
  await page.close();
  page = await openPage(await (await startDashboard(survivor.kubeconfig)).link());
  await sees(page, /^web-/);
  await sees(page, 'Quorum lost', 'no-quorum');
  await link('Timeline').click();
  // The next test needs the metrics of scheduled backups.
  const key = join(dir, 'backup.key');
  await shoalCommand('backup', 'keygen', key);
  await second.run(['start', '--dir', second.dir, '--backup-dir', join(dir, 'backups'), '--backup-key-file', key]);
  await page.getByRole('alert').waitFor({ state: 'detached' });
  await sees(page, /Quorum restored after \d/, 'timeline');
});

step('peers serve every metric that the alert rules and the Grafana dashboard use', async ({ peers }) => {
  await until(
    'all metrics are served',
    async () => {
      assertMetricsAreServed(await scrape(peers.filter((peer) => peer !== leader)));
      return true;
    },
    60_000,
  );
});

step('when no peer is left, the last view stays and is marked as stale', async ({ peers }) => {
  await link('Cluster').click();
  await Promise.all(peers.map((peer) => peer.kill()));
  await sees(page, 'No peer answers', 'stale');
  assert.is(await page.locator('.stale .node').count(), 3);
});

step('100 nodes fit on one screen', async () => {
  await page.close();
  const { scene, gateway } = await hundredNodes();
  try {
    for (const number of [17, 42]) scene.world.crash(number, true);
    const dead = () =>
      scene.world
        .machine(2)
        .life.peer.status()
        .members.filter(({ liveness }) => liveness === 'dead');
    scene.until('the failures are noticed', () => dead().length === 2, 60_000);
    page = await openPage(gateway.link(), { viewport: { width: 1920, height: 1080 } });
    await sees(page, '98 of 100', '100-nodes');
    assert.equal([await page.locator('.node').count(), await page.locator('.node.bad').count()], [100, 2]);
    assert.ok((await page.locator('.map').boundingBox()).height < 1080);
  } finally {
    gateway.close();
  }
});

step('no page threw an error, broke its security policy or loaded anything from outside', async () => {
  assert.equal(incidents, []);
});

test.run();
