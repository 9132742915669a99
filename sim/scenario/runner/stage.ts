// What a timeline and the players of its `chaos` and its `workload` know of each other.

import type { HeldThread } from '../../programs/kernel/holds.ts';
import type { FaultResult, TimedFault } from '../file/faults.ts';
import type { Aiming } from './faults/aiming.ts';
import type { Moments } from './faults/moments.ts';
import type { OutputRecord } from './judging/output.ts';
import type { ChaosResult, ExpectationResult } from './result.ts';
import type { Phases } from './template/phases.ts';
import type { LiveExpectations } from './violations.ts';

/** What `chaos` needs of a timeline. */
export interface Stage {
  readonly moments: Moments;
  /** The latest time that the scenario's own faults and steps name. */
  readonly lastWrittenMs: number;
  begin(fault: TimedFault): void;
  beginAt: Aiming['beginAt'];
  /** Unlike a written one, it is no mistake if no thread gets there. */
  tryHold(fault: TimedFault, onHeld: (held: HeldThread) => void): void;
  /** No fault that will end is in force, except for holds. */
  isCalm(): boolean;
  /** A program has asked for a time without faults. */
  isQuiet(): boolean;
  /** The scenario's steps have finished or failed. */
  areStepsOver(): boolean;
  isOver(): boolean;
}

export interface ChaosSetting extends Pick<Phases, 'testers' | 'hasWorkload'> {
  readonly expectations: LiveExpectations;
  readonly output: OutputRecord;
  readonly workload?: Pick<WorkloadPlayer, 'lastArrivalSentMs'> | undefined;
  /** No further fault is drawn once this is true. */
  readonly isTimeUp?: (() => boolean) | undefined;
}

export interface WorkloadPlayer {
  /** When the youngest value that has gone all the way was sent. */
  readonly lastArrivalSentMs: number;
  /** Makes each call once the applications have started. Rejects with `BadInput` if they can't serve as a workload. */
  tryOut(): Promise<void>;
  /** The clock starts now. */
  start(): void;
  /** No further operation begins. */
  stop(): void;
  /** Ends the faults with `heal`, and makes the last checks. */
  finish(heal: () => void): Promise<void>;
  /** Without `finish`, only the violations that are certain. */
  verdicts(faults: readonly FaultResult[]): ExpectationResult[];
}

export interface FaultPlayer {
  /** Resolves when the run may end. */
  play(): Promise<void>;
  /** Call it once the timeline has ended. */
  result(): ChaosResult;
}
