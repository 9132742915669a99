// The oracles of gossip, each shown something that must not be, and something like it that may: words that go
// back, deaths without a chance to deny them, views that stay wrong, a peer that talks too much.

import { test } from 'uvu';
import * as assert from 'uvu/assert';
import type { Beat, Liveness, Rumour } from '../../cluster/protocol/gossip.ts';
import { index } from '../../cluster/ids.ts';
import type { PeerId } from '../../cluster/ids.ts';
import { emptyRecovery } from '../../cluster/log/log.ts';
import { encodeMessage } from '../../cluster/wire.ts';
import { convergenceMs, createGossipOracle, gossipBytesPerSecondMax } from '../../sim/world/check/gossip/gossip.ts';
import type { OracleName } from '../../sim/world/check/oracle.ts';
import { a, b, c, stage } from './stage.ts';

interface Gossip { readonly rumours?: readonly Rumour[]; readonly beats?: readonly Beat[] }

const gossip = ({ rumours = [], beats = [] }: Gossip): Uint8Array =>
  encodeMessage({ kind: 'gossip', message: { type: 'ping', sequence: 1, rumours, beats } });
const rumour = (peer: PeerId, status: Liveness, incarnation: number, from: PeerId = b): Rumour =>
  ({ peer, status, incarnation, from });
const beat = (peer: PeerId, incarnation: number, sequence: number): Beat => ({
  peer, incarnation, sequence, applied: index(0), freeCpuMilli: 0, freeMemoryBytes: 0, pressure: 0,
  ready: true, reason: '', addresses: [],
});

test('no-resurrection: back to life in the incarnation of its death, and one that it never was', () => {
  const say = (...rumours: readonly Rumour[]): readonly OracleName[] => {
    const { checker, said } = stage();
    checker.sent(c, b, gossip({ rumours: [rumour(c, 'alive', 5, c)] }));
    for (const each of rumours) checker.sent(b, a, gossip({ rumours: [each] }));
    return said;
  };
  assert.equal(say(rumour(c, 'suspect', 4), rumour(c, 'dead', 4), rumour(c, 'alive', 5)), []);
  assert.equal(say(rumour(c, 'dead', 5), rumour(c, 'alive', 5)), ['no-resurrection']);
  assert.equal(say(rumour(c, 'dead', 5), rumour(c, 'alive', 4)), ['no-resurrection']);
  assert.equal(say(rumour(c, 'alive', 6)), ['no-resurrection']);
});

test('incarnation-grows and beats-go-forward', () => {
  const { checker, said } = stage();
  checker.sent(c, b, gossip({ beats: [beat(c, 5, 9)] }));
  checker.opened(c, emptyRecovery());
  checker.sent(c, b, gossip({ beats: [beat(c, 6, 1)] }));
  assert.equal(said, []);
  checker.opened(c, emptyRecovery());
  checker.sent(c, b, gossip({ beats: [beat(c, 6, 1)] }));
  assert.equal(said, ['incarnation-grows']);
  // On an empty disk a clock that was set back may begin lower, and goes on from there in the runs after.
  const emptied = stage();
  emptied.checker.sent(c, b, gossip({ beats: [beat(c, 9, 9)] }));
  emptied.checker.election.wiped(c);
  for (const incarnation of [3, 4]) {
    emptied.checker.opened(c, emptyRecovery());
    emptied.checker.sent(c, b, gossip({ beats: [beat(c, incarnation, 1)] }));
  }
  assert.equal(emptied.said, []);
  emptied.checker.opened(c, emptyRecovery());
  emptied.checker.sent(c, b, gossip({ beats: [beat(c, 4, 1)] }));
  assert.equal(emptied.said, ['incarnation-grows']);
  const back = stage();
  back.checker.sent(c, b, gossip({ beats: [beat(c, 5, 9)] }));
  back.checker.sent(b, a, gossip({ beats: [beat(c, 5, 8)] }));
  back.checker.sent(b, a, gossip({ beats: [beat(c, 5, 8)] }));
  assert.equal(back.said, []);
  back.checker.sent(b, a, gossip({ beats: [beat(c, 5, 7)] }));
  assert.equal(back.said, ['beats-go-forward']);
});

