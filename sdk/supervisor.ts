// Runs one XState actor for each object, on the environment's clock, and restarts those that fail.

import { createActor } from 'xstate';
import type { AnyActorRef } from 'xstate';
import type { KubeObject } from '../cluster/objects/types.ts';
import type { ControllerContext, ControllerObserver, Driver, MachineController } from './controller.ts';
import { messageOf } from './environment.ts';
import type { Cancel, Clock, Environment } from './environment.ts';
import { retryDelayMs, sdkLimits } from './limits.ts';

interface Child {
  object: KubeObject;
  failures: number;
  failedAfterMs?: number;
  actor?: AnyActorRef;
  cancelRestart?: Cancel;
}

/** A machine that has run this long, and well past the point where it last failed, counts as a success. */
const steadyMs = 2_000;

export function createSupervisor(
  { machine }: MachineController,
  context: ControllerContext,
  clock: Clock,
  observer?: ControllerObserver,
  inspect?: Environment['inspect'],
): Driver {
  const children = new Map<string, Child>();
  const actorClock = {
    setTimeout: (work: () => void, ms: number): Cancel => clock.after(ms, work),
    clearTimeout: (cancel: Cancel): void => cancel(),
  };

  function start(child: Child): void {
    const startedMs = clock.now();
    const input = { ...context, object: structuredClone(child.object) };
    const { namespace, name } = child.object.metadata;
    const id = namespace ? `${namespace}/${name}` : name;
    child.actor = createActor(machine, { id, clock: actorClock, input, ...(inspect && { inspect }) });
    const succeed = (): void => observer?.succeeded(child.object);
    const cancelSuccess = observer && clock.after(steadyMs + 2 * (child.failedAfterMs ?? 0), succeed);
    child.actor.subscribe({
      complete: succeed,
      error(error) {
        cancelSuccess?.();
        child.failedAfterMs = clock.now() - startedMs;
        observer?.failed(child.object, error);
        context.log(`the machine for ${child.object.metadata.name} failed: ${messageOf(error)}; restarting it`);
        if (clock.now() - startedMs > sdkLimits.retryMsMax) child.failures = 0;
        child.cancelRestart = clock.after(retryDelayMs(child.failures), () => start(child));
        child.failures += 1;
      },
    });
    child.actor.start();
  }

  return {
    changed(object) {
      const child = children.get(object.metadata.uid) ?? { object, failures: 0 };
      child.object = object;
      children.set(object.metadata.uid, child);
      if (child.actor === undefined) start(child);
      else if (child.actor.getSnapshot().status === 'active') {
        child.actor.send({ type: 'changed', object: structuredClone(object) });
      }
    },
    deleted(uid) {
      children.get(uid)?.cancelRestart?.();
      children.get(uid)?.actor?.stop();
      children.delete(uid);
    },
  };
}
