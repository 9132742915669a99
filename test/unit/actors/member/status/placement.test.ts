// Tests what `shoal status` says about zone failures, and which pod moves it suggests in an upgraded cluster, where
// automatic rebalancing is off by default.

import { test } from 'uvu';
import * as assert from 'uvu/assert';
import { statusFor } from '../../../../../actors/member/serving/routes/cluster/observers.ts';
import { withSurvival } from '../../../../../actors/member/status/survival.ts';
import { placementLines } from '../../../../../runtime/cli/status/placement.ts';
import { app, site, timings } from '../../leader/planner/planner-world.ts';

function statusOf({ world }, voters = [1, 2, 3]) {
  const members = voters.map((n) => ({ name: `peer-${n}`, voter: true, keepsUp: true }));
  return withSurvival({ survives: 1, members, problems: [] }, world.state, 0);
}

const forStranger = (cluster) => statusFor(cluster.world.state, { name: 'guest', groups: [] }, statusOf(cluster));

test('with several zones, the status lists what would go down if one zone failed', () => {
  const cluster = site('abca');
  const losses = (voters) =>
    statusOf(cluster, voters).survival.zones.exceptions.map(({ zone, subject }) => `${zone} ${subject}`);
  cluster.deploy(app('web', 2), app('single', 1));
  assert.is(statusOf(cluster).survival.zones.verdict, 'yes');
  assert.equal(losses([1, 2, 4]), ['a cluster']);
  cluster.deploy(app('tied', 2, { nodeSelector: { 'topology.kubernetes.io/zone': 'a' } }));
  assert.equal([statusOf(cluster).survival.verdict, losses()], ['yes', ['a deployment/default/tied']]);
  assert.equal(forStranger(cluster).survival.zones, { verdict: 'no', exceptions: [], omitted: 1 });
});

test("an upgraded cluster's status lists the pods that rebalancing would move, until rebalancing is explicitly configured", () => {
  const cluster = site('a', { isNew: false });
  cluster.deploy(app('web', 2));
  assert.equal(placementLines(statusOf(cluster)), []);
  cluster.join('a');
  assert.match(
    placementLines(statusOf(cluster)).join(),
    /is off.*move default\/web-.* from peer-1 to peer-2 to spread/,
  );
  assert.equal(forStranger(cluster).repairs, []);
  cluster.create(timings({ rebalanceIntervalSeconds: '0' }));
  assert.equal(placementLines(statusOf(cluster)), []);
});

test.run();
