// Fetches reports on actors from the peers that run them, and answers such queries from other peers.

import type { PeerId } from '../../cluster/ids.ts';
import { dashboardLimits } from '../../cluster/limits/dashboard.ts';
import type { PeerMessage } from '../../cluster/messages.ts';
import type { Core } from '../core/core.ts';
import { senderOf } from '../core/send.ts';
import { reportActors } from './statecharts.ts';

/** Takes an ActorReport as JSON, or null if the peer didn't answer. */
type Done = (report: string | null) => void;

export interface ActorQueries {
  ask(peer: PeerId, selectors: readonly string[], done: Done): void;
  message(from: PeerId, message: Extract<PeerMessage, { kind: `actors-${string}` }>): void;
}

export function createActorQueries(core: Core): ActorQueries {
  const send = senderOf(core);
  const pending = new Map<string, Done>();
  let count = 0;

  const report = (selectors: readonly string[]): string =>
    JSON.stringify(reportActors(core.config.name, core.actors ?? new Set(), selectors));
  const keyOf = (peer: PeerId, id: string): string => `actors/${peer}/${id}`;

  function settle(key: string, answer: string | null): void {
    const done = pending.get(key);
    pending.delete(key);
    core.disarm(key);
    done?.(answer);
  }

  return {
    ask(peer, selectors, done) {
      if (peer === core.self) return done(report(selectors));
      if (pending.size >= dashboardLimits.actorQueriesMax) return done(null);
      count += 1;
      // A late reply to a query from before a restart must not go to another user.
      const id = `${core.incarnation}/${count}`;
      const key = keyOf(peer, id);
      pending.set(key, done);
      core.arm(key, dashboardLimits.actorQueryMs, () => settle(key, null));
      send(peer, { kind: 'actors-ask', id, selectors });
    },
    message(from, message) {
      if (message.kind === 'actors-reply') settle(keyOf(from, message.id), message.report);
      else send(from, { kind: 'actors-reply', id: message.id, report: report(message.selectors) });
    },
  };
}
