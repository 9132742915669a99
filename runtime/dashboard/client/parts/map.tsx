// The cluster map: the voters on the replicated log, and the other nodes below them by zone. Nodes are sorted by
// name, so an election moves nothing but the leader's badge. Only a long map puts the nodes that aren't ready first.

import type { ComponentChildren, VNode } from 'preact';
import { capitalize, plural } from '../data/format.ts';
import { sectionsOf } from '../data/map-sections.ts';
import { href } from '../data/route.ts';
import type { ShownNode, Tone } from '../data/view.ts';
import { Status } from './layout.tsx';
import { PodChips, PodMarks } from './pods.tsx';
import type { MapPod } from './pods.tsx';

export type MapNode = Pick<
  ShownNode,
  'name' | 'role' | 'zone' | 'status' | 'tone' | 'capacity' | 'brokenPaths' | 'isWitness'
>;
type Meanings = Partial<Record<Tone, string>>;

/** Up to these sizes there is room for the pods' names. */
export const roomyNodesMax = 12;
const namedPodsMax = 10;
/** More nodes don't fit on a screen. */
const shortMapNodesMax = 100;

/** A node of which only the name is known. */
export const bareNode = (name: string): MapNode => ({ name, role: null, zone: '', status: '', tone: 'idle' });

export function ClusterMap({
  nodes,
  pods,
  legend,
  meters,
}: {
  nodes: readonly MapNode[];
  pods: readonly MapPod[];
  legend: Meanings;
  meters?: (node: MapNode) => VNode;
}): VNode {
  const podsOn = Map.groupBy(pods, ({ node }) => node);
  const isRoomy = nodes.length <= roomyNodesMax;
  const voters = nodes.filter(({ role }) => role === 'leader' || role === 'voter');
  const others = nodes.filter((node) => !voters.includes(node));
  const unscheduled = podsOn.get('') ?? [];
  const tiles = (group: readonly MapNode[]): VNode[] =>
    group.map((node) => (
      <Tile key={node.name} node={node} pods={podsOn.get(node.name) ?? []} isRoomy={isRoomy}>
        {isRoomy && meters?.(node)}
      </Tile>
    ));
  return (
    <div class={isRoomy ? 'map' : 'map dense'}>
      {voters.length > 0 && (
        <div>
          <h3 class="bus">
            Replicated log{' '}
            <span>
              a write needs {Math.floor(voters.length / 2) + 1} of {plural(voters.length, 'voter')}
            </span>
          </h3>
          <ul class="nodes voters">{tiles(voters)}</ul>
        </div>
      )}
      {sectionsOf(others, nodes.length > shortMapNodesMax).map(({ key, title, group }) => (
        <div key={key}>
          <h3>{title}</h3>
          <ul class="nodes">{tiles(group)}</ul>
        </div>
      ))}
      {unscheduled.length > 0 && (
        <div class="unscheduled">
          <h3>Waiting for a node</h3>
          {unscheduled.length <= namedPodsMax ? <PodChips pods={unscheduled} /> : <PodMarks pods={unscheduled} />}
        </div>
      )}
      <p class="legend">
        Pods:{' '}
        {Object.entries(legend).map(([tone, status]) => (
          <Status key={tone} tone={tone as Tone} status={status} />
        ))}
      </p>
    </div>
  );
}

function Tile({
  node,
  pods,
  isRoomy,
  children,
}: {
  node: MapNode;
  pods: readonly MapPod[];
  isRoomy: boolean;
  children: ComponentChildren;
}): VNode {
  const { name, role, zone, status, brokenPaths = [] } = node;
  const tone = node.tone === 'good' && brokenPaths.length > 0 ? 'warn' : node.tone;
  const votes = role === 'leader' || role === 'voter';
  const load = node.isWitness ? 'witness, runs no pods' : isRoomy && plural(pods.length, 'pod');
  const details = [status, votes && zone && `zone ${zone}`, load];
  return (
    <li class={`node ${tone} ${role ?? ''}`} aria-label={[name, role, status].filter(Boolean).join(', ')}>
      <div class="name">
        <a href={href(['nodes', name])} title={name}>
          {name}
        </a>
        {(votes || (isRoomy && role === 'worker')) && <span class="role">{capitalize(role)}</span>}
      </div>
      {(isRoomy || votes || tone !== 'good') && <small>{details.filter(Boolean).join(' · ')}</small>}
      {brokenPaths.map((text) => (
        <small key={text} class="broken-path" title={capitalize(text)}>
          {isRoomy ? capitalize(text) : 'Broken path'}
        </small>
      ))}
      {children}
      {isRoomy && pods.length <= namedPodsMax ? <PodChips pods={pods} /> : <PodMarks pods={pods} />}
    </li>
  );
}
