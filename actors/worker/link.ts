// Keeps a worker attached to one member at a time, and moves it to another when that one fails or asks for it.

import type { PeerId } from '../../cluster/ids.ts';
import { workerLimits } from '../../cluster/limits/workers.ts';
import type { DoorMessage, Readiness, UpdateFrame, UpdateHead } from '../../cluster/protocol/workers.ts';
import { isNodeBehindNat } from '../../cluster/state/nodes/nat.ts';
import { isRefusal } from '../../cluster/wire/fields.ts';
import { decodeWorkerMessage } from '../../cluster/wire/workers.ts';
import type { Changed } from '../../cluster/workers/held-set.ts';
import type { Core } from '../core/core.ts';
import { startRoot } from '../core/root.ts';
import type { RootActor } from '../core/root.ts';
import { linkMachine } from './link-machine.ts';
import { createRequests } from './requests.ts';
import type { Requests } from './requests.ts';
import { createSearch } from './search.ts';
import type { Search } from './search.ts';
import { startSession } from './session.ts';
import type { Session } from './session.ts';
import type { Store } from './store.ts';

export interface Link extends Pick<Requests, 'ask'> {
  /** `door`: the member that has just admitted the worker, and is still connected. */
  start(door?: PeerId): void;
  /** The member whose updates the worker follows. */
  member(): PeerId | null;
  /** Sends a frame of the members' protocol through the serving member. */
  relay(to: PeerId, frame: Uint8Array): void;
  readinessChanged(): void;
  frame(from: PeerId, frame: Uint8Array): void;
  doorMessage(from: PeerId, message: DoorMessage): void;
  dialled(address: string, peer: PeerId | null, error: string | null): void;
  disconnected(peer: PeerId): void;
}

export interface LinkHooks {
  readiness(): Readiness;
  isDown(member: PeerId): boolean;
  /** The state has taken an update. */
  updated(head: UpdateHead, changed: readonly Changed[]): void;
  /** A member serves the worker, after none did. */
  served(): void;
  relayed(from: PeerId, frame: Uint8Array): void;
  /** Whether logs, commands or forwarded ports are open, which would end with the session. */
  hasStreams?(): boolean;
  /** A session has ended. */
  detached(): void;
  /** No member has served the worker for a while. */
  cutOff(): void;
  removed(epoch: number): void;
}

type Doubt = 'silent' | 'slow' | 'asked-to-move';

interface Move {
  /** The other member's addresses, until they are dialled. */
  readonly untried: string[];
  hasToldCursor: boolean;
  /** Updates that came after that. The worker takes them if it stays, since it must not get ahead of the other member. */
  readonly heldBack: UpdateFrame[];
}

