// A database on a replicated volume whose disks have bad sectors, rot, are slow, or die.

import { test } from 'uvu';
import * as assert from 'uvu/assert';
import { replicatedLimits } from '../../../cluster/limits/replicated-volumes.ts';
import { badSector, coldBlock, writeBlock } from '../../../sim/world/ports/replicated/store.ts';
import { accepted } from '../world.ts';
import { database, podPath, sets } from './replicated.ts';

const twoServers = { plan: { witnessPeer: 3 }, node: 1 };

/** `primary` and `others` are the numbers of the peers that have copies. */
function start(options) {
  const scene = database(options);
  const engine = (peer) => scene.world.machines[peer - 1].engine;
  const file = (peer) => [...engine(peer).files.values()][0];
  const ask = (method, path, body) => scene.call(scene.leader().number, method, `/shoal/v1/${path}`, body);
  const volume = scene.record().metadata.name;
  function compare() {
    accepted(ask('POST', 'volumes/compare', { volume }), 200);
    scene.until('the comparison', () => scene.record().comparison.state === 'done', 20_000);
  }
  scene.healthy();
  compare();
  const holders = scene.record().copies.map(({ node }) => Number(node.at(-1)));
  const primary = Number(scene.record().primary.at(-1));
  const isWhole = () => holders.every((peer) => file(peer).blocks[0] === 1 && file(peer).blocks[coldBlock] === 1);
  return {
    ...scene,
    engine,
    file,
    ask,
    volume,
    compare,
    primary,
    others: holders.filter((peer) => peer !== primary),
    spoil: (peer, block = coldBlock) => void (file(peer).blocks[block] = file(peer).durable[block] = badSector),
    /** The comparison at the start has made the entries by then. */
    rot(peer) {
      scene.until('the entries', () => holders.every((each) => file(each).table?.rows[coldBlock].entry), 10_000);
      file(peer).blocks[coldBlock] = file(peer).durable[coldBlock] = -1;
    },
    hashingTakes: (ms) => holders.forEach((peer) => (engine(peer).hashMs = ms)),
    power: (peers, forMs) => scene.strike({ kind: 'power', peers, forMs }),
    problem: (wanted) => ask('GET', 'status').object.problems.find(({ reason }) => reason === wanted)?.message,
    repaired() {
      scene.until('the repair', isWhole, 90_000);
      scene.healthy();
    },
  };
}

test('with two servers, a bad sector is repaired from the copy that returns from a reboot', () => {
  const scene = start(twoServers);
  const running = scene.running();
  scene.spoil(scene.primary);
  scene.power(scene.others, 15_000);
  scene.pass(15_000);
  scene.healthy();
  scene.compare();
  scene.repaired();
  assert.equal(scene.running(), running);
  assert.match(scene.problem('VolumeDiskRepaired'), `had unreadable sectors on peer-${scene.primary}, which`);
  scene.compare();
  assert.is(scene.problem('VolumeDiskRepaired'), undefined);
});

test('a comparison, a read and a power cut each get a bad sector repaired', () => {
  const scene = start();
  const running = scene.running();
  scene.spoil(scene.others[0]);
  scene.compare();
  assert.equal(scene.record().comparison.verdict.unreadable, { [`peer-${scene.others[0]}`]: [coldBlock] });
  assert.is(scene.health(), 'Degraded');
  scene.repaired();

  scene.spoil(Number(scene.record().attachment.node.at(-1)), 0);
  scene.repaired();
  scene.writes();
  assert.equal(scene.running(), running);
  assert.not.match(scene.events(), 'CopyOutOfSync');

  scene.spoil(scene.primary);
  scene.spoil(scene.others[0]);
  scene.spoil(scene.others[1], 0);
  scene.power([1, 2, 3], 2_000);
  scene.repaired();
});

