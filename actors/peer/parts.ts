// The events of a peer's ports, each to the part that it concerns, and the messages of other peers.
//
// What always holds: a message is decoded and guarded once, here; only members are listened to, strangers
// only on the join protocol.

import { unreachable } from '../../cluster/assert.ts';
import type { PeerId } from '../../cluster/ids.ts';
import type { LogDescription } from '../../cluster/log/log.ts';
import type { PeerMessage } from '../../cluster/messages.ts';
import type {
  ClientsEvent, ContainersEvent, DiskRecovery, HostEvent, LogDiskEvent, NetworkEvent, OutboundEvent,
} from '../../cluster/ports.ts';
import { decodeFeed, decodeMessage, isRefusal } from '../../cluster/wire.ts';
import type { Core, Timers } from '../core/core.ts';
import { committedFact, joinedFact } from '../replication/consensus.ts';
import { announceReadiness, createHub, describeLog, follow, send, settle, statusOf } from './hub.ts';
import type { Hub, HubHooks } from './hub.ts';
import type { PeerStatus } from '../serving/status.ts';

export interface Parts {
  /** The incarnation is durable: begin to speak. */
  begin(): void;
  isMember(): boolean;
  disk(event: LogDiskEvent): void;
  network(event: NetworkEvent): void;
  clients(event: ClientsEvent): void;
  containers(event: ContainersEvent): void;
  outbound(event: OutboundEvent): void;
  host(event: HostEvent): void;
  log(): LogDescription;
  status(): PeerStatus;
  /** Has another peer lead, if this one does; then `done`. */
  retire(done: () => void): void;
  stop(): void;
}

export function createParts(core: Core, timers: Timers, recovery: DiskRecovery, hooks: HubHooks): Parts {
  const hub = createHub(core, timers, recovery, hooks);
  return {
    isMember: () => [...hub.known, ...describeLog(hub).members].some(({ id }) => id === core.self),
    begin() {
      // Before it says anything of the log: as of when this is to be believed.
      hub.consensus.joined(recovery.facts[joinedFact]);
      hub.consensus.feed({ type: 'start' });
      hub.consensus.recall(recovery.facts[committedFact]);
      hub.spread.start();
      if (hooks.phase() === 'following') follow(hub);
      // All whom its log names so far may be gone by now: who is there, a door knows.
      if (hooks.phase() !== 'following' || !hub.consensus.isCaughtUp()) hub.joining.start();
    },
    disk(event) {
      hub.consensus.disk(event);
      settle(hub);
    },
    network: (event) => network(hub, event),
    clients: (event) => hub.serving.event(event),
    containers: (event) => containers(hub, event),
    outbound: (event) => event.type === 'outbound-done' ? hub.callouts.completed(event)
      : hub.proxies.event(event),
    host(event) {
      if (event.op === undefined) hub.workers.agents.event(event);
      else hub.host.completed(event.op, event.event);
      announceReadiness(hub);
    },
    log: () => describeLog(hub),
    status: () => statusOf(hub),
    retire: (done) => hub.retiring.begin(done),
    stop() {
      hub.joining.stop();
      hub.workers.stop();
    },
  };
}

function network(hub: Hub, event: NetworkEvent): void {
  const { once } = hub.core;
  switch (event.type) {
    case 'message': return message(hub, event.from, event.frame);
    case 'feed': {
      const batch = once.frame(event.frame, () => decodeFeed(event.frame));
      if (isRefusal(batch)) return hub.core.trace('wire', 'refused', { from: 'feed', why: batch.refused });
      if (batch.from === hub.view.leader) hub.freshMs = hub.core.now();
      return hub.spread.feed(batch);
    }
    case 'join-message': return joinMessage(hub, event.from, event.frame);
    case 'dialled':
      hub.asking.dialled(event.address, event.peer);
      return hub.joining.dialled(event.address, event.peer, event.error);
    case 'disconnected':
      hub.asking.disconnected(event.peer);
      hub.joining.disconnected(event.peer);
      hub.retiring.disconnected(event.peer);
      hub.flows.disconnected(event.peer);
      hub.usages.disconnected(event.peer);
      return hub.streams.disconnected(event.peer);
    default: return unreachable(event);
  }
}

function message(hub: Hub, from: PeerId, frame: Uint8Array): void {
  const { once } = hub.core, decoded = once.frame(frame, () => decodeMessage(frame));
  if (isRefusal(decoded)) return hub.core.trace('wire', 'refused', { from, why: decoded.refused });
  if (!hub.knownBy.has(from)) {
    // Who was taken out may still catch up to where the log says so.
    if (hub.departures.has(from) && decoded.kind === 'repair') return receive(hub, from, decoded);
    return hub.core.trace('wire', 'stranger', { from });
  }
  if (from === hub.view.leader) hub.freshMs = hub.core.now();
  receive(hub, from, decoded);
}

function receive(hub: Hub, from: PeerId, decoded: PeerMessage): void {
  const { core, consensus, view } = hub;
  switch (decoded.kind) {
    case 'log': return consensus.feed({ type: 'message', from, message: decoded.message });
    case 'gossip': return hub.spread.message(from, decoded.message, 'gossip');
    case 'repair': return hub.spread.message(from, decoded.message, 'repair');
    case 'forward': {
      const { ids, data } = decoded;
      if (view.leader !== core.self) {
        return send(hub, from, { kind: 'not-appended', ids, reason: 'not the leader', leader: view.leader });
      }
      consensus.propose({ from, ids, data });
      // It answers its clients once it has applied them.
      return consensus.feed({ type: 'hurry', peer: from });
    }
    // What was not appended is sent again when the leader is known, or at the next retry.
    case 'not-appended': return core.trace('commands', 'turned-away', { from, count: decoded.ids.length });
    case 'read': {
      const { id } = decoded;
      // It answers its reader once it has applied what is committed by now.
      consensus.feed({ type: 'hurry', peer: from });
      return consensus.readIndex((at) =>
        send(hub, from, { kind: 'read-reply', id, index: at, leader: hub.view.leader }));
    }
    case 'read-reply': return hub.reads.answered(decoded.id, decoded.index);
    case 'logs-open': case 'logs-chunk': case 'logs-credit': case 'logs-end': case 'logs-close':
      return hub.streams.message(from, decoded);
    case 'flow-open': case 'flow-input': case 'flow-output': case 'flow-credit': case 'flow-close':
      return hub.flows.message(from, decoded);
    case 'usage-ask': case 'usage-reply': return hub.usages.message(from, decoded);
    case 'admit': case 'remove': return hub.members.message(from, decoded);
    case 'join': return core.trace('wire', 'misplaced', { from });
    default: return unreachable(decoded);
  }
}

function joinMessage(hub: Hub, from: PeerId, frame: Uint8Array): void {
  const decoded = decodeMessage(frame);
  if (isRefusal(decoded) || decoded.kind !== 'join') {
    return hub.core.trace('wire', 'refused', { from, why: 'not a join' });
  }
  hub.asking.message(from, decoded.message);
  if (!hub.joining.message(from, decoded.message)) hub.members.joinMessage(from, decoded.message);
}

function containers(hub: Hub, event: ContainersEvent): void {
  switch (event.type) {
    case 'log-chunk': return hub.streams.chunk(event.stream, event.data);
    case 'log-end': return hub.streams.ended(event.stream, event.error);
    case 'flow-output': case 'flow-taken': case 'flow-end': return hub.flows.container(event);
    case 'runtime-done': case 'runtime-failed':
      hub.runtime.completed(event);
      return announceReadiness(hub);
    default:
      hub.workers.fact(event);
      return announceReadiness(hub);
  }
}
