// What a worker knows of the cluster: its objects, its pods' tokens and the members. All of it survives a restart.

import { revision } from '../../cluster/ids.ts';
import { resources } from '../../cluster/objects/objects.ts';
import type { DiskRecovery } from '../../cluster/ports.ts';
import type { LogMember } from '../../cluster/protocol/log.ts';
import type { Cursor, IssuedToken, TokenRequest, UpdateFrame, UpdateHead } from '../../cluster/protocol/workers.ts';
import { moveOn } from '../../cluster/state/state.ts';
import { applyUpdate, linesOf, nothingHeld } from '../../cluster/workers/held-set.ts';
import type { Changed } from '../../cluster/workers/held-set.ts';
import { chunksOf, framesOf, headIn } from '../../cluster/workers/lines.ts';
import type { Core } from '../core/core.ts';
import { createJournal, storedUpdates } from './journal.ts';
import type { Journal } from './journal.ts';

export interface Store extends Pick<Journal, 'event' | 'isStored'> {
  /** Whether it has ever had a complete set of objects. */
  isLoaded(): boolean;
  cursor(): Cursor;
  members(): readonly LogMember[];
  token(request: TokenId): IssuedToken | undefined;
  /** The worker has just been admitted, perhaps to another cluster than that of its stored objects. */
  admitted(members: readonly LogMember[]): void;
  /** Null, and nothing changes, if the update is older than the objects or relies on some that are missing. */
  apply(frames: readonly UpdateFrame[]): { readonly head: UpdateHead; readonly changed: readonly Changed[] } | null;
}

type TokenId = Pick<TokenRequest, 'podUid' | 'audience' | 'expirationSeconds'>;
export const tokenId = ({ podUid, audience, expirationSeconds }: TokenId): string =>
  `${podUid} ${expirationSeconds} ${audience}`;

const origin: Cursor = { epoch: 0, revision: revision(0) };

export function createStore(core: Core, recovery: DiskRecovery): Store {
  const tokens = new Map<string, IssuedToken>();
  let held = nothingHeld,
    cursor = origin,
    members: readonly LogMember[] = [],
    latest: UpdateHead | null = null;
  const journal = createJournal(core.ports.disk, recovery, completeUpdate);

  function take(frames: readonly UpdateFrame[], after: Cursor): ReturnType<Store['apply']> {
    const pieces = frames.flatMap((frame) => frame.pieces),
      head = headIn(pieces);
    if (head.epoch < after.epoch || (head.epoch === after.epoch && head.revision < after.revision)) return null;
    const next = applyUpdate(held, head, pieces, core.once);
    if (next === null) return null;
    const hadPods = held.own.objects.list(resources.pods);
    [held, latest, cursor, members] = [
      next.held,
      head,
      { epoch: head.epoch, revision: head.revision },
      head.members ?? members,
    ];
    moveOn(core.state, held.contents);
    for (const token of head.tokens) tokens.set(tokenId(token), token);
    if (head.tokens.length > 0 || hadPods !== held.own.objects.list(resources.pods)) {
      for (const [id, { pod, podUid }] of tokens)
        if (held.own.objects.get(pod)?.metadata.uid !== podUid) tokens.delete(id);
    }
    return { head, changed: next.changed };
  }

  function completeUpdate(): Iterable<UpdateFrame> {
    if (latest === null) return [];
    const complete = { own: true, shared: true, health: true };
    const head = { ...latest, complete, members, tokens: [...tokens.values()], health: [], replies: [], losses: [] };
    return framesOf('', 0, { head, own: chunksOf(linesOf(held.own)), shared: chunksOf(linesOf(held.shared)) });
  }

  for (const frames of storedUpdates(recovery)) {
    if (take(frames, origin) === null) throw new Error("the worker's stored objects are incomplete");
  }

  return {
    event: journal.event,
    isStored: journal.isStored,
    isLoaded: () => latest !== null,
    cursor: () => cursor,
    members: () => members,
    token: (request) => tokens.get(tokenId(request)),
    admitted(given) {
      members = given;
      cursor = origin;
    },
    apply(frames) {
      const before = members,
        result = take(frames, cursor);
      if (result === null) return null;
      // An update with losses is stored for its cursor, or a restart would bring them again.
      const { tokens: issued, losses } = result.head;
      if (result.changed.length + issued.length + losses.length > 0 || members !== before) journal.append(frames);
      return result;
    },
  };
}
