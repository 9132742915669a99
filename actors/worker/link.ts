// Keeps a worker attached to one member at a time, and moves it to another when that one fails.

import { objectKey } from '../../cluster/ids.ts';
import type { PeerId } from '../../cluster/ids.ts';
import { workerLimits } from '../../cluster/limits/workers.ts';
import { resources } from '../../cluster/objects/objects.ts';
import type { DoorMessage, Readiness, UpdateFrame, UpdateHead } from '../../cluster/protocol/workers.ts';
import { get } from '../../cluster/state/query.ts';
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
  start(): void;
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
  /** The state has taken an update. `isFirst`: it was the first of its session. */
  updated(head: UpdateHead, changed: readonly Changed[], isFirst: boolean): void;
  relayed(from: PeerId, frame: Uint8Array): void;
  detached(): void;
  /** No member has served the worker for a while. */
  cutOff(): void;
  removed(epoch: number): void;
}

export function createLink(core: Core, store: Store, hooks: LinkHooks): Link {
  let session: Session | null = null;
  /** The member of the last session, and how many workers it served. */
  let lastMember: PeerId | null = null;
  let crowd = 0;
  /** Sessions in a row that ended before their first update. */
  let failures = 0;
  let resumes = true;
  let problem = '';
  const requests = createRequests(core, () => move('a lease renewal took too long'));
  const search: Search = createSearch(core, {
    members: store.members,
    isSearching: () => actor.snapshot().matches({ connection: 'searching' }),
    rank: ({ id, name }) =>
      Number(hooks.isDown(id)) +
      Number(
        get(core.state, objectKey(resources.nodes, '', name))?.metadata.annotations?.['shoal.dev/behind-nat'] !==
          undefined,
      ),
    position: () => ({ cursor: store.cursor(), resumes: resumes && store.cursor().revision > 0 }),
    attached(member, id) {
      actor.send({ type: 'accepted' });
      session = startSession(core, member, id, failures, {
        readiness: hooks.readiness,
        update,
        silent: () => move('it stopped answering'),
      });
    },
    removed(epoch) {
      actor.send({ type: 'removed' });
      hooks.removed(epoch);
    },
    failed(reason) {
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
      addresses: () => search.addresses(lastMember),
      dial: search.dial,
      endSearch: search.stop,
      isLoading: () => session !== null && !store.isLoaded(),
      cutOff() {
        core.trace('workers', 'cut-off', { reason: problem || 'no member answers' });
        hooks.cutOff();
      },
    },
  });
  const isAttached = (): boolean => actor.snapshot().value.connection === 'attached';

  function move(reason: string): void {
    if (session === null) return;
    const wasAttached = isAttached();
    lastMember = session.member;
    crowd = session.crowd() ?? crowd;
    failures = wasAttached ? 0 : failures + 1;
    session.end();
    session = null;
    requests.use(null);
    actor.send({ type: 'lost', spreadMs: crowd * workerLimits.spreadMsPerWorker, isUrgent: requests.hasUrgent() });
    if (!wasAttached) return;
    core.trace('workers', 'detached', { member: nameOf(lastMember), reason });
    hooks.detached();
  }

  function update(frames: readonly UpdateFrame[]): boolean {
    const result = store.apply(frames),
      isFirst = !isAttached();
    resumes = result !== null;
    if (result === null || session === null) {
      move('its update did not fit');
      return false;
    }
    if (isFirst) {
      const wasCutOff = actor.snapshot().value.contact === 'cutOff';
      actor.send({ type: 'updated' });
      core.trace('workers', 'attached', { member: nameOf(session.member), revision: result.head.revision, wasCutOff });
      requests.use(session);
    }
    hooks.updated(result.head, result.changed, isFirst);
    for (const reply of result.head.replies) requests.replied(reply);
    return true;
  }

  return {
    ask: requests.ask,
    doorMessage: search.message,
    dialled: search.dialled,
    start: () => actor.send({ type: 'start' }),
    member: () => (isAttached() ? (session?.member ?? null) : null),
    relay: (peer, frame) => session?.send({ type: 'relayed', peer, frame }),
    readinessChanged: () => session?.readinessChanged(),
    frame(from, frame) {
      if (session?.member !== from) return;
      const message = core.once.frame(frame, () => decodeWorkerMessage(frame));
      if (isRefusal(message)) core.trace('wire', 'refused', { from, why: message.refused });
      else if (message.type === 'relayed') hooks.relayed(message.peer, message.frame);
      else if (message.type === 'alive' || message.type === 'update') session.message(message);
    },
    disconnected(peer) {
      if (session?.member === peer) move('the connection closed');
      else search.disconnected(peer);
    },
  };
}
