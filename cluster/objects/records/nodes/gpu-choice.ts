// Which of a node's NVIDIA cards a container gets. Each card is either held by one pod, or open to all sharers.

import { sum } from '../../../sum.ts';
import { cardCountOf, cardNamed } from './gpu-fit.ts';
import { exclusiveGpuResource, sharedGpuResource } from '../../kinds/gpu-requests.ts';
import type { GpuNeed } from '../../kinds/gpu-requests.ts';

export interface CardUse {
  /** The UUID. */
  readonly id: string;
  readonly usedBytes: number;
}

/** The cards that one container of a live pod has. */
export interface CardGrant {
  readonly pod: string;
  readonly container: string;
  readonly resource: string;
  readonly ids: readonly string[];
}

export interface Claimant {
  readonly pod: string;
  readonly container: string;
  /** The pod's init containers that have ended. */
  readonly successorOf: readonly string[];
  /** By uid, how many cards each live pod is to hold. Some may not have started yet. */
  readonly heldCounts?: Readonly<Record<string, number>> | undefined;
}

/** Differences below this, such as a display's, don't say which card is busier. */
const memoryStepBytes = 2 ** 30;

/** The UUIDs for a sharer, or why there are none. `cards` are in the order of their indexes. */
export function cardsToShare(
  wanted: NonNullable<GpuNeed['nvidia']>,
  cards: readonly CardUse[],
  grants: readonly CardGrant[],
  claimant: Claimant,
): string[] | string {
  const all = cards.map(({ id }) => id);
  const held = idsIn(grants, exclusiveGpuResource, all);
  const open = all.filter((id) => !held.includes(id));
  if (typeof wanted === 'object') {
    const unusable = wanted.find((name) => !open.includes(cardNamed(name, all) ?? ''));
    if (unusable === undefined) return [...new Set(wanted.flatMap((name) => cardNamed(name, all) ?? []))];
    return `the GPU ${unusable} ${cardNamed(unusable, all) === undefined ? 'is not on this node' : 'is held by a pod'}`;
  }

  const promised = promisedCards(all, grants, claimant);
  const usable = cards.filter(({ id }) => open.includes(id) && !promised.includes(id));
  const count = cardCountOf(wanted);
  if (usable.length < count) return `requested: ${count}, not held by a pod: ${usable.length}`;
  if (wanted === 'all') return usable.map(({ id }) => id);

  const before = grants.find((grant) => grant.resource === sharedGpuResource && isOf(grant, claimant))?.ids ?? [];
  const sharersOf = ({ id }: CardUse): number => grants.filter(({ ids }) => ids.includes(id)).length;
  const loadOf = ({ usedBytes }: CardUse): number => Math.floor(usedBytes / memoryStepBytes);
  const isNew = ({ id }: CardUse): number => Number(!before.includes(id));
  const chosen = usable
    .toSorted((a, b) => isNew(a) - isNew(b) || loadOf(a) - loadOf(b) || sharersOf(a) - sharersOf(b))
    .slice(0, count);
  return usable.filter((card) => chosen.includes(card)).map(({ id }) => id);
}

/** The UUIDs for a container that asks for `nvidia.com/gpu`, or why there are none. */
export function cardsToHold(
  count: number,
  all: readonly string[],
  grants: readonly CardGrant[],
  claimant: Claimant,
): string[] | string {
  const isOwn = (grant: CardGrant): boolean =>
    grant.resource === exclusiveGpuResource &&
    (isOf(grant, claimant) || (grant.pod === claimant.pod && claimant.successorOf.includes(grant.container)));
  const kept = grants.filter((grant) => isOwn(grant) && isOf(grant, claimant)).flatMap(({ ids }) => ids);
  const inherited = grants.filter(isOwn).flatMap(({ ids }) => ids);
  const taken = grants.filter((grant) => !isOwn(grant)).flatMap(({ ids }) => ids);
  const free = [...new Set([...kept, ...inherited, ...all])].filter((id) => all.includes(id) && !taken.includes(id));
  return free.length < count ? `requested: ${count}, healthy and free: ${free.length}` : free.slice(0, count);
}

/** Unused cards that are set aside for pods that have been placed here, but hold none yet. */
function promisedCards(all: readonly string[], grants: readonly CardGrant[], { heldCounts = {} }: Claimant): string[] {
  const owed = Object.entries(heldCounts).map(([uid, count]) => {
    const own = grants.filter(({ pod }) => pod === uid);
    return Math.max(0, count - idsIn(own, exclusiveGpuResource, all).length);
  });
  const taken = [...idsIn(grants, exclusiveGpuResource, all), ...idsIn(grants, sharedGpuResource, all)];
  const unused = all.filter((id) => !taken.includes(id));
  return unused.toReversed().slice(0, sum(owed));
}

/** A device plugin may name its cards by index. */
function idsIn(grants: readonly CardGrant[], resource: string, all: readonly string[]): string[] {
  const names = grants.filter((grant) => grant.resource === resource).flatMap(({ ids }) => ids);
  return [...new Set(names.flatMap((name) => cardNamed(name, all) ?? []))];
}

const isOf = (grant: CardGrant, { pod, container }: Claimant): boolean =>
  grant.pod === pod && grant.container === container;
