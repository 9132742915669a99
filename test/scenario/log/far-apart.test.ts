// Voters so far apart that an answer takes longer than a lease lasts: it still proves that the leader led
// when it was asked. Once such answers did not count, and nothing could be read but what was old.

import { test } from 'uvu';
import * as assert from 'uvu/assert';
import { limits } from '../../../cluster/limits.ts';
import { allLinks } from '../../../sim/world/faults/draw.ts';
import { accepted, calmPlan, configMap, configMapsPath, createScene } from '../world.ts';

/** One way. It grows little by little, or the leader would be taken for dead meanwhile. */
const delaysMs = [1, 2, 3].map((n) => n * limits.electionTimeoutMsMin / 4);

test('what every peer reads is up to date, however long the way', () => {
  const plan = calmPlan(1, 3), scene = createScene(plan);
  scene.form();
  const links = allLinks(3);
  for (const delayMs of delaysMs) {
    const steady = { delay: 'constant', delayMsMin: delayMs, delayMsMax: delayMs } as const;
    scene.strike({ kind: 'links', forMs: 60_000, links, conditions: { ...plan.links, ...steady } });
    scene.pass(5_000);
  }
  accepted(scene.call(1, 'POST', configMapsPath, configMap('far')), 201);
  for (const { number } of scene.world.machines) {
    const answer = scene.call(number, 'GET', `${configMapsPath}/far`);
    accepted(answer, 200);
    assert.is(answer?.warning, '', `peer-${number}`);
  }
});

test.run();
