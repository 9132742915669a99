// Serves the HTTP routes for memory estimates, which `cluster/protocol/memory.ts` describes.

import { nodeName } from '../../../../../cluster/ids.ts';
import type { WorkloadName } from '../../../../../cluster/objects/kinds/applications.ts';
import { usesGpu } from '../../../../../cluster/objects/kinds/gpu-requests.ts';
import { isActive } from '../../../../../cluster/objects/kinds/pod-state.ts';
import { resources } from '../../../../../cluster/objects/objects.ts';
import {
  estimateName,
  estimateNameOf,
  estimatedWorkloadOf,
  nodeMemories,
  workloadMemories,
} from '../../../../../cluster/objects/records/memory/memory-estimates.ts';
import type { WorkloadEstimate } from '../../../../../cluster/objects/records/memory/memory-estimates.ts';
import type { Pod } from '../../../../../cluster/objects/types.ts';
import type { Dependency } from '../../../../../cluster/protocol/dependencies.ts';
import { memoryPath } from '../../../../../cluster/protocol/memory.ts';
import type {
  MemoryEstimates,
  MemoryRoute,
  NamespaceUse,
  WorkloadUse,
} from '../../../../../cluster/protocol/memory.ts';
import { workloadMemory } from '../../../../../cluster/state/memory-estimates.ts';
import { gpuNodesIn } from '../../../../../cluster/state/nodes/gpu-nodes.ts';
import { begunWith, list } from '../../../../../cluster/state/query.ts';
import type { State } from '../../../../../cluster/state/state.ts';
import type { UsageFound } from '../../../../../cluster/usage.ts';
import type { Core } from '../../../../core/core.ts';
import type { Usages } from '../../../../node-api/usage.ts';
import { podDependencies } from '../../../dependencies/pods.ts';
import { whoMayList } from '../callers.ts';
import { gpuBytesOf, listGpus } from '../cluster/gpu-routes.ts';
import type { GpuAnswers, NodePages } from '../cluster/gpu-routes.ts';
import { json } from '../decisions.ts';
import { noSuchRoute } from '../route.ts';
import type { Route, RouteCall } from '../route.ts';

export const memoryRoutes: readonly Route[] = [
  {
    method: 'GET',
    path: memoryPath,
    callers: whoMayList('pods'),
    summary: 'Returns the stored memory estimates of all nodes and workloads.',
    handle: (call) => answer(call, false),
  },
  {
    method: 'GET',
    path: `${memoryPath}/{namespace}`,
    callers: whoMayList('pods'),
    summary: 'Lists the use, peak and suggested request of each workload.',
    handle: (call) => answer(call, false),
  },
  {
    method: 'GET',
    path: `${memoryPath}/{namespace}/shortages`,
    callers: whoMayList('pods'),
    summary: "Lists what would lack memory after a node's failure.",
    handle: (call) => answer(call, true),
  },
];

function answer({ core, hooks, request, params, respond }: RouteCall, wantsShortages: boolean): void {
  const { measure, nodePages } = hooks;
  if (measure === undefined) return respond(noSuchRoute(request));
  hooks.fresh(() =>
    serveMemory(core, { measure, nodePages }, { namespace: params.namespace, wantsShortages }, (found) =>
      respond(json(found)),
    ),
  );
}

type Answer = MemoryEstimates | NamespaceUse | { readonly items: readonly Dependency[] };

export function serveMemory(
  core: Core,
  { measure, nodePages }: { readonly measure: Usages['find']; readonly nodePages: NodePages },
  { namespace, wantsShortages }: MemoryRoute,
  respond: (answer: Answer) => void,
): void {
  const { state, config } = core;
  if (namespace === '') return respond({ nodes: list(state, nodeMemories), workloads: list(state, workloadMemories) });
  if (wantsShortages) {
    const all = state.objects.count(nodeMemories) === 0 ? [] : podDependencies(state, config.schedulingPolicy);
    return respond({ items: all.filter((each) => each.namespace === namespace && each.missingBytes !== undefined) });
  }
  const pods = list<Pod>(state, resources.pods, namespace).filter(isActive);
  const nodes = [...new Set(pods.flatMap(({ spec }) => spec.nodeName || []))].map(nodeName);
  const gpuHosts = new Set(pods.filter(usesGpu).map(({ spec }) => spec.nodeName));
  const gpuNodes = gpuNodesIn(state).filter(({ metadata }) => gpuHosts.has(metadata.name));
  const isOwn = (each: string): boolean => each === namespace;
  measure({ nodes, pods: true }, (found) =>
    listGpus(core, nodePages, gpuNodes, isOwn, (gpus, answers) =>
      respond({ items: usesIn(state, namespace, pods, found, answers), ...(gpuNodes.length > 0 && { gpus }) }),
    ),
  );
}

/** The usage of each workload in the namespace, including stopped workloads that have a stored peak. */
function usesIn(
  state: State,
  namespace: string,
  pods: readonly Pod[],
  found: UsageFound,
  gpus: GpuAnswers,
): WorkloadUse[] {
  const stored = begunWith<WorkloadEstimate>(state, workloadMemories, '', `${namespace}.`).map(
    ({ workload }) => workload,
  );
  const running = pods.flatMap((pod) => estimatedWorkloadOf(pod) ?? []);
  const workloads = new Map<string, WorkloadName>([...stored, ...running].map((each) => [estimateName(each), each]));
  const podsByName = Map.groupBy(pods, estimateNameOf);
  return [...workloads].map(([key, workload]) => {
    const own = podsByName.get(key) ?? [];
    const containers = own.flatMap(
      ({ spec, metadata }) =>
        found.get(spec.nodeName ?? '')?.pods.find(({ uid }) => uid === metadata.uid)?.containers ?? [],
    );
    const cpuMilli = containers.length === 0 ? null : containers.reduce((sum, { cpuNano }) => sum + cpuNano, 0) / 1e6;
    return {
      kind: workload.kind,
      name: workload.name,
      cpuMilli,
      ...workloadMemory(state, workload, own, found),
      ...(own.some(usesGpu) && { gpuBytes: gpuBytesOf(own.filter(usesGpu), gpus) }),
    };
  });
}
