// Counts the messages that the peers of a large simulation send and receive.

import type { EventLine, World } from '../world/world.ts';

export interface Traffic {
  /** Sent and received together. */
  readonly messages: number;
  readonly bytes: number;
}

export interface PhaseTraffic {
  /** The mean of the workers that run at the end of the phase. */
  readonly worker: Traffic;
  /** Of the member that leads at the end of the phase. */
  readonly leader: Traffic;
}

export interface TrafficMeter {
  readonly count: (line: EventLine) => void;
  /** What was delivered since the last call. */
  take(world: World): PhaseTraffic;
}

type Tally = Map<string, { messages: number; bytes: number }>;

export function createTrafficMeter(): TrafficMeter {
  const receivedByName: Tally = new Map(),
    sentById: Tally = new Map();

  function add(tally: Tally, peer: string, bytes: number): void {
    const known = tally.get(peer);
    if (known === undefined) return void tally.set(peer, { messages: 1, bytes });
    known.messages += 1;
    known.bytes += bytes;
  }

  function meanOf(machines: World['machines']): Traffic {
    const parts = machines.flatMap(({ name, id }) => [receivedByName.get(name), sentById.get(id)]);
    const mean = (field: keyof Traffic): number =>
      parts.reduce((sum, part) => sum + (part?.[field] ?? 0), 0) / Math.max(1, machines.length);
    return { messages: mean('messages'), bytes: mean('bytes') };
  }

  return {
    count({ peer, event }) {
      if (!('frame' in event)) return;
      add(receivedByName, peer, event.frame.length);
      if ('from' in event) add(sentById, event.from, event.frame.length);
    },
    take({ machines }) {
      const traffic = {
        worker: meanOf(machines.filter(({ isWorker, life }) => isWorker && life !== null)),
        leader: meanOf(machines.filter(({ life }) => life?.peer.log().ready)),
      };
      receivedByName.clear();
      sentById.clear();
      return traffic;
    },
  };
}
