// The one judgement of a command's runs. Its text, JSON, JUnit, page and exit code all derive from it.

import type { PropertyTable } from '../runner/judging/properties.ts';

/** `inconclusive`: nothing was found wrong, but the runs don't show that all is well. */
export type Outcome = keyof typeof exitCodes;

/** What the table of properties can't hold. As in JUnit, a failure is the application's, and an error is the test's. */
export interface Problem {
  readonly kind: 'failure' | 'error';
  /** What should have been so, such as "something is tested". */
  readonly name: string;
  readonly message: string;
}

export interface Decision {
  readonly outcome: Outcome;
  readonly exitCode: number;
  readonly problems: readonly Problem[];
}

export interface Facts {
  readonly table: PropertyTable;
  readonly problems: readonly Problem[];
  /** The message of the error that ended the command. */
  readonly error?: string | undefined;
  readonly isInterrupted?: boolean;
}

/** A shell reports Ctrl-C as 130, so a script doesn't take an unfinished search for a clean one. */
const exitCodes = { passed: 0, failed: 1, inconclusive: 2, interrupted: 130 } as const;

const finishes = 'the command finishes';
export const interruption: Problem = { kind: 'error', name: finishes, message: 'it was interrupted' };

/** Unless it has passed, the table has a violated or missed property, or there is a problem. */
export function decide(facts: Facts): Decision {
  const outcome = outcomeOf(facts);
  const ending = outcome === 'interrupted' ? interruption.message : facts.error;
  const problems = [...facts.problems];
  if (ending !== undefined) problems.push({ kind: 'error', name: finishes, message: ending });
  return { outcome, exitCode: exitCodes[outcome], problems };
}

/** For a command whose exit code names the signal that stopped it, even after a failure. */
export function asInterrupted({ problems }: Decision, exitCode: number = exitCodes.interrupted): Decision {
  const others = problems.filter(({ name }) => name !== finishes);
  return { outcome: 'interrupted', exitCode, problems: [...others, interruption] };
}

function outcomeOf({ table, problems, error, isInterrupted }: Facts): Outcome {
  if (error !== undefined) return 'inconclusive';
  if (table.properties.some(({ verdict }) => verdict === 'violated')) return 'failed';
  if (problems.some(({ kind }) => kind === 'failure')) return 'failed';
  // An error may be the reason why a property was missed.
  if (problems.length > 0) return 'inconclusive';
  if (!table.passed) return 'failed';
  return isInterrupted ? 'interrupted' : 'passed';
}
