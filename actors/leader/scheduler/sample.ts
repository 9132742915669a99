// The order in which a search visits nodes, and when it may stop.

import { schedulerLimits } from '../../../cluster/limits/scheduler.ts';
import { hash32 } from '../../../cluster/random.ts';
import type { Profile } from './profile.ts';
import type { ClusterView } from './view.ts';

export interface Sample {
  /** The index of every node, once. Read-only. */
  readonly order: Int32Array;
  /** Stop after this many feasible nodes. */
  readonly enough: number;
}

export function sampleOf(nodes: number, view: ClusterView, profile: Profile): Sample {
  const enough = profile.nodesToScore(nodes);
  if (enough >= nodes) return { order: orderOf(nodes, 0, 1), enough: nodes };
  // A search that may stop early strides through the nodes, because neighbours by name tend to share a zone.
  const batch = Math.floor(view.podsCounted / schedulerLimits.podsPerSample);
  return { order: orderOf(nodes, hash32(batch) % nodes, strideFor(nodes)), enough };
}

/** Two rounds through the nodes, so that every order is a part of them, and where each node comes in the first. */
let last = { stride: 1, rounds: new Int32Array(0), turns: new Int32Array(0) };

function orderOf(nodes: number, start: number, stride: number): Int32Array {
  if (last.turns.length !== nodes || last.stride !== stride) {
    last = { stride, rounds: new Int32Array(2 * nodes), turns: new Int32Array(nodes) };
    for (let turn = 0, next = 0; turn < nodes; turn++, next = (next + stride) % nodes) {
      last.rounds[turn] = next;
      last.rounds[turn + nodes] = next;
      last.turns[next] = turn;
    }
  }
  const first = last.turns[start] ?? 0;
  return last.rounds.subarray(first, first + nodes);
}

/** Coprime to the count, so that every node is visited, and near the golden ratio, so that visits spread evenly. */
function strideFor(count: number): number {
  let stride = Math.floor(count * 0.618);
  while (gcd(stride, count) !== 1) stride += 1;
  return stride;
}

const gcd = (a: number, b: number): number => (b === 0 ? a : gcd(b, a % b));
