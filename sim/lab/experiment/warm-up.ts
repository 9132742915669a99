// Decides how long an endless stream of tasks runs before time 0, so that the window doesn't open on an empty cluster.
// The answer depends on the workload and the cluster alone, so every policy and seed gets the same.

import { gpuRequestOf, gpuResource } from '../../../actors/leader/scheduler/policies.ts';
import { requestOf } from '../../../cluster/objects/kinds/requests.ts';
import { quantityMilli } from '../../../cluster/objects/quantity.ts';
import { sum } from '../../../cluster/sum.ts';
import type { ScenarioNode } from '../../scenario/file/nodes.ts';
import { drawMs, randomFor } from '../model/distribution.ts';
import type { Distribution } from '../model/distribution.ts';
import { labLimits } from '../model/limits.ts';
import type { Template } from '../model/types.ts';
import { meanOf } from '../results/statistics.ts';
import { isEndless } from './workload.ts';
import type { TaskKind, Workload } from './workload.ts';

export interface WarmUp {
  readonly ms: number;
  /** The share of the scarcest resource that the services and the streams ask for. */
  readonly load: number;
  /** False if the queue needs longer to settle than a warm-up may take, or never does. */
  readonly settles: boolean;
}

/** Each is within 1% of its long-run value after about this many of its time constants. */
const timeConstants = 5;
/** These estimate a distribution's moments to a few percent. */
const draws = 2000;
/** A short window may have a warm-up of this many arrivals, which take about a second. */
const arrivalsAllowed = 10_000;

const resources = ['cpu', 'memory', 'gpu', 'pods'] as const;
type Amounts = Record<(typeof resources)[number], number>;

interface Stream {
  /** Arrivals per millisecond, and the squared coefficient of variation of their gaps. */
  readonly rate: number;
  readonly burstiness: number;
  readonly meanMs: number;
  readonly varianceMs2: number;
  /** Whether its tasks queue until they have run. */
  readonly queues: boolean;
  readonly amounts: Amounts;
}

export function warmUpFor(workload: Workload, nodes: readonly ScenarioNode[], durationMs: number): WarmUp {
  const streams = workload.fill === undefined ? workload.tasks.filter(isEndless).map(streamOf) : [];
  if (streams.length === 0) return { ms: 0, load: 0, settles: true };
  // The time until the running tasks are as old as in the long run.
  const fillMs = Math.max(...streams.map(({ meanMs, varianceMs2 }) => (meanMs + varianceMs2 / meanMs) / 2));
  const queues = resources.map((resource) => {
    const capacity = sum(nodes.map((node) => capacityOf(node)[resource]));
    const held = sum(workload.groups.map(({ template, replicas }) => replicas * amountsOf(template)[resource]));
    const queueing = streams.filter(({ queues, amounts }) => queues && amounts[resource] > 0 && capacity > 0);
    if (queueing.length === 0) return { load: 0, relaxationMs: 0 };
    const share = ({ amounts }: Stream): number => amounts[resource] / capacity;
    const heldShare = workload.sample === undefined ? held / capacity : 0;
    const load = heldShare + sum(queueing.map((each) => each.rate * each.meanMs * share(each)));
    // In heavy traffic the backlog is a reflected Brownian motion, whose time constant is variance / drift².
    const variance = sum(
      queueing.map((each) => each.rate * share(each) ** 2 * (each.varianceMs2 + each.burstiness * each.meanMs ** 2)),
    );
    return { load, relaxationMs: variance / (1 - load) ** 2 };
  });
  const load = Math.max(...queues.map((queue) => queue.load));
  const relaxationMs = load < 1 ? Math.max(...queues.map((queue) => queue.relaxationMs)) : 0;
  const neededMs = timeConstants * (fillMs + relaxationMs);
  const rate = sum(streams.map((stream) => stream.rate));
  const allowedMs = Math.min(
    Math.max(labLimits.durationsMax * durationMs, arrivalsAllowed / rate),
    labLimits.replicasMax / 2 / rate,
  );
  return { ms: Math.ceil(Math.min(neededMs, allowedMs)), load, settles: load < 1 && neededMs <= allowedMs };
}

/** What a reader of the results must know if the stream doesn't settle. */
export function unsettledNote({ load }: WarmUp, workload: string, cluster: string): string {
  const asks = `The workload ${workload} asks for about ${Math.round(100 * load)}% of the cluster ${cluster}`;
  return load >= 1
    ? `${asks}, so its queue grows without end, and waits depend on the duration. Following its tasks takes up to ${labLimits.durationsMax} times as long.`
    : `${asks}, and takes longer to settle than its warm-up. Lengthen the duration.`;
}

function streamOf({ every, work, for: stay, gang, template }: TaskKind): Stream {
  const random = randomFor(0, 'warm-up');
  const draw = (time: Distribution | undefined): number => (time === undefined ? Infinity : drawMs(time, random));
  const gaps = momentsOf(() => draw(every));
  const lengths = momentsOf(() => Math.min(draw(work), draw(stay)));
  return {
    rate: 1 / gaps.mean,
    burstiness: gaps.variance / gaps.mean ** 2,
    meanMs: lengths.mean,
    varianceMs2: lengths.variance,
    queues: stay === undefined,
    amounts: amountsOf(template, gang?.size),
  };
}

function momentsOf(draw: () => number): { mean: number; variance: number } {
  const values = Array.from({ length: draws }, draw);
  const mean = meanOf(values);
  return { mean, variance: meanOf(values.map((value) => (value - mean) ** 2)) };
}

function amountsOf(template: Template, pods = 1): Amounts {
  const request = requestOf(template);
  return {
    cpu: pods * request.cpuMilli,
    memory: pods * request.memoryBytes,
    gpu: pods * gpuRequestOf({ request }),
    pods,
  };
}

const capacityOf = ({ capacity }: ScenarioNode): Amounts => ({
  cpu: capacity.cpuMilli,
  memory: capacity.memoryBytes,
  gpu: quantityMilli(capacity.extended?.[gpuResource] ?? '0') ?? 0,
  pods: capacity.pods,
});
