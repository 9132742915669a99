// Follows the dashboard in Chromium through crashes, rehearsals and lost nodes, at a desk's width and a phone's. The
// cluster is simulated, and has an ingress with a certificate, a witness, a worker and a colleague. The steps build on
// each other. With SHOAL_SCREENSHOTS=DIR, pictures are saved there.

import { test } from 'uvu';
import * as assert from 'uvu/assert';
import { releasesRecordName, stampOf } from '../../cluster/objects/records/projects/releases.ts';
import { worldEpochMs } from '../../sim/world/ports/clock.ts';
import { closeAll, executablePath, go, incidents, openPage, sees } from '../e2e/dashboard/browser.ts';
import {
  crashing,
  placedOn,
  program,
  schedule,
  server,
  service,
  startStage,
  witness,
  worker,
} from './dashboard/stage.ts';

if (executablePath === undefined) {
  console.error('This trial needs Chromium in /usr/bin.');
  process.exit(77);
}

const desk = { width: 1280, height: 800 };
const phone = { width: 390, height: 800 };
const { scene, client, install, owner, colleague } = await startStage();
const page = await openPage(owner.link(), { viewport: desk });
page.setDefaultTimeout(30_000);

test.after(async () => {
  await closeAll();
  for (const gateway of [owner, colleague]) gateway.close();
});

const row = (name, of = page) => of.getByRole('row', { name }).first().waitFor();
const card = (name) => page.getByRole('region', { name, exact: true });
const fact = (name, text) => page.locator('.facts > div', { hasText: name }).getByText(text).first().waitFor();

/** Checks that the page shows the text at both widths, and fits the phone's. */
async function shows(route, text, picture, of = page) {
  await go(of, route);
  for (const size of [phone, desk]) {
    await of.setViewportSize(size);
    await sees(of, text, picture && `${picture}-${size.width}`);
    assert.is(await of.evaluate(() => document.documentElement.scrollWidth), size.width, route);
  }
}

test('a witness and a worker have their roles on the map and on their pages', async () => {
  await shows('/', 'witness, runs no pods', 'roles');
  await page.getByRole('listitem', { name: `peer-${worker}, worker, Ready` }).waitFor();
  await shows(`/nodes/peer-${witness}`, 'Voter, witness');
  await shows(`/nodes/peer-${worker}`, 'Served by');
  await fact('Served by', /^peer-[12]$/);
});

test('a site shows with its certificate, its requests and its errors', async () => {
  await shows('/network', 'Certificates', 'network');
  await row(/^shop.example.com Serving shop peer-/);
  await row(/^shop.example.com Ready in (89|90) d/);
  await shows('/projects/shop', 'Errors (5xx)', 'site');
  await row(/^shop.example.com Answers/);
  assert.is(await card('Addresses').getByRole('link').getAttribute('href'), 'https://shop.example.com');
  for (const name of [/^Requests: peak 120.min/, /^Errors .5xx.: peak 5.min/])
    await page.getByRole('img', { name }).waitFor();
});

test('a project without replicas has one status in the list and on its page, also once its schedule fails', async () => {
  await install(service('reports', 'report', {}, 0), schedule('reports', 'nightly', '0 3 * * *', program('report')));
  await shows('/projects', 'Runs on a schedule');
  await shows('/projects/reports', 'Runs on a schedule, in the namespace');
  await install(schedule('reports', 'nightly', '* * * * *', crashing('report')));
  scene.pass(130_000);
  await shows('/projects/reports', /CronJob reports.nightly is failing/, 'schedule');
  await fact('Health', 'Failing');
  await go(page, '/projects');
  await row(/^reports Failing/);
  await client.delete(schedule('reports', 'nightly'), { propagationPolicy: 'Background' });
});

test('the release tile gives the time of a rollback', async () => {
  const before = (minutes) => new Date(worldEpochMs + scene.nowMs() - minutes * 60_000).toISOString();
  const rest = { outcome: 'succeeded', images: [], migrations: [], points: [] };
  const releases = [
    { number: 1, startedAt: before(50), deployedAt: before(10), ...rest },
    { number: 2, startedAt: before(30), deployedAt: before(29), ...rest },
  ];
  const data = { releases: JSON.stringify({ releases, lastNumber: 2, current: 1, previous: 2 }), stamp: stampOf('') };
  await install({
    apiVersion: 'v1',
    kind: 'ConfigMap',
    metadata: { namespace: 'blog', name: releasesRecordName },
    data,
  });
  await shows('/projects/blog', 'rolled back to it 10 min ago');
});

test('between two crashes, no page calls a service healthy, and the problem leads to the log', async () => {
  await install(service('blog', 'api', { containers: [program('proxy'), crashing('api', 8_000)] }));
  const api = () => scene.pods().find(({ metadata }) => metadata.name.startsWith('api-'))?.status.containerStatuses;
  scene.until('a ready moment', () => api()?.some(({ ready, restartCount }) => ready && restartCount === 3), 300_000);
  await shows('/', 'api is crashing in a loop', 'crash');
  await row(/^blog Failing/);
  await go(page, '/applications');
  await row(/^api Crashing 1.1/);
  await shows('/projects/blog', 'api: crashing', 'crash-project');
  await row(/^api Crashing Deployment blog.api is crashing in a loop: container api exited with code 3/);
  await go(page, '/');
  await card('Needs attention')
    .getByRole('link', { name: /^See the log of api-/ })
    .click();
  await sees(page, 'api cannot read its settings', 'crash-log');
  assert.ok(await page.getByLabel('Previous run').isChecked());
  assert.not.match(await page.innerText('main'), 'Healthy');
});

