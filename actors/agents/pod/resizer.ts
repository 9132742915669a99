// Takes the kubelet's decision on a pod's resize, and runs a resize machine for as long as there is work for one.

import { startRoot } from '../../core/root.ts';
import type { RootActor } from '../../core/root.ts';
import { isDeleted } from './context.ts';
import type { PodContext, Trouble } from './context.ts';
import type { PodDependencies } from './dependencies.ts';
import { resizeMachine } from './resize-machine.ts';
import { dueDifferences } from './resize.ts';

export interface Resizer {
  /** Without a refusal, the desired resources become the allocated ones. */
  decide(refusal: Trouble | null): void;
  factsChanged(): void;
  /** Why the allocated resources couldn't be applied. */
  error(): string | null;
  stop(): void;
}

export function createResizer(facts: PodContext, deps: PodDependencies): Resizer {
  let machine: RootActor<typeof resizeMachine> | null = null;

  function start(): void {
    const { namespace, name, uid } = facts.pod.metadata;
    machine = startRoot(resizeMachine, { id: `resize/${namespace}/${name}/${uid}`, clock: deps.clock, input: deps });
  }

  function stop(): void {
    machine?.stop();
    machine = null;
  }

  return {
    stop,
    error: () => machine?.snapshot().context.error ?? null,
    decide(refusal) {
      const { resize } = facts;
      facts.unreviewed = false;
      if (resize === undefined) return;
      if (refusal !== null) {
        const { reason, message } = refusal;
        if (reason !== resize.refusal?.reason)
          deps.event('Warning', `Resize${reason}`, `Pod resize ${reason}: ${message}`);
        facts.resize = { ...resize, refusal };
        return;
      }
      facts.pod = resize.desired;
      facts.resize = undefined;
      deps.event('Normal', 'ResizeStarted', 'Pod resize started');
      if (machine === null) start();
      else machine.send({ type: 'allocated' });
    },
    factsChanged() {
      if (isDeleted(facts)) return stop();
      if (machine?.snapshot().status === 'active') machine.send({ type: 'facts.changed' });
      if (machine?.snapshot().status === 'done') stop();
      if (machine === null && dueDifferences(facts).length > 0) start();
    },
  };
}
