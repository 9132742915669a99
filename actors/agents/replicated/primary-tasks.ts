// Decides what the node of a volume's primary does for the other copies: resync them, compare them and hold votes.

import { replicatedLimits } from '../../../cluster/limits/replicated-volumes.ts';
import {
  checkpointMark,
  comparisonBefore,
  comparisonRun,
  hashRun,
  isOpen,
  isServing,
  needsBallots,
  passMark,
  runOf,
  voteId,
  voters,
} from '../../../cluster/objects/records/volumes/replicated-volume.ts';
import type {
  Copy,
  Finding,
  Session,
  Transfer,
  VolumeRecord,
} from '../../../cluster/objects/records/volumes/replicated-volume.ts';
import { addressText } from '../../../cluster/objects/records/volumes/volume-reach.ts';
import type {
  Electorate,
  ResyncCall,
  ResyncRanges,
  StorageReply,
  StoreTarget,
  VoteCall,
} from '../../../cluster/ports/replicated-storage.ts';
import { isPrepared } from './store-tasks.ts';
import { tableField } from './table-tasks.ts';
import { copyHere, haveHashed, targetOf } from './view.ts';
import type { Memory, Task, View } from './view.ts';

export function primaryTasks(view: View): readonly Task[] {
  const { record, node } = view,
    own = copyHere(view);
  // Until its own store is fenced, an old writer may still change it.
  if (record?.primary !== node || own === undefined || !isPrepared(view, own)) return [];
  const resyncs = record.copies.flatMap((copy) => {
    const target = targetOf(copy);
    if (copy === own || target === null || !isServing(copy)) return [];
    return resyncTasks(view, record, own, copy, target);
  });
  return [...resyncs, ...compareTasks(view, record, own), ...voteTasks(view, record, own)];
}

/** A session gets one resync. If that fails, its writes may still land, so the leader must name another. */
function resyncTasks(
  { memory, status }: View,
  record: VolumeRecord,
  own: Copy,
  copy: Copy,
  target: StoreTarget,
): readonly Task[] {
  const { session, role } = copy;
  if (session === null || session.resync === 'none' || (role === 'member' && record.phase !== 'syncing')) return [];
  if (session.isWitness === true) return [];
  const ownHashes = record.phase === 'blocked' && session.resync === 'hashes' ? hashRun(record, own) : null;
  if (ownHashes !== null && memory.hashed !== ownHashes) return [];
  if (memory.transfers.some((each) => each.node === target.node && each.export === target.export)) return [];
  const key = `resync ${target.node} ${target.export}`;
  const done = (now: Memory, reply: StorageReply): Memory => ({
    ...now,
    transfers: [...now.transfers, transferOf(target, reply)],
  });
  if (role === 'learner' && status.store?.marks[passMark(session)] === undefined) {
    return [
      {
        key,
        command: { call: 'mark', mark: passMark(session) },
        done: (now, reply) => (reply.ok ? now : done(now, { ...reply, reason: 'source' })),
      },
    ];
  }
  const { rebuildBytesPerSecond, laterPassSpeedup, resyncStallMs: stallMs } = replicatedLimits;
  // While writes wait, the resync competes with nothing.
  const bytesPerSecond = isOpen(record) ? rebuildBytesPerSecond * (session.pass > 0 ? laterPassSpeedup : 1) : null;
  const ranges = rangesOf(record, memory, own, copy, session);
  const rules = unreadableRules(record, copy, session);
  return [
    { key, done, command: { call: 'resync', target, key: record.key, ranges, bytesPerSecond, stallMs, ...rules } },
  ];
}

function unreadableRules(record: VolumeRecord, copy: Copy, { resync }: Session): Pick<ResyncCall, 'ifUnreadable'> {
  if (record.repairsBlocks !== true) return {};
  const checkpoint = typeof resync === 'number' ? resync : copy.agreed?.since;
  const mark = checkpoint === undefined ? null : checkpointMark(checkpoint);
  return {
    ifUnreadable: {
      currentSince: resync === 'caughtUp' ? copy.caughtUp : mark,
      kept: copy.inSync && record.unrepaired?.voters.includes(copy.id) ? record.unrepaired.blocks : [],
      zeroed: copy.inSync ? [] : (record.acceptedLoss ?? []),
    },
  };
}

function rangesOf(record: VolumeRecord, { hashed }: Memory, own: Copy, copy: Copy, session: Session): ResyncRanges {
  const { resync } = session;
  if (typeof resync === 'number') return { kind: 'both', since: checkpointMark(resync) };
  if (resync === 'caughtUp') return { kind: 'ours', since: copy.caughtUp ?? '' };
  const { table } = tableField(record, own, `resync-${copy.id}-${copy.lastMark}`);
  if (table !== undefined) {
    const isDisputed = Boolean(own.suspect);
    const hasAbsentCopy = record.copies.some(
      (other) => other !== copy && other.role !== 'member' && other.lastMark > 0,
    );
    const sendsDoubtful = copy.takesDoubtfulFrom === own.run;
    const saving = record.keepsDoubts && { doubted: copy.doubted ?? null };
    return { kind: 'tables', table, isDisputed, hasAbsentCopy, sendsDoubtful, ...saving };
  }
  if (record.phase === 'blocked' && hashRun(record, own) !== null) return { kind: 'published' };
  const comparison = comparisonBefore(record, copy);
  if (comparison === null || hashed !== runOf(comparison)) return { kind: 'hashes' };
  return { kind: 'compared', since: checkpointMark(comparison.since), passMark: passMark(session) };
}

