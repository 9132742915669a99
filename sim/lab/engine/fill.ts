// A packing study: pods arrive in random order and never leave, and one that doesn't fit is dropped.

import { gpuRequestOf } from '../../../actors/leader/scheduler/policies.ts';
import { requestOf } from '../../../cluster/objects/kinds/requests.ts';
import type { Random } from '../../../cluster/random.ts';
import { BadInput } from '../../world/artefact.ts';
import { resample } from '../model/distribution.ts';
import { labLimits } from '../model/limits.ts';
import type { Measurement } from '../model/metrics.ts';
import type { WorkloadSpec } from '../model/schema.ts';
import type { Replica, Template } from '../model/types.ts';
import { allocationMetrics } from './cluster.ts';
import type { LabCluster } from './cluster.ts';

/** The share of arrivals that the curve skips: while everything still fits, all policies look alike. */
const curveStart = 0.6;

export function runFill(
  cluster: LabCluster,
  workload: readonly Replica[],
  { resource, percent }: NonNullable<WorkloadSpec['fill']>,
  random: Random,
): Measurement {
  const capacity = cluster.capacity[resource],
    name = resource.toUpperCase();
  const percentOf = (template: Template): number => {
    const request = requestOf(template);
    return (100 * (resource === 'gpu' ? gpuRequestOf({ request }) : request.cpuMilli)) / capacity;
  };
  if (capacity === 0) throw new BadInput(`the cluster has no ${name}s to fill`);
  const mean = workload.reduce((sum, { template }) => sum + percentOf(template), 0) / (workload.length || 1);
  if (percent / mean > labLimits.replicasMax) {
    throw new BadInput(`the workload requests too few ${name}s to fill the cluster with ${labLimits.replicasMax} pods`);
  }
  const arrivals = resample(workload, random),
    points: [number, number][] = [];
  let arrived = 0,
    unplaced = 0;
  for (let point = 0; point <= labLimits.curvePoints; point++) {
    const x = percent * (curveStart + ((1 - curveStart) * point) / labLimits.curvePoints);
    // The margin absorbs rounding in the sum.
    while (arrived < x - 1e-9) {
      const { template } = arrivals.next().value;
      arrived += percentOf(template);
      if (cluster.place(template).node === null) unplaced += 1;
    }
    points.push([x, (100 * cluster.allocated[resource]) / capacity]);
  }
  return {
    metrics: { ...allocationMetrics(cluster.allocated, cluster.capacity), unplaced },
    curve: { xLabel: `Arrived requests (% of ${name} capacity)`, yLabel: `${name}s allocated (%)`, points },
  };
}
