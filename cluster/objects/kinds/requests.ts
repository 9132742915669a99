// What a pod asks of a node, as numbers: computed once per pod, compared with every node.
// Source: Kubernetes, "Resource Management for Pods and Containers", and the scheduler's NodeResourcesFit.
// What always holds: init containers run one after the other before the others, so the larger of the two
// counts. A sidecar keeps running, so it adds to every container that starts after it.

import { at } from '../fields.ts';
import { cpuMilli, memoryBytes, quantityMilli } from '../quantity.ts';
import type { Container, Pod, ResourceList, Toleration } from '../types.ts';
import { controllerOf } from '../objects.ts';
import { heldSpec, mayBeResized } from './resize.ts';

export interface PodRequest {
  readonly cpuMilli: number;
  readonly memoryBytes: number;
  /** Every other resource by name, in thousandths, sorted by name. */
  readonly others: readonly (readonly [string, number])[];
  /** As above, but a container that asks for nothing counts as a small one: for scores only. */
  readonly scoredCpuMilli: number;
  readonly scoredMemoryBytes: number;
  readonly hostPorts: readonly HostPort[];
}

export interface HostPort { readonly protocolPort: string; readonly ip: string }

/** A pod that is to be placed, with what the filters and scores look at. */
export interface Candidate {
  readonly pod: Pod;
  readonly request: PodRequest;
  readonly selector: readonly (readonly [string, string])[];
  readonly tolerations: readonly Toleration[];
  /** The uid of its controller, whose pods are spread; null for a pod of its own. */
  readonly owner: string | null;
  readonly priority: number;
}

/** What Kubernetes' scores assume of a container without requests: 100m and 200 MB. */
const assumedCpuMilli = 100, assumedMemoryBytes = 200 * 1024 * 1024;

export function candidateOf(pod: Pod): Candidate {
  return {
    pod, request: requestOf(pod), selector: Object.entries(pod.spec.nodeSelector ?? {}).sort(byName),
    tolerations: pod.spec.tolerations ?? [], owner: controllerOf(pod)?.uid ?? null,
    priority: pod.spec.priority ?? 0,
  };
}

/** Given a whole pod, this includes what it still holds during a resize. */
export function requestOf(pod: Pick<Pod, 'spec'>): PodRequest {
  const spec = heldSpec(pod);
  const init = spec.initContainers ?? [];
  let running = nothing, peak = nothing;
  for (const container of init) {
    const together = combine(running, amountsOf(container, isSidecar(container)), add);
    if (isSidecar(container)) running = together;
    else peak = combine(peak, together, Math.max);
  }
  for (const container of spec.containers) running = combine(running, amountsOf(container, true), add);
  const hostPorts = hostPortsOf([...init.filter(isSidecar), ...spec.containers]);
  const own = withPodLevel(combine(running, peak, Math.max), spec);
  if (spec.overhead === undefined) return { ...own, hostPorts };
  return { ...combine(own, amountsOf({ resources: { requests: spec.overhead } }, false), add), hostPorts };
}

/** The pod's own requests take the place of its containers'. A template doesn't have their defaults yet. */
function withPodLevel(own: Amounts, spec: object): Amounts {
  const { resources } = spec as Pick<Container, 'resources'>;
  if (resources === undefined) return own;
  const requested = amountsOf({ resources: { requests: resources.requests ?? {} } }, false);
  const limited = amountsOf({ resources }, false);
  // A limit stands in for the request only where no container makes one.
  const cpu = requested.cpuMilli || own.cpuMilli || limited.cpuMilli;
  const memory = requested.memoryBytes || own.memoryBytes || limited.memoryBytes;
  return combine(own, { ...limited, cpuMilli: cpu, memoryBytes: memory, scoredCpuMilli: cpu, scoredMemoryBytes: memory }, Math.max);
}

/** Whether a pod holds another amount of CPU or memory than in an earlier version. */
export function isResized(before: Pod, pod: Pod): boolean {
  if (!mayBeResized(pod)) return false;
  const old = requestOf(before), next = requestOf(pod);
  return old.cpuMilli !== next.cpuMilli || old.memoryBytes !== next.memoryBytes;
}

type Amounts = Omit<PodRequest, 'hostPorts'>;

const nothing: Amounts = { cpuMilli: 0, memoryBytes: 0, scoredCpuMilli: 0, scoredMemoryBytes: 0, others: [] };

const add = (a: number, b: number): number => a + b;

const isSidecar = (container: Container): boolean => at(container, 'restartPolicy') === 'Always';

function amountsOf(container: Pick<Container, 'resources'>, longRunning: boolean): Amounts {
  const list = requestsOf(container), cpu = cpuMilli(list), memory = memoryBytes(list);
  return {
    cpuMilli: cpu,
    memoryBytes: memory,
    scoredCpuMilli: cpu === 0 && longRunning ? assumedCpuMilli : cpu,
    scoredMemoryBytes: memory === 0 && longRunning ? assumedMemoryBytes : memory,
    others: othersOf(list).filter(([, milli]) => milli > 0),
  };
}

function combine(a: Amounts, b: Amounts, merge: (a: number, b: number) => number): Amounts {
  if (a === nothing) return b;
  if (b === nothing) return a;
  const others = new Map(a.others);
  for (const [name, milli] of b.others) others.set(name, merge(others.get(name) ?? 0, milli));
  return {
    cpuMilli: merge(a.cpuMilli, b.cpuMilli),
    memoryBytes: merge(a.memoryBytes, b.memoryBytes),
    scoredCpuMilli: merge(a.scoredCpuMilli, b.scoredCpuMilli),
    scoredMemoryBytes: merge(a.scoredMemoryBytes, b.scoredMemoryBytes),
    others: [...others].sort(byName),
  };
}

/** A limit is a request where none is made, as the API fills in. */
function requestsOf({ resources }: Pick<Container, 'resources'>): ResourceList {
  return { ...resources?.limits, ...resources?.requests };
}

/** Everything in a list but cpu and memory (and pods, which are counted), in thousandths. */
export function othersOf(list: ResourceList | undefined): readonly (readonly [string, number])[] {
  return Object.entries(list ?? {})
    .filter(([name]) => name !== 'cpu' && name !== 'memory' && name !== 'pods')
    .map(([name, text]) => [name, quantityMilli(String(text)) ?? 0] as const)
    .sort(byName);
}

function hostPortsOf(containers: readonly Container[]): readonly HostPort[] {
  return containers.flatMap(({ ports = [] }) =>
    ports.flatMap(({ hostPort = 0, protocol = 'TCP', hostIP = '' }) =>
      hostPort > 0
        ? [{ protocolPort: `${protocol}/${hostPort}`, ip: hostIP === '' ? anyAddress : hostIP }]
        : [],
    ),
  );
}

export const anyAddress = '0.0.0.0';

const byName = (a: readonly [string, unknown], b: readonly [string, unknown]): number =>
  a[0] < b[0] ? -1 : 1;
