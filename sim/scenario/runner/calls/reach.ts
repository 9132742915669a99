// What a call needs from the world in which the application runs, and what comes of it. A simulated cluster and the
// crash test's host each provide a `Reach`.

import type { Pod } from '../../../../cluster/objects/types.ts';
import type { Outsider } from '../../../programs/kernel/container.ts';
import type { Kernel } from '../../../programs/kernel/kernel.ts';

export interface Reach extends Outsider {
  readonly kernel: Kernel;
  /** What is kept of one answer. */
  readonly answerBytesMax: number;
  nowMs(): number;
  /** Returns a function that cancels the work. */
  after(ms: number, work: () => void): () => void;
  /** To be called by an event that settles a promise, so that time stands still until its callbacks have run. */
  wake(): void;
  /** Undefined if none of the service's containers runs. */
  containerOf(service: string): { readonly pod: Pod; readonly name: string } | undefined;
  /** Whether a program has stopped since then, and so may have cut an answer short. */
  hasStoppedSince(ms: number): boolean;
}

/** Stands where a pod's name would, as in the output of a module and on the debugger's page. */
export const clientsName = 'workload';

export interface Answer {
  /** The body of a response, the output of a command, or the result of a function. */
  readonly text: string;
  /** Of a command: its output without its errors. */
  readonly data?: string;
  readonly status?: number;
  /** By lower-case name. Repeated ones have a line each. */
  readonly headers?: Readonly<Record<string, string>>;
  /** The uid of the pod that took the call. */
  readonly server?: string | undefined;
  /** The text is only the beginning. */
  readonly isCut?: boolean;
  readonly failure?: Failure;
}

export interface Failure {
  /**
   * - `unanswered`: the connection failed, or the time was up.
   * - `failed`: the application reported an error of its own.
   * - `declined`: it refused this one change, as after a conflict.
   * - `unexpected`: it answered something else than the call asks for, as it does once a session has ended.
   * - `missing`: the module lacks the function.
   */
  readonly kind: 'unanswered' | 'failed' | 'declined' | 'unexpected' | 'missing';
  /** Such as "status 503". */
  readonly reason: string;
}

export const failed = (kind: Failure['kind'], reason: string): Answer => ({ text: '', failure: { kind, reason } });

/**
 * Resolves to the first answer that `begin` gives, or else to `late()` once the time is up. `begin` returns a function
 * that cleans up, which is called in either case.
 */
export function answerWithin(
  reach: Reach,
  timeoutMs: number,
  begin: (settle: (answer: Answer) => void) => () => void,
  late = (): Answer => failed('unanswered', `no answer after ${Math.ceil(timeoutMs) / 1000} s`),
): Promise<Answer> {
  const { promise, resolve } = Promise.withResolvers<Answer>();
  function settle(answer: Answer): void {
    reach.wake();
    resolve(answer);
  }
  const cleanUp = begin(settle);
  const cancel = reach.after(timeoutMs, () => settle(late()));
  return promise.finally(() => {
    cancel();
    cleanUp();
  });
}
