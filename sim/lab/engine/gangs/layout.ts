// Places a logged job as a batch scheduler would: it fills the nodes with the most room, and puts the rest on the
// tightest node that takes them all. Placing its pods one by one, like a service's, would scatter the job, and so expose
// it to the failures of far more nodes than it really had.

import { gpuResource } from '../../../../actors/leader/scheduler/policies.ts';
import type { NodeView } from '../../../../actors/leader/scheduler/view.ts';
import type { Binding, LabCluster } from '../cluster.ts';
import type { Need } from './placer.ts';
import type { Room } from './room.ts';

interface Offer {
  readonly node: NodeView;
  /** How many of the job's pods the node takes. */
  readonly pods: number;
  readonly freeGpus: number;
  readonly freeCpu: number;
  /** The policy's own score, which comes before the rule. */
  score: number;
}

/** Takes room for up to `wanted` pods. */
export function placeLogged(cluster: LabCluster, need: Need, room: Room, wanted: number, nowMs: number): Binding[] {
  const { template, usesSpares } = need;
  const offers = offersFor(cluster, need, room, nowMs).sort(bestFirst);
  // The count of room is exact, unless a policy or another pod looks at the pods on a node.
  const checks = cluster.sumsOnly ? [] : cluster.checksFor(template, { usesSpares, allows: undefined });
  const bindings: Binding[] = [];
  for (let at = 0; at < offers.length && bindings.length < wanted; at++) {
    const { node, pods } = takeNext(offers, at, wanted - bindings.length);
    const end = Math.min(wanted, bindings.length + pods);
    while (bindings.length < end && checks.every(({ check }) => check(node).length === 0)) {
      bindings.push(cluster.bindOn(template, node, nowMs));
    }
  }
  return bindings;
}

const bestFirst = (a: Offer, b: Offer): number =>
  b.score - a.score || b.pods - a.pods || a.freeGpus - b.freeGpus || a.freeCpu - b.freeCpu;

function offersFor(cluster: LabCluster, { template, podsMax }: Need, room: Room, nowMs: number): Offer[] {
  const offers: Offer[] = [];
  for (const node of cluster.view.ordered) {
    const { allocatable, used, position } = node;
    const allowed = podsMax === undefined ? Infinity : (podsMax.get(position) ?? 0) - used.pods;
    const pods = Math.min(room.on(node), allowed);
    if (pods <= 0) continue;
    const freeGpus = (allocatable.others.get(gpuResource) ?? 0) - (used.others.get(gpuResource) ?? 0);
    offers.push({ node, pods, freeGpus, freeCpu: allocatable.cpuMilli - used.cpuMilli, score: 0 });
  }
  const scores = cluster.ownScores(
    template,
    offers.map(({ node }) => node),
    nowMs,
  );
  if (scores === null) return offers;
  for (const [at, offer] of offers.entries()) offer.score = scores[at] as number;
  return offers.filter(({ score }) => !Number.isNaN(score));
}

/** Moves the offer to take to index `from`: the one there, or the smallest of its score that takes all missing pods. */
function takeNext(offers: Offer[], from: number, missing: number): Offer {
  const first = offers[from] as Offer;
  let best = from;
  for (let at = from + 1; at < offers.length && first.pods > missing; at++) {
    const { score, pods } = offers[at] as Offer;
    if (score !== first.score || pods < missing) break;
    if (pods < (offers[best] as Offer).pods) best = at;
  }
  const taken = offers[best] as Offer;
  offers.copyWithin(from + 1, from, best);
  offers[from] = taken;
  return taken;
}
