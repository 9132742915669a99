// A member's side of workers: admits and serves them, knows which are alive, and relays streams to them.
// In a cluster without workers it sets no timer and sends nothing.

import { index } from '../../../cluster/ids.ts';
import type { PeerId } from '../../../cluster/ids.ts';
import { connectionLimits } from '../../../cluster/limits/connections.ts';
import { workerLimits } from '../../../cluster/limits/workers.ts';
import type { Change } from '../../../cluster/objects/commands.ts';
import { workerKey } from '../../../cluster/objects/records/nodes/workers.ts';
import type { WorkerRecord } from '../../../cluster/objects/records/nodes/workers.ts';
import type { Beat, Liveness } from '../../../cluster/protocol/gossip.ts';
import type { AmongMembers, WorkerMessage } from '../../../cluster/protocol/workers.ts';
import type { Applied } from '../../../cluster/state/types.ts';
import { workersIn } from '../../../cluster/state/nodes/workers.ts';
import { decodeMessage, isRefusal } from '../../../cluster/wire.ts';
import { decodeWorkerMessage, encodeWorkerMessage } from '../../../cluster/wire/workers.ts';
import { passesFromWorker, passesToWorker } from '../../../cluster/workers/relay.ts';
import type { StreamMessage } from '../../../cluster/workers/relay.ts';
import { advanceBacklog, emptyBacklog } from '../../../cluster/workers/address-losses.ts';
import type { Core } from '../../core/core.ts';
import type { Cluster } from './cluster.ts';
import { createWorkerAdmission } from './admission.ts';
import { createHealthFeed } from './health-feed.ts';
import { createPromotions } from './promotions.ts';
import { createReports } from './reports.ts';
import { createRoster } from './roster.ts';
import type { Roster } from './roster.ts';
import { createSessions } from './sessions.ts';
import type { Sessions } from './sessions.ts';
import { createShedding } from './shedding.ts';
import { createStandby } from './standby.ts';
import { contain } from '../../core/supervisor.ts';

export interface WorkerServer extends Pick<Roster, 'get'> {
  start(): void;
  /** Null for a peer that is no worker. */
  liveness(peer: PeerId): { readonly status: Liveness; readonly beat: Beat | null } | null;
  /** A frame of the workers' codec: on the join protocol, from a worker, or from another member. */
  frame(channel: 'stranger' | 'worker' | 'member', from: PeerId, frame: Uint8Array): void;
  /** Passes a frame of the members' protocol on to a worker. Returns false if the peer is none. */
  relay(to: PeerId, frame: Uint8Array): boolean;
  applied(applied: readonly Applied[]): void;
  /** A snapshot replaced the state. */
  replaced(changes: readonly Change[]): void;
  /** A member's status or heartbeat changed. */
  memberChanged(peer: PeerId): void;
  disconnected(peer: PeerId): void;
}

export interface WorkerServerHooks {
  /** A worker's status or readiness changed, or it was removed. */
  liveness(worker: PeerId): void;
  /** Its streams are broken. */
  disconnected(worker: PeerId): void;
  /** A worker's answer, of a kind that workers may send. */
  message(worker: PeerId, message: StreamMessage): void;
}

const recordPrefix = workerKey('');

