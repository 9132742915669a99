// Scheduled commands when their node is lost, their times change, or their project is restored.

import { test } from 'uvu';
import * as assert from 'uvu/assert';
import { get, list } from '../../../cluster/state/query.ts';
import { backup } from '../../week/draw-chores.ts';
import { composeFile, withShop } from './deployed-shop.ts';

const longRun = { cron: '@every 20s', command: 'sleep 900; exit 0' };
const withSchedule = (report, more) =>
  composeFile({ web: { image: 'shop/web:1', expose: ['80'], 'x-shoal': { schedule: report && { report } }, ...more } });
const all = (shop, resource, namespace = 'shop') => list(shop.cluster.state(), resource, namespace);
const runs = (shop) => all(shop, 'core/pods').filter(({ metadata }) => metadata.labels['shoal.dev/schedule']);
const leases = (shop) =>
  all(shop, 'coordination.k8s.io/leases', 'kube-node-lease').filter(({ metadata }) =>
    metadata.name.startsWith('fence-'),
  );
const until = async (shop, holds, ms = 90_000) => assert.ok(await shop.cluster.within(ms, holds), `${holds}`);

/** The runs' containers that really run, whatever the cluster knows. */
const containers = (shop) =>
  shop.cluster.world.machines.flatMap((machine) =>
    machine.host
      .inspect()
      .containers.filter(({ pod, state }) => state === 'running' && pod.name.startsWith('web-report-'))
      .map(({ id, pod }) => ({ id, pod: pod.name, machine })),
  );

/** Plays on three servers once a run has started. Fails if two ever run at once. */
const duringRun = (play, file = withSchedule(longRun), prepare = () => {}) =>
  withShop(
    withSchedule(),
    async (shop) => {
      await prepare(shop);
      await shop.succeeds('deploy', file);
      shop.cluster.watch(100, () => assert.ok(containers(shop).length <= 1, 'two runs overlap'));
      await until(shop, () => containers(shop).length === 1);
      await shop.sleep(2_000);
      await play(shop, containers(shop)[0]);
    },
    { peers: 3 },
  );

function cutOff({ cluster: { world } }, machine) {
  for (const other of world.machines) if (other !== machine) world.network.partition(machine.id, other.id, 'both');
}

const hasMoved = (shop, first) => containers(shop).some(({ machine }) => machine !== first.machine);
const jobOf = (podName) => podName.replace(/-\w+$/, '');

test('a run on a node that is cut off is killed, and only then starts elsewhere', () =>
  duringRun(async (shop, first) => {
    cutOff(shop, first.machine);
    await shop.sleep(160_000);
    assert.equal(containers(shop)[0].id, first.id);
    await until(shop, () => hasMoved(shop, first), 200_000);
    assert.is(jobOf(containers(shop)[0].pod), jobOf(first.pod));
    assert.is(shop.cluster.status().problems.filter(({ reason }) => reason === 'CronJobFailing').length, 0);
  }));

test('a loss of quorum for two minutes kills no run, and a run that a longer one kills starts again', () =>
  duringRun(async (shop, first) => {
    const { world } = shop.cluster;
    async function withoutQuorum(ms) {
      for (const machine of world.machines) cutOff(shop, machine);
      await shop.sleep(ms);
      world.network.heal();
      await shop.sleep(60_000);
    }
    await withoutQuorum(120_000);
    assert.is(containers(shop)[0].id, first.id);
    await withoutQuorum(200_000);
    await until(shop, () => containers(shop).length === 1);
    assert.is.not(containers(shop)[0].pod, first.pod);
    assert.is(jobOf(containers(shop)[0].pod), jobOf(first.pod));
  }));

test('a run starts again after its node has rebooted', () =>
  duringRun(async (shop, first) => {
    shop.cluster.cutPower(first.machine.name, 30_000);
    await until(shop, () => containers(shop).some(({ pod }) => pod !== first.pod), 200_000);
    assert.is(jobOf(containers(shop)[0].pod), jobOf(first.pod));
  }));

for (const code of [137, 255])
  test(`a command that exits with ${code} by itself is not repeated`, () =>
    withShop(withSchedule({ cron: '2 0 * * *', command: `sleep 5; exit ${code}` }), async (shop) => {
      await shop.sleep(240_000);
      assert.equal(
        runs(shop).map(({ status }) => status.phase),
        ['Failed'],
      );
    }));

