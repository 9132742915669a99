// Writes a statechart as a Mermaid state diagram.

import type { ChartState, ChartTransition } from '../../cluster/protocol/dashboard.ts';

/**
 * Returns the chart's Mermaid source. All arrows come last, outside the composite states, because Mermaid moves a state
 * into any composite state that mentions it.
 */
export function mermaidOf(chart: ChartState): string {
  const states = chart.type === 'parallel' ? declaration(chart) : contents(chart);
  const anyState =
    chart.type !== 'parallel' && chart.transitions.length > 0 ? [`state "any state" as ${idOf(chart.path)}`] : [];
  return ['stateDiagram-v2', ...indented([...states, ...anyState, ...arrows(chart)])].join('\n');
}

/** A state's Mermaid id. The prefix keeps it from being one of Mermaid's keywords. */
const idOf = (path: string): string => `s_${path.replaceAll(/\W/g, '_')}`;

const indented = (lines: readonly string[]): readonly string[] => lines.map((line) => `  ${line}`);

function declaration(state: ChartState): readonly string[] {
  const name = state.path.split('.').at(-1) || 'all at once';
  const head = `state "${name}" as ${idOf(state.path)}`;
  return state.states.length === 0 ? [head] : [`${head} {`, ...indented(contents(state)), '}'];
}

function contents({ type, initial, states }: ChartState): readonly string[] {
  if (type === 'parallel') return states.flatMap((region) => ['--', ...declaration(region)]).slice(1);
  return [
    ...states.flatMap(declaration),
    ...(initial === null ? [] : [`[*] --> ${idOf(initial)}`]),
    ...states.filter((state) => state.type === 'final').map(({ path }) => `${idOf(path)} --> [*]`),
  ];
}

/** The Mermaid arrows for a state and its descendants. Transitions between the same two states share an arrow. */
function arrows({ path, transitions, states }: ChartState): readonly string[] {
  const own = [...Map.groupBy(transitions, ({ target }) => target)].map(([target, group]) => {
    const labels = [...new Set(group.map(labelOf))];
    return `${idOf(path)} --> ${idOf(target)}: ${labels.join('<br>')}`;
  });
  return [...own, ...states.flatMap(arrows)];
}

function labelOf({ event, guard }: ChartTransition): string {
  if (guard === '') return event || 'always';
  return `${event} [${guard}]`.trim();
}
