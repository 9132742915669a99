// Names the transitions of XState machines, and records which of them a process takes.

import { StateMachine } from 'xstate';
import type { AnyActorScope, AnyStateNode, AnyTransitionDefinition, InspectionEvent } from 'xstate';
import { eventName, guardName } from '../../actors/node-api/statecharts.ts';

/** The transitions of a state and of all its descendants, including targetless ones. */
export function transitionsOf(state: AnyStateNode): readonly AnyTransitionDefinition[] {
  const own = [...state.transitions.values(), state.always ?? []].flat();
  return [...own, ...Object.values(state.states).flatMap(transitionsOf)];
}

/** A key for the transition that is stable across processes, and across copies made by `provide` or a factory. */
export function keyOf(transition: AnyTransitionDefinition): string {
  const { source, eventType } = transition;
  const alternatives = source.transitions.get(eventType) ?? source.always ?? [];
  return `${source.id} ${eventType} ${alternatives.indexOf(transition)}`;
}

export function describe({ source, eventType, guard, target }: AnyTransitionDefinition): string {
  const from = source.path.join('.') || '(any state)';
  const condition = guard === undefined ? '' : ` [${guardName(guard)}]`;
  const to = target?.map(({ path }) => path.join('.')).join(', ') ?? '(stays)';
  return `${from}: ${eventName(eventType) || 'always'}${condition} → ${to}`;
}

/**
 * Starts recording, and returns a live set with the key of every transition taken. Call it before any machine is
 * created. It patches `StateMachine` rather than `startRoot`, because tests start their own actors, and one machine
 * runs without an actor.
 */
export function recordTransitions(): ReadonlySet<string> {
  const taken = new Set<string>();
  const known = new WeakSet<object>();
  const inspected = new WeakSet<object>();

  function note(event: InspectionEvent): void {
    if (event.type !== '@xstate.microstep') return;
    for (const transition of event._transitions) {
      if (!known.has(transition)) taken.add(keyOf(transition));
      known.add(transition);
    }
  }

  function inspect({ system }: AnyActorScope): void {
    if (!inspected.has(system)) system.inspect(note);
    inspected.add(system);
  }

  const { prototype } = StateMachine;
  const { getInitialSnapshot, transition } = prototype;
  prototype.getInitialSnapshot = function (scope, input) {
    inspect(scope);
    return getInitialSnapshot.call(this, scope, input);
  };
  prototype.transition = function (snapshot, event, scope) {
    inspect(scope);
    return transition.call(this, snapshot, event, scope);
  };
  return taken;
}
