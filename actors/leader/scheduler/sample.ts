// The order in which a search visits nodes, and when it may stop.

import { schedulerLimits } from '../../../cluster/limits/scheduler.ts';
import { hash32 } from '../../../cluster/random.ts';
import type { Profile } from './profile.ts';
import type { ClusterView } from './view.ts';

export interface Sample {
  readonly start: number;
  readonly stride: number;
  /** Stop after this many feasible nodes. */
  readonly enough: number;
}

export function sampleOf(nodes: number, view: ClusterView, profile: Profile): Sample {
  const enough = profile.nodesToScore(nodes);
  if (enough >= nodes) return { start: 0, stride: 1, enough: nodes };
  // A search that may stop early strides through the nodes, because neighbours by name tend to share a zone.
  const batch = Math.floor(view.podsCounted / schedulerLimits.podsPerSample);
  return { start: hash32(batch) % nodes, stride: strideFor(nodes), enough };
}

/** Coprime to the count, so that every node is visited, and near the golden ratio, so that visits spread evenly. */
function strideFor(count: number): number {
  let stride = Math.floor(count * 0.618);
  while (gcd(stride, count) !== 1) stride += 1;
  return stride;
}

const gcd = (a: number, b: number): number => (b === 0 ? a : gcd(b, a % b));
