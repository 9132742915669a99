// Draws the faults of whole hosts and of their parts.

import type { Random } from '../../../cluster/random.ts';
import type { Fault, Timed } from './plan.ts';
import { storageHarms, volumeSteps } from './storage.ts';

export type HostFaultClass =
  | 'ambush'
  | 'outage'
  | 'shutdown'
  | 'pressure'
  | 'engine'
  | 'volumes'
  | 'pod-traffic'
  | 'partial-partition'
  | 'frozen-disk'
  | 'replicas';

export function drawHostFault(random: Random, fault: HostFaultClass, peer: number, peers: number, timed: Timed): Fault {
  const pick = <T>(...choices: readonly T[]): T => choices[random.below(choices.length)] as T;
  const others = Array.from({ length: peers }, (_, n) => n + 1).filter((other) => other !== peer);
  switch (fault) {
    // Long enough for a failover, which few faults of the other classes are.
    case 'outage':
      return pick<Fault>(
        { ...timed, kind: 'partition', a: [peer], b: others, direction: 'both' },
        { ...timed, kind: 'crash', peers: [peer] },
        { ...timed, kind: 'pause', peer },
      );
    case 'ambush': {
      const waiting = { ...timed, afterSteps: random.below(3) };
      return pick<Fault>(
        { ...waiting, kind: 'partition', a: [peer], b: others, direction: 'both' },
        { ...waiting, kind: pick('crash', 'power'), peers: [peer] },
      );
    }
    case 'partial-partition':
      return { ...timed, kind: 'partition', a: [peer], b: [pick(...others)], direction: pick('both', 'a-to-b') };
    case 'shutdown':
      return { ...timed, kind: 'shutdown', peer };
    case 'pressure':
      return { ...timed, kind: 'pressure', peer, short: pick('memory', 'memory', 'disk', 'pids', 'images', 'images') };
    case 'engine':
      return pick<Fault>(
        { ...timed, kind: 'hung-engine', peer },
        { ...timed, kind: 'containers', peer, oneIn: 1, how: 'prune' },
      );
    case 'volumes':
      return { ...timed, kind: pick('hung-volume', 'missing-volumes'), peer };
    case 'frozen-disk':
      return { ...timed, kind: 'frozen-disk', peer };
    case 'replicas':
      return {
        ...timed,
        kind: 'storage',
        peer,
        harm: pick(...storageHarms),
        ...(random.chance(2, 3) && { during: pick(...volumeSteps) }),
      };
    case 'pod-traffic':
      return {
        ...timed,
        kind: 'pod-traffic',
        peer,
        drops: pick('all', 'all', 'large', 'probes', 'direct'),
        ...(random.chance(1, 2) && { other: pick(...others) }),
      };
  }
}