function transferOf({ node, address, export: name }: StoreTarget, reply: StorageReply): Transfer {
  const { unreadable, mismatch } = reply;
  const about = { node, export: name, ...(unreadable && { unreadable }), ...(mismatch && { mismatch }) };
  if (reply.ok) {
    const { bytes = 0, rewrittenBlocks } = reply;
    return { ...about, outcome: 'synced', bytes, ...(rewrittenBlocks !== undefined && { rewrittenBlocks }) };
  }
  if (reply.reason === 'unreadable' || reply.reason === 'doubtful')
    return { ...about, outcome: 'failed', blame: null, message: reply.message };
  const blame = reply.reason === 'source' ? 'source' : 'target';
  const message =
    blame === 'source' ? reply.message : `can't resync it at TCP ${addressText(address)}: ${reply.message}`;
  return { node, export: name, outcome: 'failed', blame, message, ...(blame === 'target' && { isUnreachable: true }) };
}

function compareTasks({ node, memory }: View, record: VolumeRecord, own: Copy): readonly Task[] {
  const id = comparisonRun(record),
    { since = 0, witnesses: exports = [] } = record.comparison ?? {};
  const electorate = electorateOf(record, own);
  const witnesses = record.copies.filter(({ session }) => exports.includes(session?.export ?? ''));
  if (id === null || electorate === null || memory.compared.some((each) => each.id === id)) return [];
  if (!haveHashed(record, voters(record)) || !witnesses.every(isServing)) return [];
  return [
    {
      key: `compare ${id}`,
      command: {
        call: 'compare',
        ...electorate,
        witnesses: witnesses.flatMap((copy) => targetOf(copy) ?? []),
        since: checkpointMark(since),
      },
      done(now, reply) {
        const failure = reply.ok ? null : `${reply.node ?? node}: ${reply.message}`;
        const blame = reply.ok ? {} : { blamedNode: reply.node ?? node };
        const unknown = electorate.targets.map((each) => ({ node: each.node, differingBytes: 0, skippedBytes: 0 }));
        const results = (reply.ok && reply.results) || unknown;
        return {
          ...now,
          compared: [...now.compared, ...results.map((result) => ({ ...result, id, failure, ...blame }))],
          // A comparison that was cut short must not replace the finding of the vote that followed it.
          finding: reply.ok ? (now.finding ?? findingOf(id, node, reply)) : now.finding,
        };
      },
    },
  ];
}

/** A vote is held once. If that fails, its writes may still land, so the leader must start another epoch. */
function voteTasks({ node, memory }: View, record: VolumeRecord, own: Copy): readonly Task[] {
  const id = voteId(record),
    electorate = electorateOf(record, own);
  if (id === null || !record.vote || electorate === null || memory.finding?.id === id) return [];
  if (!haveHashed(record, voters(record))) return [];
  const since = own.base === null ? null : checkpointMark(own.base);
  const restarted = record.copies.filter((copy) => copy.restarted).map((copy) => copy.node);
  // What such a copy has caught up on may be the primary's damage, which must not get a second vote.
  const unchecked = record.copies.filter(({ needsComparison }) => needsComparison).map((copy) => copy.node);
  const command: VoteCall = {
    call: 'vote',
    ...electorate,
    abstaining: [...electorate.abstaining, ...unchecked],
    ...record.vote,
    since,
    stallMs: replicatedLimits.resyncStallMs,
    ...(record.repairsBlocks && { repairs: { restarted, zeroed: record.acceptedLoss ?? [] } }),
  };
  return [{ key: 'vote', command, done: (now, reply) => ({ ...now, finding: findingOf(id, node, reply) }) }];
}

/** Null if there is nothing to decide, or a store has just stopped. */
function electorateOf(record: VolumeRecord, own: Copy): Electorate | null {
  const others = voters(record).filter((copy) => copy !== own);
  const targets = others.flatMap((copy) => targetOf(copy) ?? []);
  if (!needsBallots(record) || targets.length < others.length) return null;
  const abstaining = record.copies.filter(({ suspect }) => suspect === 'copied').map(({ node }) => node);
  return { node: own.node, targets, abstaining, key: record.key, ...tableField(record, own) };
}

function findingOf(id: string, self: string, reply: StorageReply): Finding {
  if (reply.ok) return { id, verdict: reply.verdict ?? null, failure: null };
  const node = reply.reason === 'aborted' ? null : (reply.node ?? self);
  return { id, verdict: null, failure: { node, message: reply.message } };
}
