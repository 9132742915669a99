// The phases of a chore. The phase is stored in the chore's record, so no actor runs this chart: the leader and the
// routes compute their writes from it.

import { setup, transition } from 'xstate';
import type { Op } from '../../../../cluster/objects/commands.ts';
import { deleteOp, updateOp } from '../../../../cluster/objects/objects.ts';
import { choreRecords } from '../../../../cluster/objects/records/nodes/chores.ts';
import type { ChoreRecord } from '../../../../cluster/objects/records/nodes/chores.ts';
import { choreLockKey, choresIn, revokeChoreLock } from '../../../../cluster/state/nodes/chores.ts';
import type { State } from '../../../../cluster/state/state.ts';

export type ChoreEvent =
  /** Its command has begun an attempt, or has been heard from again. */
  | 'active'
  /** Its command no longer renews the lock. */
  | 'silent'
  | 'holdEnded'
  /** Another chore has begun, or a recovery or a salvage has taken place. */
  | 'displaced'
  | 'failed'
  | 'succeeded'
  | 'cancelled';

export const choreMachine = setup({ types: { events: {} as { type: ChoreEvent } } }).createMachine({
  id: 'chore',
  initial: 'running',
  on: { active: '.running', succeeded: '.ended', cancelled: '.ended' },
  states: {
    running: { on: { silent: 'interrupted', displaced: 'abandoned', failed: 'failed' } },
    interrupted: { on: { holdEnded: 'abandoned', displaced: 'abandoned', failed: 'failed' } },
    abandoned: {},
    failed: {},
    ended: { type: 'final' },
  },
});

/** After these, a command that is still alive must not go on, because its cordons are gone. */
const fencingEvents: readonly ChoreEvent[] = ['holdEnded', 'displaced', 'cancelled'];

/** The writes that the event causes, which also store `changes`. There are none if the phase ignores the event. */
export function advanceChore(
  state: State,
  chore: ChoreRecord,
  type: ChoreEvent,
  nowWallMs: number,
  changes: Partial<ChoreRecord> = {},
): Op[] {
  const before = choreMachine.resolveState({ value: chore.phase });
  if (!before.can({ type })) return [];
  const [{ value: phase }] = transition(choreMachine, before, { type });
  const fence = fencingEvents.includes(type) ? revokeChoreLock(state, chore.holder) : [];
  if (phase === 'ended') return [deleteOp(choreRecords, chore), ...fence];
  const sinceMs = phase === chore.phase ? chore.sinceMs : nowWallMs;
  return [updateOp(choreRecords, chore, { ...chore, ...changes, phase, sinceMs }), ...fence];
}

/** Stops the chore that is under way, even one that is still making its plan and has no record. */
export function displaceChores(state: State, nowWallMs: number): Op[] {
  const ops = choresIn(state).flatMap((chore) => advanceChore(state, chore, 'displaced', nowWallMs));
  return [...ops.filter(({ key }) => key !== choreLockKey), ...revokeChoreLock(state)];
}
