// The shapes that go into the state and come out of it: commands, outcomes, changes.
// A command is made by the peer that took a request (or by an actor) and is the same bytes on every member;
// what it does to the state is decided by `apply.ts` alone, from the command and the state, nothing else.

import type { Index } from '../ids.ts';
import type { Concerns } from './concerns.ts';
import type { CommandId, Outcome, Change } from '../objects/commands.ts';

export type { CommandId, Expectation, Op, Command, RefusalReason, Refusal, Outcome, Change } from '../objects/commands.ts';

/** What applying one entry did. `id` is null for entries that carry no command. */
export interface Applied {
  readonly index: Index;
  readonly id: CommandId | null;
  /** True where this id was applied before: nothing changed and `outcome` must not be delivered again. */
  readonly duplicate: boolean;
  readonly outcome: Outcome;
  readonly changes: readonly Change[];
  readonly concerns: Concerns;
}