test('a block that no copy can give stays unreadable until its owner gives it up, which costs no other', () => {
  const scene = start(twoServers);
  const [other] = scene.others;
  const accept = (blocks) => scene.ask('POST', 'volumes/accept-loss', { volume: scene.volume, blocks });
  const lost = 3;
  accepted(accept([lost]), 409);
  scene.world.replication.writeUntil(0);
  scene.pass(3_000);
  scene.compare();
  scene.spoil(scene.primary);
  scene.spoil(scene.primary, lost);
  scene.spoil(other, lost);
  scene.power([other], 15_000);
  scene.until('the loss', () => scene.record().copies.some(({ fault }) => fault?.lacksSource), 60_000);
  const { epoch } = scene.record();
  scene.pass(20_000);
  assert.equal([scene.record().epoch, scene.file(other).blocks[lost]], [epoch, badSector]);
  assert.match(scene.problem('VolumeDegraded'), '`shoal volume repair default/data-db-0 --accept-loss`');
  accepted(accept([lost, lost + 1]), 409);
  scene.world.replication.accepted(`peer-${scene.primary}`, scene.volume);
  accepted(accept([lost]), 200);
  scene.healthy(90_000);
  scene.compare();
  scene.repaired();
  assert.equal([scene.file(scene.primary).blocks[lost], scene.file(other).blocks[lost]], [0, 0]);
});

test('a slow copy is dropped, but not one that writes need', () => {
  const scene = start();
  const [first, second] = scene.others;
  scene.engine(first).faults['slow-disk'] += 1;
  scene.until('two copies', () => scene.inSync().length === 2, 20_000);
  scene.writes();
  assert.match(scene.events(), `The copy on node peer-${first} failed: its disk took over 5 s for a flush`);
  scene.engine(second).faults['slow-disk'] += 1;
  scene.pass(20_000);
  const { inSync, fault } = scene.record().copies.find(({ node }) => node === `peer-${second}`);
  assert.equal([inSync, fault], [true, null]);
});

test('retries of a dead disk do not interrupt the resync of a copy that has failed once', () => {
  const scene = start();
  const [learner, dying] = scene.others;
  for (const { engine } of scene.world.machines) engine.hashMs = 20_000;
  scene.engine(learner).faults.paused += 1;
  scene.until('its failure', () => scene.record().copies.some(({ fault }) => fault !== null), 20_000);
  scene.power([learner], 5_000);
  scene.engine(learner).faults.paused -= 1;
  scene.pass(15_000);
  scene.engine(dying).faults['bad-disk'] += 1;
  scene.until('the outage', () => scene.record().phase === 'blocked', 20_000);
  scene.writes(90_000);
});

test('with two servers, rot survives no comparison, and overwrites no copy that returns from a reboot', () => {
  const scene = start(twoServers);
  const { scrubAtMs } = scene.record();
  scene.rot(scene.primary);
  scene.power(scene.others, 15_000);
  scene.pass(15_000);
  scene.healthy();
  assert.equal([scene.file(scene.others[0]).blocks[coldBlock], scene.record().scrubAtMs], [1, scrubAtMs]);
  scene.compare();
  scene.repaired();
  assert.match(scene.events(), `CopyRepaired: The copy on node peer-${scene.primary}`);
  assert.not.match(scene.events(), 'CopyOverruled');
});

test('rot that a rebuild would copy is found first, and is repaired from the second copy', () => {
  const scene = start();
  const [learner] = scene.others;
  scene.rot(scene.primary);
  scene.power([learner], 10_000);
  scene.pass(1_000);
  scene.file(learner).blocks[coldBlock] = scene.file(learner).durable[coldBlock] = 0;
  scene.repaired();
  assert.match(scene.events(), `CopySuspect: The copy on node peer-${scene.primary}`);
});

test('on a quiet volume, a write stops being recent before it gets its entry', () => {
  const scene = start(twoServers);
  const store = (peer) => scene.engine(peer).stores.get(scene.volume);
  const [other] = scene.others;
  scene.world.replication.writeUntil(0);
  scene.pass(3_000);
  scene.compare();
  scene.pass(1_000);
  for (const peer of [scene.primary, other]) writeBlock(store(peer), coldBlock, 1);
  scene.pass(370_000);
  scene.rot(scene.primary);
  const { epoch } = scene.record();
  scene.engine(Number(scene.record().attachment.node.at(-1))).kill('writer');
  scene.until('a new epoch', () => scene.record().openedEpoch > epoch, 20_000);
  assert.is(scene.file(other).blocks[coldBlock], 1);
});

test('after an uneven power cut, the copy that matches its entry beats the primary', () => {
  const scene = start();
  const [first, second] = scene.others;
  const { scrubAtMs } = scene.record();
  scene.rot(scene.primary);
  scene.power([first], 25_000);
  scene.pass(15_000);
  scene.power([scene.primary, second], 10_000);
  scene.repaired();
  assert.is(scene.record().scrubAtMs, scrubAtMs, 'a comparison of tables is no scrub');
});

