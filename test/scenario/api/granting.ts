// What the tests of grants share.

import * as assert from 'uvu/assert';
import { tokenKeysObject } from '../../../runtime/peer/authority.ts';
import { simNetworkConfig } from '../../../sim/world/ports/pod-network.ts';
import { calmPlan, createScene } from '../world.ts';

export async function refused(promise, pattern) {
  const outcome = await promise.then(() => 'it succeeded', String);
  assert.match(outcome, pattern, outcome);
}

/** One peer that can issue tokens. */
export function sceneWithTokens(plan) {
  const nodes = [{ name: 'peer-1', voter: true, config: { founding: [tokenKeysObject(), simNetworkConfig] } }];
  const scene = createScene(calmPlan(1, 1, { formed: true, ...plan }), { nodes });
  scene.form();
  scene.pass(3_000);
  return scene;
}
