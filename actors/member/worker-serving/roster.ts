// Which workers are alive, by what their serving members claim.
//
// A worker is alive while any member claims it. Without a claim it gets time to find another member: little if its own
// connection broke, and much if its member failed. That time passes only while this peer follows the log, because
// workers can attach nowhere without a leader, and while it is not too busy to take them in.

import { objectKey } from '../../../cluster/ids.ts';
import type { PeerId } from '../../../cluster/ids.ts';
import { workerLimits } from '../../../cluster/limits/workers.ts';
import { conditionOf } from '../../../cluster/objects/conditions.ts';
import { resources } from '../../../cluster/objects/objects.ts';
import type { Node } from '../../../cluster/objects/types.ts';
import type { WorkerRecord } from '../../../cluster/objects/records/nodes/workers.ts';
import type { Liveness } from '../../../cluster/protocol/gossip.ts';
import type { Claim, Readiness } from '../../../cluster/protocol/workers.ts';
import { holdsFencingLease } from '../../../cluster/state/nodes/fencing.ts';
import { get } from '../../../cluster/state/query.ts';
import type { Core } from '../../core/core.ts';

export interface RosterEntry {
  readonly name: string;
  readonly status: Liveness;
  /** Null if no member has claimed the worker since this peer started. */
  readonly readiness: Readiness | null;
  readonly servedBy: PeerId | null;
}

export interface Roster {
  get(worker: PeerId): RosterEntry | undefined;
  countServedBy(member: PeerId): number;
  add(record: WorkerRecord): void;
  remove(worker: PeerId): void;
  /** Ignored for a worker whose admission this peer has not applied. */
  claim(member: PeerId, claim: Claim): void;
  tick(isCurrent: boolean, isBusy: boolean): void;
}

export interface RosterHooks {
  /** The worker's status or readiness changed, or it was removed. */
  changed(worker: PeerId): void;
  /** Streams that went through its former member are broken. */
  moved(worker: PeerId): void;
  isMember(peer: PeerId): boolean;
}

type Entry = { -readonly [Field in keyof RosterEntry]: RosterEntry[Field] } & {
  /** By member, the latest last. There are two while the former member hasn't noticed a move. */
  readonly claims: Map<PeerId, Readiness>;
};

interface Absence {
  elapsedMs: number;
  graceMs: number;
  crowdMs: number;
  busyMs: number;
}

export function createRoster(core: Core, hooks: RosterHooks): Roster {
  const entries = new Map<PeerId, Entry>();
  /** Workers without a claim that are not yet dead. */
  const absences = new Map<PeerId, Absence>();

  const servedCounts = new Map<PeerId, number>();

  function countServed(member: PeerId | null, change: number): void {
    if (member === null) return;
    const count = (servedCounts.get(member) ?? 0) + change;
    if (count === 0) servedCounts.delete(member);
    else servedCounts.set(member, count);
  }

  /** A worker of a crowded member waits for its turn to dial, and must not be dead by then. One with a lease doesn't wait. */
  function extraGraceMs(member: PeerId, name: string): number {
    const extraMs = (servedCounts.get(member) ?? 0) * workerLimits.spreadMsPerWorker - workerLimits.suspectMs;
    return extraMs <= 0 || holdsFencingLease(core.state, name) ? 0 : extraMs;
  }

  function claim(member: PeerId, { worker, state, ready, reason }: Claim): void {
    const entry = entries.get(worker);
    if (entry === undefined) return;
    if (!entry.claims.delete(member) && state !== 'attached') return;
    if (state === 'attached') entry.claims.set(member, { ready, reason });
    const [servedBy = null, readiness] = [...entry.claims].at(-1) ?? [],
      before = { ...entry };
    countServed(entry.servedBy, -1);
    countServed(servedBy, 1);
    entry.servedBy = servedBy;
    if (readiness === undefined) {
      absences.set(worker, {
        elapsedMs: 0,
        crowdMs: extraGraceMs(member, entry.name),
        busyMs: 0,
        graceMs: state === 'lost' ? workerLimits.lostGraceMs : workerLimits.moveGraceMs,
      });
    } else {
      absences.delete(worker);
      entry.status = 'alive';
      entry.readiness = readiness;
    }
    if (before.servedBy !== null && before.servedBy !== servedBy) hooks.moved(worker);
    if (
      before.status !== entry.status ||
      before.readiness?.ready !== entry.readiness?.ready ||
      before.readiness?.reason !== entry.readiness?.reason
    ) {
      hooks.changed(worker);
    }
  }

  function tick(isCurrent: boolean, isBusy: boolean): void {
    const crowdMs = absences.size * workerLimits.graceMsPerWorker;
    for (const [worker, absence] of absences) {
      const entry = entries.get(worker);
      if (entry === undefined) continue;
      absence.crowdMs = Math.max(absence.crowdMs, crowdMs);
      if (!isCurrent) Object.assign(absence, { elapsedMs: 0, graceMs: workerLimits.moveGraceMs });
      else if (isBusy && absence.busyMs < workerLimits.busyGraceMsMax) absence.busyMs += workerLimits.tickMs;
      else absence.elapsedMs += workerLimits.tickMs;
      const overdueMs = absence.elapsedMs - absence.graceMs - absence.crowdMs;
      const isDead =
        overdueMs >= workerLimits.suspectMs || (isCurrent && entry.readiness === null && isKnownDead(entry.name));
      const status = isDead ? 'dead' : overdueMs >= 0 ? 'suspect' : entry.status;
      if (isDead) absences.delete(worker);
      if (status === entry.status) continue;
      entry.status = status;
      hooks.changed(worker);
    }
  }

  /** The leader gave up on it before this peer started. */
  function isKnownDead(name: string): boolean {
    const node = get<Node>(core.state, objectKey(resources.nodes, '', name));
    return conditionOf(node?.status?.conditions, 'Ready')?.status === 'Unknown';
  }

  return {
    claim,
    tick,
    get: (worker) => entries.get(worker),
    countServedBy: (member) => servedCounts.get(member) ?? 0,
    add({ peer, metadata: { name } }) {
      if (entries.has(peer)) return;
      entries.set(peer, { name, status: 'alive', readiness: null, servedBy: null, claims: new Map() });
      absences.set(peer, { elapsedMs: 0, crowdMs: 0, busyMs: 0, graceMs: workerLimits.moveGraceMs });
    },
    remove(worker) {
      absences.delete(worker);
      const entry = entries.get(worker);
      if (entry === undefined) return;
      entries.delete(worker);
      countServed(entry.servedBy, -1);
      // A promoted worker's streams go to it directly, so they outlast its record.
      if (entry.servedBy !== null || !hooks.isMember(worker)) hooks.moved(worker);
      hooks.changed(worker);
    },
  };
}
