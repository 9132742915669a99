// The nodes that are compared as holders of a workload's spares. In a small cluster these are all nodes. In a large one
// they are the nodes involved already, and a few others that could run the pod.

import { objectKey } from '../../../../cluster/ids.ts';
import { spareLimits } from '../../../../cluster/limits/spare-images.ts';
import { isReadyNode } from '../../../../cluster/objects/conditions.ts';
import { resources } from '../../../../cluster/objects/objects.ts';
import type { NodeSelectorTerm } from '../../../../cluster/objects/placement-types.ts';
import { isWitnessNode } from '../../../../cluster/objects/records/nodes/witness.ts';
import { isWorkerNode } from '../../../../cluster/objects/records/nodes/workers.ts';
import type { Node, Pod } from '../../../../cluster/objects/types.ts';
import { hash32 } from '../../../../cluster/random.ts';
import { createGrouping, ringOrder, ringPosition } from '../../../../cluster/state/grouping.ts';
import { pullsImages } from '../../../../cluster/state/images/spare-images.ts';
import { persistentVolumesOf } from '../../../../cluster/state/mobility.ts';
import { get } from '../../../../cluster/state/query.ts';
import type { State } from '../../../../cluster/state/state.ts';
import type { Tree } from '../../../../cluster/state/tree.ts';
import { hollow, runtimeOf } from '../../../agents/pod/runtime-fit.ts';
import type { Neighbours } from './neighbours.ts';

export interface Search {
  /** The nodes that run the workload, hold its spares or have copies of its volumes. */
  readonly involved: readonly string[];
  readonly neighbours: Neighbours;
  /** A hash of the image's repository, which decides where the search begins. */
  readonly repository: number;
  readonly nowWallMs: number;
  /** False once so many holders have failed that no others are tried. */
  readonly isOpen: boolean;
  /** Whether the node could become a holder. */
  suits(node: Node): boolean;
  hasRoom(node: Node): boolean;
}

export function candidatesFor(state: State, pod: Pod, search: Search): readonly Node[] {
  if (!isLargeCluster(state) && !isHollowPod(pod)) return ring(state, 'engines').values();
  const { involved, neighbours, repository, nowWallMs, suits, hasRoom } = search;
  const named = [...new Set(involved)].flatMap((name) => get<Node>(state, objectKey(resources.nodes, '', name)) ?? []);
  const pools = isHollowPod(pod) ? [ring(state, 'hollow')] : poolsFor(state, pod, neighbours);
  const nearest = around(pools, repository).take(spareLimits.candidates);
  const found = new Set([...named.filter(keepsImages), ...nearest]);
  const roomy = found.values().filter((node) => suits(node) && hasRoom(node));
  let missing = spareLimits.holders - [...roomy.take(spareLimits.holders)].length;
  if (missing <= 0 || !search.isOpen) return [...found];

  // Each review looks somewhere else, so that the last suitable node with room is found in the end.
  const start = hash32(repository, Math.floor(nowWallMs / spareLimits.reviewMs));
  const others = around(pools, start)
    .take(spareLimits.searchedNodesMax + neighbours.excluded)
    .filter((node) => !found.has(node) && suits(node));
  for (const node of others.take(spareLimits.fullCandidatesMax)) {
    found.add(node);
    if (hasRoom(node)) missing -= 1;
    if (missing === 0) break;
  }
  return [...found];
}

/** Some of the ready members that could lend an image to this worker. */
export const lendersFor = (state: State, worker: Node, repository: number): Node[] => [
  ...around([ring(state, lenderGroup(worker))], repository).take(spareLimits.candidates),
];

/** Hollow workers don't count, or a benchmark would change where users' spares go. */
export const isLargeCluster = (state: State): boolean => ring(state, 'engines').size > spareLimits.comparedNodesMax;

export const hasEngines = (state: State): boolean => ring(state, 'engines').size + ring(state, 'hollow').size > 0;

