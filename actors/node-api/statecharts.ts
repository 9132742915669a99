// Describes running actors: the structure of their machines and the states that they are in. It never reads an
// actor's context or events, which can hold Secrets and objects of any namespace.

import { isMachineSnapshot } from 'xstate';
import type { AnyActorRef, AnyStateNode, AnyTransitionDefinition, StateValue } from 'xstate';
import { dashboardLimits } from '../../cluster/limits/dashboard.ts';
import type { ActorReport, ActorView, ChartState, ChartTransition } from '../../cluster/protocol/dashboard.ts';

/** A selector is an actor's id, or a prefix that ends in a slash. */
export function reportActors(
  node: string,
  running: ReadonlySet<AnyActorRef>,
  selectors: readonly string[],
): ActorReport {
  const actors: ActorView[] = [];
  const charts: Record<string, ChartState> = {};

  function add(actor: AnyActorRef | undefined, name: Pick<ActorView, 'id' | 'child'>): void {
    const snapshot: unknown = actor?.getSnapshot();
    if (!isMachineSnapshot(snapshot) || actors.length === dashboardLimits.actorsMax) return;
    const { id: machine, root } = snapshot.machine;
    charts[machine] ??= chartOf(root);
    actors.push({ ...name, machine, states: activePaths(snapshot.value) });
    for (const [child, ref] of Object.entries<AnyActorRef | undefined>(snapshot.children))
      add(ref, { id: name.id, child });
  }

  for (const selector of selectors) {
    const selected = [...running].filter(({ id }) =>
      selector.endsWith('/') ? id.startsWith(selector) : id === selector,
    );
    for (const actor of selected.sort((a, b) => (a.id < b.id ? -1 : 1))) add(actor, { id: actor.id });
  }
  return { node, actors, charts };
}

function activePaths(value: StateValue | undefined): string[] {
  if (typeof value === 'string') return [value];
  return Object.entries(value ?? {}).flatMap(([name, inner]) => {
    const paths = activePaths(inner);
    return paths.length === 0 ? [name] : paths.map((path) => `${name}.${path}`);
  });
}

export function chartOf(state: AnyStateNode): ChartState {
  return {
    path: state.path.join('.'),
    type: state.type,
    initial: state.type === 'compound' ? (state.initial.target[0]?.path.join('.') ?? null) : null,
    states: Object.values(state.states).map(chartOf),
    transitions: [...state.transitions.values(), state.always ?? []].flat().flatMap(transitionsOf),
  };
}

function transitionsOf({ eventType, guard, target = [] }: AnyTransitionDefinition): ChartTransition[] {
  return target.map(({ path }) => ({ event: eventName(eventType), guard: guardName(guard), target: path.join('.') }));
}

/** XState's own events look like `xstate.after.500.pod.active` and `xstate.done.actor.launch`. */
export function eventName(type: string): string {
  const [prefix, kind = '', delay] = type.split('.');
  if (prefix !== 'xstate') return type;
  if (kind !== 'after') return kind;
  return Number.isNaN(Number(delay)) ? `after ${delay}` : `after ${Number(delay) / 1000} s`;
}

export function guardName(guard: unknown, isOperand = false): string {
  if (guard === undefined || typeof guard === 'string') return guard ?? '';
  // `and`, `or` and `not` return functions of those names, which carry their operands.
  const { type, name, guards } = guard as { type?: string; name?: string; guards?: readonly unknown[] };
  if (guards === undefined) return type ?? 'condition';
  const operands = guards.map((operand) => guardName(operand, true)).join(` ${name} `);
  if (name === 'not') return `not ${operands}`;
  return isOperand ? `(${operands})` : operands;
}
