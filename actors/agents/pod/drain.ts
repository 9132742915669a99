// Waits until a pod that no rule leads to has no connection left on which a request may be running.

import { fromCallback } from 'xstate';
import type { EventObject } from 'xstate';
import { drainLimits } from '../../../cluster/limits/drain.ts';
import type { ContainerInput } from './container-context.ts';
import { currentSandbox, newest } from './context.ts';

export interface DrainEvent {
  readonly type: 'connections.closed';
}

/** It sends nothing if the sockets can't be listed. The kernel has no event for this, so it looks again and again. */
export const awaitClosedConnections = fromCallback<EventObject, ContainerInput>(({ input, sendBack }) => {
  const { deps, name } = input;
  let isStopped = false;

  function check(): void {
    const sandbox = currentSandbox(deps.facts)?.fact;
    if (isStopped || sandbox?.running !== true) return;
    const request = {
      container: newest(deps.facts, name)?.fact.id ?? '',
      sandbox: sandbox.id,
      podIP: sandbox.ip,
      action: { type: 'listens', host: sandbox.ip, isInUse: true },
      timeoutMs: drainLimits.seconds * 1_000,
    } as const;
    deps.probe(request, ({ outcome }) => {
      if (outcome === 'failure') sendBack({ type: 'connections.closed' } satisfies DrainEvent);
      else if (outcome === 'success') deps.clock.setTimeout(check, drainLimits.socketCheckMs);
    });
  }

  check();
  return () => void (isStopped = true);
});
