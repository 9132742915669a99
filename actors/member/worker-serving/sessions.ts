// A member's sessions with the workers that it serves.
//
// A worker has one update under way at a time, and whatever changes meanwhile goes into the next. A slow worker
// therefore gets fewer updates, and costs no more memory than a fast one.

import type { PeerId } from '../../../cluster/ids.ts';
import { workerLimits } from '../../../cluster/limits/workers.ts';
import { epochOf } from '../../../cluster/log/recover.ts';
import type { Change } from '../../../cluster/objects/commands.ts';
import type { Claim, FromWorker, Readiness, Reply, ToWorker } from '../../../cluster/protocol/workers.ts';
import { get } from '../../../cluster/state/query.ts';
import { workerNamed } from '../../../cluster/state/workers.ts';
import { encodeWorkerMessage } from '../../../cluster/wire/workers.ts';
import type { Failed } from '../../../cluster/workers/failed.ts';
import { createInterests } from '../../../cluster/workers/interests.ts';
import { framesOf } from '../../../cluster/workers/lines.ts';
import { everyNode } from '../../../cluster/workers/own-set.ts';
import { createSharedFeed } from '../../../cluster/workers/shared-feed.ts';
import type { Core } from '../../core/core.ts';
import { attempt, contain } from '../../core/supervisor.ts';
import { knownMembers } from './cluster.ts';
import type { Cluster } from './cluster.ts';
import type { Attach } from './admission.ts';
import type { HealthFeed } from './health-feed.ts';
import { internalError, issueCertificate, issueToken, requestsOf, write } from './requests.ts';
import { startTransfer } from './transfer.ts';
import type { Transfer } from './transfer.ts';
import { lagsBehind, nextUpdate } from './updates.ts';
import type { Outbox, Sources } from './updates.ts';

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
  end(worker: PeerId, why: 'lost' | 'released'): void;
  releaseAll(): void;
  tick(): void;
}

interface Session extends Outbox {
  readonly worker: PeerId;
  readonly id: string;
  readonly name: string;
  /** Null until the first heartbeat, which shows that the connection works both ways. */
  readiness: Readiness | null;
  silentMs: number;
  /** The most workers that this member has served during the session. The worker's patience depends on it. */
  crowd: number;
  sequence: number;
  transfer: Transfer | null;
  /** Ids of the requests that were taken and that the worker may still repeat. */
  readonly taken: Set<number>;
  oldest: number;
  certifiedMs: number;
  writes: number;
  /** The members that have asked it something, and that it may therefore answer. */
  readonly callers: Set<PeerId>;
}

