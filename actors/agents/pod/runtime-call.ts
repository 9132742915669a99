// One call to the container runtime, as an actor that a state invokes. Leaving the state drops the reply.

import { fromCallback } from 'xstate';
import type { EventObject } from 'xstate';
import type { RuntimeCall, RuntimeFailure } from '../../../cluster/ports.ts';
import type { PodDependencies } from './dependencies.ts';

export type CallEvent =
  | { readonly type: 'call.done'; readonly value: string; readonly tookMs: number; readonly queuedMs: number }
  | { readonly type: 'call.failed'; readonly failure: RuntimeFailure };

export interface CallInput {
  readonly deps: PodDependencies;
  readonly call: RuntimeCall;
}

export const runtimeCall = fromCallback<EventObject, CallInput>(({ input: { deps, call }, sendBack }) => {
  const sinceMs = deps.time().nowMs;
  deps.call(call, (result, queuedMs) => {
    const event: CallEvent = result.ok
      ? { type: 'call.done', value: result.value, tookMs: deps.time().nowMs - sinceMs, queuedMs }
      : { type: 'call.failed', failure: result.failure };
    sendBack(event);
  });
  return () => deps.cancel?.(call);
});
