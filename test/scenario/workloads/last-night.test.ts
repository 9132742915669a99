// What the timeline, the webhook and the status say of a project after its deployer has gone home.

import { test } from 'uvu';
import * as assert from 'uvu/assert';
import { notifySecret } from '../../../cluster/objects/records/notifications.ts';
import { composeFile, withShop } from './deployed-shop.ts';

const site = (tag, options) =>
  composeFile({
    web: { image: `shop/web:${tag}`, expose: ['80'], 'x-shoal': { domain: 'web.example.com', ...options } },
  });

async function subscribe({ cluster }, settings) {
  const messages = [];
  cluster.world.servers.set('hooks.example:443', {
    caBundle: null,
    serverName: 'hooks.example',
    serve({ body }) {
      messages.push(JSON.parse(body));
      return { status: 200, body: '', afterMs: 50 };
    },
  });
  const stringData = { webhook: 'https://hooks.example/hook', ...settings };
  await cluster.client.apply({ apiVersion: 'v1', kind: 'Secret', metadata: notifySecret, stringData });
  return messages;
}

function timelineFor({ cluster }, user) {
  const request = { method: 'GET', path: '/shoal/v1/dashboard/overview', query: '', body: null };
  const headers = user === undefined ? {} : { 'impersonate-user': user };
  return new Promise((resolve, broken) =>
    cluster.world.request(1, { ...request, headers }, { answer: resolve, broken }),
  ).then(({ body }) => JSON.parse(body).cluster.timeline.flatMap(({ text }) => text ?? []));
}

test('deployments and rollbacks reach the timeline, and once each the webhook that asks for them', () =>
  withShop(site(1), async (shop) => {
    const { cluster } = shop;
    const messages = await subscribe(shop, {});
    const heard = () =>
      messages.flatMap(({ releases = [] }) => releases.map(({ kind, release }) => `${kind} ${release}`));
    await shop.succeeds('deploy', site(2));
    await shop.sleep(20_000);
    await cluster.client.patch(
      { apiVersion: 'v1', kind: 'Secret', metadata: notifySecret },
      { stringData: { releases: 'true' } },
    );
    await shop.sleep(20_000);
    await shop.succeeds('deploy', site(2));
    assert.equal(heard(), []);

    await shop.fails('deploy --rollback-on-failure', site('crashes'));
    await shop.sleep(20_000);
    cluster.killLeader(2_000);
    await shop.sleep(20_000);
    await shop.succeeds('deploy', site(4));
    await shop.sleep(20_000);
    assert.equal(heard(), ['deployFailed 3', 'rolledBack 2', 'deployed 4']);
    assert.match(
      messages.findLast(({ releases }) => releases).text,
      /^Shoal: Release 4 of shop was deployed by \S+\.$/,
    );

    const timeline = await timelineFor(shop);
    assert.is(timeline.length, 5);
    assert.match(timeline[2], /^The deployment of release 3 of shop by \S+ failed: web /);
    const rbac = { apiVersion: 'rbac.authorization.k8s.io/v1', metadata: { name: 'nodes' } };
    await cluster.client.create({
      ...rbac,
      kind: 'ClusterRole',
      rules: [{ apiGroups: [''], resources: ['nodes'], verbs: ['list'] }],
    });
    await cluster.client.create({
      ...rbac,
      kind: 'ClusterRoleBinding',
      roleRef: { kind: 'ClusterRole', name: 'nodes' },
      subjects: [{ kind: 'User', name: 'colleague' }],
    });
    assert.equal(await timelineFor(shop, 'colleague'), []);
  }));

test('a page that worked at its deployment is watched, and its failure is only reported', () =>
  withShop(site('errs'), async (shop) => {
    const { pages } = shop.visits;
    const healthy = pages.get;
    const problemAfter = (ms) => shop.sleep(ms).then(() => shop.problem('DomainNotServed'));
    await shop.succeeds('deploy', site(1));
    assert.is(await problemAfter(70_000), undefined);
    pages.get = () => 500;
    assert.match(await problemAfter(110_000), 'Its page / answers with status 500');
    const [{ state, outage, stateWithoutPage, lacksCertificate }] = shop.status().domains;
    assert.equal([state, outage, shop.tagsOf('web')], ['Failing', 'down', '1']);
    assert.equal([stateWithoutPage, lacksCertificate], ['Failing', true], 'chores go by these');
    pages.get = healthy;
    assert.is(await problemAfter(40_000), undefined);

    await shop.succeeds('deploy', site(1, { check: false }));
    pages.get = () => assert.unreachable('the page was requested');
    await shop.sleep(70_000);
  }));

test("a deployment whose volume can't fit says why", () =>
  withShop(composeFile({}), async (shop) => {
    const file = composeFile({
      web: { image: 'shop/web:1', volumes: [{ type: 'volume', source: 'big', target: '/big' }] },
    });
    file.volumes.big = { name: 'shop_big', 'x-shoal': { class: 'replicated', size: '900Ti' } };
    assert.match(await shop.fails('deploy --timeout 30s', file), /The volume big was not created: .*with 900Ti free/);
  }));

test.run();
