// Finds a member that will serve this worker. It dials them in a random order, so that workers spread evenly, and
// dials the next without giving up on one that is slow. The first to accept wins. link-machine.ts has the timing.

import type { PeerId } from '../../cluster/ids.ts';
import { workerLimits } from '../../cluster/limits/workers.ts';
import type { LogMember } from '../../cluster/protocol/log.ts';
import type { Cursor, DoorMessage } from '../../cluster/protocol/workers.ts';
import { encodeWorkerMessage } from '../../cluster/wire/workers.ts';
import { releaseOf } from '../core/core.ts';
import type { Core } from '../core/core.ts';

export interface Search {
  /** The addresses for one round. Those of `avoided` come last. */
  addresses(avoided: PeerId | null): readonly string[];
  dial(address: string): void;
  /** Gives up on the members that haven't answered. */
  stop(): void;
  dialled(address: string, peer: PeerId | null, error: string | null): void;
  message(from: PeerId, message: DoorMessage): void;
  disconnected(peer: PeerId): void;
}

export interface SearchHooks {
  members(): readonly LogMember[];
  isSearching(): boolean;
  /** Lower is tried first. */
  rank(member: LogMember): number;
  position(): { readonly cursor: Cursor; readonly resumes: boolean };
  attached(member: PeerId, session: string): void;
  removed(epoch: number): void;
  /** Why the latest attempt failed. */
  failed(reason: string): void;
}

export function createSearch(core: Core, hooks: SearchHooks): Search {
  const { network } = core.ports;
  const dialling = new Set<string>();
  /** By member: the session that it was asked for, and when. */
  const asked = new Map<PeerId, { readonly session: string; readonly atMs: number }>();
  let sessions = 0;

  function addresses(avoided: PeerId | null): readonly string[] {
    const drawn = hooks
      .members()
      .map((member) => ({
        member,
        rank: member.id === avoided ? Infinity : hooks.rank(member),
        lot: core.random.u32(),
      }));
    const lists = drawn
      .sort((a, b) => (a.rank === b.rank ? a.lot - b.lot : a.rank - b.rank))
      .map(({ member }) => member.addresses);
    return [...new Set([...lists.flatMap((list) => list.slice(0, 1)), ...(core.config.peers ?? []), ...lists.flat()])];
  }

  const { failed } = hooks;

  return {
    addresses,
    dial(address) {
      if (dialling.has(address)) return;
      dialling.add(address);
      network.dial(address);
    },
    stop() {
      for (const member of asked.keys()) network.workers?.close(member);
      asked.clear();
    },
    dialled(address, peer, error) {
      if (!dialling.delete(address) || !hooks.isSearching()) return;
      if (peer === null) return failed(error ?? `${address}: no answer`);
      if (!hooks.members().some(({ id }) => id === peer))
        return failed(`the peer at ${address} is not a member that this worker knows`);
      const earlier = asked.get(peer),
        isPending = earlier !== undefined && core.now() - earlier.atMs < workerLimits.attachPatienceMs;
      const session = isPending ? earlier.session : `${core.incarnation}.${(sessions += 1)}`;
      if (!isPending) asked.set(peer, { session, atMs: core.now() });
      network.workers?.open(peer);
      network.sendJoin(
        peer,
        encodeWorkerMessage({
          type: 'attach',
          session,
          name: core.config.name,
          levels: releaseOf(core),
          ...hooks.position(),
        }),
      );
    },
    message(from, message) {
      if (!('session' in message) || message.type === 'attach' || asked.get(from)?.session !== message.session) return;
      asked.delete(from);
      if (message.type === 'declined') {
        network.workers?.close(from);
        return failed(message.reason);
      }
      if (message.type === 'attached') hooks.attached(from, message.session);
      else hooks.removed(message.epoch);
    },
    disconnected(peer) {
      if (asked.delete(peer)) failed('the connection was lost');
    },
  };
}