test('a run that was placed on a node that had just died starts elsewhere', () =>
  withShop(
    withSchedule({ ...longRun, cron: '@every 60s' }),
    async (shop) => {
      let lost;
      shop.cluster.watch(1, () => {
        if (lost !== undefined) return;
        lost = runs(shop)[0]?.spec.nodeName;
        if (lost === undefined) return;
        assert.equal(leases(shop), []);
        shop.cluster.cutPower(lost, 3_600_000);
      });
      await until(shop, () => containers(shop).some(({ machine }) => machine.name !== lost), 500_000);
    },
    { peers: 3 },
  ));

async function breakWatchdogs({ cluster, sleep }) {
  for (const { watchdog, number } of cluster.world.machines) {
    watchdog.open = (_, deliver) => ({
      guard(op, { sandboxes }) {
        const problem = sandboxes.length > 0 ? "this peer may not kill the sandbox's processes" : null;
        cluster.loop.after(10, () => deliver({ type: 'host', port: 'watchdog', op, event: { problem } }));
      },
    });
    cluster.world.crash(number);
    cluster.world.start(number);
    await sleep(15_000);
  }
}

const failing = (shop) => shop.cluster.status()?.problems.find(({ reason }) => reason === 'CronJobFailing')?.message;

test("a run that its node can't fence starts all the same, stays there, and is a problem if the node is lost", () =>
  duringRun(
    async (shop, first) => {
      cutOff(shop, first.machine);
      await shop.sleep(400_000);
      assert.is(containers(shop)[0].id, first.id);
      assert.match(failing(shop), `may still be running on ${first.machine.name}`);
      shop.cluster.world.network.heal();
      await until(shop, () => containers(shop).some(({ pod }) => pod !== first.pod));
      await until(shop, () => leases(shop).every(({ metadata }) => !JSON.stringify(metadata).includes(first.pod)));
    },
    withSchedule(longRun),
    breakWatchdogs,
  ));

test('a run with a local volume is not fenced, and is a problem while its node is lost', () =>
  duringRun(
    async (shop, first) => {
      assert.equal(leases(shop), []);
      cutOff(shop, first.machine);
      await shop.sleep(400_000);
      assert.is(containers(shop)[0].id, first.id);
      assert.match(failing(shop), `may still be running on ${first.machine.name}`);
    },
    withSchedule(longRun, { volumes: [{ type: 'volume', source: 'data', target: '/data', volume: {} }] }),
  ));

test('a command that is moved to a time that has just passed waits for its next time', () => {
  const at = (minutes) => withSchedule({ cron: `${minutes} 0 * * *`, command: 'sleep 1; exit 0' });
  const timeOf = ({ metadata }) => metadata.annotations?.['batch.kubernetes.io/cronjob-scheduled-timestamp'];
  return withShop(at('2'), async (shop) => {
    await shop.sleep(240_000);
    await shop.succeeds('deploy', at('3,7'));
    assert.match(await shop.succeeds('deploy', at('3,7')), /web is unchanged(?!\s+it runs)/);
    await shop.sleep(180_000);
    assert.equal(
      all(shop, 'batch/jobs').flatMap((job) => timeOf(job)?.slice(11, 16) ?? []),
      ['00:02', '00:07'],
    );
  });
});

test('a restore removes a schedule that is newer than the backup, even if it mounts a restored volume', () =>
  withShop(withSchedule(), async (shop) => {
    await shop.succeeds(backup);
    const newer = withSchedule({ ...longRun, command: 'sleep 5; exit 0' });
    newer.services.db['x-shoal'] = newer.services.web['x-shoal'];
    await shop.succeeds('deploy', newer);
    await until(shop, () => containers(shop).length === 1);
    const said = await shop.succeeds('restore ~/backup --key-file ~/key --namespace shop --yes');
    assert.match(said, /Removed the schedule db-report[^]*Removed the schedule web-report/);
    await shop.sleep(60_000);
    assert.equal([get(shop.cluster.state(), 'batch/cronjobs/shop/web-report'), runs(shop)], [null, []]);
  }));

test.run();
