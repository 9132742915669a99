// A member's sessions with the workers that it serves.
//
// A worker has one update under way at a time, and whatever changes meanwhile goes into the next. A slow worker
// therefore gets fewer updates, and costs no more memory than a fast one.

import type { PeerId } from '../../../cluster/ids.ts';
import { workerLimits } from '../../../cluster/limits/workers.ts';
import { epochOf } from '../../../cluster/log/recover.ts';
import type { Change } from '../../../cluster/objects/commands.ts';
import type {
  Claim,
  FromWorker,
  Readiness,
  Reply,
  ToWorker,
  WorkerRequest,
} from '../../../cluster/protocol/workers.ts';
import { get } from '../../../cluster/state/query.ts';
import { holdsFencingLease } from '../../../cluster/state/nodes/fencing.ts';
import { workerNamed } from '../../../cluster/state/nodes/workers.ts';
import { countVisits } from '../../../cluster/state/work.ts';
import { encodeWorkerMessage } from '../../../cluster/wire/workers.ts';
import { createDeflateBudget } from '../../../cluster/workers/stretches.ts';
import type { Failed } from '../../../cluster/workers/failed.ts';
import { createInterests } from '../../../cluster/workers/interests.ts';
import { framesOf } from '../../../cluster/workers/lines.ts';
import { everyNode } from '../../../cluster/workers/own-set.ts';
import type { DatedLoss } from '../../../cluster/workers/address-losses.ts';
import { createSharedFeed } from '../../../cluster/workers/shared-feed.ts';
import { auditAddresses } from '../../agents/connections/lost-addresses.ts';
import type { Core } from '../../core/core.ts';
import { attempt, contain } from '../../core/supervisor.ts';
import { knownMembers } from './cluster.ts';
import type { Cluster } from './cluster.ts';
import type { Attach } from './admission.ts';
import type { HealthFeed } from './health-feed.ts';
import { internalError, issueCertificate, issueToken, requestsOf, write } from './requests.ts';
import { startTransfer } from './transfer.ts';
import type { Transfer } from './transfer.ts';
import { createUpdateQueue } from './update-queue.ts';
import { currentTarget, lagsBehind, nextUpdate } from './updates.ts';
import type { Outbox, Sources, Target } from './updates.ts';
import { createWriteWindow } from './write-window.ts';

export interface Sessions {
  attach(worker: PeerId, request: Attach): void;
  has(worker: PeerId): boolean;
  message(from: PeerId, message: Exclude<FromWorker, { type: 'relayed' }>): void;
  /** Passes on a member's frame. */
  relay(from: PeerId, worker: PeerId, frame: Uint8Array): void;
  mayAnswer(worker: PeerId, member: PeerId): boolean;
  /** The state has applied these changes. */
  advance(changes: readonly Change[]): void;
  /** Something that all workers get alike may have changed. */
  sharedChanged(): void;
  /** Also closes the connection. */
  end(worker: PeerId, why: 'lost' | 'released'): void;
  releaseAll(reason: string): void;
  /** The workers that may be asked to move to another member. */
  movable(): IteratorObject<PeerId>;
  /** The worker keeps its session until that member has accepted it. */
  askToMove(worker: PeerId, to: PeerId): void;
  /** That member serves the worker now. If the worker was asked to go there, its session here is over. */
  moved(worker: PeerId, to: PeerId): void;
  tick(): void;
}

export interface SessionHooks {
  claim(claim: Claim): void;
  /** A session is over, and its connection is still open. */
  ended(worker: PeerId, session: string, reason: string): void;
}

interface Session extends Outbox {
  readonly worker: PeerId;
  readonly id: string;
  readonly name: string;
  /** Null until the first heartbeat, which shows that the connection works both ways. */
  readiness: Readiness | null;
  silentMs: number;
  /** Null again once it is clear that the worker has stayed. */
  askedToMove: { readonly to: PeerId; readonly atMs: number } | null;
  /** Whether it had a fencing lease when it attached or last asked for something. */
  hasLease: boolean;
  /** The most workers that this member has served during the session. The worker's patience depends on it. */
  crowd: number;
  sequence: number;
  transfer: Transfer | null;
  /** Ids of the requests that were taken and that the worker may still repeat. */
  readonly taken: Set<number>;
  oldest: number;
  certifiedMs: number;
  auditedMs: number;
  writes: number;
  /** The members that have asked it something, and that it may therefore answer. */
  readonly callers: Set<PeerId>;
}

