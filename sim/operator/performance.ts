// Carries out a stage's action, and follows the waits that belong to it.

import type { Cluster } from '../scenario/runner/simulated/cluster.ts';
import { createInjector } from '../scenario/runner/faults/inject.ts';
import { startStep } from '../scenario/runner/steps/steps.ts';
import { waitingReason } from '../scenario/runner/wait.ts';
import type { TimedFault } from '../scenario/file/faults.ts';
import { strike } from '../scenario/runner/faults/strike.ts';
import type { Stage } from './stages.ts';

export interface Performance {
  /** Whether the action has finished. A deletion has once its objects are gone. */
  hasActed(): boolean;
  /** Throws if the API has refused the action. */
  check(): void;
  /** The step that has not finished, and why. */
  obstacle(): { readonly step: string; readonly reason: string } | null;
}

/** Returns a function that begins a stage. */
export function createPerformer(cluster: Cluster): (stage: Stage) => Performance {
  const inject = createInjector(cluster),
    undos = new Map<TimedFault, (() => void) | null>();
  let follow = (): void => {};
  cluster.events.on('commit', () => follow());

  return ({ title, action, waits }) => {
    let reason = (): string | null => 'the cluster had not accepted it';
    const pending = [...waits];
    let hasActed = false;
    let thrown: { readonly error: unknown } | null = null;

    async function act(): Promise<string | null> {
      if (action.type === 'fault') undos.set(action.fault, (await strike(cluster, inject, action.fault)).undo);
      if (action.type === 'recovery') undos.get(action.fault)?.();
      if (action.type !== 'step') return null;
      // A timeout counts simulated time, which is skipped while the operator's own clock hardly moves.
      const step = startStep(
        cluster,
        'timeoutMs' in action.step ? { ...action.step, timeoutMs: Infinity } : action.step,
      );
      reason = step.obstacle;
      return step.done;
    }

    const advance = (follow = (): void => {
      if (!hasActed) return;
      while (pending[0] !== undefined && waitingReason(cluster.state(), pending[0].wait) === null) pending.shift();
    });
    // The run itself must see an error, so that it ends the operator and the server.
    act().then(
      (failure) => {
        reason = () => failure;
        hasActed = failure === null;
        advance();
      },
      (error: unknown) => {
        thrown = { error };
      },
    );

    return {
      hasActed: () => hasActed,
      check() {
        if (thrown !== null) throw thrown.error;
      },
      obstacle() {
        if (!hasActed) return { step: title, reason: reason() ?? 'the cluster had not accepted it' };
        const [next] = pending;
        return next === undefined
          ? null
          : { step: next.title, reason: waitingReason(cluster.state(), next.wait) ?? '' };
      },
    };
  };
}
