// Decides which of the resizes that pods wait for fit this node.

import { sameContent } from '../../../cluster/canonical.ts';
import type { Pod } from '../../../cluster/objects/types.ts';
import { isDeleted } from '../pod/context.ts';
import type { Trouble } from '../pod/context.ts';
import { lacking, sumRequests } from './admit.ts';
import type { PodActor } from './pod-actor.ts';

type Capacity = Readonly<Record<'cpuMilli' | 'memoryBytes', number>>;

export function reviewResizes(actors: readonly PodActor[], capacity: Capacity): void {
  const waiting = actors.filter(awaitsReview).sort((a, b) => byRank(a.pod(), b.pod()));

  function refusalOf(actor: PodActor): Trouble | null {
    const desired = actor.context().resize?.desired;
    if (desired === undefined) return null;
    const others = actors.filter((other) => other !== actor && other.holdsResources()).map((other) => other.pod());
    return resizeRefusal(desired, actor.pod(), others, capacity);
  }

  // A pod that shrinks can make room for one that ranks higher, so each search starts from the top.
  for (;;) {
    const at = waiting.findIndex((actor) => refusalOf(actor) === null);
    if (at < 0) break;
    waiting.splice(at, 1)[0]?.decideResize(null);
  }
  for (const actor of waiting) {
    const refusal = refusalOf(actor);
    if (!sameContent(refusal, actor.context().resize?.refusal)) actor.decideResize(refusal);
  }
}

function awaitsReview(actor: PodActor): boolean {
  const facts = actor.context();
  return (facts.resize !== undefined || facts.unreviewed === true) && !isDeleted(facts) && actor.holdsResources();
}

/** Higher priority first, then Guaranteed pods. Ties stay in the order in which the pods arrived. */
function byRank(a: Pod, b: Pod): number {
  const guaranteed = ({ status }: Pod): number => Number(status?.qosClass === 'Guaranteed');
  return (b.spec.priority ?? 0) - (a.spec.priority ?? 0) || guaranteed(b) - guaranteed(a);
}

function resizeRefusal(desired: Pod, allocated: Pod, others: readonly Pod[], capacity: Capacity): Trouble | null {
  const asked = sumRequests([desired]),
    held = sumRequests([allocated]),
    used = sumRequests(others);
  const growing = (
    [
      ['memory', 'memoryBytes'],
      ['cpu', 'cpuMilli'],
    ] as const
  ).filter(([, key]) => asked[key] > held[key]);
  for (const [name, key] of growing) {
    const message = `Node didn't have enough capacity: ${name}, requested: ${asked[key]}, capacity: ${capacity[key]}`;
    if (asked[key] > capacity[key]) return { reason: 'Infeasible', message };
  }
  for (const [name, key] of growing) {
    const { message } = lacking(name, asked[key], used[key], capacity[key]);
    if (asked[key] + used[key] > capacity[key]) return { reason: 'Deferred', message };
  }
  return null;
}
