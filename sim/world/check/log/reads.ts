// The oracle of read indexes: up to where a leader lets others read is no less than what was committed when
// they asked, wherever that was committed. What always holds: a question is of one run of its peer; an answer
// to a former run's is none to this one's, whatever its number.

import type { PeerId } from '../../../../cluster/ids.ts';
import { decodeMessage, isRefusal } from '../../../../cluster/wire.ts';
import { frameKinds, kindOf } from '../facts/frames.ts';
import type { Report } from '../oracle.ts';

export interface ReadsOracle {
  sent(peer: PeerId, to: PeerId, frame: Uint8Array): void;
  /** A process ended: nobody waits for answers to what it asked. */
  ended(peer: PeerId): void;
}

/** `committed`: the newest index that is known to be. */
export function createReadsOracle(report: Report, committed: () => number): ReadsOracle {
  /** By who asks: what was committed when it first asked each question; it may ask again. */
  const asked = new Map<PeerId, Map<number, number>>();

  return {
    sent(peer, to, frame) {
      const isAnswer = frame[0] === 0x94 && frame[1] === frameKinds['read-reply'];
      if (!isAnswer && kindOf(frame) !== frameKinds.read) return;
      const message = decodeMessage(frame);
      if (isRefusal(message)) return;
      if (message.kind === 'read') {
        const own = asked.get(peer) ?? new Map<number, number>();
        asked.set(peer, own);
        if (!own.has(message.id)) own.set(message.id, committed());
      }
      if (message.kind !== 'read-reply') return;
      const floor = asked.get(to)?.get(message.id);
      if (message.index === null || floor === undefined || message.index >= floor) return;
      report('reads-are-current',
        `${peer} gave ${to} the read index ${message.index}; expected at least ${floor}, which was committed when it `
        + 'asked');
    },
    ended: (peer) => { asked.delete(peer); },
  };
}
