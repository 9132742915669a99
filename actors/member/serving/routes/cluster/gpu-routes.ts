// Asks nodes for the use of their GPUs, and shows each caller the cards and the caller's own part of them.

import { seesInto } from '../../../../../cluster/api/access/observers.ts';
import { gpuUseLimits } from '../../../../../cluster/limits/gpu-use.ts';
import { gpuRequestOf } from '../../../../../cluster/objects/kinds/gpu-requests.ts';
import { gpusOn } from '../../../../../cluster/objects/records/nodes/gpus.ts';
import { composeServiceOf } from '../../../../../cluster/objects/records/projects/project-runs.ts';
import type { Node, Pod } from '../../../../../cluster/objects/types.ts';
import { gpusPath, gpuUsePage, totalBytes } from '../../../../../cluster/protocol/gpu-use.ts';
import type { CardUse, CardUser, GpuHolding, GpuList, NodeGpuUse } from '../../../../../cluster/protocol/gpu-use.ts';
import { workloadOf } from '../../../../../cluster/state/applications/applications.ts';
import { gpuNodesIn } from '../../../../../cluster/state/nodes/gpu-nodes.ts';
import { podsOnNode } from '../../../../../cluster/state/query.ts';
import type { State } from '../../../../../cluster/state/state.ts';
import { isReadyNode } from '../../../../../cluster/objects/conditions.ts';
import { listAt, numberAt, textAt } from '../../../../../cluster/objects/fields.ts';
import { uuid } from '../../../../core/core.ts';
import type { Core } from '../../../../core/core.ts';
import type { KubeletPages } from '../../../../node-api/kubelet-pages.ts';
import { whoMayList } from '../callers.ts';
import { json } from '../decisions.ts';
import type { Route } from '../route.ts';

export type NodePages = Pick<KubeletPages, 'get'> | undefined;

/** By node. One that didn't answer in time is missing. */
export type GpuAnswers = ReadonlyMap<string, NodeGpuUse>;

export const gpuRoutes: readonly Route[] = [
  {
    method: 'GET',
    path: gpusPath,
    callers: whoMayList('nodes'),
    summary: 'Lists the GPUs with their use, and the memory of those workloads whose pods the caller may list.',
    handle: ({ core, hooks, request, respond }) =>
      listGpus(
        core,
        hooks.nodePages,
        gpuNodesIn(core.state),
        (namespace) => seesInto(core.state, request.user, namespace),
        (found) => respond(json(found)),
      ),
  },
];

/** `sees` says whether the caller may know a namespace's workloads. */
export function listGpus(
  core: Core,
  pages: NodePages,
  nodes: readonly Node[],
  sees: (namespace: string) => boolean,
  done: (found: GpuList, answers: GpuAnswers) => void,
): void {
  const shown = nodes.slice(0, gpuUseLimits.nodesMax);
  askNodes(core, pages, shown.filter(isReadyNode), (answers) => {
    const cards = shown.flatMap((node) => cardsOf(core.state, node, answers.get(node.metadata.name), sees));
    done({ cards, omittedNodes: nodes.length - shown.length }, answers);
  });
}

function askNodes(core: Core, pages: NodePages, nodes: readonly Node[], done: (answers: GpuAnswers) => void): void {
  const answers = new Map<string, NodeGpuUse>();
  if (pages === undefined || nodes.length === 0) return done(answers);
  const timer = `gpu-use/${uuid(core.random)}`;
  const awaited = new Set(nodes.map(({ metadata }) => metadata.name));
  function finish(): void {
    awaited.clear();
    core.disarm(timer);
    done(answers);
  }
  core.arm(timer, gpuUseLimits.answerMs, finish);
  for (const { metadata } of nodes) {
    pages.get(metadata.name, gpuUsePage, ({ status, body }) => {
      if (!awaited.delete(metadata.name)) return;
      if (status === 200) answers.set(metadata.name, parsePage(body));
      if (awaited.size === 0) finish();
    });
  }
}

/** The page may come from a worker, so only the expected fields are taken from it. */
function parsePage(text: string): NodeGpuUse {
  let page: Partial<NodeGpuUse> | null;
  try {
    page = JSON.parse(text) as Partial<NodeGpuUse> | null;
  } catch {
    return { cards: [] };
  }
  const holdings = listAt(page, 'holdings').map((each) => ({
    card: textAt(each, 'card'),
    pod: textAt(each, 'pod'),
    container: textAt(each, 'container'),
    bytes: numberAt(each, 'bytes'),
  }));
  return {
    cards: listAt(page, 'cards').map((each) => ({
      id: textAt(each, 'id'),
      loadPercent: numberAt(each, 'loadPercent'),
      usedBytes: numberAt(each, 'usedBytes'),
    })),
    holdings: page?.holdings === undefined ? undefined : holdings,
  };
}

function cardsOf(
  state: State,
  node: Node,
  use: NodeGpuUse | undefined,
  sees: (namespace: string) => boolean,
): CardUse[] {
  const { cards, nvidia } = gpusOn(node);
  const pods = new Map(podsOnNode(state, node.metadata.name).map((pod) => [pod.metadata.uid, pod]));
  function userOf({ pod: uid, container, bytes }: GpuHolding): CardUser[] {
    const pod = pods.get(uid);
    const namespace = pod?.metadata.namespace ?? '';
    if (pod === undefined || !sees(namespace)) return [];
    return [{ namespace, name: composeServiceOf(pod) ? container : workloadOf(state, pod).name, bytes }];
  }
  return cards.map((card, index) => ({
    ...card,
    ...use?.cards.find(({ id }) => id === card.id),
    node: node.metadata.name,
    ...(card.vendor === 'nvidia'
      ? { name: String(index), driver: nvidia?.state }
      : { name: card.id.slice(card.id.lastIndexOf('/') + 1) }),
    users: merged((use?.holdings ?? []).filter((each) => each.card === card.id).flatMap(userOf)),
  }));
}

function merged(users: readonly CardUser[]): CardUser[] {
  const groups = [...Map.groupBy(users, ({ namespace, name }) => `${namespace}/${name}`)];
  return groups
    .sort(([a], [b]) => (a < b ? -1 : 1))
    .map(([, replicas]) => ({ ...(replicas[0] as CardUser), bytes: totalBytes(replicas) }))
    .sort((a, b) => (b.bytes ?? 0) - (a.bytes ?? 0));
}

/**
 * The GPU memory that these pods hold together. Null if that isn't known, as for cards that aren't NVIDIA's. A pod
 * that has a card and holds none of its memory counts as 0: its program may have fallen back to the processor.
 */
export function gpuBytesOf(pods: readonly Pod[], answers: GpuAnswers): number | null {
  const amounts = pods
    .filter(({ spec }) => spec.nodeName)
    .map((pod) => {
      const { isExclusive, shared } = gpuRequestOf(pod);
      const hasNvidia = isExclusive || [...shared.values()].some(({ nvidia }) => nvidia !== undefined);
      const holdings = hasNvidia ? answers.get(pod.spec.nodeName ?? '')?.holdings : undefined;
      return { bytes: holdings && totalBytes(holdings.filter((each) => each.pod === pod.metadata.uid)) };
    });
  return amounts.length === 0 ? null : (totalBytes(amounts) ?? null);
}
