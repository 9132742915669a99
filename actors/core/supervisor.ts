// Keeps a failure as small as its cause. `attempt` is for pure work, which the caller may retry in place. `supervise`
// is for anything with memory: after a throw that memory is suspect, so the child is dropped and made again.
// With services that have no `failures`, nothing is contained.

import { supervisionLimits } from '../../cluster/limits/supervision.ts';
import { backoffMs } from './backoff.ts';
import type { Unit } from './failures.ts';
import { createScope } from './scope.ts';
import type { Scope } from './scope.ts';
import type { PeerServices } from './services.ts';

export interface Supervised<Child> {
  /** Runs `work` on the child. Returns undefined if it throws, or if the child is down. */
  call<Result>(work: (child: Child) => Result): Result | undefined;
  /** For a call that answers later. `done` gets `fallback` if the child is down, or fails before it has answered. */
  ask<Reply>(
    work: (child: Child, reply: (value: Reply) => void) => void,
    done: (value: Reply) => void,
    fallback: Reply,
  ): void;
  /** Whether the child has failed and is waiting for its restart. */
  isDown(): boolean;
  stop(): void;
}

export interface Supervision<Child> {
  /** Builds the child from the state. It must use these services only, or its callbacks aren't contained. */
  create(services: PeerServices, isRestart: boolean): Child;
  /** Brings a restarted child up to date. It has missed every call since its failure. */
  restarted?(child: Child): void;
  /** The child has failed and was stopped. */
  failed?(count: number): void;
  /** Restarts within a second, without waiting for the old child's calls. */
  readonly isUrgent?: boolean;
}

/** A child's `stop` also runs after its failure. It must leave containers, routes and volumes in place. */
export function supervise<Child extends { stop?(): void }>(
  parent: PeerServices,
  unit: Unit,
  supervision: Supervision<Child>,
): Supervised<Child> {
  const probe = parent.failures?.probe?.bind(null, unit);
  const unanswered: (() => void)[] = [];
  let scope: Scope | null = null;
  let child: Child | null = null;
  let restartTimer: unknown = null;
  let stopped = false;

  function enter<Result>(work: () => Result): Result | undefined {
    const entered = scope;
    try {
      probe?.();
      return work();
    } catch (error) {
      const count = contain(parent, unit, error);
      // A nested call may have ended this child already.
      if (scope === entered && scope !== null) fail(count);
      return undefined;
    }
  }

  function start(isRestart: boolean): void {
    const own = createScope(parent, enter, probe);
    scope = own;
    const created = enter(() => supervision.create(own.services, isRestart));
    if (created === undefined || scope !== own) return;
    child = created;
    if (isRestart) enter(() => supervision.restarted?.(created));
  }

  function fail(count: number): void {
    const { restartMsMin, restartMsMax, urgentRestartMsMax } = supervisionLimits;
    const isUrgent = supervision.isUrgent === true;
    const restartLater = (): void => {
      const pauseMs = backoffMs(count, restartMsMin, isUrgent ? urgentRestartMsMax : restartMsMax);
      if (!stopped) restartTimer = parent.clock.setTimeout(() => start(true), pauseMs);
    };
    end(isUrgent ? undefined : restartLater);
    if (isUrgent) restartLater();
    supervision.failed?.(count);
    for (const giveUp of unanswered.splice(0)) giveUp();
  }

  function end(drained?: () => void): void {
    const ending = { scope, child };
    scope = null;
    child = null;
    ending.scope?.close(drained);
    try {
      ending.child?.stop?.();
    } catch (error) {
      contain(parent, unit, error);
    }
  }

  function stop(): void {
    if (stopped) return;
    stopped = true;
    parent.clock.owned?.delete(stop);
    if (restartTimer !== null) parent.clock.clearTimeout(restartTimer);
    end();
  }

  parent.clock.owned?.add(stop);
  start(false);
  return {
    call(work) {
      const running = child;
      return running === null ? undefined : enter(() => work(running));
    },
    ask(work, done, fallback) {
      const running = child;
      if (running === null) return done(fallback);
      const giveUp = (): void => done(fallback);
      unanswered.push(giveUp);
      enter(() =>
        work(running, (value) => {
          const at = unanswered.indexOf(giveUp);
          if (at < 0) return;
          unanswered.splice(at, 1);
          done(value);
        }),
      );
    },
    isDown: () => child === null,
    stop,
  };
}

/** Returns undefined if `work` throws. */
export function attempt<Result>(
  { failures }: Pick<PeerServices, 'failures'>,
  unit: Unit,
  work: () => Result,
): Result | undefined {
  if (failures === undefined) return work();
  try {
    failures.probe?.(unit);
    return work();
  } catch (error) {
    failures.report(unit, error);
    return undefined;
  }
}

/** For a `catch` block, where `attempt` doesn't fit. Returns how often the unit has failed. */
export function contain({ failures }: Pick<PeerServices, 'failures'>, unit: Unit, error: unknown): number {
  if (failures === undefined) throw error;
  return failures.report(unit, error);
}

/** Runs `work` under the supervisor of whoever has these services, or not at all if that child has ended. */
export function within(services: Pick<PeerServices, 'enter'>, work: () => void): void {
  if (services.enter === undefined) work();
  else services.enter(work);
}