export function createSessions(
  core: Core,
  cluster: Cluster,
  health: HealthFeed,
  claim: (claim: Claim) => void,
): Sessions {
  const links = core.ports.network.workers;
  const failed: Failed = (key, error) =>
    contain(core, { name: 'workers', key, object: () => get(core.state, key) }, error);
  const sources: Sources = {
    health,
    shared: createSharedFeed(core.state, failed),
    interests: createInterests(core.state, failed),
    members: () => knownMembers(cluster.members()),
  };
  const sessions = new Map<PeerId, Session>(),
    byName = new Map<string, Session>();
  /** Sessions that may have an update due; that wait for their first; and whose first is under way. */
  const due = new Set<Session>(),
    queued = new Set<Session>(),
    syncing = new Set<Session>();
  let writes = 0,
    isPacing = false,
    pacedVersion = 0;

  function send(worker: PeerId, message: ToWorker): void {
    const frame = encodeWorkerMessage(message);
    // Simulated workers then share each chunk of the shared objects, and parse it once.
    if (message.type === 'update') core.once.wrote(frame, message);
    links?.send(worker, frame);
  }

  function forget(session: Session): void {
    sessions.delete(session.worker);
    byName.delete(session.name);
    sources.interests.forget(session.name);
    for (const set of [due, queued, syncing]) set.delete(session);
    startSyncs();
  }

  function end(worker: PeerId, state: 'lost' | 'released'): void {
    const session = sessions.get(worker);
    if (session === undefined) return;
    forget(session);
    links?.close(worker);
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

  function sendUpdate(session: Session): void {
    const update = nextUpdate(session, session.name, core, sources);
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
    if (due.size === 0) core.arm('workers/flush', 0, flush);
    due.add(session);
  }

  function flush(): void {
    for (const session of due.values().take(workerLimits.updatesPerEvent).toArray()) {
      due.delete(session);
      guarded(session, () => sendUpdate(session));
    }
    if (due.size > 0) core.arm('workers/flush', 0, flush);
  }

  function startSyncs(): void {
    for (const session of queued) {
      if (syncing.size >= workerLimits.syncingMax) return;
      queued.delete(session);
      syncing.add(session);
      wake(session);
    }
  }

  /** The first change after a quiet spell goes out at once. Those that follow it wait for the interval. */
  function sharedChanged(): void {
    const version = sources.shared.revision() + health.version();
    if (isPacing || sessions.size === 0 || version === pacedVersion) return;
    pacedVersion = version;
    for (const session of sessions.values()) if (lagsBehind(session, core, sources)) wake(session);
    isPacing = true;
    core.arm(
      'workers/pace',
      workerLimits.sharedIntervalMs + sessions.size * workerLimits.sharedIntervalMsPerWorker,
      () => {
        isPacing = false;
        sharedChanged();
      },
    );
  }

  function heartbeat(session: Session, { ready, reason }: Readiness): void {
    const before = session.readiness;
    session.readiness = { ready, reason };
    session.crowd = Math.max(session.crowd, sessions.size);
    send(session.worker, { type: 'alive', session: session.id, workers: sessions.size, ready, reason });
    if (before?.ready !== ready || before.reason !== reason)
      claim({ worker: session.worker, state: 'attached', ready, reason });
    if (before !== null) return;
    queued.add(session);
    startSyncs();
  }

  function acknowledged(session: Session, sequence: number, frames: number): void {
    if (sequence !== session.sequence || session.transfer?.acknowledged(frames) !== true) return;
    session.transfer = null;
    if (syncing.delete(session)) startSyncs();
    if (session.ownChanged || session.replies.length > 0 || (!isPacing && lagsBehind(session, core, sources)))
      wake(session);
  }

  /** A request that is not taken now is repeated by its worker. */
  function request(session: Session, { id, oldest, request: asked }: Extract<FromWorker, { type: 'request' }>): void {
    const record = workerNamed(core.state, session.name),
      { taken } = session;
    session.oldest = Math.max(session.oldest, oldest);
    for (const known of taken) if (known < session.oldest) taken.delete(known);
    const isBusy =
      id >= session.oldest + workerLimits.requestsPerWorkerMax ||
      session.replies.length + session.writes >= workerLimits.requestsPerWorkerMax ||
      writes >= workerLimits.requestsPerMemberMax ||
      (asked.what === 'certificate' && core.now() - session.certifiedMs < workerLimits.certificateIntervalMs);
    if (record?.peer !== session.worker || id < session.oldest || taken.has(id) || isBusy) return;
    taken.add(id);
    const reply = (result: Reply['result']): void => {
      session.replies.push({ id, result });
      wake(session);
    };
    if (asked.what === 'write') {
      writes += 1;
      session.writes += 1;
      write(core, cluster, record, asked.command, (outcome) => {
        writes -= 1;
        session.writes -= 1;
        reply(outcome);
      });
    } else if (asked.what === 'token') {
      const issued = attempt(core, requestsOf(record), () => issueToken(core, record, asked)) ?? internalError;
      if (typeof issued !== 'string') session.tokens.push(issued);
      reply(typeof issued === 'string' ? { ok: false, message: issued } : { ok: true, text: '' });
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
      if (former !== undefined) forget(former);
      const session: Session = {
        worker,
        id,
        name,
        readiness: null,
        silentMs: 0,
        crowd: sessions.size,
        sequence: 0,
        transfer: null,
        taken: new Set(),
        oldest: 0,
        certifiedMs: -Infinity,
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
    releaseAll() {
      for (const worker of sessions.keys()) end(worker, 'released');
    },
    tick() {
      sources.shared.expire(core.now());
      for (const session of sessions.values()) {
        session.silentMs += workerLimits.tickMs;
        const { heartbeatMs, patienceMs, patienceMsPerWorker } = workerLimits;
        const isSilent = session.silentMs > heartbeatMs + patienceMs + session.crowd * patienceMsPerWorker;
        if (isSilent || session.transfer?.tick() === false) end(session.worker, isSilent ? 'lost' : 'released');
        else if (!isPacing && lagsBehind(session, core, sources)) wake(session);
      }
    },
  };
}