export function createLink(core: Core, store: Store, hooks: LinkHooks): Link {
  let session: Session | null = null;
  /** Whether the session has brought its first update. */
  let isSynced = false;
  /** Why the worker looks for another member although it has a session. */
  const doubts = new Set<Doubt>();
  /** The latest move that the worker was asked to make. */
  let move: Move = { untried: [], hasToldCursor: false, heldBack: [] };
  /** The member of the last session, and how many workers it served. */
  let lastMember: PeerId | null = null;
  let crowd = 0;
  /** Sessions in a row that ended before their first update. */
  let failures = 0;
  let resumes = true;
  let problem = '';
  const requests = createRequests(core, { slow: () => doubt('slow'), renewed: () => trust('slow') });
  const search: Search = createSearch(core, {
    members: store.members,
    current: () => session?.member ?? null,
    replaced: () => endSession('its connection was replaced'),
    rank: ({ id, name }) => Number(hooks.isDown(id)) + Number(isNodeBehindNat(core.state, name)),
    position() {
      move.hasToldCursor = true;
      return { cursor: store.cursor(), resumes: resumes && store.cursor().revision > 0 };
    },
    attached(member, id) {
      if (isMoving() && !mayMove()) return trust('asked-to-move');
      leave();
      actor.send({ type: 'accepted' });
      lastMember = member;
      session = startSession(core, member, id, failures, {
        readiness: hooks.readiness,
        update,
        silent: () => doubt('silent'),
        answered: () => trust('silent'),
        expired() {
          core.ports.network.workers?.close(member);
          disconnected(member);
        },
      });
    },
    removed(epoch) {
      actor.send({ type: 'removed' });
      hooks.removed(epoch);
    },
    failed(reason) {
      if (isMoving() && move.hasToldCursor) return trust('asked-to-move');
      problem = reason;
      actor.send({ type: 'failed' });
    },
  });

  const nameOf = (member: PeerId): string => store.members().find(({ id }) => id === member)?.name ?? member;

  const actor: RootActor<typeof linkMachine> = startRoot(linkMachine, {
    id: 'link',
    clock: core.actorClock,
    input: {
      below: (bound) => core.random.below(bound),
      addresses,
      approach: search.approach,
      dials: search.dials,
      spreadMs: () => (isMoving() ? 0 : (session?.crowd() ?? crowd) * workerLimits.spreadMsPerWorker),
      isUrgent: requests.isUrgent,
      endSearch: search.stop,
      isLoading: () => session !== null && doubts.size === 0 && !store.isLoaded(),
      cutOff() {
        core.trace('workers', 'cut-off', { reason: problem || 'no member answers' });
        hooks.cutOff();
      },
    },
  });
  const isServed = (): boolean => isSynced && !doubts.has('silent');

  const mayMove = (): boolean => hooks.hasStreams?.() !== true && !requests.isUrgent();
  const isMoving = (): boolean => doubts.has('asked-to-move');

  function receive(frame: UpdateFrame): void {
    if (!isMoving() || !move.hasToldCursor) session?.message(frame);
    else if (move.heldBack.length < workerLimits.windowFrames) move.heldBack.push(frame);
  }

  function addresses(): readonly string[] {
    return isMoving() ? move.untried.splice(0) : search.addresses(lastMember, isServed() ? lastMember : null);
  }

  /** Tries the other member once. The worker stays unless it is accepted within `attachPatienceMs`. */
  function startMove(to: PeerId): void {
    if (!isServed() || doubts.size > 0 || !mayMove()) return;
    const untried = [...(store.members().find(({ id }) => id === to)?.addresses ?? [])];
    move = { untried, hasToldCursor: false, heldBack: [] };
    core.arm('link/move', workerLimits.attachPatienceMs, () => trust('asked-to-move'));
    doubt('asked-to-move');
  }

  /** Ends the session for one with a member that has just accepted the worker. */
  function leave(): void {
    if (!doubts.delete('asked-to-move')) return endSession('a lease renewal took too long');
    endSession('its member asked it to move');
    // It left alone, so it needn't wait for its turn if the new member fails.
    crowd = 0;
  }

  function served(member: PeerId): void {
    const wasCutOff = actor.snapshot().value.contact === 'cutOff';
    actor.send({ type: 'served' });
    core.trace('workers', 'attached', { member: nameOf(member), revision: store.cursor().revision, wasCutOff });
    hooks.served();
  }

  function unserved(reason: string): void {
    if (session === null || !isServed()) return;
    actor.send({ type: 'detached' });
    core.trace('workers', 'detached', { member: nameOf(session.member), reason });
  }

  function doubt(why: Doubt): void {
    trust('asked-to-move');
    if (why === 'silent') unserved('it stopped answering');
    doubts.add(why);
    actor.send({ type: 'lost' });
  }

  function trust(why: Doubt): void {
    if (session === null || !doubts.delete(why)) return;
    if (doubts.size === 0) actor.send({ type: 'recovered' });
    if (!isServed()) return;
    if (why === 'silent') served(session.member);
    else actor.send({ type: 'served' });
    if (why === 'asked-to-move') core.defer(() => move.heldBack.splice(0).forEach(receive));
  }

  /** The connection stays open. */
  function endSession(reason: string): void {
    if (session === null) return;
    unserved(reason);
    crowd = session.crowd() ?? crowd;
    failures = isSynced ? 0 : failures + 1;
    session.end();
    session = null;
    isSynced = false;
    doubts.clear();
    requests.use(null);
    actor.send({ type: 'lost' });
    hooks.detached();
  }

  function disconnected(peer: PeerId): void {
    search.disconnected(peer);
    if (session?.member === peer) endSession('the connection closed');
  }

  function update(frames: readonly UpdateFrame[]): boolean {
    const result = store.apply(frames);
    resumes = result !== null;
    if (result === null || session === null) {
      endSession('its update did not fit');
      return false;
    }
    if (!isSynced) {
      isSynced = true;
      requests.use(session);
      if (isServed()) served(session.member);
    }
    hooks.updated(result.head, result.changed);
    for (const reply of result.head.replies) requests.replied(reply);
    return true;
  }

  return {
    ask: requests.ask,
    disconnected,
    doorMessage(from, message) {
      if (message.type === 'declined' && from === session?.member && message.session === session.id)
        endSession(message.reason);
      else search.message(from, message);
    },
    dialled: search.dialled,
    start(door) {
      if (door !== undefined) search.connected(door);
      actor.send({ type: 'start' });
    },
    member: () => (isServed() ? (session?.member ?? null) : null),
    relay: (peer, frame) => session?.send({ type: 'relayed', peer, frame }),
    readinessChanged: () => session?.readinessChanged(),
    frame(from, frame) {
      if (session?.member !== from) return;
      const message = core.once.frame(frame, () => decodeWorkerMessage(frame));
      if (isRefusal(message)) core.trace('wire', 'refused', { from, why: message.refused });
      else if (message.type === 'relayed') hooks.relayed(message.peer, message.frame);
      else if (message.type === 'move' && message.session === session.id) startMove(message.to);
      else if (message.type === 'alive') session.message(message);
      else if (message.type === 'update') receive(message);
    },
  };
}