export function createWorkerServer(core: Core, cluster: Cluster, hooks: WorkerServerHooks): WorkerServer {
  const sendToMember = (to: PeerId, message: AmongMembers): void =>
    core.ports.network.send(to, encodeWorkerMessage(message));
  const health = createHealthFeed(),
    standby = createStandby(core),
    promotions = createPromotions(core, cluster);
  const roster = createRoster(core, {
    changed(worker) {
      share(worker);
      hooks.liveness(worker);
    },
    moved(worker) {
      hooks.disconnected(worker);
      const to = roster.get(worker)?.servedBy ?? null;
      if (to !== null && sessions?.has(worker) === true) core.defer(() => sessions?.moved(worker, to));
    },
    isMember: cluster.isMember,
  });
  const shedding = createShedding(core, cluster, roster);
  const reports = createReports(core, roster, {
    send: sendToMember,
    audience: () =>
      cluster
        .members()
        .map(({ id }) => id)
        .filter((id) => id !== core.self && cluster.liveness(id).status !== 'dead'),
  });
  const admission = createWorkerAdmission(core, cluster, {
    nameOf: (peer) => roster.get(peer)?.name,
    attach(worker, request) {
      if (standby.rejects(worker, request.session)) return false;
      standby.remove(worker);
      activate().attach(worker, request);
      return true;
    },
    busy() {
      busyUntilMs = core.now() + connectionLimits.backlogRememberedMs;
    },
  });
  /** Null until the cluster has a worker and this peer has caught up. */
  let sessions: Sessions | null = null;
  let backlog = emptyBacklog;
  let isTicking = false;
  /** How long this member has not been current. */
  let behindMs = 0;
  let busyUntilMs = 0,
    tickedAtMs = 0;

  function activate(): Sessions {
    if (sessions !== null) return sessions;
    sessions = createSessions(core, cluster, health, { claim: reports.claim, ended: standby.add }, backlog.losses);
    backlog = emptyBacklog;
    for (const { id } of cluster.members()) share(id);
    return sessions;
  }

  /** The next tick builds the filters again from the state. */
  function dropSessions(): void {
    sessions?.releaseAll('the member has reloaded its state');
    sessions = null;
  }

  function add(record: WorkerRecord): void {
    roster.add(record);
    reports.admitted(record.peer);
    if (!isTicking) core.arm('workers/tick', workerLimits.tickMs, tick);
    isTicking = true;
  }

  function tick(): void {
    const isCurrent = cluster.isCurrent();
    behindMs = isCurrent ? 0 : behindMs + workerLimits.tickMs;
    // Its workers are better off with a member that follows the log. But a leader that is merely slow holds up all
    // members alike, and workers that redial would slow it further.
    if (isCurrent) activate().tick();
    else if (cluster.knowsLeader() && behindMs <= workerLimits.slowLeaderGraceMs) sessions?.tick();
    else sessions?.releaseAll('the member has lost contact with the leader');
    if (sessions !== null) shedding.tick(sessions);
    reports.tick();
    standby.tick();
    // A leader that is busy replacing pods must go on noticing dead workers, or it would give them the replacements.
    // Few live ones depend on its speed while other members serve them.
    const isLate = core.now() - tickedAtMs > 2 * workerLimits.tickMs && !shedding.isOn();
    tickedAtMs = core.now();
    roster.tick(isCurrent, isLate || tickedAtMs < busyUntilMs || core.ports.network.workers?.isBacklogged() === true);
    promotions.tick();
    isTicking = workersIn(core.state).length > 0;
    if (isTicking) core.arm('workers/tick', workerLimits.tickMs, tick);
    else {
      sessions = null;
      backlog = emptyBacklog;
    }
  }

  function followRecords(changes: readonly Change[]): void {
    for (const { type, key, object } of changes) {
      if (!key.startsWith(recordPrefix)) continue;
      const record = object as WorkerRecord;
      if (type !== 'DELETED') add(record);
      else {
        roster.remove(record.peer);
        sessions?.end(record.peer, 'released');
        if (standby.remove(record.peer) && !cluster.isMember(record.peer))
          core.ports.network.workers?.close(record.peer);
      }
    }
  }

  function liveness(peer: PeerId): ReturnType<WorkerServer['liveness']> {
    const entry = roster.get(peer);
    if (entry === undefined || cluster.isMember(peer)) return null;
    const figures = {
      incarnation: 0,
      sequence: 0,
      applied: index(0),
      freeCpuMilli: 0,
      freeMemoryBytes: 0,
      pressure: 0,
      addresses: [],
    };
    return { status: entry.status, beat: entry.readiness && { peer, ...figures, ...entry.readiness } };
  }

  function share(peer: PeerId): void {
    const { status = 'alive', beat } = (cluster.isMember(peer) ? cluster.liveness(peer) : liveness(peer)) ?? {};
    health.set({ peer, status, ready: beat?.ready ?? true, reason: beat?.reason ?? '' });
    sessions?.sharedChanged();
  }

  function fromWorker(worker: PeerId, message: WorkerMessage): boolean {
    if (sessions?.has(worker) !== true) return 'session' in message && standby.rejects(worker, message.session);
    if (message.type === 'heartbeat' || message.type === 'ack' || message.type === 'request')
      sessions.message(worker, message);
    else if (
      message.type !== 'relayed' ||
      !sessions.mayAnswer(worker, message.peer) ||
      answerIn(message.frame) === null
    )
      return false;
    else if (message.peer === core.self) deliver(worker, message.frame);
    else if (cluster.isMember(message.peer))
      sendToMember(message.peer, { type: 'from-worker', worker, frame: message.frame });
    return true;
  }

  function answerIn(frame: Uint8Array): StreamMessage | null {
    const message = core.once.frame(frame, () => decodeMessage(frame));
    return !isRefusal(message) && passesFromWorker(message) ? message : null;
  }

  function deliver(worker: PeerId, frame: Uint8Array): void {
    const message = answerIn(frame);
    if (message !== null && liveness(worker) !== null) hooks.message(worker, message);
  }

  function toWorker(from: PeerId, worker: PeerId, frame: Uint8Array): void {
    const message = core.once.frame(frame, () => decodeMessage(frame));
    if (!isRefusal(message) && passesToWorker(message)) sessions?.relay(from, worker, frame);
  }

  function fromMember(from: PeerId, message: WorkerMessage): boolean {
    if (message.type === 'report') reports.report(from, message);
    else if (message.type === 'report-ask') reports.asked(from);
    else if (message.type === 'to-worker') toWorker(from, message.worker, message.frame);
    else if (message.type === 'from-worker') deliver(message.worker, message.frame);
    else return false;
    return true;
  }

  function fromStranger(from: PeerId, message: WorkerMessage): boolean {
    if (message.type !== 'handshake' && message.type !== 'attach') return false;
    if (message.type === 'handshake' || !standby.rejects(from, message.session)) admission(from, message);
    return true;
  }

  return {
    get: roster.get,
    liveness,
    start() {
      core.ports.network.workers?.expect((peer) => roster.get(peer) !== undefined);
      workersIn(core.state).forEach(add);
    },
    frame(channel, from, frame) {
      const message = decodeWorkerMessage(frame),
        take = channel === 'stranger' ? fromStranger : channel === 'worker' ? fromWorker : fromMember;
      if (isRefusal(message)) core.trace('wire', 'refused', { from, why: message.refused });
      else if (!take(from, message)) core.trace('wire', 'refused', { from, why: `unexpected ${message.type}` });
    },
    relay(to, frame) {
      const entry = roster.get(to);
      if (entry === undefined || cluster.isMember(to)) return false;
      if (entry.servedBy === core.self) toWorker(core.self, to, frame);
      else if (entry.servedBy !== null) sendToMember(entry.servedBy, { type: 'to-worker', worker: to, frame });
      return true;
    },
    applied(applied) {
      if (!isTicking && workersIn(core.state).length === 0) return;
      const changes = applied.flatMap((each) => each.changes);
      followRecords(changes);
      try {
        if (sessions === null) backlog = advanceBacklog(backlog, core.state, changes);
        else sessions.advance(changes);
      } catch (error) {
        contain(core, { name: 'workers' }, error);
        dropSessions();
      }
    },
    replaced(changes) {
      dropSessions();
      followRecords(changes);
    },
    memberChanged(peer) {
      if (sessions !== null) share(peer);
    },
    disconnected(peer) {
      standby.remove(peer);
      sessions?.end(peer, 'lost');
    },
  };
}
