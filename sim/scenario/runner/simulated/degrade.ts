// Carries out the fault `degrade` on simulated nodes: by the faults of random seeds, and through the traffic model.

import { resources } from '../../../../cluster/objects/objects.ts';
import type { Pod } from '../../../../cluster/objects/types.ts';
import { list } from '../../../../cluster/state/query.ts';
import type { Fault, LinkName } from '../../../world/faults/plan.ts';
import { begin } from '../../../world/injection/inject.ts';
import type { Degradation } from '../../file/degradation.ts';
import type { Cluster } from './cluster.ts';
import { degradeDisks, degradePrograms, followPods } from '../hinder-pods.ts';

/** Returns a function that ends the fault. */
export function degradeNodes(cluster: Cluster, nodes: readonly string[], by: Degradation): () => void {
  const faults = nodes.flatMap((node) => [...hostFaults(cluster, cluster.machine(node).number, by)]);
  if (cluster.kernel !== undefined && (by.latency ?? by.loss) !== undefined) {
    cluster.notes.add('on a node, latency and loss affect only its peer; degrade pods to reach their programs');
  }
  const isThere = ({ spec }: Pod): boolean => nodes.includes(spec.nodeName ?? '');
  const podsThere = (): Pod[] => list<Pod>(cluster.state(), resources.pods).filter(isThere);
  const ends = [
    ...faults.map((fault) => begin(cluster.world, fault)),
    degradePrograms(cluster, isThere, by),
    degradeDisks(cluster, followPods(cluster, podsThere), by),
  ];
  return () => ends.forEach((end) => end());
}

function* hostFaults({ world }: Cluster, peer: number, by: Degradation): Generator<Fault> {
  const { latency = 0, loss = 0, diskLatency, failedPulls = 0, failedStarts = 0, clockAhead = 0, clockBehind = 0 } = by;
  const on = { peer, atMs: 0, forMs: Infinity };
  if (latency > 0 || loss > 0) {
    const usual = world.plan.links;
    const links = world.machines.flatMap(({ number }): LinkName[] =>
      number === peer
        ? []
        : [
            [peer, number],
            [number, peer],
          ],
    );
    const delays = { delayMsMin: usual.delayMsMin + latency, delayMsMax: usual.delayMsMax + latency };
    yield { ...on, kind: 'links', links, conditions: { ...usual, ...delays, lossPpm: loss * 1e6 } };
  }
  if (diskLatency) yield { ...on, kind: 'slow-disk', conditions: { syncMsMin: diskLatency, syncMsMax: diskLatency } };
  if (failedPulls > 0 || failedStarts > 0)
    yield { ...on, kind: 'runtime', faults: { pullFails: failedPulls * 1000, startFails: failedStarts * 1000 } };
  if (clockAhead !== clockBehind) yield { ...on, kind: 'clock-jump', skewMs: clockAhead - clockBehind };
  if (by.pressure) yield { ...on, kind: 'pressure', short: by.pressure };
  if (by.engine) yield { ...on, kind: by.engine === 'down' ? 'runtime-down' : 'hung-engine' };
  if (by.podTraffic) yield { ...on, kind: 'pod-traffic', drops: 'all' };
}
