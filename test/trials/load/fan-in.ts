// Many members start sending to one peer at the same moment, as they do to a new leader. It uses the real network
// adapter over loopback, all in one process.

import { setTimeout as sleep } from 'node:timers/promises';
import { generateKeyPair } from '@libp2p/crypto/keys';
import type { NetworkEvent, NetworkMember } from '../../../cluster/ports.ts';
import { createNetwork } from '../../../runtime/replication/libp2p.ts';
import type { Network } from '../../../runtime/replication/libp2p.ts';
import { until } from '../../e2e/cluster.ts';

export interface FanIn {
  readonly sent: number;
  readonly lost: number;
  readonly disconnects: number;
  /** Until the first message of every sender had arrived. */
  readonly connectMs: number;
}

const patienceMs = 90_000,
  betweenRoundsMs = 1_000;

/** Each sender sends one message a round until all are connected, and for `rounds` more. */
export async function fanIn(size: number, rounds: number): Promise<FanIn> {
  let received = 0,
    disconnects = 0,
    connectMs = 0,
    sent = 0;
  const heard = new Set<string>();
  const receiver = await open((event) => {
    if (event.type === 'disconnected') disconnects += 1;
    if (event.type !== 'message') return;
    received += 1;
    heard.add(event.from);
  });
  const senders: Network[] = [];
  const dropped = (): number => senders.reduce((sum, sender) => sum + sender.stats().dropped, 0);
  try {
    while (senders.length < size) senders.push(await open(() => undefined));
    receiver.setMembers(senders.map(memberOf));
    for (const sender of senders) sender.setMembers([memberOf(receiver)]);
    const startMs = performance.now();
    const sendRound = async (): Promise<void> => {
      for (const sender of senders) sender.send(receiver.peerId, new Uint8Array(200));
      sent += size;
      await sleep(betweenRoundsMs);
    };
    while (heard.size < size && connectMs < patienceMs) {
      await sendRound();
      connectMs = performance.now() - startMs;
    }
    for (let round = 0; round < rounds; round += 1) await sendRound();
    await until('the last messages', () => received + dropped() >= sent, patienceMs);
    return { sent, lost: sent - received, disconnects, connectMs };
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
