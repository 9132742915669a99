// Members that can't dial each other, on real sockets. The harness gives them each other's address on a closed port.

import { setTimeout as sleep } from 'node:timers/promises';
import { setFlagsFromString } from 'node:v8';
import { runInNewContext } from 'node:vm';
import { generateKeyPair } from '@libp2p/crypto/keys';
import { test } from 'uvu';
import * as assert from 'uvu/assert';
import { createNetwork } from '../../runtime/replication/libp2p.ts';
import { until } from '../until.ts';

const nowhere = ['127.0.0.1:1'],
  running = [];

async function start() {
  const peer = { bytes: 0, disconnects: 0, senders: new Set() };
  peer.network = await createNetwork({
    privateKey: await generateKeyPair('Ed25519'),
    listen: ['127.0.0.1:0'],
    usesRelays: true,
    deliver({ type, from, frame }) {
      if (type === 'disconnected') peer.disconnects++;
      if (type !== 'message') return;
      peer.bytes += frame.length;
      peer.senders.add(from);
    },
  });
  running.push(peer);
  return Object.assign(peer, { id: peer.network.peerId });
}

const at = ({ id, network }, addresses = network.addresses()) => ({ id, addresses });

function reaches(from, to) {
  to.senders.delete(from.id);
  return until('a message', () => to.senders.has(from.id) || void from.network.send(to.id, Uint8Array.of(1)));
}

function heldBytes() {
  setFlagsFromString('--expose-gc');
  runInNewContext('gc')();
  runInNewContext('gc')();
  return process.memoryUsage().arrayBuffers;
}

test.after.each(() => Promise.all(running.splice(0).map(({ network }) => network.close())));

test('a third member relays without a limit, keeps none of the bytes, and is left once a direct connection works', async () => {
  const [a, b, relay] = await Promise.all([start(), start(), start()]);
  relay.network.setMembers([at(a), at(b)]);
  a.network.setMembers([at(relay), at(b, nowhere)]);
  b.network.setMembers([at(relay), at(a, nowhere)]);
  await Promise.all([reaches(a, b), reaches(b, a)]);

  const before = heldBytes(),
    frame = new Uint8Array(2 ** 20),
    frames = 24;
  for (let sent = 0; sent < frames; sent++) {
    const expected = [a, b].map(({ bytes }) => bytes + frame.length);
    a.network.send(b.id, frame);
    b.network.send(a.id, frame);
    await until('a megabyte each way', () => a.bytes >= expected[0] && b.bytes >= expected[1]);
  }
  assert.ok(heldBytes() - before < (frames * frame.length) / 2, 'the relay holds on to what it has passed on');
  assert.is(relay.bytes, 0);
  for (const { network } of [a, b, relay]) assert.equal(network.relayed()[0].toSorted(), [a.id, b.id].sort());

  // Both kinds of connection may be open for only a few milliseconds, so a gap between them is judged by its event.
  const disconnectsBefore = a.disconnects + b.disconnects;
  a.network.setMembers([at(relay), at(b)]);
  await until('the circuits to close', () => [a, b, relay].every(({ network }) => network.relayed().length === 0));
  const count = ({ network }) => network.stats().connections;
  await until('one direct connection', () => count(a) + count(b) - count(relay) === 2);
  assert.is(a.disconnects + b.disconnects, disconnectsBefore, 'the circuit closed before the direct connection opened');
  await running.splice(running.indexOf(relay), 1)[0].network.close();
  await reaches(a, b);
});

test("nobody is relayed to or from a peer that the relay doesn't count as a member", async () => {
  const [a, b, outsider, relay] = await Promise.all([start(), start(), start(), start()]);
  relay.network.setMembers([at(a), at(b)]);
  for (const peer of [a, b, outsider]) {
    peer.network.setMembers([
      at(relay),
      ...[a, b, outsider].filter((other) => other !== peer).map((other) => at(other, nowhere)),
    ]);
  }
  const talking = setInterval(
    () =>
      [
        [outsider, a],
        [b, outsider],
      ].forEach(([from, to]) => from.network.send(to.id, Uint8Array.of(1))),
    50,
  );
  try {
    await reaches(a, b);
    await sleep(2_000);
  } finally {
    clearInterval(talking);
  }
  assert.not.ok(a.senders.has(outsider.id));
  assert.is(outsider.bytes, 0);
});

test.run();
