// Tests when a deployment counts as failed, and what it then undoes by itself.

import { test } from 'uvu';
import * as assert from 'uvu/assert';
import { composeFile, withShop } from './deployed-shop.ts';

const service = (tag, more) => ({
  image: `shop/app:${tag}`,
  expose: ['80'],
  depends_on: { db: { condition: 'service_started', required: true } },
  ...more,
});
const site = (tag, more) => service(tag, { 'x-shoal': { domain: 'web.example.com' }, ...more });
const independent = { depends_on: {} };
const published = (target) => ({ ports: [{ mode: 'ingress', target, published: '8080', protocol: 'tcp' }] });
const updating = (config) => ({ deploy: { update_config: config } });
const stopFirst = updating({ order: 'stop-first' });
const automatic = (services) => composeFile(services, { data_rollback: 'automatic', restore_point: 'required' });
const shopAt = (tag) => automatic({ web: site(tag) });

/** For each case, the services of the release that fails, and the reason that it must give. */
const dataStays = {
  'the new site serves beside a worker that crashes': [
    { web: site(2), worker: service('crashes') },
    /release 2 of web serves.*\nBroken: worker\. Running: db, web\. Answering: https:\/\/web\.example\.com\./,
  ],
  'the new release serves by a published port': [
    { web: service(2, published(80)), worker: service('crashes') },
    'release 2 of web serves',
  ],
  'the new release runs in a project without sites or ports': [
    { app: service(2), worker: service('crashes', stopFirst) },
    'release 2 of app serves',
  ],
  'a site without depends_on serves beside the broken one': [
    { web: site(2, independent), admin: service('errs', { 'x-shoal': { domain: 'admin.example.com' } }) },
    'release 2 of web serves',
  ],
  'a broken site publishes another port': [
    { web: service('errs', { ...published(22), 'x-shoal': { domain: 'web.example.com', port: 80 } }) },
    'release 2 of web serves',
  ],
  'the old site still serves': [{ web: site('crashes') }, 'release 1 of web still serves'],
  'the new site was ready between its crashes': [{ web: site('crashes-soon', stopFirst) }, 'served for a while'],
  'the new site answered while another service was starting': [
    { web: site('errs-late'), worker: service('slow') },
    'served for a while',
  ],
  'one site answered its check, and broke while the other was checked': [
    { web: site('flickers'), admin: service('errs', { 'x-shoal': { domain: 'admin.example.com' } }) },
    'web served for a while',
  ],
  'the new site fails while it is monitored': [
    { web: site('errs-late', updating({ monitor: '25s' })) },
    'the release worked for a while',
  ],
  'the new site redirects to itself': [{ web: site('loops') }, /redirects in a loop[^]*visitors who are signed in/],
  'the new site hangs': [{ web: site('hangs') }, 'a migration by web may still be under way'],
  'the new site does not listen yet': [{ web: site('never-listens', stopFirst) }, 'may still be under way'],
};

const working = (services) =>
  Object.fromEntries(Object.entries(services).map(([name, each]) => [name, { ...each, image: 'shop/app:1' }]));

for (const [title, [services, reason]] of Object.entries(dataStays))
  test(`the data stays if ${title}`, () =>
    withShop(automatic(working(services)), async (shop) => {
      const volume = shop.volume();
      assert.match(await shop.fails('deploy --timeout 40s', automatic(services)), reason);
      assert.is(shop.volume(), volume);
    }));

const dataGoesBack = {
  'the only site never starts': { web: site('crashes', stopFirst) },
  "the only published port is the broken site's": { web: site('errs', published(80)) },
};

for (const [title, services] of Object.entries(dataGoesBack))
  test(`the data goes back if ${title}`, () =>
    withShop(automatic(working(services)), async (shop) => {
      const volume = shop.volume();
      assert.match(await shop.fails('deploy', automatic(services)), 'Rolled back: release 1 serves again');
      assert.is.not(shop.volume(), volume);
    }));

function callsTake(shop, durations) {
  shop.cluster.snapshots.callMs = ({ call }) => durations[call] ?? 300;
}

for (const [tag, call] of [
  ['recovers', 'restore'],
  ['recovers-briefly', 'restore'],
  ['recovers', 'precopy'],
])
  test(`the data stays if the site ${tag.replace('-', ' ')} during a long ${call}`, () =>
    withShop(shopAt(1), async (shop) => {
      const volume = shop.volume();
      const failing = shop.fails('deploy', shopAt(tag));
      await shop.cluster.within(60_000, () => shop.tagsOf('web') === tag);
      callsTake(shop, { [call]: 240_000 });
      const said = await failing;
      assert.match(said, /Filling new volumes[^]*Not rolled back.*by now release 2 of web serves/);
      assert.not.match(said, 'Stopping the services');
      assert.equal([shop.volume(), shop.tagsOf('web'), shop.tagsOf('db')], [volume, tag, '1']);
      callsTake(shop, {});
      await shop.succeeds('deploy --rollback --data --yes --confirm shop');
    }));

