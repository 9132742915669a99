// A project's scheduled commands, through deployments, rollbacks, moves and failures.

import { test } from 'uvu';
import * as assert from 'uvu/assert';
import { get, list } from '../../../cluster/state/query.ts';
import { allTasks } from '../../../cluster/state/backups/volume-tasks.ts';
import { needingCompose } from '../../e2e/compose/desk.ts';
import { composeFile, withShop } from './deployed-shop.ts';
import { shopFile, withTeamShop } from './team-shop.ts';

const often = (command) => ({ report: { cron: '@every 20s', command } });
const web = (tag, schedule) => ({
  image: `shop/web:${tag}`,
  expose: ['80'],
  environment: { SIM_PRINT: `version ${tag}` },
  'x-shoal': { schedule },
});
function onDatabase(command, className) {
  const file = composeFile({});
  file.services.db['x-shoal'] = { schedule: { report: { ...often(command).report, timeout: '50s' } } };
  file.volumes.data['x-shoal'] = { class: className, size: '16Mi' };
  return file;
}
const cronJob = (shop, name = 'web-report') => get(shop.cluster.state(), `batch/cronjobs/shop/${name}`);
const podOf = (cron) => cron.spec.jobTemplate.spec.template.spec;
const runs = (shop) =>
  list(shop.cluster.state(), 'core/pods', 'shop').filter(({ metadata }) => metadata.labels['shoal.dev/schedule']);
const running = (shop) => runs(shop).filter(({ status }) => status.phase === 'Running');
const until = async (shop, holds, ms = 90_000) => assert.ok(await shop.cluster.within(ms, holds), `${holds}`);

test('a schedule belongs to its release, and its outcome and output are one command away', () => {
  const first = composeFile({ web: web(1, often('sleep 1; exit 0')) });
  return withShop(first, async (shop) => {
    await until(shop, () => cronJob(shop).status?.lastSuccessfulTime);
    assert.match(await shop.succeeds('compose schedules'), /web-report +@every 20s \(UTC\) .* succeeded/);

    await shop.fails('deploy', composeFile({ web: web('crashes', often('sleep 1; exit 0')) }));
    assert.match(podOf(cronJob(shop)).containers[0].image, 'web:1');
    const second = composeFile({ web: web(2, often('sleep 1; exit 3')) });
    assert.match(await shop.succeeds('deploy', second), /it runs report at @every 20s \(UTC\)/);
    await until(shop, () => runs(shop).some(({ status }) => status.phase === 'Failed'));
    await shop.sleep(3_000);
    assert.match(await shop.succeeds('compose schedules report'), /failed: exit code 3[^]*Output of .*\nversion 2/);
    assert.match(await shop.fails('compose schedules other'), /has web-report/);

    await shop.succeeds('deploy --rollback');
    assert.match(podOf(cronJob(shop)).containers[0].image, 'web:1');
    await shop.succeeds('compose stop web');
    assert.match(await shop.succeeds('compose schedules'), /No run of web-report starts, because it is suspended/);
    await shop.succeeds('compose start web');
    assert.is(cronJob(shop).spec.suspend, false);

    assert.match(
      await shop.succeeds('deploy', composeFile({ web: web(1) })),
      /is unchanged\s+it no longer runs report/,
    );
    assert.is(cronJob(shop), null);
    await shop.succeeds('deploy --rollback');
    assert.ok(cronJob(shop));
    await shop.succeeds('compose down --confirm shop');
    await until(shop, () => cronJob(shop) === null && runs(shop).length === 0);
  });
});

test("runs that leave no gap neither overlap nor hold up a volume's move, and survive the loss of their node", () =>
  withShop(
    onDatabase('sleep 30; exit 0', 'local'),
    async (shop) => {
      const { cluster } = shop;
      await until(shop, () => running(shop).length === 1);
      const [awaited] = running(shop);
      const isMoving = () => allTasks(cluster.state()).some(({ phase }) => phase !== 'done');
      const seen = new Set();
      const watching = cluster.within(30_000, isMoving).then(() =>
        cluster.within(300_000, () => {
          if (isMoving()) for (const pod of runs(shop)) seen.add(`${pod.metadata.name} ${pod.status.phase}`);
          return !isMoving();
        }),
      );
      await shop.succeeds('volume move data --namespace shop --yes');
      await watching;
      assert.equal(
        [...seen],
        ['Running', 'Succeeded'].map((phase) => `${awaited.metadata.name} ${phase}`),
      );

      await until(shop, () => cluster.hasAllCopies() && running(shop)[0]?.metadata.name > awaited.metadata.name);
      const [lost] = running(shop);
      const job = () => get(cluster.state(), `batch/jobs/shop/${lost.metadata.ownerReferences[0].name}`);
      shop.startAs('slow');
      cluster.cutPower(lost.spec.nodeName, 3_600_000);
      await until(shop, () => running(shop).some(({ spec }) => spec.nodeName !== lost.spec.nodeName), 600_000);
      assert.is(get(cluster.state(), 'apps/deployments/shop/db').status.readyReplicas, 1, 'it waits for the database');
      await until(shop, () => job().status.conditions?.length > 0, 600_000);
      assert.is(job().status.succeeded, 1);
    },
    { peers: 3 },
  ));

