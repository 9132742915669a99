// Links that carry little at a time: a leader is heard and leads on, a larger entry never arrives, and
// nothing is committed for longer than a client would wait. Its controllers once gave up on what stood in its
// log, like a client, and made its pods anew: when the links were well again, there were both.

import { test } from 'uvu';
import * as assert from 'uvu/assert';
import { limits } from '../../../cluster/limits.ts';
import { allLinks } from '../../../sim/world/faults/draw.ts';
import { accepted, calmPlan, createScene } from '../world.ts';

const setsPath = '/apis/apps/v1/namespaces/default/replicasets', stuckMs = limits.commandTimeoutMs + 10_000;
/** What waits on a link: a ReplicaSet passes, its pods, which are sent together, do not. */
const queueBytesMax = 2_000, replicas = 4;
const labels = { app: 'few' };
const set = {
  apiVersion: 'apps/v1', kind: 'ReplicaSet', metadata: { name: 'few' },
  spec: {
    replicas: 0, selector: { matchLabels: labels },
    template: { metadata: { labels }, spec: { containers: [{ name: 'app', image: 'shoal/app:1' }] } },
  },
};

test('a leader makes a pod once, however long its log is stuck', () => {
  const scene = createScene(calmPlan(1, 3));
  scene.form();
  accepted(scene.call(1, 'POST', setsPath, set), 201);
  const leader = scene.leader(), term = leader?.life?.peer.log().term;
  const conditions = { ...scene.world.plan.links, bytesPerSecond: 100_000, queueBytesMax };
  scene.strike({ kind: 'links', forMs: stuckMs, links: allLinks(3), conditions });
  accepted(scene.call(leader?.number ?? 0, 'PATCH', `${setsPath}/few`, { spec: { replicas } }), 200);
  scene.pass(stuckMs - 1_000);
  assert.is(scene.leader()?.life?.peer.log().term, term, 'it leads all the while');
  assert.is(scene.pods().length, 0, 'nothing is committed');
  scene.until('the pods', () => scene.pods().length > 0, 10_000);
  scene.settle();
  assert.is(scene.pods().length, replicas);
});

test.run();