test("a colleague sees their project's problem, and nothing of another project", async () => {
  const own = await openPage(colleague.link(), { viewport: desk });
  await shows('/', 'api is crashing in a loop', 'colleague', own);
  await row(/^blog Failing/, own);
  for (const [route, text] of Object.entries({
    '/': 'Map',
    '/applications': 'Crashing',
    '/network': 'No Ingresses',
    '/storage': 'No claims',
  })) {
    await shows(route, text, undefined, own);
    assert.not.match(await own.innerText('body'), /shop|payroll|ledger|reports/, route);
  }
  await shows('/projects/shop', 'No such project', undefined, own);
  await own.close();
});

test('a rehearsal draws what is already down, and later keeps the placement that it rehearsed', async () => {
  await install(service('blog', 'lost', { containers: [program('lost', {}, 'missing:1')] }));
  await go(page, '/rehearsal');
  await page.getByRole('button', { name: 'Rehearse now' }).click();
  await shows('/rehearsal', '2 applications are already down', 'rehearsal');
  for (const name of ['api', 'lost']) {
    await page.getByRole('link', { name: new RegExp(`^blog/${name}-.*: Already down`) }).waitFor();
    await row(new RegExp(`^blog/Deployment/${name} Already down`));
  }
  assert.not.match(await page.innerText('main'), 'Outdated');
  await page.getByRole('link', { name: /^peer-1 fails/ }).click();
  await install(service('payroll', 'ledger', placedOn(server)));
  scene.pass(10_000);
  await shows('/rehearsal?failure=peer-1+fails', 'Outdated', 'rehearsal-outdated');
  await page
    .locator('.node.bad')
    .getByRole('link', { name: /ledger-.*: Down/ })
    .waitFor();
  assert.is(await page.locator('.node.bad .mark.good').count(), 0);
  for (const name of ['api', 'lost']) await client.delete(service('blog', name));
});

test('Logs opens on the pod and the container that fail', async () => {
  const db = service('blog', 'db', {}, 2, 'StatefulSet');
  await install(db, service('blog', 'app', { initContainers: [crashing('migrate')] }));
  scene.pass(10_000);
  const broken = service('blog', 'db', { containers: [crashing('db')] }, 2, 'StatefulSet');
  await install({ ...broken, spec: { ...broken.spec, updateStrategy: { rollingUpdate: { partition: 1 } } } });
  scene.pass(30_000);
  await shows('/applications/blog/StatefulSet/db?tab=logs', 'db cannot read its settings');
  assert.is(await page.getByRole('combobox').filter({ hasText: 'db-0' }).inputValue(), 'db-1');
  await shows('/applications/blog/Deployment/app?tab=logs', 'migrate cannot read its settings');
});

test('a log opens on the screen and takes the focus, and a phone shows causes and tabs whole', async () => {
  for (const size of [desk, phone]) {
    await page.setViewportSize(size);
    await go(page, '/projects/blog');
    await fact('Health', 'Failing');
    await page.getByRole('link', { name: 'Show the log of site' }).click();
    await sees(page, 'site is listening', `log-${size.width}`);
    const { y, height } = await card('Log output').boundingBox();
    assert.ok(y > 0 && y + height < size.height, `the log is at ${y}`);
    assert.match(await page.evaluate(() => document.activeElement.textContent), /^Log of site/);
  }
  assert.ok((await card('Services').locator('.cause').first().boundingBox()).width > 200);
  await go(page, '/rehearsal');
  const tab = await page.locator('.top [aria-current=page]', { hasText: 'Rehearsal' }).boundingBox();
  assert.ok(tab.x + tab.width <= phone.width);
  await client.delete(service('blog', 'app'));
  await client.delete(service('blog', 'db', {}, 2, 'StatefulSet'));
});

test('services stand beneath their lost nodes, at once and later, and none is folded away', async () => {
  const names = ['a', 'b', 'c', 'd', 'e'];
  await install(...names.map((name) => service('payroll', name, placedOn(worker))));
  scene.pass(15_000);
  for (const peer of [server, worker]) scene.world.crash(peer, true);
  for (const [afterMs, text] of [
    [30_000, 'has 0/1 pods ready'],
    [400_000, 'has no ready pod'],
  ]) {
    scene.pass(afterMs);
    await shows('/', `Deployment payroll/e ${text}`, `lost-nodes-${afterMs}`);
    const beneath = (peer) =>
      card('Needs attention')
        .locator('> .notes > li', { hasText: new RegExp(`^peer-${peer} is`) })
        .locator('.consequences')
        .innerText();
    assert.match(await beneath(server), `payroll/ledger ${text}`);
    for (const name of names) assert.match(await beneath(worker), `payroll/${name} ${text}`);
  }
});

test('without a quorum, the header says so, and nothing is healthy', async () => {
  scene.world.crash(witness, true);
  scene.pass(40_000);
  await shows('/applications', 'No quorum at peer-1', 'no-quorum');
  await row(/^site Unknown/);
  assert.is(await page.locator('.mark.good').count(), 0);
  await go(page, '/projects');
  await row(/^blog Unknown/);
});

test('when no peer is left, the other projects are unknown, and not deleted', async () => {
  await shows('/projects/shop', 'in the namespace');
  await page.waitForResponse(/overview\?namespace=shop/);
  scene.world.crash(1, true);
  await sees(page, 'Connection lost');
  await page.getByRole('link', { name: 'Projects', exact: true }).click();
  await row(/^blog Unknown/);
  await shows('/projects/blog', 'Unknown, in the namespace', 'no-peer');
  await shows('/projects/newer', 'Whether it exists can’t be told');
  await shows('/', 'The cluster’s state is unknown');
});

test('no page threw an error, broke its security policy or loaded anything from outside', () => {
  assert.equal(incidents, []);
});

test.run();
