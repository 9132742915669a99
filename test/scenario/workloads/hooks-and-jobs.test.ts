// Compose's `pre_start` and `jobs` on a simulated server, through the real commands. The files are as Compose 5.8 prints them.

import { test } from 'uvu';
import * as assert from 'uvu/assert';
import { list } from '../../../cluster/state/query.ts';
import { composeFile, withShop } from './deployed-shop.ts';

const script = (seconds, code = 0) => ['sh', '-c', `sleep ${seconds}; exit ${code}`];
const jobsOf = (shop) => list(shop.cluster.state(), 'batch/jobs', 'shop');
const uidsOf = (shop) => jobsOf(shop).map(({ metadata }) => metadata.uid);

function withHooks(tag, { code = 0, ...more } = {}) {
  const hooks = [{ entrypoint: script(5) }, { image: 'shop/tools:1', entrypoint: script(5, code) }];
  const web = { image: `shop/web:${tag}`, expose: ['80'], depends_on: { db: { condition: 'service_started' } } };
  const file = composeFile({ web: { ...web, pre_start: hooks, ...more } });
  return { ...file, volumes: { ...file.volumes, uploads: { name: 'shop_uploads', 'x-shoal': { class: 'local' } } } };
}

test('hooks run in their order before new pods start, and not for a service that is unchanged, scaled or restarted', () =>
  withShop(withHooks(1), async (shop) => {
    const first = uidsOf(shop);
    assert.is(first.length, 2);
    assert.match(await shop.succeeds('deploy'), 'web-pre-start-1 is unchanged');
    await shop.succeeds('deploy --scale web=2');
    await shop.succeeds('compose restart');
    assert.equal(uidsOf(shop), first);

    const said = await shop.succeeds('deploy --no-deps web', withHooks(2));
    assert.match(said, /web-pre-start-1: completed[^]*web-pre-start-2: completed[^]*web: 1 of 1 ready/);
    const second = uidsOf(shop);
    assert.equal(
      second.filter((uid) => first.includes(uid)),
      [],
    );

    await shop.succeeds('deploy --rollback', withHooks(2));
    assert.equal([shop.tagsOf('web').split(',')[0], uidsOf(shop)], ['1', second]);
    assert.match(await shop.succeeds('deploy', withHooks(2)), 'web-pre-start-1 runs');
    assert.match(await shop.succeeds('deploy --force-recreate', withHooks(2)), 'web-pre-start-1 runs');
  }));

test('a hook that has left the file is removed, and a rollback does not run it again', () =>
  withShop(withHooks(1), async (shop) => {
    const without = withHooks(2, { pre_start: [] });
    assert.match(await shop.succeeds('deploy', without), 'web-pre-start-2 is removed');
    assert.equal(jobsOf(shop), []);
    await shop.succeeds('deploy --rollback', without);
    assert.equal([shop.tagsOf('web'), jobsOf(shop)], ['1', []]);
  }));

test('a hook that fails keeps the new version from starting', () =>
  withShop(withHooks(1), async (shop) => {
    const said = await shop.fails('deploy', withHooks(2, { code: 3 }));
    assert.match(said, 'web-pre-start-2 failed: it exited with code 3');
    assert.is(shop.tagsOf('web'), '1');
  }));

test("a service stops before a hook writes to the service's volume", () => {
  const volumes = [{ type: 'volume', source: 'uploads', target: '/uploads', volume: {} }];
  return withShop(withHooks(1, { volumes }), async (shop) => {
    await shop.succeeds('deploy');
    assert.is(shop.tagsOf('web'), '1');
    const said = await shop.succeeds('deploy', withHooks(2, { volumes }));
    assert.match(said, /web stops first, as under Compose[^]*web: stopping[^]*web-pre-start-1: completed/);
    assert.is(shop.tagsOf('web'), '2');
  });
});

test('a job that is renamed leaves nothing behind, and holds up no service that shares its volume', () => {
  const volumes = [{ type: 'volume', source: 'uploads', target: '/uploads', volume: {} }];
  const withJob = (name) => ({
    ...withHooks(1, { volumes, pre_start: [] }),
    jobs: { [name]: { name, image: 'shop/report:1', volumes, triggers: { schedule: [{ cron: '0 3 * * *' }] } } },
  });
  return withShop(withJob('report'), async (shop) => {
    const said = await shop.succeeds('deploy', withJob('nightly'));
    assert.match(said, 'report is removed');
    assert.not.match(said, 'stops first');
    const namesOf = (kind) => list(shop.cluster.state(), kind, 'shop').map(({ metadata }) => metadata.name);
    assert.equal([namesOf('batch/cronjobs'), namesOf('apps/deployments').includes('report')], [['nightly-1'], false]);
    await shop.succeeds('deploy --rollback', withJob('nightly'));
    assert.equal(namesOf('batch/cronjobs'), ['report-1']);
  });
});

/** Each run takes a minute and a half. */
async function secondsBetweenRuns(schedule) {
  const report = { name: 'report', image: 'shop/report:1', entrypoint: script(90), triggers: { schedule: [schedule] } };
  let starts;
  await withShop({ ...composeFile({}), jobs: { report } }, async (shop) => {
    assert.equal(jobsOf(shop), []);
    await shop.sleep(300_000);
    starts = jobsOf(shop).map(({ status }) => Date.parse(status.startTime) / 1000);
    assert.match(await shop.succeeds('deploy'), 'report is unchanged');
  });
  return starts[1] - starts[0];
}

test('a job skips a run that is due during another, unless it asks for a queue', async () => {
  assert.is(await secondsBetweenRuns({ cron: '* * * * *' }), 120);
  const queued = await secondsBetweenRuns({ cron: '* * * * *', concurrency: 'queue' });
  assert.ok(queued >= 90 && queued < 100, `${queued} s`);
});

test.run();
