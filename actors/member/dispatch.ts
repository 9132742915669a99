// Routes the events of a member's link to the subsystem that handles each. Messages from other peers are decoded and
// checked once, here. Only members are heard, except on the join protocol.

import { unreachable } from '../../cluster/assert.ts';
import type { PeerId } from '../../cluster/ids.ts';
import type { PeerMessage } from '../../cluster/messages.ts';
import { decodeFeed, decodeMessage, isRefusal } from '../../cluster/wire.ts';
import type { Callouts } from '../core/callouts.ts';
import type { Core } from '../core/core.ts';
import type { LinkEvent } from '../peer/link.ts';
import type { Membership } from './membership/membership.ts';
import type { CatchUp } from './replication/catch-up.ts';
import type { Replication } from './replication/replication.ts';
import type { ApiServer } from './serving/api-server.ts';
import type { WorkerServer } from './worker-serving/server.ts';
import { isWorkerFrame } from '../../cluster/wire/workers.ts';
import type { StreamMessage } from '../../cluster/workers/relay.ts';

export interface MemberRecipients {
  readonly replication: Replication;
  readonly catchUp: CatchUp;
  readonly membership: Membership;
  readonly api: ApiServer;
  readonly workers?: Pick<WorkerServer, 'frame' | 'disconnected'>;
  readonly callouts: Callouts;
}

export function createMemberDispatcher(core: Core, recipients: MemberRecipients): (event: LinkEvent) => void {
  const { replication, catchUp, membership, api, workers, callouts } = recipients;

  function dispatch(event: LinkEvent): void {
    switch (event.type) {
      case 'disk-probed':
        return;
      case 'persisted':
      case 'snapshot-saved':
      case 'disk-failed':
        replication.log.disk(event);
        membership.persisted();
        return catchUp.persisted();

      case 'message':
        return memberFrame(event.from, event.frame);
      case 'worker-message':
        return workers?.frame('worker', event.from, event.frame);
      case 'feed':
        return feedFrame(event.frame);
      case 'join-message':
        return joinFrame(event.from, event.frame);
      case 'dialled':
        return membership.dialled(event.address, event.peer, event.error);
      case 'disconnected':
        membership.disconnected(event.peer);
        replication.disconnected(event.peer);
        workers?.disconnected(event.peer);
        return api.disconnected(event.peer);

      case 'request':
      case 'request-closed':
      case 'request-drained':
      case 'flow-opened':
      case 'flow-input':
      case 'flow-drained':
      case 'flow-closed':
        return api.client(event);
      case 'log-chunk':
        return api.logs.chunk(event.stream, event.data);
      case 'log-end':
        return api.logs.ended(event.stream, event.error);
      case 'flow-output':
      case 'flow-taken':
      case 'flow-end':
        return api.flows.container(event);
      case 'outbound-head':
      case 'outbound-chunk':
      case 'outbound-end':
        return api.proxies.event(event);
      case 'outbound-done':
        return callouts.completed(event);

      default:
        return unreachable(event);
    }
  }

  function memberFrame(from: PeerId, frame: Uint8Array): void {
    if (isWorkerFrame(frame) && membership.has(from)) return workers?.frame('member', from, frame);
    const message = core.once.frame(frame, () => decodeMessage(frame));
    if (isRefusal(message)) return core.trace('wire', 'refused', { from, why: message.refused });
    if (membership.has(from)) {
      replication.heardFrom(from);
      route(from, message);
    } else if (message.kind === 'repair' && membership.isDeparting(from)) {
      route(from, message);
    } else {
      core.trace('wire', 'stranger', { from });
    }
  }

  function route(from: PeerId, message: PeerMessage): void {
    switch (message.kind) {
      case 'log':
      case 'gossip':
      case 'repair':
      case 'forward':
      case 'not-appended':
      case 'read':
      case 'read-reply':
      case 'missing-links':
        return replication.message(from, message);
      case 'admit':
      case 'remove':
      case 'role':
      case 'level-ask':
      case 'level-reply':
        return membership.message(from, message);
      case 'join':
        return core.trace('wire', 'misplaced', { from });
      default:
        return routeStream(api, from, message);
    }
  }

  function feedFrame(frame: Uint8Array): void {
    const batch = core.once.frame(frame, () => decodeFeed(frame));
    if (isRefusal(batch)) core.trace('wire', 'refused', { from: 'feed', why: batch.refused });
    else replication.feed(batch);
  }

  function joinFrame(from: PeerId, frame: Uint8Array): void {
    if (isWorkerFrame(frame)) return workers?.frame('stranger', from, frame);
    const decoded = decodeMessage(frame);
    if (isRefusal(decoded) || decoded.kind !== 'join') core.trace('wire', 'refused', { from, why: 'not a join' });
    else membership.joinMessage(from, decoded.message);
  }

  return dispatch;
}

export function routeStream(api: ApiServer, from: PeerId, message: StreamMessage): void {
  switch (message.kind) {
    case 'logs-open':
    case 'logs-chunk':
    case 'logs-credit':
    case 'logs-end':
    case 'logs-close':
      return api.logs.message(from, message);
    case 'flow-open':
    case 'flow-input':
    case 'flow-output':
    case 'flow-credit':
    case 'flow-close':
      return api.flows.message(from, message);
    case 'actors-ask':
    case 'actors-reply':
      return api.actors.message(from, message);
    case 'page-ask':
    case 'page-reply':
      return api.pages.message(from, message);
    case 'usage-ask':
    case 'usage-reply':
      return api.usages.message(from, message);
    case 'routes-ask':
    case 'routes-reply':
      return api.routes.message(from, message);
    default:
      return unreachable(message);
  }
}
