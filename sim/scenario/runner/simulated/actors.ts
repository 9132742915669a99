// Lets users watch the actors of a simulation: XState's inspection events, and the changes of state among them.

import { isMachineSnapshot } from 'xstate';
import type { AnyActorRef, InspectionEvent } from 'xstate';
import { stateOf } from '../../../../actors/core/root.ts';

/** Where and when an inspection event happened. */
export interface InspectionContext {
  /** Null for the actors of a user's controller, which runs beside the cluster. */
  readonly node: string | null;
  /** Simulated time since the first machine started. */
  readonly timeMs: number;
  /** Simulated time since the scenario's time 0, from which faults are timed. Null during set-up, and in a random run. */
  readonly elapsedMs: number | null;
}

/**
 * A callback for XState's inspection events. An event holds the actor's live data, Secrets included. Mutating the data,
 * or sending the actor an event, changes the run.
 */
export type Inspect = (event: InspectionEvent, context: InspectionContext) => void;

/** One state transition of an actor. It holds only the names of states and events, and none of their data. */
export interface StateChange extends InspectionContext {
  /** The actor's id. For an invoked actor, the id has the form `PARENT > CHILD`. */
  readonly actor: string;
  /** The id of the actor's state machine. */
  readonly chart: string;
  readonly event: string;
  /** Null when the actor starts. */
  readonly from: string | null;
  /** Null when the actor ends. */
  readonly to: string | null;
}

/** An `inspect` function that reports each change of state. The actors of a killed peer vanish without a final report. */
export function onStateChange(listener: (change: StateChange) => void): Inspect {
  const states = new WeakMap<object, string | null>();
  return (inspected, context) => {
    // Use both event types: only microsteps show an actor's intermediate states, and only snapshots show its initial
    // state.
    if (inspected.type !== '@xstate.microstep' && inspected.type !== '@xstate.snapshot') return;
    const { actorRef, snapshot, event } = inspected;
    if (!isMachineSnapshot(snapshot)) return;
    const from = states.get(actorRef) ?? null;
    const to = stateOf(snapshot);
    if (to === from) return;
    states.set(actorRef, to);
    const actor = nameOf(actorRef as AnyActorRef);
    listener({ ...context, actor, chart: snapshot.machine.id, event: event.type, from, to });
  };
}

const nameOf = ({ id, _parent: parent }: AnyActorRef): string => (parent ? `${nameOf(parent)} > ${id}` : id);

export interface GuardedInspect {
  readonly inspect: Inspect;
  /** Throws the first error that `inspect` threw, if there was one. */
  rethrow(): void;
}

/**
 * Catches errors from `inspect`, and saves the first for `rethrow`. An error thrown inside an actor's step would fail
 * that actor, and so change the run.
 */
export function guardInspect(inspect: Inspect): GuardedInspect {
  let failure: { readonly error: unknown } | null = null;
  return {
    inspect(event, context) {
      if (failure !== null) return;
      try {
        inspect(event, context);
      } catch (error) {
        failure = { error };
      }
    },
    rethrow() {
      if (failure !== null) throw failure.error;
    },
  };
}
