// The metrics and rows of a run with gangs: the effective training time ratio, and where the cluster's time went.

import { gpuRequestOf } from '../../../../actors/leader/scheduler/policies.ts';
import { memoize } from '../../../../cluster/memoize.ts';
import { requestOf } from '../../../../cluster/objects/kinds/requests.ts';
import { sum } from '../../../../cluster/sum.ts';
import type { DetailRows } from '../../model/details.ts';
import type { Measurement } from '../../model/metrics.ts';
import type { Replica, Template } from '../../model/types.ts';
import { meanOf } from '../../results/statistics.ts';
import type { Amounts, LabCluster } from '../cluster.ts';
import { admitted } from '../timeline/task.ts';
import type { Gang, GangRecord } from './gang.ts';
import type { TimePart } from './progress.ts';

type Metrics = Measurement['metrics'];

const amountsOf = memoize((template: Template): Amounts => {
  const request = requestOf(template);
  return { cpu: request.cpuMilli, gpu: gpuRequestOf({ request }) };
});

/** Splits the cluster's time. It counts GPUs if any task requests one, and otherwise cores. */
export class ClusterTime {
  readonly #cluster: LabCluster;
  readonly #resource: keyof Amounts;
  #heldByGangs = 0;
  /** Each amount multiplied by the milliseconds for which it held. `others` is what pods outside gangs request. */
  readonly #sums = { ms: 0, idle: 0, others: 0, nodesDown: 0 };
  #nodesDownMax = 0;
  #beforeWindow: readonly GangRecord[] = [];

  constructor(cluster: LabCluster, replicas: readonly Replica[]) {
    const wantsGpus = replicas.some(({ work, template }) => work !== undefined && amountsOf(template).gpu > 0);
    this.#cluster = cluster;
    this.#resource = wantsGpus ? 'gpu' : 'cpu';
  }

  resize({ template }: Gang, pods: number): void {
    this.#heldByGangs += pods * amountsOf(template)[this.#resource];
  }

  advance(ms: number, nodesDown: number): void {
    const allocated = this.#cluster.allocated[this.#resource];
    this.#sums.ms += ms;
    this.#sums.idle += ms * (this.#cluster.capacity[this.#resource] - allocated);
    this.#sums.others += ms * (allocated - this.#heldByGangs);
    this.#sums.nodesDown += ms * nodesDown;
    if (ms > 0) this.#nodesDownMax = Math.max(this.#nodesDownMax, nodesDown);
  }

  openWindow(gangs: readonly GangRecord[]): void {
    this.#beforeWindow = gangs;
  }

  /** `gangs` are all that have arrived, as they are at the window's end. */
  metrics(gangs: readonly GangRecord[], maySlow: boolean): Metrics {
    const { ms, idle, others, nodesDown } = this.#sums;
    const percent = (amountMs: number): number => (100 * amountMs) / (this.#cluster.capacity[this.#resource] * ms || 1);
    // Work that was unsaved at time 0 counted as useful then, and may have been lost since.
    const spent = (part: TimePart): number =>
      Math.max(0, this.#spent(gangs, part) - this.#spent(this.#beforeWindow, part));
    return {
      timeUseful: percent(spent('useful') + others),
      timeLost: percent(spent('lost')),
      timeCheckpoints: percent(spent('checkpoints')),
      timeRestarts: percent(spent('restarts')),
      timeWaiting: percent(spent('waiting')),
      ...(maySlow && { timeSlow: percent(spent('slow')) }),
      timeIdle: percent(idle),
      nodesDown: (100 * nodesDown) / (this.#cluster.nodes.length * ms || 1),
      nodesDownMax: this.#nodesDownMax,
    };
  }

  utilization(gangs: readonly GangRecord[], makespanMs: number): number {
    return (100 * this.#spent(gangs, 'useful')) / (this.#cluster.capacity[this.#resource] * makespanMs || 1);
  }

  #spent(gangs: readonly GangRecord[], part: TimePart): number {
    return sum(gangs.map(({ progress, template }) => progress.podMs[part] * amountsOf(template)[this.#resource]));
  }
}

/** Productive running time as a percentage of the time since arrival, which includes the time in the queue. */
const ettrOf = ({ progress, arrivedMs, endedMs }: GangRecord): number =>
  (100 * progress.doneMs) / ((endedMs ?? arrivedMs) - arrivedMs || 1);

export function gangMetrics(all: readonly GangRecord[]): Metrics {
  const gangs = admitted(all);
  if (gangs.length === 0) return {};
  const sizeMax = gangs.reduce((most, { shape }) => Math.max(most, shape.size), 0);
  const largest = gangs.filter(({ shape }) => shape.size === sizeMax);
  const failures = sum(largest.map((gang) => gang.failures));
  const attemptsMs = sum(largest.map(({ progress }) => progress.attemptsMs));
  const intervalsMs = largest.map(({ everyMs }) => everyMs).filter(Number.isFinite);
  return {
    ettr: meanOf(gangs.map(ettrOf)),
    ettrLargest: meanOf(largest.map(ettrOf)),
    failuresLargest: failures,
    ...(failures > 0 && { timeBetweenFailures: attemptsMs / failures / 3_600_000 }),
    ...(intervalsMs.length > 0 && { checkpointInterval: meanOf(intervalsMs) / 60_000 }),
  };
}

export function addGangRows(gangs: readonly GangRecord[], rows: DetailRows): void {
  for (const gang of gangs) {
    const { useful, lost, checkpoints, restarts, waiting, slow } = gang.progress.podMs;
    rows.add('gangs', {
      name: gang.name,
      replica: gang.number,
      size: gang.shape.size,
      ettr: ettrOf(gang),
      failures: gang.failures,
      useful: useful / 1000,
      lost: lost / 1000,
      checkpoints: checkpoints / 1000,
      restarts: restarts / 1000,
      waiting: waiting / 1000,
      slow: slow / 1000,
    });
  }
}
