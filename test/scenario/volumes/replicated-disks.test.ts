// A database on a replicated volume whose disks have bad sectors, are slow, or die.

import { test } from 'uvu';
import * as assert from 'uvu/assert';
import { badSector, coldBlock } from '../../../sim/world/ports/replicated/store.ts';
import { accepted } from '../world.ts';
import { database } from './replicated.ts';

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
  accepted(accept([lost, coldBlock]), 200);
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

test.run();
