// The protocol of a replicated volume. Its state is the record's `phase`, so a new leader goes on where the last one
// stopped. Each review takes at most one transition, and its result is written only if the record is unchanged.
//
//     blocked ⇄ fencing → (comparing) → syncing → marking → open ⇄ checkpointing
//
// From every state, a failure or a better choice of copies starts a new epoch.

import { and, assign, not, setup, transition } from 'xstate';
import { replicatedLimits } from '../../../../../cluster/limits/replicated-volumes.ts';
import {
  copyOn,
  hasMark,
  isServing,
  writeSet,
} from '../../../../../cluster/objects/records/volumes/replicated-volume.ts';
import type {
  Copy,
  EpochPhase,
  VolumeRecord,
} from '../../../../../cluster/objects/records/volumes/replicated-volume.ts';
import { withSavedBlocks } from '../../../../../cluster/objects/records/volumes/volume-doubt.ts';
import { backoffMs } from '../../../../core/backoff.ts';
import { reviewAttachment, withDamage } from './attachment.ts';
import { finishComparison, releaseTieBreakers, requestComparison, startComparison } from './comparison.ts';
import { reviewReach } from './cut-off.ts';
import {
  allowsWrites,
  asRunoff,
  canHoldRunoff,
  hasLateVoter,
  isBroken,
  isImprovement,
  isTooLateToVote,
  openEpoch,
  planEpoch,
  startEpoch,
  withCheckpoint,
  withNextMark,
} from './epochs.ts';
import type { EpochPlan } from './epochs.ts';
import { isUsable, withCopies } from './facts.ts';
import type { VolumeFacts } from './facts.ts';
import { reviewGrowth, reviewRemount } from './growth.ts';
import { advanceLearners, startLearners } from './learners.ts';
import { retire, reviewPlacement } from './placement.ts';
import { withRecoveries } from './recovery.ts';
import { absorbReports, transferTo, withFault } from './reports.ts';
import { withDoubtsKept, withLongAbsences, withoutExpiredDoubt } from './tables.ts';
import { withoutSettledBlocks, withRepairsAllowed } from './unreadable.ts';
import { absenceOf, closeVote, isDeadlocked, isVoteOver, withFinalVote } from './votes.ts';
import type { Absence } from './votes.ts';
import { reviewWriteMode } from './write-mode.ts';

/** What the record should become. */
export function reviewVolume(before: VolumeRecord, facts: VolumeFacts): VolumeRecord {
  if (before.phase === 'deleted') return withoutDeparted(before, facts);
  const steps = [
    withRecoveries,
    withRepairsAllowed,
    withDoubtsKept,
    absorbReports,
    withSavedBlocks,
    withoutExpiredDoubt,
    withTimeouts,
    finishComparison,
    advanceLearners,
    withLongAbsences,
    withoutSettledBlocks,
    withDamage,
    reviewReach,
    reviewAttachment,
    reviewGrowth,
    reviewRemount,
    reviewWriteMode,
    reviewPlacement,
    withoutDeparted,
  ];
  const record = steps.reduce((current, step) => step(current, facts), before);
  const context = { before, record, facts, plan: planEpoch(before, record, facts), absence: absenceOf(record, facts) };
  const [next] = transition(volumeMachine, volumeMachine.resolveState({ value: before.phase, context }), {
    type: 'review',
  });
  const reviewed = { ...next.context.record, phase: next.value as EpochPhase };
  return requestComparison(releaseTieBreakers(startLearners(reviewed, facts)), facts);
}

interface Review {
  readonly before: VolumeRecord;
  readonly record: VolumeRecord;
  readonly facts: VolumeFacts;
  /** The best epoch that could start now. */
  readonly plan: EpochPlan;
  readonly absence: Absence;
}

const step =
  (change: (record: VolumeRecord) => VolumeRecord) =>
  ({ context }: { context: Review }): Partial<Review> => ({ record: change(context.record) });

/** These come first in every state. */
const interruptions = [
  { guard: 'isDeleted', target: 'deleted', actions: 'retireCopies' },
  { guard: 'isBrokenButWritable', target: 'fencing', actions: 'startEpoch' },
  { guard: 'isBroken', target: 'blocked', actions: 'startEpoch' },
] as const;
const improvements = [
  { guard: 'hasBetterWriteSet', target: 'fencing', actions: 'startEpoch' },
  { guard: 'hasBetterPrimary', target: 'blocked', actions: 'startEpoch' },
] as const;

