// A leader stays leader through stalled disks, slow links and pauses, and is replaced quickly when it is gone.

import { test } from 'uvu';
import * as assert from 'uvu/assert';
import { allLinks } from '../../../sim/world/faults/draw.ts';
import {
  accepted,
  calmPlan,
  configMap,
  configMapsPath,
  createScene,
  deployment,
  deploymentsPath,
  isReady,
} from '../world.ts';
import type { Scene } from '../world.ts';
import { logLines } from '../log-lines.ts';

function formed(seed: number, peers = 3) {
  const { lines, options } = logLines();
  const scene = createScene(calmPlan(seed, peers), options);
  scene.form();
  scene.pass(1_000);
  const leader = scene.leader()?.number ?? 0,
    term = termOf(scene);
  const followers = scene.world.machines.map(({ number }) => number).filter((number) => number !== leader);
  lines.length = 0;
  let writes = 0;
  /** Returns how long the write took. */
  function write(peer = followers[0] ?? 0): number {
    const startMs = scene.nowMs();
    accepted(scene.call(peer, 'POST', configMapsPath, configMap(`write-${(writes += 1)}`)), 201);
    return scene.nowMs() - startMs;
  }
  return { scene, leader, followers, lines, write, noElection: () => assert.is(termOf(scene), term, lines.join('\n')) };
}

const termOf = ({ world }: Scene): number => Math.max(...world.machines.map(({ life }) => life?.peer.log().term ?? 0));

function stall(scene: Scene, peers: readonly number[], ms: number): void {
  for (const peer of peers)
    scene.strike({ kind: 'slow-disk', peer, conditions: { syncMsMin: ms, syncMsMax: ms }, forMs: 100 });
}

test('20 disk stalls of 1.5 s cause no election, and are logged', () => {
  const { scene, leader, followers, lines, write, noElection } = formed(1);
  for (let n = 0; n < 20; n++) {
    stall(scene, [[leader, ...followers], followers, [leader]][n % 3] ?? [], 1_500);
    write();
    scene.pass(1_600);
  }
  noElection();
  assert.match(lines.join('\n'), `peer-${leader}: slow disk: a write to the log took 1.5 s`);
  assert.equal(
    lines.filter((line) => !line.includes('slow disk')),
    [],
  );
});

test('80 ms with 2 % loss causes no election', () => {
  const { scene, write, noElection } = formed(2);
  const conditions = { ...calmPlan(2, 3).links, delayMsMin: 40, delayMsMax: 50, lossPpm: 20_000 };
  scene.strike({ kind: 'links', links: allLinks(3), conditions, forMs: 400_000 });
  for (let n = 0; n < 30; n++) {
    write();
    scene.pass(10_000);
  }
  noElection();
});

test('pauses of the leader while 100 pods start cause no election, and raise the timeout for a while', () => {
  const { scene, leader, write, noElection } = formed(3);
  accepted(scene.call(leader, 'POST', deploymentsPath, deployment('many', 100, 1)), 201);
  // The last two are longer than the default timeout.
  for (const forMs of [1_400, 2_200, 3_500]) {
    scene.strike({ kind: 'pause', peer: leader, forMs });
    scene.pass(forMs + 1_000);
  }
  scene.until('the pods are ready', () => scene.pods().filter(isReady).length === 100, 60_000);
  noElection();
  scene.pass(35_000);
  scene.strike({
    kind: 'partition',
    a: [leader],
    b: [1, 2, 3].filter((peer) => peer !== leader),
    direction: 'both',
    forMs: 60_000,
  });
  assert.ok(write() < 3_000);
});

test('peers that were paused together blame nobody', () => {
  const { scene, leader, followers, write, noElection } = formed(4);
  for (const peers of [[leader, ...followers], followers.slice(0, 1)]) {
    for (const peer of peers) scene.strike({ kind: 'pause', peer, forMs: peer === leader ? 4_200 : 4_000 });
    scene.pass(6_000);
    write();
  }
  noElection();
});

for (const peers of [3, 5]) {
  test(`of ${peers} peers, writes resume within 1.5 s after the leader's process dies`, () => {
    const { scene, leader, lines, write } = formed(5, peers);
    scene.world.crash(leader);
    assert.ok(write() < 1_500);
    scene.pass(100);
    const causes = lines.filter((line) => line.endsWith(`: the connection to peer-${leader} closed`));
    assert.is(causes.length, peers - 1, lines.join('\n'));
  });

  test(`of ${peers} peers, writes resume within 3 s after the leader's host goes silent`, () => {
    const { scene, leader, followers, lines, write } = formed(6, peers);
    scene.strike({ kind: 'partition', a: [leader], b: followers, direction: 'both', forMs: 60_000 });
    assert.ok(write() < 3_000);
    scene.pass(500);
    assert.match(lines.join('\n'), new RegExp(`leads in term 3: peer-${leader} was silent for [12]\\.\\d s`));
    assert.match(lines.join('\n'), `peer-${leader}: no longer leads (term 2): no quorum answered this peer for `);
  });
}

test('a leader whose disk stays stuck hands over', () => {
  const { scene, leader, lines, write } = formed(7);
  stall(scene, [leader], 20_000);
  write();
  scene.until('another leads', () => (scene.leader()?.number ?? leader) !== leader, 4_000);
  write();
  assert.match(
    lines.join('\n'),
    'no longer leads (term 2): this peer handed over, because its disk had been stuck for 3.',
  );
});

test('an election succeeds although every sync takes longer than its timeout', () => {
  const { scene, leader, followers } = formed(8);
  for (const peer of followers)
    scene.strike({ kind: 'slow-disk', peer, conditions: { syncMsMin: 700, syncMsMax: 700 }, forMs: 60_000 });
  scene.world.crash(leader);
  scene.until('another leads', () => scene.leader() !== null, 20_000);
});

test.run();