test('a rollback of the data stops the run in progress, and none starts until it has finished', () => {
  const version = (tag) => composeFile({ web: { ...web(tag, often('sleep 600; exit 0')), depends_on: { db: {} } } });
  return withShop(version(1), async (shop) => {
    await shop.succeeds('deploy', version(2));
    await until(shop, () => running(shop).length === 1);
    await shop.killedOnSaying('^Stopping the services', 'deploy --rollback --data --yes --confirm shop');
    await shop.sleep(70_000);
    assert.equal(runs(shop), []);
    assert.match(
      await shop.succeeds('compose schedules'),
      /No run of web-report starts, because .* (restored|rollback)/,
    );
    await shop.succeeds('deploy --rollback --data --yes --confirm shop');
    await until(shop, () => running(shop).length === 1);
    assert.match(running(shop)[0].spec.containers[0].image, 'web:1');
  });
});

test('a restore stops a run that only talks to the database, before the data changes', () => {
  const version = (tag) => composeFile({ web: { ...web(tag, often('sleep 600; exit 0')), depends_on: { db: {} } } });
  return withShop(version(1), async (shop) => {
    await shop.succeeds('deploy', version(2));
    await until(shop, () => running(shop).length === 1);
    const [{ metadata }] = running(shop);
    const old = shop.volume();
    const goesOn = () => running(shop).some((pod) => pod.metadata.uid === metadata.uid);
    shop.cluster.watch(100, () => assert.not(goesOn() && shop.volume() !== old, 'the run sees the restored data'));
    await shop.succeeds('restore --namespace shop --before 0s --yes');
    assert.is.not(shop.volume(), old);
    await until(shop, () => running(shop).length === 1 && !goesOn());
    assert.match(
      await shop.succeeds('compose schedules report'),
      "failed: stopped, because the project's data was restored",
    );
  });
});

test('a run that hangs is stopped at its timeout, and keeps its output', () => {
  const schedule = { report: { cron: '@every 60s', command: 'sleep 600; exit 0', timeout: '15s' } };
  return withShop(composeFile({ web: web(1, schedule) }), async (shop) => {
    await until(shop, () => runs(shop).filter(({ status }) => status.phase === 'Failed').length === 2, 180_000);
    await shop.sleep(5_000);
    assert.match(JSON.stringify(shop.status().problems), 'it was stopped after 15 s');
    assert.match(
      await shop.succeeds('compose schedules report'),
      /failed: stopped at its timeout of 15 s[^]*Output of .*\nversion 1/,
    );
  });
});

test("a run that can't start says why", () => {
  const job = {
    ...web(1, often(['/none'])),
    environment: { SIM_START_ERROR: 'no such file' },
    deploy: { replicas: 0 },
  };
  return withShop(composeFile({ web: job }), async (shop) => {
    await until(shop, () => runs(shop).some(({ status }) => status.phase === 'Failed'));
    await shop.sleep(3_000);
    assert.match(await shop.succeeds('compose schedules report'), /could not start: .*no such file[^]*has no log/);
    await until(shop, () => shop.problem('CronJobFailing') !== undefined);
    assert.match(shop.problem('CronJobFailing'), /exited with code 128: .*no such file/);
  });
});

test('a run waits for a service that is down, but only for five minutes', () =>
  withShop(composeFile({ web: web(1, often('sleep 1; exit 0')) }), async (shop) => {
    shop.startAs('never-listens');
    shop.deletePodOf('db');
    await shop.sleep(5_000);
    const last = cronJob(shop).status?.lastScheduleTime;
    await shop.sleep(280_000);
    assert.is(cronJob(shop).status?.lastScheduleTime, last);
    assert.match(await shop.succeeds('compose schedules'), 'because the service db is not ready');
    await until(shop, () => cronJob(shop).status?.lastScheduleTime !== last, 30_000);
  }));

test('a service that keeps crashing holds no run back', () =>
  withShop(composeFile({ web: web(1, often('sleep 1; exit 0')) }), async (shop) => {
    shop.startAs('crashes-soon');
    shop.deletePodOf('db');
    await shop.sleep(120_000);
    assert.not(get(shop.cluster.state(), 'apps/deployments/shop/db').status.readyReplicas);
    assert.not.match(await shop.succeeds('compose schedules'), 'is not ready');
  }));

needingCompose(test)("a rollback gives a scheduled command today's stored values", () => {
  const schedule = `schedule: {report: {cron: '@daily', command: 'send \${SIGNING_KEY} $$DATABASE $$(date)'}}`;
  const file = shopFile.replace('      domain:', (line) => `      ${schedule}\n${line}`);
  return withTeamShop({ file, variables: { SIGNING_KEY: 'first-key' } }, async (shop) => {
    await shop.succeeds('compose env set SIGNING_KEY=second-key');
    await shop.succeeds('deploy');
    await shop.succeeds('deploy --rollback');
    const [{ command, envFrom }] = podOf(cronJob(shop)).containers;
    assert.equal(command, ['/bin/sh', '-c', 'send $(SHOAL_VAR_SIGNING_KEY) $$DATABASE $$(date)']);
    assert.is(shop.secret(envFrom[0].secretRef.name).SHOAL_VAR_SIGNING_KEY, 'second-key');
  });
});

test('a path is reported only where the Ingress leads to it, also after its service was deployed alone', () => {
  const site = (options) => ({ ...web(1), 'x-shoal': { domain: 'web.example.com', ...options } });
  const withPath = (path) => composeFile({ web: site(), api: site({ path }) });
  return withShop(withPath('/api'), async (shop) => {
    const alone = await shop.succeeds('deploy api', withPath('/v1'));
    assert.match(alone, /starts serving web.example.com\/v1 once you deploy web too[^]*api +https:\S+\/api$/m);
    assert.match(await shop.succeeds('deploy', withPath('/v1')), /^api +https:\S+\/v1$/m);
    assert.match(
      await shop.succeeds('deploy --rollback'),
      /starts serving web.example.com\/api[^]*api +https:\S+\/api$/m,
    );
  });
});

test.run();