/** Ends as the absent copy has joined, with the primary's rot in a block that has entries on the other two. */
function rotDuringAbsence() {
  const scene = start();
  const podPeer = Number(scene.record().attachment.node.at(-1));
  const absent = scene.others.findLast((peer) => peer !== podPeer);
  const members = [1, 2, 3].filter((peer) => peer !== absent);
  const held = () => [1, 2, 3].map((peer) => scene.file(peer).blocks[coldBlock]);
  scene.strike({ kind: 'crash', peers: [absent], forMs: 160_000 });
  scene.until('its absence', () => scene.inSync().length === 2, 30_000);
  // The checks take any data in this block for good, so the absent copy must have none.
  writeBlock(scene.engine(absent).stores.get(scene.volume), coldBlock, 0);
  for (const peer of members) writeBlock(scene.engine(peer).stores.get(scene.volume), coldBlock, 2);
  scene.compare();
  scene.until(
    'the entries',
    () => members.every((peer) => scene.file(peer).table.rows[coldBlock].entry === '2'),
    10_000,
  );
  scene.file(scene.primary).blocks[coldBlock] = scene.file(scene.primary).durable[coldBlock] = -1;
  scene.until('its return', () => scene.inSync().length === 3, 200_000);
  assert.is(scene.file(absent).blocks[coldBlock], -1);
  return { scene, held };
}

test('rot that a copy has just taken over gets no second vote in a power cut', () => {
  const { scene, held } = rotDuringAbsence();
  scene.power([1, 2, 3], 2_000);
  scene.pass(3_000);
  scene.writes(60_000);
  assert.equal(held(), [2, 2, 2]);
});

test('rot that a copy takes over after a long absence is repaired before a power cut gives it a majority', () => {
  const { scene, held } = rotDuringAbsence();
  scene.pass(10_000);
  scene.power([1, 2, 3], 2_000);
  scene.pass(3_000);
  scene.writes(60_000);
  assert.equal(held(), [2, 2, 2]);
});

/** The primary's cold block is damaged while it is the only copy in sync, and it then loses power too. */
function unevenCut(damage) {
  const scene = start(twoServers);
  const [other] = scene.others;
  scene.rot(scene.primary);
  if (damage === badSector) scene.spoil(scene.primary);
  scene.power([other], 40_000);
  scene.pass(15_000);
  scene.power([scene.primary], 2_000);
  const savedOn = (peer) => Object.values(scene.file(peer).doubtful ?? {}).map((blocks) => blocks[coldBlock]);
  return { scene, other, savedOn };
}

test('a block that may be rot or a last write is saved before it is replaced, with a warning that passes', () => {
  const { noticeMsMin } = replicatedLimits;
  replicatedLimits.noticeMsMin = 60_000;
  try {
    const { scene, other, savedOn } = unevenCut(-1);
    scene.until('the resync', () => scene.file(other).blocks[coldBlock] === -1, 90_000);
    assert.equal([savedOn(other), savedOn(scene.primary)], [[1], []]);
    const advice = `peer-${scene.primary} has no record .* is saved on peer-${other} in .* this warning ends at 20`;
    assert.match(scene.problem('VolumeBlocksUnverified'), new RegExp(advice));
    assert.is(scene.problem('VolumeDataInDoubt'), undefined);
    scene.until('its end', () => !scene.problem('VolumeBlocksUnverified'), 70_000, 500);
  } finally {
    replicatedLimits.noticeMsMin = noticeMsMin;
  }
});

/** As `unevenCut`, but no pod has used the volume since before the first cut. */
function idleCut() {
  const scene = start(twoServers);
  const [other] = scene.others;
  scene.rot(scene.primary);
  accepted(scene.call(1, 'PATCH', `${sets}/db`, { spec: { replicas: 0 } }), 200);
  scene.until('the unmount', () => scene.record().attachment === null && scene.record().identical, 60_000);
  scene.hashingTakes(20_000);
  scene.power([other], 60_000);
  scene.pass(35_000);
  scene.power([scene.primary], 2_000);
  scene.until('the doubt', () => scene.record().doubt, 90_000);
  const dismiss = (id) => scene.ask('POST', 'volumes/dismiss', { volume: scene.volume, id });
  return { scene, other, dismiss };
}

