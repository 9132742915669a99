// Many members start sending to one peer at the same moment, as they do to a new leader. It uses the real network
// adapter over loopback, all in one process, and fails if a message is lost. SENDERS sets their number.

import { setTimeout as sleep } from 'node:timers/promises';
import { generateKeyPair } from '@libp2p/crypto/keys';
import type { NetworkEvent, NetworkMember } from '../cluster/ports.ts';
import { createNetwork } from '../runtime/ports/libp2p.ts';
import type { Network } from '../runtime/ports/libp2p.ts';
import { until } from '../test/e2e/cluster.ts';
import { count, ms, printTable, sizeFrom } from './figures.ts';

export interface FanIn {
  readonly sent: number;
  readonly lost: number;
  readonly disconnects: number;
  /** Until the first message of every sender had arrived. */
  readonly connectMs: number;
}

const patienceMs = 90_000, betweenRoundsMs = 1_000;

export async function benchSenders(): Promise<void> {
  const senders = sizeFrom('SENDERS', 500);
  const { sent, lost, disconnects, connectMs } = await fanIn(senders, 10);
  printTable(`senders: ${senders} members send to one peer`, ['sent', 'lost', 'disconnects', 'ms to connect all'],
    [[count(sent), count(lost), count(disconnects), ms(connectMs)]]);
  if (lost > 0) process.exitCode = 1;
}

export async function fanIn(size: number, rounds: number): Promise<FanIn> {
  let received = 0, disconnects = 0, connectMs = 0;
  const receiver = await open(({ type }) => {
    if (type === 'message') received += 1;
    if (type === 'disconnected') disconnects += 1;
  });
  const senders: Network[] = [];
  const dropped = (): number => senders.reduce((sum, sender) => sum + sender.stats().dropped, 0);
  try {
    while (senders.length < size) senders.push(await open(() => undefined));
    receiver.setMembers(senders.map(memberOf));
    for (const sender of senders) sender.setMembers([memberOf(receiver)]);
    const startMs = performance.now();
    for (let round = 1; round <= rounds; round += 1) {
      if (round > 1) await sleep(betweenRoundsMs);
      for (const sender of senders) sender.send(receiver.peerId, new Uint8Array(200));
      await until(`the messages of round ${round}`, () => received + dropped() >= round * size, patienceMs);
      if (round === 1) connectMs = performance.now() - startMs;
    }
    return { sent: rounds * size, lost: rounds * size - received, disconnects, connectMs };
  } finally {
    await Promise.all([receiver, ...senders].map((network) => network.close()));
  }
}

async function open(deliver: (event: NetworkEvent) => void): Promise<Network> {
  return createNetwork({ privateKey: await generateKeyPair('Ed25519'), listen: ['127.0.0.1:0'], deliver });
}

function memberOf(network: Network): NetworkMember {
  return { id: network.peerId, addresses: network.addresses() };
}
