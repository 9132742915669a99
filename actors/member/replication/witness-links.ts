// Finds the voters that a witness reaches only through another member, and tells the other members.
//
// Gossip calls such a voter alive, and the leader may hear both. Yet the two can't elect a leader once the member between
// them fails, which is what the witness is for. The network knows such a pair only if it has found a relay for it.

import type { PeerId } from '../../../cluster/ids.ts';
import { limits } from '../../../cluster/limits.ts';
import type { PeerMessage } from '../../../cluster/messages.ts';
import type { GossipMessage } from '../../../cluster/protocol/gossip.ts';
import type { LogMember } from '../../../cluster/protocol/log.ts';
import type { Core } from '../../core/core.ts';

export interface WitnessLinks {
  sending(message: GossipMessage): void;
  received(from: PeerId, message: GossipMessage): void;
  /** Call it with each heartbeat of this peer. Only a witness that lacks a link sends anything. */
  report(members: () => readonly LogMember[]): void;
  reported(witness: PeerId, voters: readonly PeerId[]): void;
  /** Each is a witness, and a voter that it can't reach directly. */
  missing(): readonly (readonly [PeerId, PeerId])[];
}

/** A link is missing once this many probes in a row were answered only through other members. Each pings twice. */
const indirectProbesMax = 2;
/** A report outlasts the loss of the next one. */
const reportMs = 2.5 * limits.beatIntervalMs;

export function createWitnessLinks(core: Core, send: (to: PeerId, message: PeerMessage) => void): WitnessLinks {
  let indirectProbe: { readonly sequence: number; readonly target: PeerId } | null = null;
  /** By member, since its last direct answer. */
  const indirectAnswers = new Map<PeerId, number>();
  const reports = new Map<PeerId, readonly PeerId[]>();

  function reported(witness: PeerId, voters: readonly PeerId[]): void {
    reports.set(witness, voters);
    core.arm(`witness-links/${witness}`, reportMs, () => void reports.delete(witness));
  }

  function report(members: readonly LogMember[]): void {
    for (const peer of indirectAnswers.keys()) if (!members.some(({ id }) => id === peer)) indirectAnswers.delete(peer);
    const voters = members.filter(({ voter }) => voter);
    if (!voters.some(({ id, witness }) => id === core.self && witness)) return;
    const apart = voters.map(({ id }) => id).filter((id) => (indirectAnswers.get(id) ?? 0) >= indirectProbesMax);
    if (apart.length === 0) return;
    reported(core.self, apart);
    // In a larger cluster, this would open a connection to every member.
    const readers = members.length <= limits.fullMeshMembersMax ? members : voters;
    for (const { id } of readers) if (id !== core.self) send(id, { kind: 'missing-links', voters: apart });
  }

  return {
    sending(message) {
      if (message.type === 'ping-request') indirectProbe = { sequence: message.sequence, target: message.target };
    },
    received(from, { type, sequence }) {
      if (type !== 'ack') return;
      indirectAnswers.delete(from);
      if (sequence !== indirectProbe?.sequence) return;
      const { target } = indirectProbe;
      indirectProbe = null;
      if (from !== target) indirectAnswers.set(target, (indirectAnswers.get(target) ?? 0) + 1);
    },
    report(members) {
      if (indirectAnswers.size > 0) report(members());
    },
    reported,
    missing: () => [...reports].flatMap(([witness, voters]) => voters.map((voter) => [witness, voter] as const)),
  };
}
