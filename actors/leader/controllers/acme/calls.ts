// The leader's memory of its calls to the ACME port: for each certificate, the last reply and how long to pause.
// Nothing in it is needed to continue an order, so a new leader starts without it.

import { acmeLimits } from '../../../../cluster/limits/acme.ts';
import type { AcmeCall, AcmeReply } from '../../../../cluster/ports/acme.ts';
import { backoffMs } from '../../../core/backoff.ts';
import type { PeerServices } from '../../../core/services.ts';

export interface Conversation {
  /** It stays until the next call or pause, so that a write that was lost is decided again. */
  readonly reply: AcmeReply | null;
  /** How long until the next step. Infinite while a call is under way. */
  waitMs(): number;
  call(call: AcmeCall, replied: () => void): void;
  /** Drops the reply. Each pause is longer than the last for the same cause. Returns how many there have been. */
  pause(cause: string, atLeastMs?: number): number;
}

export interface Calls {
  /** A new `topic` starts a new conversation, and the old one's reply is dropped. */
  conversation(key: string, topic: string): Conversation;
  forget(key: string): void;
}

export function createCalls(services: PeerServices): Calls {
  const conversations = new Map<string, { readonly topic: string; readonly conversation: Conversation }>();
  /** At most one for each certificate, oldest first. */
  const queued = new Map<string, { readonly call: AcmeCall; readonly done: (reply: AcmeReply) => void }>();
  let inFlight = 0;

  function startQueued(): void {
    const { host } = services;
    for (const [key, { call, done }] of queued) {
      if (host?.ports.acme === undefined || inFlight >= acmeLimits.callsInFlightMax) return;
      queued.delete(key);
      inFlight += 1;
      const op = host.expect('acme', acmeLimits.callMs, (reply) => {
        inFlight -= 1;
        done(reply ?? { type: 'unavailable', detail: 'no answer in time' });
        startQueued();
      });
      host.ports.acme.call(op, call);
    }
  }

  function begin(key: string): Conversation {
    const pauses = new Map<string, number>();
    const notFoundCounts = new Map<AcmeCall['type'], number>();
    let resumeAtMs = 0;
    /** What stays lost for a minute is not a replica's lag. */
    function refusedIfLost({ type }: AcmeCall, reply: AcmeReply): AcmeReply {
      if (reply.type !== 'not-found') return reply;
      const count = (notFoundCounts.get(type) ?? 0) + 1;
      notFoundCounts.set(type, count);
      return count > acmeLimits.notFoundRetriesMax ? { type: 'refused', of: 'record', detail: reply.detail } : reply;
    }
    const conversation = {
      reply: null as AcmeReply | null,
      waitMs: () => Math.max(0, resumeAtMs - services.nowMs()),
      call(call: AcmeCall, replied: () => void) {
        resumeAtMs = Infinity;
        const done = (reply: AcmeReply): void => {
          conversation.reply = refusedIfLost(call, reply);
          resumeAtMs = 0;
          replied();
        };
        queued.set(key, { call, done });
        startQueued();
      },
      pause(cause: string, atLeastMs = 0) {
        const { pollMsMin, pollMsMax } = acmeLimits;
        conversation.reply = null;
        const count = (pauses.get(cause) ?? 0) + 1;
        pauses.set(cause, count);
        resumeAtMs = services.nowMs() + Math.max(atLeastMs, backoffMs(count, pollMsMin, pollMsMax));
        return count;
      },
    };
    return conversation;
  }

  function forget(key: string): void {
    conversations.delete(key);
    queued.delete(key);
  }

  return {
    forget,
    conversation(key, topic) {
      const known = conversations.get(key);
      if (known?.topic === topic) return known.conversation;
      forget(key);
      const conversation = begin(key);
      conversations.set(key, { topic, conversation });
      return conversation;
    },
  };
}