test('an automatic rollback copies the present data before it stops the services', () =>
  withShop(shopAt(1), async (shop) => {
    callsTake(shop, { precopy: 100_000 });
    const failing = shop.fails('deploy', shopAt('errs'));
    assert.ok(await shop.cluster.within(400_000, () => shop.tagsOf('db') === ''));
    assert.ok(await shop.cluster.within(30_000, () => shop.tagsOf('db') === '1'));
    assert.match(await failing, 'Rolled back: release 1 serves again');
  }));

test('an automatic rollback needs no repository', () =>
  withShop(shopAt(1), async (shop) => {
    await shop.succeeds('backup schedule --off');
    const volume = shop.volume();
    assert.match(
      await shop.fails('deploy', shopAt('errs')),
      /Rolled back: release 1 serves again[^]*set aside in the restore point/,
    );
    assert.is.not(shop.volume(), volume);
    assert.not.match(shop.problem('DataSetAside'), '--key-file');
  }));

test('an automatic rollback goes on without a point of the present data, and sets the replaced volumes aside', () =>
  withShop(shopAt(1), async (shop) => {
    const volume = shop.volume();
    const failing = shop.fails('deploy --timeout 2m', shopAt('errs'));
    await shop.cluster.within(60_000, () => shop.tagsOf('web') === 'errs');
    callsTake(shop, { capture: 3_600_000 });
    assert.match(await failing, /Rolled back: release 1 serves again[^]*in the replaced volumes alone/);
    assert.match(shop.problem('VolumesSetAside'), volume);
  }));

const stateless = (tag, more) => composeFile({ web: site(tag, { ...independent, ...more }) });

test('a hang or a 503 fails only at the timeout, where a rollback is asked for and the site worked before', () =>
  withShop(stateless(1), async (shop) => {
    const strict = 'deploy --rollback-on-failure --timeout 15s';
    assert.not.match(await shop.succeeds('deploy --rollback-on-failure', stateless('migrates')), 'as in maintenance');
    assert.match(await shop.fails(strict, stateless('unavailable')), 'a migration by web may still be under way');
    assert.is(shop.tagsOf('web'), 'unavailable');
    assert.match(await shop.succeeds('deploy', stateless('hangs')), 'not checked');
    assert.match(await shop.succeeds(strict, stateless('hangs', { environment: { A: '1' } })), 'not checked');
  }));

test('a stateless service that never becomes ready is rolled back, also where a point is required', () => {
  const file = (tag) => automatic({ web: site(tag, independent) });
  return withShop(file(1), async (shop) => {
    const said = await shop.fails('deploy --timeout 20s', file('never-listens'));
    assert.match(said, 'Rolled back: release 1 serves again. The data was not rolled back');
    assert.is(shop.tagsOf('web'), '1');
  });
});

test('the status reports a site that an interrupted deployment has broken, and its rollback asks it nothing first', () =>
  withShop(stateless(1), async (shop) => {
    await shop.killedAfter('deployments/web', 'deploy', stateless('errs'));
    await shop.sleep(110_000);
    assert.match(shop.status().domains[0].message, 'answers with status 500');
    const { pages } = shop.visits;
    const pageAt = pages.get;
    const asked = [];
    pages.get = (url) => asked.push(shop.tagsOf('web')) && pageAt(url);
    await shop.succeeds('deploy --rollback');
    assert.ok(asked.filter((tags) => tags === 'errs').length <= 1, 'only the leader visits the broken release');
    assert.not.match(shop.status().domains[0].message, '500');
  }));

test('a site that fails most requests fails its deployment, and keeps its data', () =>
  withShop(shopAt(1), async (shop) => {
    let requests = 0;
    shop.visits.pages.get = () => (shop.tagsOf('web') === '1' || ++requests % 5 === 0 ? 200 : 500);
    assert.match(await shop.fails('deploy', shopAt(2)), /status 500[^]*Not rolled back.*release 2 of web serve/);
  }));

test('a hang is rolled back if no image has changed', () =>
  withShop(stateless(1), async (shop) => {
    shop.startAs('hangs');
    const failing = shop.fails('deploy --rollback-on-failure --timeout 15s', stateless(1, { environment: { A: '1' } }));
    await shop.sleep(10_000);
    shop.startAs(undefined);
    assert.match(await failing, 'Rolled back: release 1 serves again');
  }));

test('a monitored service fails if a lost pod has no ready replacement', () => {
  const file = (tag) => composeFile({ worker: service(tag, updating({ monitor: '20s' })) });
  return withShop(file(1), async (shop) => {
    const failing = shop.fails('deploy --rollback-on-failure --timeout 15s', file(2));
    await shop.sleep(22_000);
    shop.startAs('never-listens');
    shop.deletePodOf('worker');
    assert.match(await failing, 'no replacement has become ready');
  });
});