export const isHollowNode = ({ status }: Node): boolean => runtimeOf(status?.nodeInfo) === hollow.runtime;
export const isHollowPod = ({ spec }: Pod): boolean => spec.containers[0]?.image === hollow.image;

export const architectureOf = ({ status }: Node): string | undefined => status?.nodeInfo?.['architecture'];

const keepsImages = (node: Node): boolean => pullsImages(node.status?.nodeInfo) && !isWitnessNode(node);
const lenderGroup = (node: Node): string => `lenders ${architectureOf(node)}`;
const labelGroup = (label: string, value: string): string => `label ${label}=${value}`;
const taintGroup = (key: string): string => `taint ${key}`;

const ring = createGrouping<Node>(resources.nodes, groupsOf, ringOrder);

function groupsOf(node: Node): string[] {
  if (!keepsImages(node)) return [];
  if (isHollowNode(node)) return isReadyNode(node) ? ['hollow'] : [];
  if (!isReadyNode(node)) return ['engines'];
  const labels = Object.entries(node.metadata.labels ?? {}).map(([label, value]) => labelGroup(label, value));
  const taints = (node.spec?.taints ?? []).filter(({ effect }) => effect !== 'PreferNoSchedule');
  const access = taints.length === 0 ? ['untainted'] : taints.map(({ key }) => taintGroup(key));
  return ['engines', 'ready', ...labels, ...access, ...(isWorkerNode(node) ? [] : [lenderGroup(node)])];
}

/** Takes from each pool in turn, since pools are often zones. */
function* around(pools: readonly Tree<Node>[], start: number): Generator<Node, void, void> {
  const first = start % Math.max(1, pools.length);
  const walks = new Set(
    [...pools.slice(first), ...pools.slice(0, first)].map((pool) => pool.around(ringPosition(start))),
  );
  while (walks.size > 0) {
    for (const walk of walks) {
      const { value: node } = walk.next();
      if (node === undefined) walks.delete(walk);
      else yield node;
    }
  }
}

/** The smallest set of groups that holds every ready node which the pod's selector, affinities, tolerations and volumes allow. */
function poolsFor(state: State, pod: Pod, { required }: Neighbours): readonly Tree<Node>[] {
  const { nodeSelector = {}, affinity, tolerations = [] } = pod.spec;
  const everywhere = [ring(state, 'ready')];
  const sizeOf = (pools: readonly Tree<Node>[]): number => pools.reduce((sum, { size }) => sum + size, 0);
  const smallest = (choices: readonly Tree<Node>[][]): Tree<Node>[] =>
    choices.reduce((best, each) => (sizeOf(each) < sizeOf(best) ? each : best), everywhere);
  const labelled = (label: string, values: readonly string[] = []): Tree<Node>[] =>
    values.map((value) => ring(state, labelGroup(label, value)));
  const ofTerm = ({ matchExpressions = [] }: NodeSelectorTerm): Tree<Node>[] =>
    smallest(
      matchExpressions.filter(({ operator }) => operator === 'In').map(({ key, values }) => labelled(key, values)),
    );

  const selectors = [
    affinity?.nodeAffinity?.requiredDuringSchedulingIgnoredDuringExecution,
    ...persistentVolumesOf(state, pod).map((volume) => volume?.spec.nodeAffinity?.required),
  ];
  // A toleration without a key matches every taint.
  const tolerated = tolerations.map(({ key }) => ring(state, key ? taintGroup(key) : 'ready'));
  return smallest([
    ...Object.entries(nodeSelector).map(([label, value]) => labelled(label, [value])),
    ...selectors.flatMap((selector) =>
      selector === undefined ? [] : [(selector.nodeSelectorTerms ?? []).flatMap(ofTerm)],
    ),
    ...required.map(({ label, values }) => labelled(label, values)),
    [ring(state, 'untainted'), ...tolerated].filter(({ size }) => size > 0),
  ]);
}