test('a block that no write explains is a problem until it is dismissed', () => {
  const { scene, other, dismiss } = idleCut();
  scene.healthy();
  scene.hashingTakes(0);
  scene.compare();
  const advice = `may be damaged on peer-${scene.primary} .* is saved on peer-${other} in .*shoal volume dismiss default/data-db-0`;
  assert.match(scene.problem('VolumeDataInDoubt'), new RegExp(advice));
  accepted(dismiss('an earlier one'), 409);
  accepted(dismiss(scene.record().doubt.id), 200);
  assert.is(scene.problem('VolumeDataInDoubt'), undefined);
});

test('a doubt that is dismissed before its resync has ended does not return', () => {
  const { scene, other, dismiss } = idleCut();
  scene.until('the saved block', () => scene.record().doubt.saved.length > 0, 30_000);
  assert.is(scene.file(other).blocks[coldBlock], 1);
  accepted(dismiss(scene.record().doubt.id), 200);
  scene.healthy();
  assert.equal([scene.file(other).blocks[coldBlock], scene.record().doubt], [-1, null]);
});

test('a doubt cannot be dismissed while a copy that is away has yet to save', () => {
  const scene = start(twoServers);
  scene.power(scene.others, 200_000);
  scene.until('its absence', () => scene.inSync().length === 1, 40_000);
  scene.spoil(scene.primary);
  [...scene.engine(scene.primary).stores.values()][0].hasReadError = true;
  scene.until('the loss', () => scene.record().copies.some(({ unreadable }) => unreadable?.length), 60_000);
  scene.world.replication.accepted(`peer-${scene.primary}`, scene.volume);
  accepted(scene.ask('POST', 'volumes/accept-loss', { volume: scene.volume, blocks: [coldBlock] }), 200);
  const refusal = scene.ask('POST', 'volumes/dismiss', { volume: scene.volume, id: scene.record().doubt.id });
  assert.equal([refusal.status, /has yet to save/.test(refusal.object.message)], [409, true]);
});

test('a stale copy saves a sector that the owner gives up, before it gets zeros', () => {
  const { scene, other, savedOn } = unevenCut(badSector);
  scene.until('the loss', () => scene.record().copies.some(({ fault }) => fault?.lacksSource), 90_000);
  scene.world.replication.accepted(`peer-${scene.primary}`, scene.volume);
  accepted(scene.ask('POST', 'volumes/accept-loss', { volume: scene.volume, blocks: [coldBlock] }), 200);
  scene.until('the zeros', () => scene.file(other).blocks[coldBlock] === 0, 90_000);
  assert.equal(savedOn(other), [1]);
  assert.match(scene.problem('VolumeDataInDoubt'), new RegExp(`Zeros replace .* is saved on peer-${other} in `));
});

test('a power cut of both servers during writes raises no doubt', () => {
  const scene = start(twoServers);
  for (let cuts = 0; cuts < 3; cuts += 1) {
    for (const peer of [scene.primary, ...scene.others]) scene.engine(peer).tearWrites();
    scene.power([1, 2, 3], 2_000);
    scene.pass(3_000);
    scene.writes(90_000);
    scene.healthy();
  }
  assert.is(scene.record().doubt, undefined);
});

test('a copy catches up although the volume is mounted more often than it can be hashed', () => {
  const scene = start();
  scene.hashingTakes(60_000);
  scene.power([scene.others[0]], 15_000);
  for (let mounts = 0; mounts < 5; mounts += 1) {
    scene.pass(25_000);
    scene.call(scene.leader().number, 'DELETE', podPath);
  }
  assert.is(scene.inSync().length, 3);
});

test('a server that boots late after a power cut does not prolong the outage', () => {
  const scene = start();
  scene.hashingTakes(60_000);
  scene.power([scene.primary, scene.others[0]], 2_000);
  scene.power([scene.others[1]], 55_000);
  scene.writes(90_000);
  scene.healthy(120_000);
});

test('a server that was shut down in good order does not read its copy again', () => {
  const scene = start(twoServers);
  scene.hashingTakes(600_000);
  scene.strike({ kind: 'shutdown', peer: scene.others[0], forMs: 40_000 });
  scene.until('its absence', () => scene.inSync().length === 1, 40_000);
  scene.healthy(120_000);
});

test.run();
