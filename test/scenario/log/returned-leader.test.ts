// A member left while a peer was there, came back and took the lead while that peer was down. From the commit
// feed the peer heard of that leader before it had learned that there is such a member again: it held it for
// dead, as all whom it does not know, and did not think again once it knew. It asked nobody whether its state
// was the newest, and never got to run anything. Found by `converges`, seed 7856 of 5 peers × 10 minutes.

import { test } from 'uvu';
import * as assert from 'uvu/assert';
import { present } from '../../../cluster/assert.ts';
import { accepted, calmPlan, configMap, configMapsPath, createScene } from '../world.ts';

const returned = 5;

test('a peer catches up under a leader that had left when it last looked', () => {
  const logBounds = { logEntriesBeforeSnapshot: 60, logEntriesKept: 10 };
  const scene = createScene(calmPlan(7, 5, { logBounds }));
  const { world } = scene;
  const write = (through: number, name: string): void =>
    accepted(scene.call(through, 'POST', configMapsPath, configMap(name)), 201);
  const voters = () => scene.leader()?.life?.peer.log().voters ?? [];
  scene.form();
  // The snapshot on each disk has all five.
  for (let n = 0; n < 60; n += 1) write(1, `first-${n}`);
  scene.strike({ kind: 'leave', peer: returned, forMs: 5_000 });
  scene.until('it has left, and three of four vote', () => voters().length === 3, 10_000);
  const away = present(world.machines.find(({ id, number }) => number !== returned && !voters().includes(id)),
    'one of four does not vote');
  scene.until('that one knows', () => away.life?.peer.log().role === 'learner', 1_000);
  scene.pass(500);
  world.crash(away.number);
  const back = world.machine(returned);
  scene.until('it is back', () => back.life?.member === true, 30_000);
  const voter = present(world.machines.find((each) => voters().includes(each.id) && each !== scene.leader()),
    'somebody votes who does not lead');
  world.crash(voter.number);
  scene.until('it votes in place of a dead one', () => voters().includes(back.id), 120_000);
  world.start(voter.number);
  scene.pass(5_000);
  for (let n = 0; n < 20 && scene.leader()?.number !== returned; n += 1) {
    const { number } = present(scene.leader(), 'somebody leads');
    world.crash(number);
    // Followers take turns in a fixed order at first, which may favour it. Their later attempts come at random.
    if (n % 2 === 1) scene.strike({ kind: 'partition', a: [returned], b: [1, 2, 3, 4], direction: 'both', forMs: 800 + 100 * n });
    scene.until('another leader', () => scene.leader() !== null, 20_000);
    world.start(number);
    scene.pass(10_000);
  }
  assert.is(scene.leader()?.number, returned);
  world.start(away.number);
  // It hears of these before it asks what it has missed.
  let strange = false;
  for (let n = 0; n < 20; n += 1) {
    write(returned, `news-${n}`);
    const log = away.life?.peer.log();
    strange ||= log?.leader === back.id && !log.members.some(({ id }) => id === back.id);
  }
  assert.ok(strange, 'it hears of a leader that it does not know for a member');
  scene.settle();
  write(away.number, 'back');
});

test.run();