function gossipStage() {
  const said: OracleName[] = [];
  let nowMs = 0;
  const oracle = createGossipOracle((name) => said.push(name), () => nowMs);
  const names = new Map([a, b, c].map((id) => [id, String(id)]));
  const live = [a, b, c].map((id) => ({ id, name: String(id), status: 'alive' as const }));
  const believe = (who: PeerId, peer: PeerId, status: Liveness): void => oracle.noted(
    { atMs: nowMs, peer: who, area: 'gossip', what: 'liveness', fields: { peer, status } });
  const pass = (ms: number): void => { nowMs += ms; };
  const dies = (who: PeerId, peer: PeerId): void => {
    believe(who, peer, 'suspect');
    pass(2_000);
    believe(who, peer, 'dead');
  };
  return { said, oracle, names, live, believe, dies, pass };
}

test('time-to-refute: a death without a suspicion, or at once; others may have heard of it, and late', () => {
  const { said, believe, dies, pass } = gossipStage();
  dies(a, c);
  believe(b, c, 'dead');
  for (const viewer of [a, b]) believe(viewer, c, 'alive');
  pass(60_000);
  believe(b, c, 'dead');
  assert.equal(said, []);
  believe(b, c, 'alive');
  pass(300_000);
  believe(a, c, 'suspect');
  pass(500);
  believe(a, c, 'dead');
  assert.equal(said, ['time-to-refute']);
  const sudden = gossipStage();
  sudden.believe(a, b, 'dead');
  assert.equal(sudden.said, ['time-to-refute']);
});

test('gossip-converges and bounded-suspicion: wrong views after healing, a suspicion in peace', () => {
  const { said, oracle, live, believe, dies } = gossipStage();
  dies(a, c);
  believe(a, c, 'alive');
  oracle.converged(live);
  assert.equal(said, []);
  believe(b, c, 'suspect');
  assert.equal(said, ['bounded-suspicion']);
  const wrong = gossipStage();
  wrong.dies(a, c);
  wrong.oracle.converged(wrong.live);
  assert.equal(wrong.said, ['gossip-converges']);
  const again = gossipStage();
  again.dies(a, c);
  again.oracle.noted({ atMs: 0, peer: a, area: 'gossip', what: 'forgotten', fields: { peer: c } });
  again.oracle.converged(again.live);
  assert.equal(again.said, [], 'c was taken out and in again: a newcomer counts as alive');
  const old = gossipStage();
  const tells = (of: PeerId, incarnation: number): void =>
    old.oracle.sent(of, gossip({ beats: [beat(c, incarnation, 1)] }));
  tells(c, 5);
  tells(a, 5);
  old.oracle.opened(c, String(c));
  tells(c, 6);
  old.oracle.converged(old.live);
  assert.equal(old.said, ['gossip-converges'], 'a has not heard of the new run');
  tells(a, 6);
  old.oracle.converged(old.live);
  assert.is(old.said.length, 1);
  const lost = gossipStage();
  lost.oracle.converged(
    lost.live.map((each) => (each.id === c ? { ...each, status: 'dead' as const } : each)));
  assert.equal(lost.said, ['gossip-converges', 'gossip-converges'], 'a and b both still count on it');
  assert.ok(convergenceMs(5) < convergenceMs(50));
});

test('bounded-gossip: a peer that talks too much in peace', () => {
  const { said, oracle, names, live, pass } = gossipStage();
  const one = gossip({ beats: [beat(c, 1, 1)] }), most = gossipBytesPerSecondMax(names.size);
  const talk = (seconds: number, bytes: number): void => {
    for (let sum = 0; sum < seconds * bytes; sum += one.length) oracle.sent(a, one);
    pass(seconds * 1_000);
    oracle.measure(names);
  };
  talk(10, 2 * most);
  assert.equal(said, [], 'there may be a reason for it');
  oracle.converged(live);
  talk(10, most / 2);
  assert.equal(said, []);
  talk(10, 2 * most);
  assert.equal(said, ['bounded-gossip']);
});

test.run();
