// A compose service that was healthy and keeps failing its check is restarted, unless that could harm it.

import { test } from 'uvu';
import * as assert from 'uvu/assert';
import { isReady } from '../../../cluster/objects/conditions.ts';
import { projectRunsOf } from '../../../cluster/state/projects/project-runs.ts';
import { list } from '../../../cluster/state/query.ts';
import { composeFile, withShop } from './deployed-shop.ts';

const minute = 60_000;
const healthcheck = { test: ['CMD', 'curl', '-f', 'http://localhost/up'], interval: '10s', timeout: '5s', retries: 3 };
const hanging = (environment, more) => ({
  image: 'shop/web:1',
  expose: ['80'],
  healthcheck,
  environment: { SIM_HANGS_AFTER_MS: '60000', ...environment },
  ...more,
});
const podsOf = (shop, service) =>
  list(shop.cluster.state(), 'core/pods', 'shop').filter(({ spec }) => spec.containers[0].name === service);
const restartsOf = (shop, service) =>
  podsOf(shop, service).map(({ status }) => status.containerStatuses[0].restartCount);
const problemOf = (shop, service) =>
  shop.status().problems.find(({ message }) => message.startsWith(`Deployment shop/${service} `))?.message;

/** Resolves with the minutes that it took. */
async function minutesUntil(shop, holds) {
  const startMs = shop.cluster.loop.now();
  assert.ok(await shop.cluster.within(30 * minute, holds), `${holds}`);
  return Math.round((shop.cluster.loop.now() - startMs) / minute);
}
const untilFailing = (shop, service) => minutesUntil(shop, () => !podsOf(shop, service).some(isReady));

test('a hung server gets its grace period after five minutes, and the next time after ten', () =>
  withShop(
    composeFile({ web: hanging({ SIM_HANGS_FIRST: '2', SIM_IGNORE_TERM: '1' }, { stop_grace_period: '1m' }) }),
    async (shop) => {
      await untilFailing(shop, 'web');
      assert.is(await minutesUntil(shop, () => restartsOf(shop, 'web')[0] === 1), 5 + 1);
      await minutesUntil(shop, () => podsOf(shop, 'web').some(isReady));
      await untilFailing(shop, 'web');
      await shop.sleep(2 * minute);
      assert.match(
        problemOf(shop, 'web'),
        /container web fails its health check `curl http:\/\/localhost\/up`: "timed out after 5s"\. .* Shoal restarts it after 10 minutes of that; `shoal compose -p shop restart web` does so now\.$/,
      );
      assert.is(await minutesUntil(shop, () => restartsOf(shop, 'web')[0] === 2), 8 + 1);
      await shop.sleep(3 * minute);
      assert.ok(podsOf(shop, 'web').every(isReady));
      assert.is(projectRunsOf(shop.cluster.state(), 'shop').ends[0].cause, 'failed its health check');
    },
  ));

test("a worker's long job is not interrupted", () =>
  withShop(composeFile({ web: hanging({}, { expose: undefined }) }), async (shop) => {
    await untilFailing(shop, 'web');
    await shop.sleep(6 * minute);
    assert.equal(restartsOf(shop, 'web'), [0]);
    assert.match(problemOf(shop, 'web'), "Shoal doesn't restart it for that");
  }));

test('a container with a database outside its volumes is not restarted', () =>
  withShop(composeFile({ web: hanging({}) }), async (shop) => {
    await shop.succeeds('deploy', composeFile({ web: hanging({ SIM_WRITES: '/app/data/wiki.db' }) }));
    await untilFailing(shop, 'web');
    await shop.sleep(6 * minute);
    assert.equal(restartsOf(shop, 'web'), [0]);
    assert.match(problemOf(shop, 'web'), 'A restart would lose its database');
  }));

test('a start is never interrupted, and further replicas wait for it', () =>
  withShop(composeFile({ web: hanging({}, { deploy: { replicas: 2 } }) }), async (shop) => {
    shop.startAs('never-listens');
    await untilFailing(shop, 'web');
    await shop.sleep(12 * minute);
    assert.equal(restartsOf(shop, 'web').sort(), [0, 1]);
    assert.match(problemOf(shop, 'web'), 'while a replica that was restarted is not ready');
  }));

test('a database that is down for ten minutes gets no service restarted, also without depends_on', () => {
  const outage = { SIM_HANGS_FOR_MS: `${10 * minute}` };
  const db = hanging(outage, { image: 'shop/db:1', expose: ['5432'] });
  // The API notices first, and recovers last.
  const api = hanging({ SIM_HANGS_AFTER_MS: '40000', SIM_HANGS_FOR_MS: `${12 * minute}` });
  return withShop(composeFile({ db, api, web: hanging(outage) }), async (shop) => {
    await untilFailing(shop, 'db');
    await shop.sleep(6 * minute);
    assert.match(problemOf(shop, 'api'), "Shoal doesn't restart it while db is not ready");
    await minutesUntil(shop, () => podsOf(shop, 'api').some(isReady));
    assert.equal(
      ['db', 'api', 'web'].flatMap((service) => restartsOf(shop, service)),
      [0, 0, 0],
    );
  });
});

test('a database that was stopped is down too, and the five minutes begin at its return', () =>
  withShop(composeFile({ web: hanging({ SIM_HANGS_FIRST: '1' }) }), async (shop) => {
    await shop.succeeds('compose stop db');
    await shop.sleep(10 * minute);
    await shop.succeeds('compose start db');
    assert.is(await minutesUntil(shop, () => restartsOf(shop, 'web')[0] === 1), 5);
  }));

test('turning restarts off keeps the container, and outlasts a rollback to that release', () => {
  const web = hanging({ SIM_HANGS_AFTER_MS: `${3 * minute}` });
  const off = { ...web, 'x-shoal': { restart_unhealthy: false } };
  return withShop(composeFile({ web }), async (shop) => {
    const [{ metadata }] = podsOf(shop, 'web');
    assert.match(await shop.succeeds('deploy', composeFile({ web: off })), 'web is unchanged');
    assert.is(podsOf(shop, 'web')[0].metadata.uid, metadata.uid);
    await shop.succeeds('deploy', composeFile({ web: { ...off, image: 'shop/web:2' } }));
    await shop.succeeds('deploy --rollback');
    await untilFailing(shop, 'web');
    await shop.sleep(6 * minute);
    assert.equal(restartsOf(shop, 'web'), [0]);
  });
});

test.run();
