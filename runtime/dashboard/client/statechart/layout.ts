// Lays out a statechart. Dagre can't attach edges to nested states, so each level is a graph of its own, and a
// transition that crosses levels is drawn between the two sibling states that contain its ends.

import { Graph, layout } from '@dagrejs/dagre';
import type { EdgeLabel, GraphLabel, NodeLabel, Point } from '@dagrejs/dagre';
import type { ChartState, ChartTransition } from '../../../../cluster/protocol/dashboard.ts';

export interface Box {
  readonly state: ChartState;
  readonly width: number;
  readonly height: number;
  /** With their top left corners, relative to the area below this box's title. */
  readonly children: readonly (Box & Point)[];
  readonly edges: readonly Edge[];
}

export interface Edge extends Point {
  readonly points: readonly Point[];
  readonly label: string;
  readonly transitions: readonly Transition[];
}

export interface Transition extends ChartTransition {
  readonly source: string;
}

/** In pixels. The text is monospaced, so its width is known without measuring it. */
export const titleHeight = 30;
const nameCharWidth = 7.8;
const labelCharWidth = 6.6;
const labelCharsMax = 20;
const padding = 12;

export const contains = (outer: string, path: string): boolean => outer === '' || `${path}.`.startsWith(`${outer}.`);

export const nameOf = (path: string): string => path.slice(path.lastIndexOf('.') + 1);

export const transitionsIn = (state: ChartState): Transition[] => [
  ...state.transitions.map((each) => ({ ...each, source: state.path })),
  ...state.states.flatMap(transitionsIn),
];

export function layOut(state: ChartState, isExpanded: (path: string) => boolean): Box {
  // With room for the signs of an initial and a collapsed state.
  const titleWidth = (nameOf(state.path).length + 3) * nameCharWidth + 2 * padding;
  if (state.states.length === 0 || !isExpanded(state.path)) {
    return { state, width: titleWidth, height: titleHeight, children: [], edges: [] };
  }
  const links = linksOf(state);
  const anyState: ChartState = { path: anyPath(state), type: 'atomic', initial: null, states: [], transitions: [] };
  const boxes = [...state.states, ...(links.some(({ from }) => from === anyState.path) ? [anyState] : [])]
    .sort((a, b) => Number(b.path === state.initial) - Number(a.path === state.initial))
    .map((child) => layOut(child, isExpanded));

  const graph = new Graph<GraphLabel, NodeLabel, EdgeLabel>();
  const isFlat = state.path === '' && state.states.every(({ states }) => states.length === 0);
  graph.setGraph({ nodesep: 20, edgesep: 14, ranksep: isFlat ? 64 : 40, marginx: padding, marginy: padding });
  for (const {
    state: { path },
    width,
    height,
  } of boxes)
    graph.setNode(path, { width, height });
  for (const { from, to, label } of links) {
    graph.setEdge(from, to, { width: label.length * labelCharWidth, height: 14, labelpos: 'c' });
  }
  layout(graph);

  const { width = 0, height = 0 } = graph.graph();
  const placed = (path: string): Placed => ({ x: 0, y: 0, ...graph.node(path) });
  const all = graph.nodes().map(placed);
  return {
    state,
    width: Math.max(titleWidth, width),
    height: titleHeight + height,
    children: boxes.map((box) => {
      const { x, y } = placed(box.state.path);
      return { ...box, x: x - box.width / 2, y: y - box.height / 2 };
    }),
    edges: links.map(({ from, to, label, transitions }) => {
      const { x = 0, y = 0, points = [] } = graph.edge(from, to);
      return { x, y, label, transitions, points: route(placed(from), points.slice(1, -1), placed(to), all) };
    }),
  };
}

/** A box by its center. */
interface Placed extends Point {
  readonly width: number;
  readonly height: number;
}

/** Dagre aims edges at the centers of boxes, through any taller neighbor. These cross each row vertically instead. */
function route(from: Placed, bends: readonly Point[], to: Placed, boxes: readonly Placed[]): Point[] {
  const down = Math.sign(to.y - from.y);
  const halfRow = (y: number): number =>
    Math.max(0, ...boxes.filter((box) => box.y === y).map(({ height }) => height / 2));
  function stub(box: Placed, toward: Point, side: number): Point[] {
    const offset = toward.x - box.x;
    const x = box.x + ((box.width / 2 - 6) * offset) / (Math.abs(offset) + box.width);
    return [box.height / 2, halfRow(box.y) + 8, halfRow(box.y) + 16].map((dy) => ({ x, y: box.y + side * dy }));
  }
  return [
    ...stub(from, bends[0] ?? to, down),
    ...bends.flatMap(({ x, y }) => [-down, down].map((side) => ({ x, y: y + side * Math.max(5, halfRow(y)) }))),
    ...stub(to, bends.at(-1) ?? from, -down).reverse(),
  ];
}

/** Stands for all children, as the source of their parent's own transitions. */
const anyPath = ({ path }: ChartState): string => `${path}.(any)`;

interface Link {
  readonly from: string;
  readonly to: string;
  readonly label: string;
  readonly transitions: Transition[];
}

/** One link for each pair of children with transitions between them. */
function linksOf(state: ChartState): Link[] {
  const all = transitionsIn(state);
  const children = state.states.map(({ path }) => path);
  const childOf = (path: string): string => children.find((child) => contains(child, path)) ?? anyPath(state);
  return [...children, anyPath(state)].flatMap((from) =>
    children
      .filter((to) => to !== from)
      .flatMap((to) => {
        const transitions = all.filter(({ source, target }) => childOf(source) === from && contains(to, target));
        return transitions.length === 0 ? [] : [{ from, to, transitions, label: labelOf(transitions) }];
      }),
  );
}

export const triggerOf = ({ event, guard }: ChartTransition): string =>
  [event, guard && `[${guard}]`].filter(Boolean).join(' ') || 'always';

function labelOf(transitions: readonly Transition[]): string {
  const [first = '', ...others] = [...new Set(transitions.map(triggerOf))].sort((a, b) => a.length - b.length);
  const short = first.length > labelCharsMax ? `${first.slice(0, labelCharsMax - 1)}…` : first;
  return others.length === 0 ? short : `${short} +${others.length}`;
}
