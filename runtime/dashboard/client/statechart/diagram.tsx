// Draws a statechart, with its active states and the transitions out of them highlighted.

import { curveBasis, line } from 'd3-shape';
import type { VNode } from 'preact';
import { useMemo } from 'preact/hooks';
import type { ActorView, ChartState } from '../../../../cluster/protocol/dashboard.ts';
import { contains, layOut, nameOf, titleHeight, triggerOf } from './layout.ts';
import type { Box, Edge } from './layout.ts';

type IsActive = (path: string) => boolean;

const curve = line<{ x: number; y: number }>(
  ({ x }) => x,
  ({ y }) => y,
).curve(curveBasis);
/** A wide chart shrinks this far, and then scrolls. */
const scaleMin = 0.8;

export function Diagram({
  chart,
  actor,
  expandAll,
}: {
  chart: ChartState;
  actor: ActorView;
  expandAll: boolean;
}): VNode {
  const isActive: IsActive = (path) => actor.states.some((state) => contains(path, state));
  const root = useMemo(
    () => layOut(chart, (path) => expandAll || isActive(path)),
    [JSON.stringify(chart), actor.states.join(), expandAll],
  );
  return (
    <div
      class="diagram scroll"
      tabIndex={0}
      role="img"
      aria-label={`Statechart of ${actor.machine}, in ${actor.states.join(' and ')}`}
    >
      <svg
        viewBox={`0 ${titleHeight} ${root.width} ${root.height - titleHeight}`}
        style={{ maxWidth: `${root.width}px`, minWidth: `${root.width * scaleMin}px` }}
      >
        <marker
          id="arrow"
          viewBox="0 0 8 8"
          refX="8"
          refY="4"
          markerWidth="8"
          markerHeight="8"
          markerUnits="userSpaceOnUse"
          orient="auto"
        >
          <path d="M0 0L8 4L0 8z" />
        </marker>
        <Contents box={root} isActive={isActive} />
      </svg>
    </div>
  );
}

function Contents({ box, isActive }: { box: Box; isActive: IsActive }): VNode {
  return (
    <g transform={`translate(0 ${titleHeight})`}>
      {box.edges.map((edge, index) => (
        <Arrow key={index} edge={edge} isActive={isActive} />
      ))}
      {box.children.map((child) => {
        const { path, type, states } = child.state;
        const isOpen = child.children.length > 0;
        const isRegion = box.state.type === 'parallel';
        const classes = ['state', type, isOpen && 'open', isActive(path) && 'active', isRegion && 'region'];
        return (
          <g key={path} class={classes.filter(Boolean).join(' ')} transform={`translate(${child.x} ${child.y})`}>
            <rect width={child.width} height={child.height} rx={8} />
            <text x={isOpen ? 12 : child.width / 2} y={titleHeight / 2}>
              {path === box.state.initial && '▸ '}
              {nameOf(path)}
              {states.length > 0 && !isOpen && ' …'}
            </text>
            {isOpen && <Contents box={child} isActive={isActive} />}
          </g>
        );
      })}
    </g>
  );
}

function Arrow({ edge: { transitions, points, x, y, label }, isActive }: { edge: Edge; isActive: IsActive }): VNode {
  return (
    <g class={transitions.some(({ source }) => isActive(source)) ? 'edge active' : 'edge'}>
      <title>{transitions.map((each) => `${each.source} → ${each.target}: ${triggerOf(each)}`).join('\n')}</title>
      <path d={curve(points) ?? ''} marker-end="url(#arrow)" />
      <text x={x} y={y}>
        {label}
      </text>
    </g>
  );
}