test('an updated service is monitored where a rollback is asked for, also by a repeated command', () => {
  const monitored = (tag) => stateless(tag, updating({ monitor: '30s' }));
  return withShop(monitored(1), async (shop) => {
    const strict = 'deploy --rollback-on-failure';
    assert.match(await shop.succeeds('deploy'), 'monitor: ignored');
    assert.not.match(await shop.succeeds(strict), 'monitoring');
    assert.match(
      await shop.succeeds(strict, monitored(2)),
      /the new release takes requests[^]*1 of 1 ready[^]*monitoring/,
    );
    await shop.killedAfter('deployments/web', strict, monitored('crashes-late'));
    assert.match(await shop.fails(strict, monitored('crashes-late')), 'exited with code 1 after it had become ready');
    assert.is(shop.tagsOf('web'), '2');
  });
});

test('while data is set aside, a possible migration needs a flag, unless the site is broken', () =>
  withShop(shopAt(1), async (shop) => {
    await shop.fails('deploy', shopAt('errs'));
    const setAside = shop.problem('DataSetAside');
    const history = await shop.succeeds('compose history');
    assert.match(await shop.fails('deploy --yes', shopAt('errs')), /nothing was changed[^]*--keep-set-aside/);
    assert.is(await shop.succeeds('compose history'), history);
    await shop.succeeds('deploy', automatic({ web: site(1, { environment: { A: '1' } }) }));
    assert.match(await shop.fails('deploy --keep-set-aside', shopAt('errs')), /warning: .* still set aside/);
    assert.match(await shop.succeeds('deploy', shopAt(2)), /warning: .* won't be rolled back/);
    assert.match(shop.problem('DataSetAside'), setAside);
  }));

test('a deployment that is killed at its restore point is what a rollback undoes', () =>
  withShop(shopAt(1), async (shop) => {
    await shop.succeeds('deploy', shopAt(2));
    await shop.killedAfter('points/shop/take', 'deploy', shopAt(3));
    assert.match(await shop.fails('deploy --rollback --data --yes --confirm shop'), 'when release 2 was left');
    await shop.killedAfter(String.raw`releases.*"point\\"`, 'deploy', shopAt(3));
    assert.not.match(await shop.succeeds('deploy --dry-run', shopAt(3)), 'in an earlier attempt');
    assert.match(await shop.succeeds('deploy --rollback --data --yes --confirm shop'), 'Release 2 runs again');
  }));

test('a required point covers a service without depends_on, but its failure takes no data back', () => {
  const file = (tag) => automatic({ web: site(tag, independent) });
  return withShop(file(1), async (shop) => {
    assert.match(await shop.fails('deploy', file('errs')), /Took the restore point[^]*The data was not rolled back/);
  });
});

test('the status names the site that an abandoned rollback has stopped, before and after the switch', () =>
  withShop(shopAt(1), async (shop) => {
    const stopped = 'Stopped services: db, web. Sites that are down: web.example.com.';
    const cut = { kind: 'cut', match: 'set-aside', request: 1, ms: 900_000 };
    assert.match(await shop.fails('deploy', shopAt('errs'), [cut]), /may be stopped.*`shoal deploy --rollback --data`/);
    assert.match(shop.problem('RollbackUnfinished'), stopped);
    assert.is(shop.problem('DataSetAside'), undefined);
    await shop.killedAfter('points/shop/open', 'deploy --rollback --data --yes --confirm shop');
    await shop.sleep(5_000);
    assert.match(shop.problem('RollbackUnfinished'), stopped);
    assert.match(shop.problem('DataSetAside'), 'was rolled back');
    await shop.killedAfter('points/shop/take', 'deploy', shopAt(2));
    assert.match(shop.problem('RollbackUnfinished'), stopped, 'an interrupted fix has started nothing');
    await shop.succeeds('deploy', shopAt(2));
    assert.is(shop.problem('RollbackUnfinished'), undefined);
  }));

test('a data rollback waits out a cut of two minutes once it has stopped the services', () =>
  withShop(shopAt(1), async (shop) => {
    const cut = { kind: 'cut', match: 'set-aside', ms: 120_000 };
    assert.match(
      await shop.fails('deploy', shopAt('errs'), [cut]),
      /waiting for the cluster[^]*release 1 serves again/,
    );
  }));

test('a data rollback that a longer cut has ended is finished by running it again', () =>
  withShop(shopAt(1), async (shop) => {
    const line = 'deploy --rollback --data --yes --confirm shop';
    await shop.succeeds('deploy', shopAt(2));
    const volume = shop.volume();
    await shop.fails(line, shopAt(2), [{ kind: 'cut', match: 'points/shop/switch', ms: 900_000 }]);
    assert.is(shop.tagsOf('web'), '');
    await shop.succeeds(line);
    assert.equal([shop.tagsOf('web'), shop.tagsOf('db'), shop.problem('RollbackUnfinished')], ['1', '1', undefined]);
    assert.is.not(shop.volume(), volume);
  }));

test('an automatic rollback restarts the services that ran, and not one that the owner had stopped', () => {
  const file = (tag) => automatic({ web: site(tag), worker: service(1), mailer: service(1) });
  return withShop(file(1), async (shop) => {
    await shop.succeeds('compose stop worker');
    assert.match(await shop.fails('deploy web', file('errs')), 'Its data is that of');
    assert.equal(['web', 'mailer', 'worker'].map(shop.tagsOf), ['1', '1', '']);
  });
});

test.run();