export const volumeMachine = setup({
  types: { context: {} as Review, input: {} as Review, events: {} as { readonly type: 'review' } },
  guards: {
    isDeleted: ({ context: { record, facts } }) => facts.isDeleted && record.attachment === null,
    isBroken: ({ context: { before, record, facts } }) => isBroken(before, record, facts),
    isImprovement: ({ context: { record, plan, facts } }) => isImprovement(record, plan, facts),
    allowsWrites: ({ context: { record, plan } }) => allowsWrites(record, plan),
    isBrokenButWritable: and(['isBroken', 'allowsWrites']),
    hasBetterWriteSet: and(['allowsWrites', 'isImprovement']),
    hasBetterPrimary: and([not('allowsWrites'), 'isImprovement']),
    allFenced: ({ context: { record } }) => writeSet(record).every(isServing),
    hasVote: ({ context: { record } }) => Boolean(record.vote),
    hasLateVoter: ({ context: { record, plan, absence } }) =>
      allowsWrites(record, plan) && hasLateVoter(record, plan) && !isTooLateToVote(record, absence),
    canHoldRunoff: ({ context: { record, plan } }) => canHoldRunoff(record, plan),
    isVoteOver: ({ context: { record, absence } }) => isVoteOver(record, absence),
    isDeadlocked: ({ context: { record, absence } }) => isDeadlocked(record, absence),
    allSynced: ({ context: { record } }) => writeSet(record).every((copy) => isSynced(record, copy)),
    allMarked: ({ context: { record } }) => writeSet(record).every((copy) => hasMark(copy, record.mark)),
    isFlushed: ({
      context: {
        record: { attachment, epoch, mark },
      },
    }) => attachment === null || (attachment.report?.epoch === epoch && attachment.report.flushed === mark),
    wantsCheckpoint: ({ context: { record } }) =>
      copyOn(record, record.primary)?.report?.outgrown === record.checkpoint ||
      record.comparison?.state === 'requested',
  },
  actions: {
    startEpoch: assign(({ context: { record, plan, facts } }) => ({ record: startEpoch(record, plan, facts) })),
    closeVote: assign(step(closeVote)),
    markRunoff: assign(step(asRunoff)),
    letPrimaryWin: assign(({ context: { record, facts } }) => ({ record: withFinalVote(record, facts) })),
    askForMarks: assign(step(withNextMark)),
    openEpoch: assign(step(openEpoch)),
    commitCheckpoint: assign(step((record) => startComparison(withCheckpoint(record)))),
    retireCopies: assign(step((record) => ({ ...retire(record, record.copies), primary: null, key: '' }))),
  },
}).createMachine({
  id: 'replicated-volume',
  context: ({ input }) => input,
  initial: 'blocked',
  states: {
    blocked: { on: { review: [...interruptions, ...improvements] } },
    fencing: {
      on: {
        review: [
          ...interruptions,
          { guard: and(['allFenced', 'hasVote']), target: 'comparing' },
          { guard: 'allFenced', target: 'syncing' },
        ],
      },
    },
    comparing: {
      on: {
        review: [
          ...interruptions,
          { guard: 'hasLateVoter', target: 'fencing', actions: 'startEpoch' },
          { guard: 'isVoteOver', target: 'syncing', actions: 'closeVote' },
          { guard: and(['isDeadlocked', 'canHoldRunoff']), target: 'fencing', actions: ['startEpoch', 'markRunoff'] },
          { guard: 'isDeadlocked', actions: 'letPrimaryWin' },
        ],
      },
    },
    syncing: { on: { review: [...interruptions, { guard: 'allSynced', target: 'marking', actions: 'askForMarks' }] } },
    marking: { on: { review: [...interruptions, { guard: 'allMarked', target: 'open', actions: 'openEpoch' }] } },
    open: {
      on: {
        review: [
          ...interruptions,
          ...improvements,
          { guard: 'wantsCheckpoint', target: 'checkpointing', actions: 'askForMarks' },
        ],
      },
    },
    // The writer is flushed only after every member has its mark. A new epoch makes the checkpoint void.
    checkpointing: {
      on: {
        review: [
          ...interruptions,
          ...improvements,
          { guard: and(['allMarked', 'isFlushed']), target: 'open', actions: 'commitCheckpoint' },
        ],
      },
    },
    deleted: {},
  },
});

const isSynced = (record: VolumeRecord, copy: Copy): boolean =>
  copy.session?.resync === 'none' || transferTo(record, copy)?.outcome === 'synced';

/** Sets aside the members that a step has waited for too long without progress. */
function withTimeouts(record: VolumeRecord, facts: VolumeFacts): VolumeRecord {
  const { phase, epoch, mark } = record,
    members = writeSet(record);
  if (phase === 'open' || phase === 'comparing' || phase === 'syncing') return record;
  // The engine fails a survey that makes no progress.
  const isSurveying = ({ report }: Copy): boolean => report?.progress?.some(({ target }) => target === null) === true;
  const late = members.filter((copy) =>
    phase === 'fencing' || phase === 'blocked'
      ? !isServing(copy) && !(phase === 'fencing' && isSurveying(copy))
      : !hasMark(copy, mark),
  );
  const isCheckpoint = phase === 'checkpointing';
  // Writes matter more than a checkpoint, and only the attachment's node can start the next epoch's writer.
  const isNeeded =
    members.length - late.length < record.requiredCopies || late.some(({ node }) => node === record.attachment?.node);
  if (late.length === 0 || (isCheckpoint && isNeeded)) return record;
  const timeoutMs = isCheckpoint ? replicatedLimits.checkpointTimeoutMs : stepTimeoutMs(record, late, facts);
  if (!facts.hasWaited(`${phase} ${epoch} ${mark}`, timeoutMs)) return record;
  return withCopies(record, (copy) =>
    late.includes(copy) ? withFault(copy, `its node did not respond within ${timeoutMs / 1000} s`) : copy,
  );
}

/**
 * Each epoch starts its steps afresh, so with a fixed timeout, nodes that are all slow would never open one. The
 * timeout grows only once every copy that could fill the gap has failed.
 */
function stepTimeoutMs(record: VolumeRecord, late: readonly Copy[], facts: VolumeFacts): number {
  if (writeSet(record).length - late.length >= record.requiredCopies) return replicatedLimits.stepTimeoutMs;
  const spares = record.copies.filter((copy) => copy.inSync && copy.role !== 'member' && isUsable(copy, facts));
  const failures = Math.min(...[...late, ...spares].map(({ fault }) => fault?.count ?? 0));
  return backoffMs(failures + 1, replicatedLimits.stepTimeoutMs, replicatedLimits.stepTimeoutMsMax);
}

/** A node that has left the cluster keeps the files that it had yet to delete. */
const withoutDeparted = (record: VolumeRecord, facts: VolumeFacts): VolumeRecord => ({
  ...record,
  retired: record.retired.filter(({ node }) => facts.node(node).presence !== 'gone'),
});