export function createSessions(
  core: Core,
  cluster: Cluster,
  health: HealthFeed,
  { claim, ended }: SessionHooks,
  earlierLosses: readonly DatedLoss[] = [],
): Sessions {
  const links = core.ports.network.workers;
  const failed: Failed = (key, error) =>
    contain(core, { name: 'workers', key, object: () => get(core.state, key) }, error);
  const sources: Sources = {
    health,
    shared: createSharedFeed(core.state, failed, earlierLosses, createDeflateBudget(core.now)),
    interests: createInterests(core.state, failed),
    members: () => knownMembers(cluster.members()),
  };
  const sessions = new Map<PeerId, Session>(),
    byName = new Map<string, Session>();
  /** Sessions that wait for their first update, and whose first is under way. */
  const queued = new Set<Session>(),
    syncing = new Set<Session>();
  const updates = createUpdateQueue<Session, Target>(core, {
    planRound() {
      const workers = [...sessions.values()].filter(
        (each) => each.transfer === null && lagsBehind(each, core, sources),
      );
      return workers.length === 0 ? null : { workers, content: currentTarget(core, sources) };
    },
    send: (session, target) => guarded(session, () => sendUpdate(session, target)),
  });
  const writes = createWriteWindow(core.now, () => sessions.size);
  let sharedVersion = 0;

  const hasLease = (node: string): boolean => holdsFencingLease(core.state, node);

  function send(worker: PeerId, message: ToWorker): void {
    const frame = encodeWorkerMessage(message);
    // Simulated workers then share each chunk of the shared objects, and parse it once.
    if (message.type === 'update') core.once.wrote(frame, message);
    countVisits(Math.floor(frame.length / workerLimits.sentBytesPerVisit));
    links?.send(worker, frame);
  }

  function forget(session: Session): void {
    sessions.delete(session.worker);
    byName.delete(session.name);
    sources.interests.forget(session.name);
    updates.remove(session);
    for (const set of [queued, syncing]) set.delete(session);
    startSyncs();
  }

  /** With a reason, the connection stays open for a worker that knows how to use it again. */
  function end(worker: PeerId, state: 'lost' | 'released', reason?: string): void {
    const session = sessions.get(worker);
    if (session === undefined) return;
    forget(session);
    if (reason !== undefined) ended(worker, session.id, reason);
    else links?.close(worker);
    claim({ worker, state, ready: false, reason: '' });
  }

  /** After a throw, what the worker was sent is in doubt. It keeps what it has, and attaches again. */
  function guarded(session: Session, work: () => void): void {
    const unit = { name: 'workers', key: `the session of ${session.name}` };
    try {
      core.failures.probe?.(unit);
      work();
    } catch (error) {
      contain(core, unit, error);
      end(session.worker, 'released');
    }
  }

  function sendUpdate(session: Session, target?: Target): void {
    const update = nextUpdate(session, session.name, core, sources, target);
    if (update === null) return;
    session.sequence += 1;
    session.transfer = startTransfer(framesOf(session.id, session.sequence, update), (frame) =>
      send(session.worker, frame),
    );
  }

  function wake(session: Session): void {
    if (
      sessions.get(session.worker) !== session ||
      session.transfer !== null ||
      (session.sent === null && !syncing.has(session))
    )
      return;
    updates.add(session, session.hasLease);
  }

  function startSyncs(): void {
    for (const session of queued) {
      if (syncing.size >= workerLimits.syncingMax) return;
      startSync(session);
    }
  }

  function startSync(session: Session): void {
    queued.delete(session);
    syncing.add(session);
    wake(session);
  }

  function sharedChanged(): void {
    const version = sources.shared.revision() + health.version();
    if (version !== sharedVersion) updates.requestRound();
    sharedVersion = version;
  }

  function isMovable(session: Session): boolean {
    const isWell = session.sent !== null && !syncing.has(session) && session.silentMs <= workerLimits.heartbeatMs;
    // A move could delay the renewal of a fencing lease.
    return isWell && !session.hasLease;
  }

  function heartbeat(session: Session, { ready, reason }: Readiness): void {
    const before = session.readiness;
    session.readiness = { ready, reason };
    session.crowd = Math.max(session.crowd, sessions.size);
    send(session.worker, { type: 'alive', session: session.id, workers: sessions.size, ready, reason });
    if (before?.ready !== ready || before.reason !== reason)
      claim({ worker: session.worker, state: 'attached', ready, reason });
    if (before !== null) return;
    if (session.hasLease && syncing.size < 2 * workerLimits.syncingMax) return startSync(session);
    queued.add(session);
    startSyncs();
  }

  function acknowledged(session: Session, sequence: number, frames: number): void {
    if (sequence !== session.sequence || session.transfer?.acknowledged(frames) !== true) return;
    session.transfer = null;
    if (syncing.delete(session)) startSyncs();
    if (session.ownChanged || session.replies.length > 0) wake(session);
    else if (lagsBehind(session, core, sources)) updates.requestRound();
  }

  function isTooSoon({ certifiedMs, auditedMs }: Session, { what }: WorkerRequest): boolean {
    if (what === 'certificate') return core.now() - certifiedMs < workerLimits.certificateIntervalMs;
    return what === 'addresses' && core.now() - auditedMs < workerLimits.auditIntervalMs;
  }

  /** A request that is not taken now is repeated by its worker. */
  function request(session: Session, { id, oldest, request: asked }: Extract<FromWorker, { type: 'request' }>): void {
    const record = workerNamed(core.state, session.name),
      { taken } = session;
    session.oldest = Math.max(session.oldest, oldest);
    for (const known of taken) if (known < session.oldest) taken.delete(known);
    session.hasLease = hasLease(session.name);
    const isBusy =
      id >= session.oldest + workerLimits.requestsPerWorkerMax ||
      session.replies.length + session.writes >= workerLimits.requestsPerWorkerMax ||
      !writes.hasRoom(session.hasLease) ||
      isTooSoon(session, asked);
    if (record?.peer !== session.worker || id < session.oldest || taken.has(id) || isBusy) return;
    taken.add(id);
    const reply = (result: Reply['result']): void => {
      session.replies.push({ id, result });
      wake(session);
    };
    if (asked.what === 'write') {
      session.writes += 1;
      writes.add(asked.command.length, session.hasLease, (done) => {
        const finish = (outcome?: Reply['result']): void => {
          session.writes -= 1;
          if (outcome !== undefined) reply(outcome);
          done(outcome?.ok === true);
        };
        // The worker may have moved, been removed or given up while its write waited.
        if (sessions.get(session.worker) !== session || id < session.oldest) core.defer(finish);
        else write(core, cluster, record, asked.command, finish);
      });
    } else if (asked.what === 'token') {
      const issued = attempt(core, requestsOf(record), () => issueToken(core, record, asked)) ?? internalError;
      if (typeof issued !== 'string') session.tokens.push(issued);
      reply(typeof issued === 'string' ? { ok: false, message: issued } : { ok: true, text: '' });
    } else if (asked.what === 'addresses') {
      session.auditedMs = core.now();
      const audit = attempt(core, requestsOf(record), () => auditAddresses(core.state, session.name, asked.nodes));
      reply(audit ? { ok: true, text: JSON.stringify(audit) } : { ok: false, message: internalError });
    } else {
      session.certifiedMs = core.now();
      const issued = attempt(core, requestsOf(record), () => issueCertificate(core, record, asked.text));
      reply(issued ?? { ok: false, message: internalError });
    }
  }

  return {
    end,
    sharedChanged,
    relay(from, worker, frame) {
      if (sessions.get(worker)?.callers.add(from) !== undefined) send(worker, { type: 'relayed', peer: from, frame });
    },
    mayAnswer: (worker, member) => sessions.get(worker)?.callers.has(member) === true,
    has: (worker) => sessions.has(worker),
    attach(worker, { session: id, name, cursor, resumes }) {
      const former = sessions.get(worker);
      if (former?.id === id) return;
      if (former !== undefined) {
        forget(former);
        // This tells those who had streams in the former session that they are broken.
        claim({ worker, state: 'released', ready: false, reason: '' });
      }
      const session: Session = {
        worker,
        id,
        name,
        readiness: null,
        silentMs: 0,
        askedToMove: null,
        hasLease: hasLease(name),
        crowd: sessions.size,
        sequence: 0,
        transfer: null,
        taken: new Set(),
        oldest: 0,
        certifiedMs: -Infinity,
        auditedMs: -Infinity,
        writes: 0,
        callers: new Set(),
        sent: null,
        ownChanged: false,
        replies: [],
        tokens: [],
        resumesAt: resumes && cursor.epoch === epochOf(core.state.term) ? cursor.revision : null,
      };
      sessions.set(worker, session);
      byName.set(name, session);
      links?.open(worker);
    },
    message(from, message) {
      const session = sessions.get(from);
      if (session?.id !== message.session) return;
      session.silentMs = 0;
      if (core.now() - (session.askedToMove?.atMs ?? 0) > workerLimits.attachPatienceMs) session.askedToMove = null;
      if (message.type === 'heartbeat') heartbeat(session, message);
      else if (message.type === 'ack') guarded(session, () => acknowledged(session, message.sequence, message.frames));
      else request(session, message);
    },
    advance(changes) {
      sources.shared.advance(core.state, changes);
      const nodes = sources.interests.advance(changes);
      for (const session of nodes.has(everyNode)
        ? sessions.values()
        : nodes.values().flatMap((name) => [byName.get(name)])) {
        if (session === undefined) continue;
        session.ownChanged = true;
        wake(session);
      }
      sharedChanged();
    },
    releaseAll(reason) {
      for (const worker of sessions.keys()) end(worker, 'released', reason);
    },
    movable: () =>
      sessions
        .values()
        .filter(isMovable)
        .map(({ worker }) => worker),
    askToMove(worker, to) {
      const session = sessions.get(worker);
      if (session === undefined) return;
      session.askedToMove = { to, atMs: core.now() };
      send(worker, { type: 'move', session: session.id, to });
    },
    moved(worker, to) {
      if (sessions.get(worker)?.askedToMove?.to === to) end(worker, 'released');
    },
    tick() {
      sources.shared.expire(core.now());
      for (const session of sessions.values()) {
        session.silentMs += workerLimits.tickMs;
        const { heartbeatMs, patienceMs, patienceMsPerWorker } = workerLimits;
        const isSilent = session.silentMs > heartbeatMs + patienceMs + session.crowd * patienceMsPerWorker;
        // The silence of a worker that may have moved says nothing about its health.
        const why = session.askedToMove === null ? 'lost' : 'released';
        if (isSilent) end(session.worker, why, 'the member did not hear this worker');
        else if (session.transfer?.tick() === false) end(session.worker, 'released');
      }
      updates.requestRound();
    },
  };
}
