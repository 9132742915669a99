// Asks nodes to say when their rules have dropped a pod, and answers such questions from the leader.

import type { PeerId } from '../../cluster/ids.ts';
import { drainLimits } from '../../cluster/limits/drain.ts';
import type { PeerMessage } from '../../cluster/messages.ts';
import type { Core } from '../core/core.ts';
import { senderOf } from '../core/send.ts';
import type { RouteQuestion } from '../core/services.ts';

export interface RouteQueries {
  /** Calls `done` once: with true when all the peers have dropped the address, or with false after a drain's time. */
  ask(peers: readonly PeerId[], question: RouteQuestion, done: (isDropped: boolean) => void): void;
  message(from: PeerId, message: Extract<PeerMessage, { kind: `routes-${string}` }>): void;
}

interface Round {
  readonly silent: Set<PeerId>;
  readonly done: (isDropped: boolean) => void;
}

/** `whenDropped` asks this node's own rules. */
export function createRouteQueries(
  core: Core,
  whenDropped: (question: RouteQuestion, done: () => void) => void,
): RouteQueries {
  const send = senderOf(core);
  const rounds = new Map<string, Round>();
  let count = 0;

  function finish(id: string, isDropped: boolean): void {
    const round = rounds.get(id);
    rounds.delete(id);
    core.disarm(`routes/${id}`);
    core.defer(() => round?.done(isDropped));
  }

  function confirmed(id: string, peer: PeerId): void {
    const silent = rounds.get(id)?.silent;
    if (silent?.delete(peer) === true && silent.size === 0) finish(id, true);
  }

  return {
    ask(peers, question, done) {
      count += 1;
      // A late reply to a question from before a restart must not count for another pod.
      const id = `${core.incarnation}/${count}`;
      rounds.set(id, { silent: new Set(peers), done });
      core.arm(`routes/${id}`, drainLimits.seconds * 1_000, () => finish(id, false));
      for (const peer of peers) {
        if (peer === core.self) whenDropped(question, () => confirmed(id, peer));
        else send(peer, { kind: 'routes-ask', id, ...question });
      }
    },
    message(from, message) {
      if (message.kind === 'routes-reply') return confirmed(message.id, from);
      const { id, ip, revision } = message;
      whenDropped({ ip, revision }, () => send(from, { kind: 'routes-reply', id }));
    },
  };
}
