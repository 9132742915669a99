// Oracles of the gossip plane, judged from what peers believe (their notes of liveness) and how much they
// say: views agree soon after the last fault, nobody is suspected for nothing, and talk is bounded. What they
// say is judged in `words.ts`.

import type { PeerId } from '../../../../cluster/ids.ts';
import type { Liveness } from '../../../../cluster/protocol/gossip.ts';
import { limits } from '../../../../cluster/limits.ts';
import type { Note } from '../../ports/trace.ts';
import type { Report } from '../oracle.ts';
import { decodeMessage } from '../../../../cluster/wire.ts';
import { createWordsOracle } from './words.ts';
import type { ReadMessage } from './words.ts';

/** Who should be seen as what. */
export interface Expected { readonly id: PeerId; readonly name: string; readonly status: 'alive' | 'dead' }

export interface GossipOracle {
  /** A frame of gossip leaves a peer. */
  sent(peer: PeerId, frame: Uint8Array, to?: PeerId): void;
  noted(note: Note): void;
  /** A process starts: it knows nothing, and its words are those of a new run. */
  opened(peer: PeerId, name: string): void;
  /** The members by this peer's log changed. */
  members(peer: PeerId): void;
  /** A peer's disk was emptied: its next run knows no incarnation of before. */
  wiped(peer: PeerId): void;
  /** Compares every view of a live peer with what is so; from now on nobody may be suspected. */
  converged(expected: readonly Expected[]): void;
  /** Bytes of gossip per peer and second, since the last call. */
  measure(names: ReadonlyMap<PeerId, string>): void;
}

/**
 * After the last fault all views are right within so many probe intervals × log2(members + 1): 24 s for 3
 * members, 32 s for 5. Seen: 11 s at most.
 */
export const convergenceRounds = 12;
export const convergenceMs = (members: number): number =>
  Math.ceil(convergenceRounds * Math.log2(members + 1)) * limits.probeIntervalMs;

/**
 * In peace, bytes per second of one peer: a ping and its answer per interval, others' pings answered, each
 * with the rumours and beats that are new. Seen: 226 for 3 members, 433 for 5, 857 for 9.
 */
export const gossipBytesPerSecondMax = (members: number): number => 500 + 300 * members;

/** For 3 members it takes 1.5 s at least, by a clock that is a fifth too fast 1.2 s. */
const timeToRefuteMs = 1_200;
/** A death that was refuted may come to those who were cut off or asleep so long after. */
const heardLateMs = 120_000;

export function createGossipOracle(
  report: Report, nowMs: () => number, readMessage: ReadMessage = decodeMessage, sampled = false,
): GossipOracle {
  const words = createWordsOracle(report, readMessage, sampled);
  /** By viewer's name: what it believes of others; whoever is not there is taken for alive. */
  const views = new Map<string, Map<string, Liveness>>();
  let calm: ReadonlyMap<string, Expected> | null = null;
  /** Since when somebody has held this member for suspect. */
  const suspectMs = new Map<string, number>();
  /** When somebody last took it for dead. */
  const deadMs = new Map<string, number>();
  const bytes = new Map<PeerId, number>();
  let measuredMs = 0;

  return {
    sent(peer, frame, to) {
      bytes.set(peer, (bytes.get(peer) ?? 0) + frame.length);
      words.sent(peer, frame, to);
    },
    noted({ peer, area, what, fields }) {
      if (area !== 'gossip') return;
      const subject = String(fields['peer']), status = fields['status'] as Liveness;
      // Who is taken out and in again may be both at once: only the viewer can say that it forgot.
      if (what === 'forgotten') return void views.get(peer)?.delete(subject);
      if (what !== 'liveness') return;
      let view = views.get(peer);
      if (view === undefined) views.set(peer, view = new Map());
      view.set(subject, status);
      checkTime(peer, subject, status);
      const expected = calm?.get(subject);
      if (status === 'alive' || expected?.status !== 'alive' || !isCalm(peer)) return;
      report('bounded-suspicion',
        `${peer} marked ${expected.name} as ${status}, although it is healthy and no fault is active`);
    },
    opened(peer, name) {
      words.opened(peer);
      views.delete(name);
    },
    members: words.forget,
    wiped: words.wiped,
    converged(expected) {
      const live = expected.filter(({ status }) => status === 'alive');
      for (const viewer of live) {
        for (const { id, name, status } of expected) {
          if (id === viewer.id) continue;
          if (status === 'alive' && words.isOld(viewer.id, id)) {
            report('gossip-converges',
              `${viewer.name} still relays a heartbeat that ${name} sent before its last restart`);
          }
          const believed = views.get(viewer.name)?.get(id) ?? 'alive';
          if (believed === status) continue;
          report('gossip-converges', `${viewer.name} sees ${name} as ${believed}; expected ${status}`);
        }
      }
      calm = new Map(expected.map((each) => [each.id, each]));
    },
    measure(names) {
      const seconds = (nowMs() - measuredMs) / 1_000, most = gossipBytesPerSecondMax(names.size);
      for (const [peer, sum] of bytes) {
        if (calm !== null && seconds >= 5 && sum / seconds > most) {
          report('bounded-gossip', `${names.get(peer) ?? peer} sends ${Math.round(sum / seconds)} bytes of gossip a `
            + `second; expected at most ${most}`);
        }
      }
      bytes.clear();
      measuredMs = nowMs();
    },
  };

  /** The first who takes somebody for dead has waited; the others may have heard it, and may hear it late. */
  function checkTime(viewer: string, subject: string, status: Liveness): void {
    const sinceMs = suspectMs.get(subject), now = nowMs();
    if (status === 'suspect') return void suspectMs.set(subject, sinceMs ?? now);
    if (status === 'alive') {
      const isSuspect = sinceMs !== undefined
        && [...views.values()].some((view) => view.get(subject) === 'suspect');
      if (!isSuspect) suspectMs.delete(subject);
      return;
    }
    const forMs = now - (sinceMs ?? now), isOld = now - (deadMs.get(subject) ?? -Infinity) < heardLateMs;
    deadMs.set(subject, now);
    if (forMs >= timeToRefuteMs || isOld) return;
    report('time-to-refute', `${viewer} declared ${subject} dead after suspecting it for ${Math.round(forMs)} ms; `
      + `expected at least ${timeToRefuteMs} ms`);
  }

  function isCalm(viewer: string): boolean {
    return [...calm?.values() ?? []].some(({ name, status }) => name === viewer && status === 'alive');
  }
}
