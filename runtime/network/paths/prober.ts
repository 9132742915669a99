// Sends and answers path probes on one UDP socket.

import { randomBytes } from 'node:crypto';
import type { Socket } from 'node:dgram';
import { pathLimits } from '../../../cluster/limits/paths.ts';
import type { ProbeOutcome } from '../../../cluster/ports/paths.ts';
import { decodePacket, encodePacket, nodeTag, smallPacketBytes } from './packet.ts';
import type { Packet } from './packet.ts';

export interface Prober {
  probe(node: string, to: Address): Promise<ProbeOutcome>;
  /** The number of questions answered since the last call. */
  takeHeard(): number;
}

export interface Address {
  readonly ip: string;
  readonly port: number;
}

/**
 * What is left for pods by common links: Ethernet, cloud networks, PPPoE, WireGuard, IPsec and the IPv6 minimum. The
 * multiples of 16 are for WireGuard, which pads its packets to those.
 */
const usualSizes = [1_450, 1_424, 1_410, 1_400, 1_392, 1_370, 1_360, 1_350, 1_328, 1_300, 1_230, 1_216, 1_000, 576];

export function createProber(socket: Socket, ownName: string, mtu: number): Prober {
  const ownTag = nodeTag(ownName);
  /** By id. Each is removed when its exchange ends. */
  const waiting = new Map<string, (answer: Packet) => void>();
  let heard = 0;

  function send(packet: Packet, { ip, port }: Address): void {
    try {
      // A packet that can't be sent counts as lost.
      socket.send(encodePacket(packet), port, ip, () => undefined);
    } catch {
      // The socket has closed, or the question came from port 0.
    }
  }

  socket
    .on('error', () => undefined)
    .on('message', (data, { address, port }) => {
      const packet = decodePacket(data);
      if (packet?.kind === 'answer') waiting.get(packet.id)?.(packet);
      if (packet?.kind !== 'question' || packet.tag !== ownTag) return;
      heard += 1;
      send({ ...packet, kind: 'answer', mtu }, { ip: address, port });
    });

  /**
   * Asks with a packet of this size, and later again along with the `smaller` ones. Returns the largest answer, at once
   * if it has `enough` bytes.
   */
  function exchange(
    node: string,
    to: Address,
    bytes: number,
    smaller: readonly number[],
    enough = bytes,
  ): Promise<Packet | null> {
    const { promise, resolve } = Promise.withResolvers<Packet | null>();
    const id = randomBytes(8).toString('hex'),
      tag = nodeTag(node);
    const ask = (size: number): void => send({ kind: 'question', mtu, id, tag, bytes: size }, to);
    let largest: Packet | null = null;
    const timers = [
      setTimeout(() => [bytes, ...smaller].forEach(ask), pathLimits.resendMs),
      // After a stall of this process, timers run before the answers that arrived meanwhile are read.
      setTimeout(() => setImmediate(finish), pathLimits.answerTimeoutMs),
    ];
    function finish(): void {
      timers.forEach(clearTimeout);
      waiting.delete(id);
      resolve(largest);
    }
    waiting.set(id, (answer) => {
      if (answer.bytes > (largest?.bytes ?? 0)) largest = answer;
      if (answer.bytes >= enough) finish();
    });
    ask(bytes);
    return promise;
  }

  return {
    async probe(node, to) {
      // A healthy path takes one packet each way.
      const first = await exchange(node, to, mtu, [smallPacketBytes], smallPacketBytes);
      if (first === null) return { passed: 'none' };
      // TCP keeps to the smaller MTU of the two ends.
      const full = Math.min(mtu, first.mtu);
      if (first.bytes >= full) return { passed: 'all' };
      const large = await exchange(node, to, full, [...usualSizes.filter((size) => size < full), smallPacketBytes]);
      if (large === null) return { passed: 'none' };
      return large.bytes >= full ? { passed: 'all' } : { passed: 'small', bytes: large.bytes };
    },
    takeHeard() {
      const count = heard;
      heard = 0;
      return count;
    },
  };
}
