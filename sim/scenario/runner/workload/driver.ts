// What each kind of workload does, and what it is given for that.

import type { Random } from '../../../../cluster/random.ts';
import type { Anomaly, AnomalyKind } from '../../workload/history.ts';
import type { Spell } from '../../workload/spells.ts';
import type { Workload } from '../../file/workload.ts';
import type { Reply, Sessions } from './sessions.ts';

export interface Driver {
  /** What it checks. */
  readonly kinds: readonly AnomalyKind[];
  /** Makes each call in turn, before any fault. Rejects with `Unfit` or `StillFails` if the calls can't serve. */
  tryOut(): Promise<void>;
  /** One operation or transaction of the load. Several run at once. */
  step(spell: Spell): Promise<void>;
  /** Makes the last checks, once the faults have healed. Rejects with `StillFails`. */
  finish(): Promise<void>;
  /** Those that are certain by now. Only the first of each kind is reported. */
  anomalies(): Anomaly[];
}

export interface DriverParts {
  readonly workload: Workload;
  readonly sessions: Sessions;
  readonly random: Random;
  nowMs(): number;
  sleep(ms: number): Promise<void>;
  newKey(): string;
  newValue(): string;
  /** A value that was sent at this time has gone all the way. */
  noteArrival(sentMs: number): void;
  /** Adds a sentence to the report. */
  note(text: string): void;
  /** Repeats the attempt until it succeeds. Rejects with `StillFails` once the application has had its time. */
  insist<T extends Reply>(attempt: () => Promise<T>): Promise<T>;
}

/** How long a value that had to show at once is waited for, to tell a stale read from a loss. */
export const graceMs = 10_000;

/** The calls succeed, but don't do what the workload needs. */
export class Unfit extends Error {}

export class StillFails extends Error {
  readonly reply: Reply;
  readonly sinceMs: number;

  constructor(reply: Reply, sinceMs: number) {
    super(reply.error);
    this.reply = reply;
    this.sinceMs = sinceMs;
  }
}
