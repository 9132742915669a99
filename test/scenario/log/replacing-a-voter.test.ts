// One of three voters is away, and while a fourth machine takes its vote, another voter loses its disk. The
// lost one's vote was taken first: the two votes that were left were both needed for ever, also of the voter
// that had nothing any more, and the one that came back with all its data had no vote to help with. Three of
// four machines lived, and nobody led. Found by `converges`, seed 70 of 5 peers × 10 minutes.
//
// What always holds: while a voter is replaced, as many disks can be lost for good as before.

import { test } from 'uvu';
import * as assert from 'uvu/assert';
import { empty } from '../../../sim/world/losing.ts';
import { accepted, calmPlan, configMap, configMapsPath, createScene } from '../world.ts';
import type { Scene } from '../world.ts';

const voters = (scene: Scene): string[] => (scene.leader()?.life?.peer.log().members ?? [])
  .filter(({ voter }) => voter).map(({ name }) => name).sort();

const afterMs = (at: number): number => 2_000 + at * 10;

for (const at of Array.from({ length: 30 }, (_, each) => each * 10)) {
  test(`a disk is lost ${afterMs(at)} ms after another voter went away`, () => {
    const scene = createScene(calmPlan(7, 4));
    const { world } = scene;
    scene.form();
    accepted(scene.call(1, 'POST', configMapsPath, configMap('before')), 201);
    const leader = scene.leader();
    const [away, wiped] = world.machines
      .filter((each) => each !== leader && voters(scene).includes(each.name));
    if (away === undefined || wiped === undefined) throw new Error('not three voters');
    world.crash(away.number);
    scene.pass(afterMs(at));
    world.crash(wiped.number);
    empty(world, wiped);
    scene.pass(5_000);
    world.start(away.number);
    scene.pass(5_000);
    world.start(wiped.number);
    scene.settle();
    assert.is(voters(scene).length, 3);
    accepted(scene.call(wiped.number, 'GET', `${configMapsPath}/before`), 200);
  });
}

// Mirrored: the voter that is replaced is lost for good, and the newcomer is lost just before it is given its
// vote, which gossip finds out only later. Found by `converges`, seed 844 of 5 peers × 10 minutes.
for (const laterMs of Array.from({ length: 30 }, (_, each) => 1_000 + each * 50)) {
  test(`the newcomer's disk is lost ${laterMs} ms after the voter's`, () => {
    const scene = createScene(calmPlan(7, 4));
    const { world } = scene;
    scene.form();
    const voting = voters(scene), leader = scene.leader();
    const lost = world.machines.find((each) => each !== leader && voting.includes(each.name));
    const newcomer = world.machines.find(({ name }) => !voting.includes(name));
    if (lost === undefined || newcomer === undefined) throw new Error('not three voters of four');
    for (const [machine, ms] of [[lost, laterMs], [newcomer, 5_000]] as const) {
      world.crash(machine.number);
      empty(world, machine);
      scene.pass(ms);
    }
    world.start(lost.number);
    world.start(newcomer.number);
    scene.settle();
    assert.is(voters(scene).length, 3);
  });
}

test.run();
