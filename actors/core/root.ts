// How every XState actor of Shoal is started: as a root of its own, on the peer's clock, under an explicit
// id. XState turns a throwing action into a stopped actor and an error that surfaces later, or nowhere;
// here it is thrown again from the very `send` or timer that caused it, so that it reaches the supervisor.
// What always holds: an actor that failed takes the event's caller down with it.

import { createActor } from 'xstate';
import type {
  Actor, AnyMachineSnapshot, AnyStateMachine, EventFromLogic, InputFrom, SnapshotFrom,
} from 'xstate';
import type { ActorClock } from './services.ts';

export interface RootActor<Machine extends AnyStateMachine> {
  readonly id: string;
  send(event: EventFromLogic<Machine>): void;
  snapshot(): SnapshotFrom<Machine>;
  stop(): void;
}

/** Tells of what is new only. */
function toldOf(seen: NonNullable<ActorClock['seen']>, id: string): (state: string | null) => void {
  let last: string | null = null;
  return (state) => {
    if (state !== last) seen(id, state);
    last = state;
  };
}

export const stateOf = ({ value, status }: AnyMachineSnapshot): string | null =>
  status === 'active' ? pathOf(value) : null;

/** A state's name, with those of the states within it: `running.waiting`; parallel ones side by side. */
function pathOf(value: unknown): string {
  if (typeof value !== 'object' || value === null) return String(value);
  return Object.entries(value).map(([name, within]) =>
    typeof within === 'object' && Object.keys(within as object).length === 0 ? name
      : `${name}.${pathOf(within)}`).join(', ');
}

/** Creates and starts `machine`. After `stop`, or its final state, events sent to it are dropped. */
export function startRoot<Machine extends AnyStateMachine>(
  machine: Machine,
  options: { readonly id: string; readonly clock: ActorClock; readonly input?: InputFrom<Machine> },
): RootActor<Machine> {
  let failure: { readonly error: unknown } | null = null;
  const rethrow = (): void => {
    if (failure !== null) throw failure.error;
  };
  const clock: ActorClock = {
    setTimeout: (fn, ms) =>
      options.clock.setTimeout((...args) => {
        fn(...args);
        rethrow();
      }, ms),
    clearTimeout: (id) => options.clock.clearTimeout(id),
  };
  const { id } = options;
  const { inspect } = options.clock;
  const actor: Actor<Machine> =
    options.input === undefined
      ? createActor(machine, { id, clock, inspect } as never)
      : createActor(machine, { id, clock, inspect, input: options.input } as never);
  let stopped = false;
  function release(): void {
    options.clock.actors?.delete(actor);
    options.clock.owned?.delete(stop);
  }
  function stop(): void {
    stopped = true;
    actor.stop();
    tell?.(null);
  }
  actor.subscribe({
    error: (error: unknown) => {
      failure = { error };
      release();
      // An invoked actor's callback has no `send` to throw from.
      options.clock.setTimeout(rethrow, 0);
    },
    complete: release,
  });
  options.clock.owned?.add(stop);
  options.clock.actors?.add(actor);
  const tell = options.clock.seen === undefined ? null : toldOf(options.clock.seen, id);
  // XState throws an error outside any supervisor if one observer has no listener for it.
  if (tell !== null) {
    actor.subscribe({ next: (is) => tell(stateOf(is)), complete: () => tell(null), error: () => tell(null) });
  }
  actor.start();
  tell?.(stateOf(actor.getSnapshot()));
  rethrow();
  const active = (): boolean => (actor.getSnapshot() as { readonly status: string }).status === 'active';
  return {
    id,
    send(event) {
      if (stopped) return;
      // An event from an invoked actor may have made it fail since the last call.
      if (active()) actor.send(event);
      rethrow();
    },
    snapshot: () => actor.getSnapshot(),
    stop,
  };
}
