// How many copies a replicated volume has, and needs for writes, while the cluster has only two servers.
//
// Two copies that are both needed would stop writes whenever either server is away. So such a volume goes on with one,
// and notes the minimum that it gets back once a third server has joined.

import { replicatedLimits } from '../../limits/replicated-volumes.ts';
import {
  formerMinCopiesAnnotation,
  parseRedundancy,
  redundancyOf,
  minCopiesAnnotation,
} from '../../objects/kinds/replicated-class.ts';
import type { Redundancy } from '../../objects/kinds/replicated-class.ts';
import type { PersistentVolume, StorageClass } from '../../objects/kinds/storage.ts';
import { serversIn, storageServersIn, witnessesIn } from '../nodes/servers.ts';
import type { State } from '../state.ts';

/** Unlike a count of the servers, this stays true while one of two that have a witness is being replaced. */
function isMeantForTwoServers(state: State): boolean {
  const servers = storageServersIn(state).length;
  return servers === 2 || (servers === 1 && witnessesIn(state).length > 0);
}

export interface NewRedundancy extends Redundancy {
  /** Set if `minCopies` is lower than the class's default. */
  readonly formerMinCopies?: number;
}

/** What a new volume of this class gets, or why the class is invalid. A `minCopies` that the class states stays. */
export function newRedundancy(state: State, { parameters }: StorageClass): NewRedundancy | string {
  const stated = parseRedundancy(parameters);
  if (typeof stated === 'string' || stated.minCopies === 1) return stated;
  if (parameters?.['minCopies'] !== undefined || !isMeantForTwoServers(state)) return stated;
  return { copies: stated.copies, minCopies: 1, formerMinCopies: stated.minCopies };
}

/** The volume's own settings, except that it doesn't wait for a third copy in a cluster that is meant to have two. */
export function currentRedundancy(state: State, volume: PersistentVolume): Redundancy | string {
  const stated = redundancyOf(volume);
  if (typeof stated === 'string' || !isMeantForTwoServers(state)) return stated;
  // A server that takes no new copies keeps those that it has.
  const mayHaveThird = witnessesIn(state).length === 0 || serversIn(state).length > 2;
  if (mayHaveThird && formerMinCopiesOf(volume) === null) return stated;
  return { ...stated, copies: Math.min(stated.copies, Math.max(2, stated.minCopies)) };
}

export function formerMinCopiesOf({ metadata }: PersistentVolume): number | null {
  const former = Number(metadata.annotations?.[formerMinCopiesAnnotation]);
  return Number.isInteger(former) && former >= 1 ? former : null;
}

/** The volume with its minimum of copies raised again. Null if the volume's settings are invalid. */
export function withMinimumRaised(volume: PersistentVolume, former: number): PersistentVolume | null {
  const stated = redundancyOf(volume);
  if (typeof stated === 'string') return null;
  // The owner may have changed either number meanwhile.
  const minCopies = Math.max(stated.minCopies, Math.min(former, stated.copies));
  const { [formerMinCopiesAnnotation]: _, ...others } = volume.metadata.annotations ?? {};
  const annotations = { ...others, [minCopiesAnnotation]: String(minCopies) };
  return { ...volume, metadata: { ...volume.metadata, annotations } };
}

/** How many servers it takes before a lowered minimum is raised again. */
export const serversToRaise = (formerMinCopies: number): number =>
  Math.max(replicatedLimits.copiesDefault, formerMinCopies);

/** Whether the owner has chosen the volume's minimum, in its class or by editing the volume. */
export function hasExplicitMinimum(volume: PersistentVolume, storageClass: StorageClass | null | undefined): boolean {
  if (storageClass?.parameters?.['minCopies'] !== undefined) return true;
  const stated = redundancyOf(volume);
  if (typeof stated === 'string') return true;
  const former = formerMinCopiesOf(volume);
  // A minimum above the default is still the owner's after `shoal leave` has lowered it.
  if (former !== null) return stated.minCopies >= former || former > replicatedLimits.minCopiesDefault;
  return stated.minCopies !== Math.min(stated.copies, replicatedLimits.minCopiesDefault);
}
